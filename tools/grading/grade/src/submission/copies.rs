//! Lists every complete copy of the lab in a submission.
//!
//! The rules in `workspaces` choose one copy by its name and place, which can be wrong. If that
//! copy loses points, `grade folder` tests the others, and an autograder names them.

use super::entries::Entry;
use super::file_names::{base_name, is_archive, is_hidden_or_backup};
use super::unused_code::may_be_solution;
use super::workspaces::{WorkspaceRule, describe_root, find_roots};
use super::{
    MAX_ARCHIVE_NESTING_DEPTH, MAX_WORKSPACES, SearchOptions, assemble_solution, find_only_archive,
    list_entries, list_lab_files,
};
use anyhow::Result;
use handin::Solution;
use lab::Lab;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// How many copies the note for a student names.
const MAX_NAMED_COPIES: usize = 5;

/// A complete set of the lab's source files in a submission.
#[derive(Clone, Debug, PartialEq)]
pub struct SolutionCopy {
    /// Where the copy is, such as `.`, `lab3`, `lab3-handin.tar` or `labs.zip/lab3`.
    pub location: String,
    /// The copy's source code.
    pub solution: Solution,
    /// The names of its files, as [`WorkspaceRule::find_unused_code`] spells them.
    pub file_names: Vec<String>,
}

impl SolutionCopy {
    /// Returns a copy whose file names are unknown.
    pub fn new(location: String, solution: Solution) -> SolutionCopy {
        SolutionCopy {
            location,
            solution,
            file_names: Vec::new(),
        }
    }

    /// Returns whether the copy is in an archive inside the submission.
    pub fn is_in_nested_archive(&self) -> bool {
        self.location.split('/').any(is_archive)
    }
}

impl WorkspaceRule {
    /// Returns every complete copy in the submission at `paths`, including the one to grade.
    ///
    /// # Errors
    /// Fails if a file cannot be read from disk.
    pub fn list_copies(&self, paths: &[PathBuf], lab: Lab) -> Result<Vec<SolutionCopy>> {
        let entries = list_entries(paths)?;
        let search = SearchOptions {
            lab,
            rule: self,
            depth: 0,
        };
        let copies = match find_only_archive(&entries, paths) {
            Some(archive) => list_copies_in_archive(archive, search),
            None => list_copies_in_entries(&entries, search),
        };
        for entry in &entries {
            entry.ensure_no_disk_error()?;
        }
        Ok(copies)
    }

    /// Returns the `copies` that could earn other points than the `graded` solution. Each has
    /// changes to the graded lab, and no two have the same code.
    pub fn select_other_copies(
        &self,
        copies: &[SolutionCopy],
        graded: Option<&Solution>,
    ) -> Vec<SolutionCopy> {
        let mut others: Vec<SolutionCopy> = Vec::new();
        for copy in copies {
            let is_repeat = graded == Some(&copy.solution)
                || others.iter().any(|other| other.solution == copy.solution);
            if !is_repeat && !self.is_handed_out(&copy.solution) {
                others.push(copy.clone());
            }
        }
        others
    }
}

/// Returns the note that tells a student about the `others`, which were not graded.
pub(crate) fn describe_other_copies(others: &[SolutionCopy], lab: Lab) -> Option<String> {
    let named = others.iter().take(MAX_NAMED_COPIES);
    let names: Vec<String> = named.map(|copy| format!("{:?}", copy.location)).collect();
    let mut list = names.join(", ");
    if others.len() > MAX_NAMED_COPIES {
        list += &format!(" and {} more", others.len() - MAX_NAMED_COPIES);
    }
    let subject = match others.len() {
        0 => return None,
        1 => "another copy of the lab, which was",
        _ => "other copies of the lab, which were",
    };
    Some(format!(
        "Your submission has {subject} not graded: {list}. To submit just one copy, run `{}` in \
         its workspace, and upload only the archive that this creates.",
        lab.pack_command()
    ))
}

/// Returns the copies in `archive`. A damaged archive has none.
fn list_copies_in_archive(archive: &Entry, mut search: SearchOptions<'_>) -> Vec<SolutionCopy> {
    search.depth += 1;
    let mut copies = list_copies_in_entries(&archive.list_archive().unwrap_or_default(), search);
    for name in copies.iter_mut().flat_map(|copy| &mut copy.file_names) {
        *name = format!("{}/{name}", archive.name);
    }
    copies
}

fn list_copies_in_entries(entries: &[Entry], search: SearchOptions<'_>) -> Vec<SolutionCopy> {
    let mut entries = Vec::from_iter(entries);
    entries.retain(|entry| !is_hidden_or_backup(&entry.path));
    entries.sort_by_key(|entry| &entry.path);

    // Loose files, such as those that `make handin` packs, lack folders such as `raft/src`.
    let lab = search.lab;
    let has_usual_path = |entry: &&Entry| {
        lab.files()
            .iter()
            .any(|file| entry.path.ends_with(file.path))
    };
    let (usual_files, mut loose_files): (Vec<_>, Vec<_>) =
        entries.iter().copied().partition(has_usual_path);
    loose_files.retain(|entry| may_be_solution(entry, lab));

    let mut copies = assemble_copies(&find_roots(&usual_files, lab), &entries, &entries, search);
    let loose_roots = find_roots(&loose_files, lab);
    for mut loose in assemble_copies(&loose_roots, &loose_files, &entries, search) {
        // Loose files can lie in the top folder of a workspace.
        if copies.iter().any(|copy| copy.location == loose.location) {
            loose.location = loose.file_names[0].clone();
        }
        copies.push(loose);
    }
    for entry in entries {
        if is_archive(&base_name(&entry.path))
            && may_be_solution(entry, lab)
            && search.depth < MAX_ARCHIVE_NESTING_DEPTH
            && copies.len() < MAX_WORKSPACES
        {
            copies.extend(list_nested_copies(entry, search));
        }
    }
    copies
}

/// Returns a copy for each of the `roots` at which the `candidates` make up a complete solution.
/// Its modules may be any of the `entries`.
fn assemble_copies(
    roots: &BTreeSet<PathBuf>,
    candidates: &[&Entry],
    entries: &[&Entry],
    search: SearchOptions<'_>,
) -> Vec<SolutionCopy> {
    let mut copies = Vec::new();
    for root in roots.iter().take(MAX_WORKSPACES) {
        let lab_files = list_lab_files(candidates, root, search.lab);
        if let Ok(found) = assemble_solution(&lab_files, entries, search) {
            copies.push(SolutionCopy {
                location: describe_root(root),
                solution: found.submission.solution,
                file_names: found.file_names,
            });
        }
    }
    copies
}

/// Returns the copies in a nested `archive`, with locations that start with its path.
fn list_nested_copies(archive: &Entry, search: SearchOptions<'_>) -> Vec<SolutionCopy> {
    let mut copies = list_copies_in_archive(archive, search);
    for copy in &mut copies {
        let path = archive.path.join(&copy.location);
        // Collecting the components drops a final `.`.
        let path: PathBuf = path.components().collect();
        copy.location = path.display().to_string();
    }
    copies
}
