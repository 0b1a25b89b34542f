//! `preflight FOLDER` checks the tests of the handout in that folder for `course/starter/pack`.
#![forbid(unsafe_code)]

use lab::LabPart;
use std::path::PathBuf;
use std::process::ExitCode;

fn main() -> ExitCode {
    let handout = PathBuf::from(std::env::args_os().nth(1).unwrap_or_default());
    let mut parts = vec![LabPart::Lab2, LabPart::Lab3];
    // The minimal handout has neither the tools nor 2D.
    if handout.join("tools").is_dir() {
        parts.insert(1, LabPart::Lab2D);
    }
    match preflight::check_tests(&handout, &parts) {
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
