//! Packages the lab for an autograding service.
//!
//! By default, this writes the assessment tar that an instructor imports into Autolab. With
//! `--gradescope`, it writes the autograder zip for Gradescope. Both contain everything that is
//! needed to grade without network access.
#![forbid(unsafe_code)]

mod autolab;
mod files;
mod gradescope;
mod job;
mod options;
mod settings;
mod writeup;

use options::Options;
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse_args(std::env::args()).unwrap_or_else(|error| error.exit());
    if let Err(error) = options.validate() {
        eprintln!("assessment: {error:#}");
        return ExitCode::from(2);
    }
    let result = if options.gradescope {
        gradescope::write_autograder_zip(&options)
    } else {
        autolab::write_assessment_tar(&options)
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("assessment: {error:#}");
            ExitCode::FAILURE
        }
    }
}
