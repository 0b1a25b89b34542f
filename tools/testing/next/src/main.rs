//! `make next` and `make sim`: builds the lab's tests, runs them in the assignment's order, and
//! ends with a summary that names the next test to fix.
//!
//! ```text
//! next LAB              runs the graded tests until one fails (make next)
//! next LAB --watch      does the same after each save (make next WATCH=1)
//! next LAB --all        simulates every test (make sim)
//! next LAB --all-races  does the same with the instrumented build (make sim-races)
//! ```
//!
//! LAB is 2, 2A, 2B, 2C, 2D, 3, 3A, 3B or empty. The exit code is 0 if all tests passed, 2 if the
//! command line or a variable is invalid, 130 after Ctrl-C, and otherwise 101, as with
//! `cargo test`.
#![forbid(unsafe_code)]

mod all_tests;
mod assignment;
mod build;
mod first_failure;
mod handout;
mod plan;
mod recheck;
mod screen;
mod submission;
mod summary;
mod warnings;
mod watch;

use anyhow::{Result, bail, ensure};
use build::Builder;
use harness::OrderedRunner;
use lab::LabPart;
use recheck::FailureTracker;
use screen::Screen;
use std::process::ExitCode;

const USAGE: &str = "usage: next LAB [--watch | --all | --all-races]";

const USAGE_EXIT_CODE: u8 = 2;

fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(USAGE_EXIT_CODE)
    })
}

fn run() -> Result<ExitCode> {
    let mut arguments = std::env::args().skip(1);
    let selection = LabPart::from_lab_variable(&arguments.next().unwrap_or_default())?;
    let mut builder = Builder::new(lab::workspace_root()?);
    match arguments.next().as_deref() {
        None => {
            let screen = Screen { is_watching: false };
            first_failure::run(&builder, &OrderedRunner::from_env()?, selection, screen)
        }
        Some("--watch") => {
            let runner = OrderedRunner::from_env()?;
            let screen = Screen { is_watching: true };
            let run_once = || first_failure::run(&builder, &runner, selection, screen);
            watch::run_after_each_save(&builder, run_once)
        }
        Some("--all") => {
            ensure!(harness::CAN_SIMULATE, lab::SIMULATION_NEEDS_LINUX);
            let runner = OrderedRunner::for_simulation()?;
            let tracker = FailureTracker::new(&runner, "sim", selection);
            all_tests::simulate(&builder, selection, Some(&tracker))
        }
        Some("--all-races") => {
            builder.has_races = true;
            all_tests::simulate(&builder, selection, None)
        }
        Some(_) => bail!(USAGE),
    }
}
