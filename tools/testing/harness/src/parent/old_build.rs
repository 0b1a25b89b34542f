//! Keeps `cargo test` from testing the build of files that have since been replaced.

use std::process::{Command, exit};

/// Runs the program of raft/build.rs, and exits if it reports an old build. Only cargo sets the
/// variable, so the grader and the tools, which start the tests themselves, skip this.
pub(super) fn exit_if_build_is_old() {
    if let Some(checker) = std::env::var_os("SOURCE_CHECKER")
        && let Ok(status) = Command::new(checker).arg("after-build").status()
        && status.code() == Some(1)
    {
        exit(1);
    }
}
