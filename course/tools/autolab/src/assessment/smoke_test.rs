//! Grades one quick test of a correct solution, so that the instructor finds out before the class
//! does if the grader cannot work with this version of Rust.

use crate::options::Options;
use crate::rust_version::RustVersion;
use anyhow::{Context, Result, ensure};
use grade::GradingResult;
use std::process::{Command, Stdio};

/// A correct solution that instructors have no reason to edit, relative to the workspace.
const SOLUTION_DIR: &str = "course/right/terse/raft/src";

/// Fails unless a correct solution gets its points. If the autograder will use another version of
/// Rust than this machine does, this only prints a note.
pub fn grade_one_test(options: &Options) -> Result<()> {
    let version = options.rust_version()?;
    if RustVersion::detect().ok() != Some(version) {
        println!("note: the grader was not tried, because this machine's Rust is not {version}.");
        return Ok(());
    }
    println!("Grading one test of a correct solution with Rust {version}...");
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    command
        .args(["run", "--quiet", "--package=grade", "--bin=grade", "--"])
        .args(["handin", SOLUTION_DIR, "--cache=target/grade-cache"])
        .args(["--part=2A", "--tests=initial"])
        .current_dir(&options.grading.workspace)
        .stdin(Stdio::null());
    if harness::CAN_SIMULATE {
        command.args(["--time=simulated", "--seeds=1", "--first-seed=1"]);
    }
    let output = command.output().context("cannot start cargo")?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let result = GradingResult::parse(&stdout).unwrap_or_default();
    let has_points = result.total_points() > 0.0;
    // If only the simulator fails, the test passes in real time, and a note says so.
    if has_points && result.tests.iter().all(|test| test.reason.is_none()) {
        return Ok(());
    }
    let text = format!("{stdout}{}", String::from_utf8_lossy(&output.stderr));
    eprint!("{text}");
    if let Some(note) = lab::untested_rust_note()
        && !text.contains(&note)
    {
        eprintln!("{note}");
    }
    ensure!(
        has_points,
        "a correct solution got no points (see above), so nothing was written"
    );
    eprintln!("warning: the test passed, but read its note above before you use the autograder.");
    Ok(())
}
