//! Randomized fault search, which `make hunt` runs and docs/hunt.md explains.
//!
//! A hunt consists of many short simulations, called trials. Each trial injects a few kinds of
//! faults that are chosen from its seed (swarm testing), and checks the properties in Figure 3 of
//! the Raft paper. When a trial fails, the hunt shrinks it to a simpler one that fails in the same
//! way. Messages for users call a trial a "run".
//!
//! | modules | job |
//! | --- | --- |
//! | `fault`, `scenario*` | describe, generate, print and parse the configuration of a trial |
//! | `trial` | the input and the outcome of a trial |
//! | `search`, `shrink`, `scripts`, `batch`, `signature` | find a failing trial and shrink it |
//! | `last_failure` | remembers a failing trial, and tries it again |
//! | `cli`, `commands`, `survey` | the command line and its output |
//! | `runner`, `fork_server` | start each trial in a process of its own |
//! | `trial_run`, `checked_cluster`, `nemesis` | the servers, faults and checks of a trial |
//! | `leader_monitor` | notices each new leader |
//! | `workload_gate` | tells the clients when to start operations |
//! | `holds` | holds messages and threads for the `adaptive` fault |
//! | `audit` | after a trial, checks that a crash at any moment would have done no harm |
//! | `restored_term` | asks a restarted server for its term |
//! | `coverage` | counts what the audits checked, and reports what they could not |
//!
//! A hunt binary passes a [`HuntTarget`] to [`main`]. The target's test performs one trial. It
//! starts the servers with [`TrialRun::start`], keeps clients busy during
//! [`TrialRun::inject_faults`], and then checks the results. A failed check calls `harness::fail`.
#![forbid(unsafe_code)]

mod arguments;
mod audit;
mod batch;
mod checked_cluster;
mod cli;
mod commands;
mod coverage;
mod fault;
mod fork_server;
mod holds;
mod last_failure;
mod leader_monitor;
mod nemesis;
mod random;
mod restored_term;
mod runner;
mod scenario;
mod scenario_generator;
mod scenario_syntax;
mod scripts;
mod search;
mod shrink;
mod signature;
mod survey;
mod trial;
mod trial_run;
mod workload_gate;

pub use audit::{AcknowledgedAppend, ServiceAudit};
pub use checked_cluster::CheckedCluster;
pub use cli::main;
pub use cluster::{Incarnation, NodeDriver};
pub use fault::Fault;
pub use runner::HuntTarget;
pub use scenario::Scenario;
pub use scenario_syntax::ParseScenarioError;
pub use search::{FinishedSearch, Search};
pub use shrink::Finding;
pub use trial::{FinishedTrial, Trial};
pub use trial_run::{TrialRun, current_scenario, poll_backoff};
pub use workload_gate::WorkloadMode;
