//! Finds the student's source files in a submission.
//!
//! A submission can be an archive from `make handin`, any other tar or zip, a folder, an archive
//! nested in one of those, or a set of loose files. The result is the text of the lab's files, with
//! their modules inlined.
//!
//! File names in a submission are untrusted. Messages format them with `{:?}`, which escapes
//! control characters.

mod entries;
mod file_names;
#[cfg(test)]
mod tests;
mod unused_code;

pub use file_names::is_archive;
pub use unused_code::find_unused_code;

use anyhow::{Context, Result, anyhow, ensure};
use entries::Entry;
use file_names::{case_insensitive_key, is_source_file, normalized_source_file_stem};
use handin::{Solution, inline_modules};
use lab::{Lab, StudentFile};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};

/// The maximum nesting depth to which the grader opens archives inside other archives.
const MAX_ARCHIVE_NESTING_DEPTH: usize = 3;

/// The source files that were found in a student's submission.
#[derive(Debug)]
pub struct Submission {
    /// The files to grade.
    pub solution: Solution,
    /// Notes for the student about files that were ignored or had unexpected names.
    pub remarks: Vec<String>,
}

/// A submission, and the contents of the files that its solution was made from.
struct FoundSolution {
    submission: Submission,
    used_files: Vec<Vec<u8>>,
}

/// The reason why a submission cannot be graded.
struct Rejection {
    message: String,
    /// Whether the submission was readable but contained none of the lab's files.
    has_no_lab_files: bool,
}

impl From<anyhow::Error> for Rejection {
    fn from(error: anyhow::Error) -> Rejection {
        Rejection {
            message: error.to_string(),
            has_no_lab_files: false,
        }
    }
}

/// A file that the lab requires, such as `raft.rs`, paired with the submitted file that provides
/// it.
struct MatchedLabFile<'a> {
    file: &'static StudentFile,
    entry: &'a Entry,
}

/// Reads one student's submission for `lab`. The `paths` are archives, folders or loose files, in
/// the order in which they were uploaded.
///
/// The inner error is a message for the student that explains why the submission was rejected.
///
/// # Errors
/// The outer error means that a file cannot be read from disk, which is not the student's fault.
pub fn read_submission(paths: &[PathBuf], lab: Lab) -> Result<Result<Submission, String>> {
    let entries = list_entries(paths)?;
    let result = find_solution(&entries, paths, lab);
    for entry in &entries {
        entry.ensure_no_disk_error()?;
    }
    Ok(result.map(|found| found.submission).map_err(|rejection| {
        let command = lab.pack_command();
        format!("{} Create the archive with `{command}`.", rejection.message)
    }))
}

fn list_entries(paths: &[PathBuf]) -> Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for (path, upload_order) in paths.iter().zip(0..) {
        let context = || format!("cannot read {}", path.display());
        let metadata = path.metadata().with_context(context)?;
        let name = file_names::base_name(path);
        if metadata.is_dir() {
            let prefix = if paths.len() == 1 {
                String::new()
            } else {
                format!("{name}/")
            };
            entries::list_dir(path, &prefix, &mut entries).with_context(context)?;
        } else {
            ensure!(metadata.is_file(), "{} is not a file", path.display());
            entries.push(Entry::on_disk(name, upload_order, path));
        }
    }
    Ok(entries)
}

fn find_solution(
    entries: &[Entry],
    paths: &[PathBuf],
    lab: Lab,
) -> Result<FoundSolution, Rejection> {
    let is_single_file = paths.len() == 1 && paths[0].is_file();
    match entries {
        // A single file is treated as an archive even if it has no extension.
        [entry] if is_single_file && !is_source_file(&entry.name) => {
            find_solution_in_archive(entry, lab, 1)
        }
        _ => find_solution_in_entries(entries, lab, 0),
    }
}

/// Finds the lab's source files and their modules inside `archive`. `depth` is the number of
/// archives that enclose its contents.
fn find_solution_in_archive(
    archive: &Entry,
    lab: Lab,
    depth: usize,
) -> Result<FoundSolution, Rejection> {
    find_solution_in_entries(&archive.list_archive()?, lab, depth)
}

/// Finds the lab's source files and their modules among `entries`. `depth` is the number of
/// archives that enclose the entries.
fn find_solution_in_entries(
    entries: &[Entry],
    lab: Lab,
    depth: usize,
) -> Result<FoundSolution, Rejection> {
    let entries: Vec<&Entry> = entries
        .iter()
        .filter(|entry| !file_names::is_hidden_or_backup(&entry.path))
        .collect();
    let mut remarks = Vec::new();
    let mut found = Vec::new();
    let mut missing = Vec::new();
    for file in lab.files() {
        match find_best_matching_entry(file, &entries, &mut remarks)? {
            Some(entry) => found.push(MatchedLabFile { file, entry }),
            None => missing.push(file.name),
        }
    }
    if !missing.is_empty()
        && depth < MAX_ARCHIVE_NESTING_DEPTH
        && let Some(nested) = find_solution_in_nested_archives(&entries, lab, depth, &missing)?
    {
        return Ok(nested);
    }

    let module_finder = ModuleFinder::new(&entries, &found);
    let mut files = Vec::new();
    for found_file in &found {
        files.push((found_file.file, module_finder.inline_modules(found_file)?));
    }
    let used_names = module_finder.used_names.into_inner();
    let ignored: Vec<&Entry> = entries
        .iter()
        .copied()
        .filter(|entry| !used_names.contains(&entry.name))
        .filter(|entry| !lab.files().iter().any(|file| entry.is_named_like(file)))
        .collect();

    if lab == Lab::Three
        && ignored.is_empty()
        && found.iter().map(|one| one.file).eq(Lab::Two.files())
    {
        let message = "This is a submission for Lab 2, but Lab 3 is being graded. It must contain \
                       raft.rs, server.rs, client.rs and common.rs.";
        return Err(anyhow!(message).into());
    }
    if !missing.is_empty() {
        let mut message = format!("The submission is missing {}.", missing.join(", "));
        if let Some(example) = ignored.first() {
            message += &format!(" It contains {:?}.", example.name);
        }
        return Err(Rejection {
            message,
            has_no_lab_files: found.is_empty(),
        });
    }
    match &ignored[..] {
        [] => {}
        [only] => remarks.push(format!("ignoring {:?}", only.name)),
        [first, ..] => remarks.push(format!(
            "ignoring {} files that are not part of the solution, such as {:?}",
            ignored.len(),
            first.name
        )),
    }
    let used = entries
        .iter()
        .filter(|entry| used_names.contains(&entry.name));
    Ok(FoundSolution {
        submission: Submission {
            solution: Solution { lab, files },
            remarks,
        },
        used_files: used.filter_map(|entry| entry.read_source().ok()).collect(),
    })
}

/// Searches the archives among `entries` for a complete solution, newest first. `missing` names the
/// required source files that were not found outside the archives.
///
/// If none of the required files was found outside, a damaged or incomplete archive makes the
/// grader reject the submission. Otherwise, such an archive is skipped.
fn find_solution_in_nested_archives(
    entries: &[&Entry],
    lab: Lab,
    depth: usize,
    missing: &[&str],
) -> Result<Option<FoundSolution>, Rejection> {
    let has_files_outside = missing.len() < lab.files().len();
    let mut archives = entries.to_vec();
    archives.retain(|entry| is_archive(&entry.name));
    archives.sort_by(|a, b| (a.mtime, &a.name).cmp(&(b.mtime, &b.name)));
    while let Some(archive) = archives.pop() {
        let mut found = match find_solution_in_archive(archive, lab, depth + 1) {
            Ok(found) => found,
            // The archive probably holds something else, such as logs.
            Err(rejection) if rejection.has_no_lab_files || has_files_outside => continue,
            Err(rejection) => return Err(rejection),
        };
        let name = &archive.name;
        if !archives.is_empty() {
            let count = archives.len() + 1;
            let remark = format!("grading {name:?}, the newest of {count} archives");
            found.submission.remarks.push(remark);
        }
        if has_files_outside {
            found.submission.remarks.push(format!(
                "grading {name:?}, because the files outside it do not include {}",
                missing[0]
            ));
        }
        return Ok(Some(found));
    }
    Ok(None)
}

/// How well an entry matches one of the lab's files. Greater is better, and the fields are compared
/// in order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct FileMatchRank {
    /// Whether the entry's path ends with the file's path in the workspace.
    has_workspace_path: bool,
    name_match: NameMatch,
    /// The number of components in the entry's path, where fewer is better. Deeply nested files
    /// may be copies, such as those that `make handin` creates.
    depth: Reverse<usize>,
}

/// How closely an entry's name matches one of the lab's files, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum NameMatch {
    /// The name only resembles the expected one. For example, `bell_12_35_kv_server.rs` could be
    /// `server.rs`, but is more likely a separate module.
    Approximate,
    /// The expected name directly follows a numeric ID that a course system added, as in
    /// `bell_12_34_server.rs`.
    AfterNumericPrefix,
    Exact,
}

impl FileMatchRank {
    fn new(file: &StudentFile, entry: &Entry) -> FileMatchRank {
        let name = entry.base_name();
        let name_match = if name == file.name {
            NameMatch::Exact
        } else if file_names::has_numeric_prefix(&name) {
            NameMatch::AfterNumericPrefix
        } else {
            NameMatch::Approximate
        };
        FileMatchRank {
            has_workspace_path: entry.path.ends_with(file.path),
            name_match,
            depth: Reverse(entry.path.iter().count()),
        }
    }
}

/// Returns the submitted entry that is most likely the lab's `file`, such as `raft.rs`. If the
/// choice is not obvious, adds a note for the student to `remarks`.
///
/// # Errors
/// Fails if that entry is unreadable, or if an equally good match has different contents.
fn find_best_matching_entry<'a>(
    file: &StudentFile,
    entries: &[&'a Entry],
    remarks: &mut Vec<String>,
) -> Result<Option<&'a Entry>> {
    let candidates: Vec<(&Entry, FileMatchRank)> = entries
        .iter()
        .filter(|entry| entry.is_named_like(file))
        .map(|entry| (*entry, FileMatchRank::new(file, entry)))
        .collect();
    let Some(best_rank) = candidates.iter().map(|(_, rank)| *rank).max() else {
        return Ok(None);
    };
    let best_matches: Vec<&Entry> = candidates
        .iter()
        .filter(|(_, rank)| *rank == best_rank)
        .map(|(entry, _)| *entry)
        .collect();
    let chosen = best_matches[0];
    let contents = chosen.read_source()?;
    for duplicate in &best_matches[1..] {
        ensure!(
            duplicate.read_source()? == contents,
            "The submission has two different versions of {}; the second is {:?}.",
            file.name,
            duplicate.name
        );
    }

    // The student may have meant another copy of the workspace that is nested more deeply.
    let deeper_version = candidates.iter().find(|(entry, rank)| {
        let is_build_output = entry.path.iter().any(|part| part == "target");
        rank.has_workspace_path
            && *rank < best_rank
            && !is_build_output
            && !entry.read_source().is_ok_and(|other| other == contents)
    });
    if let Some((deeper, _)) = deeper_version {
        remarks.push(format!(
            "grading {:?} instead of the more deeply nested {:?}",
            chosen.name, deeper.name
        ));
    }
    if best_rank.name_match != NameMatch::Exact {
        remarks.push(format!("using {:?} as {}", chosen.name, file.name));
    }
    Ok(Some(chosen))
}

/// Resolves `mod` declarations to entries of the submission. It never reads any other file.
struct ModuleFinder<'a> {
    /// All entries, indexed by [`case_insensitive_key`].
    entries_by_path: HashMap<String, &'a Entry>,
    lab_files: &'a [MatchedLabFile<'a>],
    /// The names of all entries that have been read as a lab file or as a module.
    used_names: RefCell<HashSet<String>>,
}

impl<'a> ModuleFinder<'a> {
    fn new(entries: &[&'a Entry], lab_files: &'a [MatchedLabFile<'a>]) -> ModuleFinder<'a> {
        let entries_by_path = entries
            .iter()
            .map(|entry| (case_insensitive_key(&entry.path), *entry))
            .collect();
        ModuleFinder {
            entries_by_path,
            lab_files,
            used_names: RefCell::default(),
        }
    }

    /// Returns the text of `root` with all its modules inlined.
    ///
    /// Each module is looked up where the compiler would look, and then among the files next to
    /// `root`.
    fn inline_modules(&self, root: &MatchedLabFile<'a>) -> Result<String> {
        // The path that the entry would have if it were named correctly.
        let root_path = root.entry.path.with_file_name(root.file.name);
        let siblings = self.siblings_by_module_name(root);
        let read_module = |path: &Path| {
            let entry = if path == root_path {
                root.entry
            } else if let Some(entry) = self.entries_by_path.get(&case_insensitive_key(path)) {
                *entry
            } else {
                let module_name = normalized_source_file_stem(&file_names::base_name(path))?;
                *siblings.get(&module_name)?
            };
            self.used_names.borrow_mut().insert(entry.name.clone());
            Some(entry.read_source().and_then(|bytes| {
                rules::decode_source(bytes).map_err(|problem| anyhow!("{:?} {problem}", entry.name))
            }))
        };
        inline_modules::load_with_inlined_modules(&read_module, &root_path, root.file.path)
            .map_err(|error| anyhow!("{}.", error.to_string().trim_end_matches('.')))
    }

    /// Indexes the files next to `root` by each module name that they could provide. For example,
    /// `bell_12_log.rs` could be the module `log`.
    ///
    /// This supports submissions whose directory structure was flattened. If `root` has its usual
    /// path in a workspace, the result is empty.
    fn siblings_by_module_name(&self, root: &MatchedLabFile<'a>) -> HashMap<String, &'a Entry> {
        let mut by_module_name = HashMap::new();
        if root.entry.path.ends_with(root.file.path) {
            return by_module_name;
        }
        let mut siblings: Vec<&Entry> = self.entries_by_path.values().copied().collect();
        siblings.retain(|entry| {
            entry.path.parent() == root.entry.path.parent() && !self.is_lab_file(entry)
        });
        // Prefer shorter names, so that the module `log` is `log.rs` rather than `my_log.rs`.
        siblings.sort_by_key(|entry| (entry.name.len(), &entry.name));
        for sibling in siblings {
            let Some(stem) = normalized_source_file_stem(&sibling.base_name()) else {
                continue;
            };
            for (underscore, _) in stem.match_indices('_') {
                let suffix = stem[underscore + 1..].to_string();
                by_module_name.entry(suffix).or_insert(sibling);
            }
            by_module_name.entry(stem).or_insert(sibling);
        }
        by_module_name
    }

    fn is_lab_file(&self, entry: &Entry) -> bool {
        self.lab_files
            .iter()
            .any(|found| found.entry.path == entry.path)
    }
}
