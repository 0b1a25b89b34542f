//! Finds out which release of the lab a workspace is.

use std::fs;
use std::path::Path;
use std::process::Command;

/// The file in which a handout names its release. `course/starter/pack` writes it.
const RELEASE_FILE: &str = ".release";

/// Returns the name of the release in `workspace`, or "unknown".
///
/// A release is named after its commit. The name ends in `-dirty` if the instructor's clone has
/// uncommitted changes.
pub fn find_release(workspace: &Path) -> String {
    let recorded = fs::read_to_string(workspace.join(RELEASE_FILE)).ok();
    match recorded.or_else(|| describe_commit(workspace)) {
        Some(name) => name.trim().to_string(),
        None => "unknown".to_string(),
    }
}

/// Returns whether `workspace` is a student's unpacked handout.
pub fn is_handout(workspace: &Path) -> bool {
    workspace.join(RELEASE_FILE).exists()
}

fn describe_commit(workspace: &Path) -> Option<String> {
    // Git would otherwise describe any repository that contains the workspace.
    if !workspace.join(".git").exists() {
        return None;
    }
    let output = Command::new("git")
        .args([
            "describe",
            "--always",
            "--dirty",
            "--abbrev=8",
            "--exclude=*",
        ])
        .current_dir(workspace)
        .output()
        .ok()?;
    let name = String::from_utf8(output.stdout).ok()?;
    output.status.success().then_some(name)
}
