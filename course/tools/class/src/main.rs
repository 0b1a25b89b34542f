//! `grade folder`: grades the hand-ins of a class.
#![forbid(unsafe_code)]

mod details;
mod folder;
mod handins;
mod people;
mod report;
mod sheet;
mod stable_hash;
mod students;
mod systems;
mod tables;
#[cfg(test)]
mod tests;
mod walk;

use clap::Parser;
use folder::Arguments;
use std::process::ExitCode;

/// The first word is `folder`. With another one, this program is `grade`, which grades each hand-in of a class.
fn main() -> ExitCode {
    if std::env::args_os()
        .nth(1)
        .is_none_or(|word| word != "folder")
    {
        return grade::main();
    }
    let arguments = Arguments::parse_from(std::env::args_os().skip(1));
    match std::env::current_exe()
        .map_err(Into::into)
        .and_then(|grader| folder::grade(&arguments, &grader))
    {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("{why:#}");
            ExitCode::FAILURE
        }
    }
}
