//! Packages the lab for an autograding service.
//!
//! By default, this writes the assessment tar that an instructor imports into Autolab. With
//! `--gradescope`, it writes the autograder zip for Gradescope. Both contain everything that is
//! needed to grade without network access.
#![forbid(unsafe_code)]

mod autolab;
mod cargo_job;
mod gradescope;
mod job;
mod options;
mod rust_version;
mod settings;
mod smoke_test;
mod writeup;

use anyhow::Result;
use options::Options;
use std::process::ExitCode;

fn main() -> ExitCode {
    let options = Options::parse_args(std::env::args()).unwrap_or_else(|error| error.exit());
    if let Err(error) = options.validate() {
        eprintln!("assessment: {error:#}");
        return ExitCode::from(2);
    }
    match write_package(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("assessment: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Writes the tar or the zip, and tells the instructor which Rust version it records.
fn write_package(options: &Options) -> Result<()> {
    let grading = &options.grading;
    let warnings = preflight::check_tests(&grading.workspace, &[grading.part])?;
    for line in warnings.into_iter().chain(grading.notes_for_staff()) {
        eprintln!("{line}");
    }
    smoke_test::grade_one_test(options)?;
    if options.gradescope {
        gradescope::write_autograder_zip(options)?;
    } else {
        autolab::write_assessment_tar(options)?;
    }
    let version = options.rust_version()?;
    println!(
        "Wrote {}, which grades with Rust {version}.\n\
         To keep that version after you update Rust, pass --rust-version {version}.",
        options.out.display()
    );
    let handout = if grading.is_minimal() {
        "minimal"
    } else {
        "full"
    };
    println!("It is for students who have the {handout} handout.");
    println!("{}", options.describe_late_policy());
    if !options.gradescope {
        println!(
            "It starts in {} years, so students cannot see it. To release it, set its start, due \
             and end\ndates in Autolab. That form drops the seconds, so also set the course's Late \
             slack to 59.",
            settings::YEARS_UNTIL_START
        );
    }
    Ok(())
}
