//! Asks cargo to run or list the `#[test]` functions that a student wrote.
//!
//! The manifests of `raft` and `kvraft` turn unit tests off. Otherwise libtest would reject options
//! like `-run`, and a failing unit test would stop the lab's tests.

use super::arguments::Arguments;
use super::cargo_command::{CargoCommand, cargo_test};
use super::workspace_tests::has_libtest_function;
use anyhow::{Context, Result};
use lab::Lab;

/// Runs the unit tests of `lab` if cargo left them out only because of the manifest. Returns false
/// if one of them fails.
pub(super) fn run_unit_tests(lab: Lab, arguments: &Arguments) -> Result<bool> {
    let is_left_out = CargoCommand::from_parent_process()
        .is_some_and(|cargo| cargo.uses_default_targets(std::env::args_os().len() - 1));
    if !is_left_out || !has_libtest_function(&format!("{}/src", lab.package())) {
        return Ok(true);
    }
    let status = cargo_test(lab.package())
        .args(["--lib", "--"])
        .args(&arguments.for_libtest)
        .status()
        .context("cannot start cargo")?;
    Ok(status.success())
}

/// Returns whether `filter` selects one of the student's tests in `lab`. If those do not compile,
/// it may, and cargo reports the error when their turn comes.
pub(super) fn may_match(lab: Lab, filter: &str, exact: bool) -> bool {
    if !has_libtest_function(lab.package()) {
        return false;
    }
    let mut cargo = cargo_test(lab.package());
    let Ok(output) = cargo.args(["--lib", "--tests", "--", "--list"]).output() else {
        return false;
    };
    let list = String::from_utf8_lossy(&output.stdout);
    let mut names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    !output.status.success()
        || names.any(|name| name == filter || (!exact && name.contains(filter)))
}
