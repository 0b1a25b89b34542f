//! `make cost`: measures a solution's speed and resource use in simulation, and compares them with
//! those of correct solutions.
//!
//! | module | job |
//! | --- | --- |
//! | `cli` | parses the command line |
//! | `comparison` | starts two runs, and compares their results with correct solutions |
//! | `table` | prints the results |
//! | `metrics` | defines the metrics and their reference ranges |
//! | `workload` | runs the servers and clients, in a child process |
//! | `profiler` | counts and samples the activity of the simulated threads |
//! | `hotspots` | turns the samples into explanations |
//!
//! A binary defines a test that calls [`measure`], and passes that test to [`main`].
#![forbid(unsafe_code)]

mod cli;
mod comparison;
mod hotspots;
mod metrics;
mod profiler;
mod table;
mod workload;

pub use cli::main;
pub use comparison::find_inefficiencies;
pub use workload::{Client, measure, takes_snapshots};
