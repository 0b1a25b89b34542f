//! `make rubric`: updates the pages and scripts that repeat the rubric's numbers.
#![forbid(unsafe_code)]

use anyhow::{Context, Result, ensure};
use lab::LabPart;
use preflight::RUBRIC_COPIES;
use std::fs;
use std::process::ExitCode;

fn main() -> ExitCode {
    match update_copies() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn update_copies() -> Result<()> {
    let root = lab::workspace_root()?;
    preflight::validate_rubric()?;
    let parts = [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3];
    let warnings = preflight::check_tests(&root, &parts)?;
    for warning in warnings.into_iter().chain(preflight::check_time_limits()) {
        eprintln!("{warning}");
    }
    let mut is_complete = true;
    for copy in &RUBRIC_COPIES {
        match copy.updated_text(&root) {
            Ok(Some(text)) => {
                fs::write(root.join(copy.path), text)
                    .with_context(|| format!("cannot write {}", copy.path))?;
                println!("Updated {}", copy.path);
            }
            Ok(None) => {}
            Err(error) => {
                eprintln!("{}: {error:#}", copy.path);
                is_complete = false;
            }
        }
    }
    ensure!(is_complete, "update the numbers in those files by hand");
    println!("The pages and scripts agree with the rubric.");
    Ok(())
}
