//! Asks cargo to run the unit tests that a student wrote.
//!
//! The manifests of `raft` and `kvraft` turn unit tests off. Otherwise libtest would reject options
//! like `-run`, and a failing unit test would stop the lab's tests.

use super::arguments::Arguments;
use super::cargo_command::{CargoCommand, cargo_test};
use anyhow::{Context, Result};
use lab::Lab;
use std::fs;
use std::path::Path;

/// Runs the unit tests of `lab` if cargo left them out only because of the manifest. Returns false
/// if one of them fails.
pub(super) fn run_unit_tests(lab: Lab, arguments: &Arguments) -> Result<bool> {
    let is_left_out = CargoCommand::from_parent_process()
        .is_some_and(|cargo| cargo.uses_default_targets(std::env::args_os().len() - 1));
    // Cargo runs a test binary in the folder of its package.
    if !is_left_out || !mentions_test(Path::new("src")) {
        return Ok(true);
    }
    let status = cargo_test(lab.package())
        .args(["--lib", "--"])
        .args(&arguments.for_libtest)
        .status()
        .context("cannot start cargo")?;
    Ok(status.success())
}

/// Returns whether this file or folder contains the text `#[test]`. If not, there is no need to
/// make cargo compile the code a second time.
fn mentions_test(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| mentions_test(&entry.path())),
        Err(_) => fs::read_to_string(path).is_ok_and(|source| source.contains("#[test]")),
    }
}
