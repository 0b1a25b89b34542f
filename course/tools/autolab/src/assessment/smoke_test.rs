//! Grades one quick test of a correct solution, so that the instructor finds out before the class
//! does if the grader cannot work with this version of Rust.

use crate::cargo_job::SCRIPT_PATH;
use crate::options::Options;
use crate::rust_version;
use anyhow::{Context, Result, ensure};
use grade::GradingResult;
use handin::tar_writer::{FIXED_MTIME, TarWriter};
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

/// A correct solution that instructors have no reason to edit, relative to the workspace.
const SOLUTION_DIR: &str = "course/right/terse";

/// Fails unless a correct solution gets its points. If the autograder will use another version of
/// Rust than this machine does, this only prints a note.
pub fn grade_one_test(options: &Options) -> Result<()> {
    let version = options.rust_version()?;
    if rust_version::detect().ok().as_ref() != Some(&version) {
        println!("note: the grader was not tried, because this machine's Rust is not {version}.");
        return Ok(());
    }
    if options.uses_cargo_script() && !cfg!(all(target_os = "linux", not(as_macos))) {
        println!("note: grade-with-cargo was not tried, because it needs Linux.");
        return Ok(());
    }
    println!("Grading one test of a correct solution with Rust {version}...");
    let output = match &options.handout {
        Some(handout) if options.uses_cargo_script() => run_cargo_script(options, handout)?,
        _ => run_grader(options)?,
    };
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

fn run_grader(options: &Options) -> Result<Output> {
    let mut command = lab::quiet_cargo(Path::new("."));
    command
        .args(["run", "--package=grade", "--bin=grade", "--"])
        .args(["handin", SOLUTION_DIR, "--cache=target/grade-cache"])
        .args(["--part=2A", "--tests=initial", "--no-sandbox"])
        .current_dir(&options.grading.workspace);
    if harness::CAN_SIMULATE {
        command.args(["--time=simulated", "--seeds=1", "--first-seed=1"]);
    }
    command.output().context("cannot start cargo")
}

fn run_cargo_script(options: &Options, handout: &Path) -> Result<Output> {
    let workspace = &options.grading.workspace;
    let folder = tempfile::tempdir()?;
    let mut unpack = Command::new(workspace.join("course/starter/unpack-built"));
    let status = unpack.args([handout, folder.path()]).status()?;
    ensure!(status.success(), "cannot build {}", handout.display());

    let mut archive = TarWriter::new();
    for file in lab::STUDENT_FILES {
        let source = fs::read(workspace.join(SOLUTION_DIR).join(file.path))?;
        archive.add_file(Path::new(file.name), &source, FIXED_MTIME)?;
    }
    let submission = folder.path().join("submission.tar");
    fs::write(&submission, archive.finish()?)?;
    let tests = options.grading.selected_tests()?.into_iter();
    let graded = tests.filter(|(_, points)| *points > 0.0);
    let quickest = graded.min_by(|(a, _), (b, _)| a.seconds.total_cmp(&b.seconds));
    let (quickest, _) = quickest.context("the part has no tests")?;
    Ok(Command::new(workspace.join(SCRIPT_PATH))
        .args(options.cargo_script_args()?.split(' '))
        .args(["--no-sandbox", "--only", quickest.function])
        .args([folder.path(), &submission])
        .output()?)
}
