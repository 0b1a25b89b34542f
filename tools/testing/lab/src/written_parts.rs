//! Guesses from the text of the student's code which parts have been started. `make hunt` uses this
//! guess only if the service does not compile. Otherwise it probes the running service.

use crate::part::LabPart;
use crate::source_versions::SourceVersions;
use std::path::Path;

/// The message with which the starter code's service rejects `maxraftstate`.
const STARTER_ASSERTION: &str = "snapshots are not implemented yet";

/// Returns Lab 2, followed by the later parts that have code. 3B stands for 2D and 3A too.
pub fn written_parts(workspace: &Path) -> Vec<LabPart> {
    let sources = SourceVersions::read(workspace);
    let read_code = |package: &str| {
        let mut code = String::new();
        for path in sources.paths() {
            let is_given = path.ends_with("src/persister.rs") || path.ends_with("src/part_2d.rs");
            if path.starts_with(workspace.join(package)) && !is_given {
                code += &String::from_utf8_lossy(&std::fs::read(path).unwrap_or_default());
                code.push('\n');
            }
        }
        code
    };
    parts_in_code(&read_code("raft"), &read_code("kvraft"))
}

fn parts_in_code(raft: &str, service: &str) -> Vec<LabPart> {
    let has_service = mentions(service, "start(");
    let saves_snapshots = [raft, service]
        .iter()
        .any(|code| mentions(code, "save_state_and_snapshot"));
    if has_service
        && saves_snapshots
        && mentions(service, "snap")
        && !mentions(service, STARTER_ASSERTION)
    {
        return vec![LabPart::Lab2, LabPart::Lab3B];
    }
    let mut parts = vec![LabPart::Lab2];
    if mentions(raft, "enable_2d_tests!") {
        parts.push(LabPart::Lab2D);
    }
    if has_service {
        parts.push(LabPart::Lab3A);
    }
    parts
}

/// Whether `code` contains `text` outside its line comments.
fn mentions(code: &str, text: &str) -> bool {
    let mut lines = code.lines().filter_map(|line| line.split("//").next());
    lines.any(|line| line.to_lowercase().contains(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use LabPart::{Lab2, Lab2D, Lab3A, Lab3B};

    #[test]
    fn snapshots_are_hunted_only_in_the_layers_that_have_them() {
        let raft_2c = "// crate::enable_2d_tests!();\r\n// call `save_state_and_snapshot`";
        let raft_2d = "crate::enable_2d_tests!(); p.save_state_and_snapshot(a, b);";
        let with_assertion = format!("rf.start(&op); {STARTER_ASSERTION}");
        for (raft, service, expected) in [
            (raft_2c, STARTER_ASSERTION, &[Lab2][..]),
            (raft_2c, "rf.start(&op); msg.snapshot_valid", &[Lab2, Lab3A]),
            (raft_2d, &with_assertion, &[Lab2, Lab2D, Lab3A]),
            (raft_2d, "rf.start(&op);", &[Lab2, Lab2D, Lab3A]),
            (raft_2d, "rf.start(&op); rf.snapshot(i, s)", &[Lab2, Lab3B]),
        ] {
            assert_eq!(parts_in_code(raft, service), expected, "{raft} {service}");
        }
    }
}
