//! Reads the starter code, and detects submissions that contain only code that the course handed
//! out.

use crate::results::Reason;
use anyhow::{Context, Result};
use handin::{Solution, provided_raft};
use lab::{Lab, LabPart};
use siphasher::sip::SipHasher13;
use std::fs;
use std::path::Path;

/// The directory with the starter code, relative to the workspace.
pub const STARTER_DIR: &str = "course/starter";

/// The file in [`STARTER_DIR`] that identifies the starter code of earlier releases, because
/// students may keep an old handout. Each line has a commit and the [`hash_code`] of each file.
const EARLIER_HASHES_FILE: &str = "earlier-hashes";

/// The start of the message for unchanged starter code. Stored results contain it, so it must not
/// change.
const UNCHANGED_STARTER_MESSAGE: &str = "This is the unchanged starter code.";

/// Returns whether a submission was rejected because it has only code that the course handed out.
pub fn is_handed_out_code(reason: &Reason) -> bool {
    [UNCHANGED_STARTER_MESSAGE, provided_raft::NO_POINTS_MESSAGE]
        .iter()
        .any(|message| reason.text.starts_with(message))
}

/// Reads the starter code for `lab`. Returns `None` if `workspace` has no [`STARTER_DIR`].
pub fn read_starter(lab: Lab, workspace: &Path) -> Result<Option<Solution>> {
    let dir = workspace.join(STARTER_DIR);
    if !dir.exists() {
        return Ok(None);
    }
    let mut files = Vec::new();
    for file in lab.files() {
        let path = dir.join(file.name);
        let text =
            fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        files.push((file, text));
    }
    Ok(Some(Solution { lab, files }))
}

/// Returns a message for the student if `solution` earns no points because the course handed it
/// out. That applies to the unchanged starter code, and to the working Raft that is provided for
/// Lab 3 if that Raft solves `part`.
pub fn detect_handed_out_code(
    solution: &Solution,
    part: LabPart,
    workspace: &Path,
) -> Option<String> {
    if provided_raft::solves(part) && provided_raft::is_used_by(solution) {
        return Some(provided_raft::NO_POINTS_MESSAGE.to_string());
    }
    detect_unchanged_starter(solution, workspace)
}

/// Checks whether the submission is just the unchanged starter code. If it is, returns a message
/// for the student.
///
/// Comments and formatting are ignored. When Lab 3 is graded, `raft.rs` is ignored too, because it
/// belongs to Lab 2. A student's workspace has no [`STARTER_DIR`], so nothing is detected there.
fn detect_unchanged_starter(solution: &Solution, workspace: &Path) -> Option<String> {
    let dir = workspace.join(STARTER_DIR);
    let earlier_hashes = fs::read_to_string(dir.join(EARLIER_HASHES_FILE)).unwrap_or_default();
    let mut unchanged_files = Vec::new();
    for (file, text) in &solution.files {
        if !file.path.starts_with(solution.lab.package()) {
            continue;
        }
        let is_current = fs::read_to_string(dir.join(file.name))
            .is_ok_and(|starter| rules::is_same_code(text, &starter));
        let is_earlier =
            hash_code(file.name, text).is_some_and(|hash| earlier_hashes.contains(&hash));
        if !is_current && !is_earlier {
            return None;
        }
        unchanged_files.push(file.name);
    }
    Some(format!(
        "{UNCHANGED_STARTER_MESSAGE} Write your solution in {}.",
        unchanged_files.join(", ")
    ))
}

/// Hashes a file's name and its code, without comments and formatting. Returns `None` if the text
/// has a lexical error.
fn hash_code(file_name: &str, text: &str) -> Option<String> {
    let code = rules::tokens_without_docs_and_formatting(text)?.join(" ");
    let hash = SipHasher13::new().hash(format!("{file_name} {code}").as_bytes());
    Some(format!("{hash:016x}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use lab::STUDENT_FILES;
    use std::process::Command;

    fn starter_code(file_name: &str) -> String {
        format!("// {file_name}\nfn f() {{\n    g({file_name:?})\n}}\n")
    }

    /// Returns a solution with new code in `edited_file`. The other files differ from the starter
    /// code only in comments and formatting.
    fn solution_with_edit(lab: Lab, edited_file: Option<&str>) -> Solution {
        let mut files = Vec::new();
        for file in lab.files() {
            let text = if Some(file.name) == edited_file {
                "fn f() {}".to_string()
            } else {
                let starter = starter_code(file.name);
                starter.replace("// ", "/// ").replace("\n   ", "")
            };
            files.push((file, text));
        }
        Solution { lab, files }
    }

    #[test]
    fn only_code_changes_in_the_graded_lab_count() {
        let workspace = tempfile::tempdir().unwrap();
        for file in STUDENT_FILES {
            let path = workspace.path().join(STARTER_DIR).join(file.name);
            handin::write_atomically(&path, starter_code(file.name)).unwrap();
        }
        let detect = |lab, edited_file| {
            detect_unchanged_starter(&solution_with_edit(lab, edited_file), workspace.path())
        };
        let message = detect(Lab::Three, None).unwrap();
        assert!(message.ends_with(" in server.rs, client.rs, common.rs."));
        assert!(detect(Lab::Three, Some("raft.rs")).is_some());
        assert!(detect(Lab::Three, Some("client.rs")).is_none());
        assert!(detect(Lab::Two, None).is_some());
        assert!(detect(Lab::Two, Some("raft.rs")).is_none());
    }

    #[test]
    fn the_starter_code_of_an_earlier_release_is_detected() {
        let workspace = lab::workspace_root().unwrap();
        let dir = workspace.join(STARTER_DIR);
        let Ok(releases) = fs::read_to_string(dir.join(EARLIER_HASHES_FILE)) else {
            // A handout has no starter code to compare with.
            assert!(!dir.exists());
            return;
        };
        for line in releases.lines() {
            let commit = line.split(' ').next().unwrap();
            let mut expected_line = commit.to_string();
            let mut files = Vec::new();
            for file in STUDENT_FILES {
                let object = format!("{commit}:{STARTER_DIR}/{}", file.name);
                let output = Command::new("git").args(["show", &object]).output();
                let Some(output) = output.ok().filter(|output| output.status.success()) else {
                    // A shallow clone lacks the earlier releases.
                    return;
                };
                let text = String::from_utf8(output.stdout).unwrap();
                expected_line += &format!(" {}", hash_code(file.name, &text).unwrap());
                files.push((file, format!("// A comment\n{text}").replace('\n', "\r\n")));
            }
            assert_eq!(line, expected_line, "correct {EARLIER_HASHES_FILE}");
            for lab in [Lab::Two, Lab::Three] {
                let files = files.clone();
                assert!(detect_unchanged_starter(&Solution { lab, files }, &workspace).is_some());
            }
        }
    }

    #[test]
    fn detects_nothing_in_a_workspace_without_starter_code() {
        let solution = Solution {
            lab: Lab::Two,
            files: vec![(&STUDENT_FILES[0], String::new())],
        };
        assert_eq!(detect_unchanged_starter(&solution, Path::new("none")), None);
    }
}
