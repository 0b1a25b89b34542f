//! `grade folder`, which grades a whole class.
//!
//! The code has layers, and each one imports only from those that are listed before it:
//!
//! 1. [`tables`] reads and writes CSV files and workbooks.
//! 2. [`model`] describes an upload.
//! 3. [`import`] finds every upload in a course system's export. It never chooses among them.
//! 4. [`ledger`] records who made each upload, how late it is, and whether it counts.
//! 5. [`grader_args`], [`settings`] and [`cli`] hold the instructor's options.
//! 6. [`grading`] runs the tests, stores their results, and computes and reviews the grades.
//! 7. [`results`] writes the tables, the feedback and the report.
//! 8. [`intake`], [`configuration`], [`rounds`] and [`batch`] connect the layers into a run.
//!
//! The modules share these terms:
//!
//! - An *export* or *download* is the set of files that the instructor got from a course system.
//! - An *upload* is one version of a student's or a group's work. Its type is
//!   [`model::submission::Submission`].
//! - An *attempt* is an upload as it appears in one student's record.
//! - An *account* is the author of an upload as the export names it. A *claim* links an upload to a
//!   student on the roster.
//! - An upload *counts* if the student's grade is based on it.
//! - A *line* is a line of `corrections.csv`.
//! - A *doubt* is a fact with several *readings*. It becomes a *question* if they give different
//!   grades. A *note* withholds nothing.
//! - A *run* is one invocation of `grade folder`. A results folder numbers its runs from 1.
#![forbid(unsafe_code)]

mod batch;
mod cli;
mod configuration;
mod course;
mod grader_args;
mod grading;
mod import;
mod intake;
mod ledger;
mod model;
mod results;
mod rounds;
mod settings;
mod tables;
#[cfg(test)]
mod tests;

use anyhow::Result;
use clap::Parser;
use grading::shutdown::Shutdown;
use results::console::Console;
use std::env;
use std::io::{self, Write};
use std::process::ExitCode;

/// Handles the `folder` subcommand. With any other subcommand, this binary behaves like `grade`, so
/// it can start itself to grade each submission.
fn main() -> ExitCode {
    if env::args_os().nth(1).is_none_or(|word| word != "folder") {
        return grade::main();
    }
    let arguments = cli::Arguments::parse_from(env::args_os().skip(1));
    let shutdown = match Shutdown::on_signals() {
        Ok(shutdown) => shutdown,
        Err(error) => return report_error(&error),
    };
    let exit_code = match grade_class(&arguments, &shutdown) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => report_error(&error),
    };
    shutdown.reraise_signal();
    exit_code
}

fn grade_class(arguments: &cli::Arguments, shutdown: &Shutdown) -> Result<()> {
    let grader = env::current_exe()?;
    batch::run(
        arguments,
        &grader,
        &mut Console(&mut io::stdout()),
        shutdown,
    )
}

fn report_error(error: &anyhow::Error) -> ExitCode {
    if let Some(usage) = error.downcast_ref::<clap::Error>() {
        usage.exit();
    }
    let message = grade::replace_control_chars(&format!("{error:#}"));
    // If the reader is gone, the exit code still reports the failure.
    let _ = writeln!(io::stderr(), "{message}");
    ExitCode::FAILURE
}
