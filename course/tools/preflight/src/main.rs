//! Checks a handout for `course/starter/pack`, and removes its stray files.
//!
//! Usage: `preflight FOLDER LIST [ENTRY...]`, in the repository's root. Each `ENTRY` is a line of
//! `course/handout-files`, and the file `LIST` has the paths that those lines match.
#![forbid(unsafe_code)]

use anyhow::{Context, Result};
use lab::LabPart;
use preflight::ChosenFiles;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

fn main() -> ExitCode {
    match check_handout() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn check_handout() -> Result<()> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let handout = arguments.next().context("name the handout's folder")?;
    let list = arguments.next().context("name the list of chosen files")?;
    let chosen = ChosenFiles {
        matched: fs::read_to_string(list)?.lines().map(Into::into).collect(),
        named: arguments.collect(),
    };
    let strays = preflight::remove_stray_files(&handout, Path::new("."), &chosen)?;
    if !strays.is_empty() {
        eprintln!("warning: the handout omits these files, because the lab does not use them:");
        for path in strays {
            eprintln!("  {}", path.display());
        }
        eprintln!("help: to hand one out, list it in course/handout-files");
    }

    let mut parts = vec![LabPart::Lab2, LabPart::Lab3];
    // The minimal handout has neither the tools nor 2D.
    if handout.join("tools").is_dir() {
        parts.insert(1, LabPart::Lab2D);
    }
    for warning in preflight::check_tests(&handout, &parts)? {
        eprintln!("{warning}");
    }
    for copy in &preflight::RUBRIC_COPIES {
        // A course may have replaced a page with one of its own, which has nothing to update.
        if let Ok(Some(_)) = copy.updated_text(Path::new(".")) {
            eprintln!("warning: {} disagrees with the rubric", copy.path);
            eprintln!("help: run `make rubric`, and build the handout again");
        }
    }
    Ok(())
}
