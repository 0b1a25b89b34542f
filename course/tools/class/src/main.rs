//! `grade folder`, which grades a whole class.
//!
//! A run has four stages, which [`batch`] connects:
//!
//! 1. The [`intake`] collects every upload from a course system's export and from the [`journal`]
//!    of earlier runs. It never chooses among them.
//! 2. The [`ledger`] records who made each one and how late it is, and [`choice`] decides which one
//!    counts. They apply the instructor's [`corrections`], and ask a question instead of guessing.
//! 3. The [`workers`] run the tests on each submission that counts and has no stored result.
//! 4. [`grades`] computes each grade from the test results, the ledger and the [`settings`], and
//!    [`output`] writes the tables and the feedback.
//!
//! The modules share these terms:
//!
//! - An *export* or *download* is the set of files that the instructor got from a course system.
//! - An *upload* is one version of a student's or a group's work. Its type is
//!   [`submission::Submission`]. An *attempt* is an upload as it appears in one student's record.
//! - An *account* is the author of an upload as the export names it. A *claim* links an upload to a
//!   student on the roster.
//! - An upload *counts* if the student's grade is based on it.
//! - A *line* is a line of `corrections.csv`.
//! - A *run* is one invocation of `grade folder`. A results folder numbers its runs from 1.
#![forbid(unsafe_code)]

mod attempt;
mod autolab_export;
mod autolab_import;
mod autolab_problems;
mod autolab_table;
mod batch;
mod choice;
mod cli;
mod columns;
mod configuration;
mod console;
mod correction_values;
mod corrections;
mod corrections_table;
mod discover;
mod edits;
mod export_archive;
mod export_metadata;
mod failure_summary;
mod feedback;
mod git;
mod grade_book;
mod grade_history;
mod grader_process;
mod grades;
mod identifier;
mod ilias;
mod intake;
mod journal;
mod late_findings;
mod lateness;
mod ledger;
mod ledger_view;
mod legacy_folder;
mod legacy_results;
mod lms;
mod matching;
mod moodle;
mod output;
mod ownership;
mod question;
mod report;
mod results_folder;
mod roster;
mod roster_uploads;
mod score_export;
mod settings;
mod shutdown;
mod spreadsheet_date;
mod stable_hash;
mod submission;
mod table_reader;
mod table_writer;
mod test_runs;
#[cfg(test)]
mod tests;
mod versions;
mod workers;

use anyhow::Result;
use clap::Parser;
use console::Console;
use shutdown::Shutdown;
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
    let message = grade::replace_control_chars(&format!("{error:#}"));
    // If the reader is gone, the exit code still reports the failure.
    let _ = writeln!(io::stderr(), "{message}");
    ExitCode::FAILURE
}
