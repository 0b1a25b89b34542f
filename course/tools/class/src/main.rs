//! `grade folder`, which grades a whole class.
//!
//! A run has four stages, which [`batch`] connects:
//!
//! 1. [`discover`] finds the submissions in a course system's export.
//! 2. The [`ledger`] records who submitted each one, how late it is and whether it counts. It
//!    applies the instructor's [`corrections`], and asks a question instead of guessing.
//! 3. The [`workers`] run the tests on each submission that counts and has no stored result.
//! 4. [`grades`] computes each grade from the test results, the ledger and the [`settings`], and
//!    [`output`] writes the tables and the feedback.
#![forbid(unsafe_code)]

mod batch;
mod cli;
mod columns;
mod corrections;
mod discover;
mod export_metadata;
mod feedback;
mod grade_book;
mod grade_history;
mod grades;
mod identifier;
mod ilias;
mod lateness;
mod ledger;
mod ledger_view;
mod lms;
mod matching;
mod moodle;
mod output;
mod report;
mod results_folder;
mod roster;
mod score_export;
mod settings;
mod stable_hash;
mod submission;
mod table_reader;
mod table_writer;
#[cfg(test)]
mod tests;
mod workers;

use clap::Parser;
use std::env;
use std::process::ExitCode;

/// Handles the `folder` subcommand. With any other subcommand, this binary behaves like `grade`, so
/// it can start itself to grade each submission.
fn main() -> ExitCode {
    if env::args_os().nth(1).is_none_or(|word| word != "folder") {
        return grade::main();
    }
    let arguments = cli::Arguments::parse_from(env::args_os().skip(1));
    let result = env::current_exe()
        .map_err(Into::into)
        .and_then(|grader| batch::run(&arguments, &grader));
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{}", grade::replace_control_chars(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}
