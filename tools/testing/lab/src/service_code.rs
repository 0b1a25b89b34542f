//! Guesses from the text of the student's code whether Lab 3 has been started. `make hunt` uses
//! this guess only if the service does not compile. Otherwise it probes the running service.

use crate::source_versions::SourceVersions;
use std::fs;
use std::path::Path;

/// Returns whether the code in `kvraft/src` calls `Raft::start`.
pub fn has_service_code(workspace: &Path) -> bool {
    SourceVersions::read(workspace)
        .paths()
        .filter(|path| path.starts_with(workspace.join("kvraft")))
        .flat_map(fs::read)
        .any(|bytes| calls_start(&String::from_utf8_lossy(&bytes)))
}

/// Whether `code` calls `start` outside its line comments.
fn calls_start(code: &str) -> bool {
    let mut lines = code.lines().filter_map(|line| line.split("//").next());
    lines.any(|line| line.to_lowercase().contains("start("))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_call_outside_a_comment_counts() {
        assert!(!calls_start("// Call rf.start(&op).\r\nlet op = 1;"));
        assert!(calls_start("// Agree on it.\r\nrf.start(&op);"));
    }
}
