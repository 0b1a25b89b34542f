//! Compiles the hidden tests without a submission, so that the instructor sees an error first.

use crate::build::GRADED_TEST_TARGET;
use crate::options::Options;
use crate::starter::{STARTER_DIR, read_starter};
use crate::workspace;
use anyhow::{Context, Result, ensure};
use std::path::Path;
use std::process::Stdio;

/// Fails if the hidden tests that `options` select do not compile with the starter code, which has
/// the interface that all submissions share. It works in the empty folder `scratch_dir`.
pub fn check_hidden_tests_compile(options: &Options, scratch_dir: &Path) -> Result<()> {
    let Some(hidden) = options.hidden_tests() else {
        return Ok(());
    };
    let part = options.part;
    workspace::copy(&options.workspace, scratch_dir)?;
    workspace::write_empty_student_files(scratch_dir)?;
    read_starter(part.lab(), scratch_dir)?
        .with_context(|| format!("the workspace lacks {STARTER_DIR} (check --workspace)"))?
        .write_to(scratch_dir)?;
    let hidden_dir = hidden.install(part, GRADED_TEST_TARGET, scratch_dir)?;
    let mut cargo = lab::quiet_cargo(&std::path::absolute(&options.workspace)?);
    cargo
        .args(["check", "--package", part.lab().package()])
        .args(["--test", GRADED_TEST_TARGET])
        .env("CARGO_TARGET_DIR", "target")
        .env("CARGO_BUILD_BUILD_DIR", "target")
        .env("CARGO_TERM_COLOR", "never")
        .env("RUSTFLAGS", "--cap-lints=allow")
        .current_dir(scratch_dir)
        .stdin(Stdio::null());
    let mut all_errors = String::new();
    loop {
        let output = cargo.output().context("cannot start cargo")?;
        if output.status.success() {
            return Ok(());
        }
        let errors = String::from_utf8_lossy(&output.stdout);
        all_errors += &errors;
        ensure!(
            hidden.leave_out_rejected_file(part, &hidden_dir, &errors)?,
            "--hidden: the tests for Lab {part} do not compile with the starter code:\n{all_errors}"
        );
    }
}
