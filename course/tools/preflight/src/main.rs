//! `preflight FOLDER` checks the tests of the handout in that folder for `course/starter/pack`.
#![forbid(unsafe_code)]

use lab::LabPart;
use std::path::PathBuf;
use std::process::ExitCode;

fn main() -> ExitCode {
    let handout = PathBuf::from(std::env::args_os().nth(1).unwrap_or_default());
    match preflight::check_tests(&handout, &[LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3]) {
        Ok(warnings) => {
            for warning in warnings {
                eprintln!("{warning}");
            }
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}
