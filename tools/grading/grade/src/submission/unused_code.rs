//! Finds code in a submission that the grader does not use, such as a second copy of `raft.rs`.
//! That code may be what the student meant to submit.

use super::entries::Entry;
use super::file_names::{is_archive, is_hidden_or_backup, is_source_file};
use super::workspaces::WorkspaceRule;
use super::{MAX_ARCHIVE_NESTING_DEPTH, find_solution, list_entries};
use anyhow::Result;
use lab::{Lab, STUDENT_FILES};
use std::path::PathBuf;

/// The folders and the source files of a workspace that are not the student's work.
const PROVIDED_NAMES: [&str; 10] = [
    "labgob",
    "labrpc",
    "linearizability",
    "target",
    "tests",
    "tools",
    "lib.rs",
    "part_2d.rs",
    "persister.rs",
    "util.rs",
];

impl WorkspaceRule {
    /// Returns the names of the source files in a submission that are not part of its solution for
    /// `lab`, and of the archives that cannot be opened. The `paths` are those of
    /// [`WorkspaceRule::read_submission`].
    ///
    /// # Errors
    /// Fails if a path cannot be read from disk.
    pub fn find_unused_code(&self, paths: &[PathBuf], lab: Lab) -> Result<Vec<String>> {
        let entries = list_entries(paths)?;
        let mut used_files = Vec::new();
        if let Ok(found) = find_solution(&entries, paths, lab, self) {
            used_files = found.known_files;
            // `make handin` packs the files with their modules inlined.
            let inlined = found.submission.solution.files.into_iter();
            used_files.extend(inlined.map(|(_, text)| text.into_bytes()));
        }
        Ok(search(&entries, &used_files, lab, 0))
    }
}

/// Searches `entries`, which are inside `depth` archives.
fn search(entries: &[Entry], used_files: &[Vec<u8>], lab: Lab, depth: usize) -> Vec<String> {
    let is_unused = |entry: &Entry| {
        !entry
            .read_source()
            .is_ok_and(|bytes| used_files.contains(&bytes))
    };
    let mut names = Vec::new();
    for entry in entries.iter().filter(|entry| may_be_solution(entry, lab)) {
        if is_source_file(&entry.name) && is_unused(entry) {
            names.push(entry.name.clone());
        } else if is_archive(&entry.name) && depth < MAX_ARCHIVE_NESTING_DEPTH {
            let Ok(inner) = entry.list_archive() else {
                names.push(entry.name.clone());
                continue;
            };
            for name in search(&inner, used_files, lab, depth + 1) {
                names.push(format!("{}/{name}", entry.name));
            }
        }
    }
    names.sort();
    names
}

/// Returns whether `entry` may be the student's work on `lab`, judging by its path.
pub(super) fn may_be_solution(entry: &Entry, lab: Lab) -> bool {
    let mut names = entry.path.iter().filter_map(|name| name.to_str());
    let is_unrelated = |name| PROVIDED_NAMES.contains(&name) || lab == Lab::Two && name == "kvraft";
    let is_for_later_lab = STUDENT_FILES
        .iter()
        .any(|file| !lab.files().contains(file) && file.name == entry.base_name());
    !is_hidden_or_backup(&entry.path) && !is_for_later_lab && !names.any(is_unrelated)
}
