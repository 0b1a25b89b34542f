//! Measures what a solution costs, in simulation, and compares it with right solutions: `make cost`.
//!
//! | modules | task |
//! | --- | --- |
//! | `command` | the command line: makes the runs, and prints the table |
//! | `figures` | the figures, and the ranges of the right solutions |
//! | `run` | one run, in a process of its own: the servers, and the clients that work with them |
//! | `tally` | counts what the threads of a run do, and notes where |
//!
//! A program that measures has a test, which calls [`measure`], and gives it to [`main`].
#![forbid(unsafe_code)]

mod command;
mod figures;
mod run;
mod tally;

pub use command::{main, wastes};
pub use run::{Client, measure, takes_snapshots};
