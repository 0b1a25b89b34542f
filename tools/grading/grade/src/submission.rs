//! Finds the student's source files in a submission.
//!
//! A submission can be an archive from `make handin`, any other tar or zip, a folder, an archive
//! nested in one of those, or a set of loose files. The result is the text of the lab's files, with
//! their modules inlined.
//!
//! File names in a submission are untrusted. Messages format them with `{:?}`, which escapes
//! control characters.

mod copies;
mod entries;
mod file_names;
mod rejection;
mod submodules;
#[cfg(test)]
mod tests;
mod unused_code;
mod workspaces;

pub use copies::SolutionCopy;
pub(crate) use copies::describe_other_copies;
pub use file_names::is_archive;
pub use rejection::{Rejection, RejectionKind};
pub use workspaces::WorkspaceRule;

use anyhow::{Context, Result, anyhow, ensure};
use entries::Entry;
use file_names::{case_insensitive_key, is_source_file, normalized_source_file_stem};
use handin::{Solution, inline_modules};
use lab::{Lab, PRISTINE_ARCHIVE_PATH, StudentFile};
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use workspaces::Workspace;

/// The maximum nesting depth to which the grader opens archives inside other archives.
const MAX_ARCHIVE_NESTING_DEPTH: usize = 3;

/// The maximum number of workspaces in a submission. Each costs a pass over all its entries.
const MAX_WORKSPACES: usize = 100;

/// The source files that were found in a student's submission.
#[derive(Debug)]
pub struct Submission {
    /// The files to grade.
    pub solution: Solution,
    /// Notes for the student about files that were ignored or had unexpected names.
    pub remarks: Vec<String>,
}

/// A submission, and where in it the solution was found.
#[derive(Debug)]
pub struct FoundSolution {
    /// The files to grade, and the notes about them.
    pub submission: Submission,
    /// The folder of the graded workspace, if the submission has several.
    pub folder: Option<String>,
    /// The names of the entries that make up the solution.
    file_names: Vec<String>,
    /// The contents of the files that are part of the solution, or of a workspace without own work.
    known_files: Vec<Vec<u8>>,
}

/// A file that the lab requires, such as `raft.rs`, paired with the submitted file that provides
/// it.
struct MatchedLabFile<'a> {
    file: &'static StudentFile,
    entry: &'a Entry,
}

impl WorkspaceRule {
    /// Reads one student's submission for `lab`. The `paths` are archives, folders or loose files,
    /// in the order in which they were uploaded.
    ///
    /// The inner error explains why the submission was rejected.
    ///
    /// # Errors
    /// The outer error means that a file cannot be read from disk, which is not the student's
    /// fault.
    pub fn read_submission(
        &self,
        paths: &[PathBuf],
        lab: Lab,
    ) -> Result<Result<FoundSolution, Rejection>> {
        let entries = list_entries(paths)?;
        let result = find_solution(&entries, paths, lab, self);
        for entry in &entries {
            entry.ensure_no_disk_error()?;
        }
        Ok(result)
    }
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
    rule: &WorkspaceRule,
) -> Result<FoundSolution, Rejection> {
    let search = SearchOptions {
        lab,
        rule,
        depth: 0,
    };
    match find_only_archive(entries, paths) {
        Some(archive) => find_solution_in_archive(archive, search),
        None => find_solution_in_entries(entries, search),
    }
}

/// Returns the entry of a submission that is a single file, unless that is a source file. Such a
/// file is treated as an archive even if it has no extension.
fn find_only_archive<'a>(entries: &'a [Entry], paths: &[PathBuf]) -> Option<&'a Entry> {
    match (entries, paths) {
        ([entry], [path]) if path.is_file() && !is_source_file(&entry.name) => Some(entry),
        _ => None,
    }
}

/// What to look for among some entries.
#[derive(Clone, Copy)]
struct SearchOptions<'a> {
    lab: Lab,
    rule: &'a WorkspaceRule,
    /// The number of archives that enclose the entries.
    depth: usize,
}

/// Finds the lab's source files and their modules inside `archive`.
fn find_solution_in_archive(
    archive: &Entry,
    mut search: SearchOptions<'_>,
) -> Result<FoundSolution, Rejection> {
    search.depth += 1;
    find_solution_in_entries(&archive.list_archive()?, search)
}

/// Finds the lab's source files and their modules among `entries`, all in one workspace.
fn find_solution_in_entries(
    entries: &[Entry],
    search: SearchOptions<'_>,
) -> Result<FoundSolution, Rejection> {
    let SearchOptions { lab, rule, .. } = search;
    let entries: Vec<&Entry> = entries
        .iter()
        .filter(|entry| !file_names::is_hidden_or_backup(&entry.path))
        .collect();
    let outermost = assemble_solution(&entries, &entries, search);
    let roots = workspaces::find_roots(&entries, lab);
    if roots.len() < 2 {
        return outermost;
    }
    if roots.len() > MAX_WORKSPACES {
        return Err(anyhow!("The submission has over {MAX_WORKSPACES} copies of the lab.").into());
    }

    let mut copies = Vec::new();
    let mut handed_out_files = Vec::new();
    for root in roots {
        let lab_files = list_lab_files(&entries, &root, lab);
        let (solution, has_own_work) = match assemble_solution(&lab_files, &entries, search) {
            Ok(found) if rule.is_handed_out(&found.submission.solution) => {
                handed_out_files.extend(found.known_files);
                (Some(found.submission.solution), false)
            }
            Ok(found) => (Some(found.submission.solution), true),
            Err(rejection) => (None, rejection.kind == RejectionKind::Unreadable),
        };
        copies.push(Workspace {
            root,
            solution,
            has_own_work,
        });
    }
    // These are no workspaces, but the folders of one solution.
    if copies.iter().all(|copy| copy.solution.is_none()) {
        return outermost;
    }

    let outermost = outermost.ok().map(|found| found.submission.solution);
    let chosen = rule.choose(&copies, outermost.as_ref(), lab)?;
    let name = chosen.name();
    let lab_files = list_lab_files(&entries, &chosen.root, lab);
    let mut found =
        assemble_solution(&lab_files, &entries, search).map_err(|rejection| Rejection {
            message: format!(
                "The workspace in {name:?} cannot be graded. {}",
                rejection.message
            ),
            ..rejection
        })?;
    let remarks = &mut found.submission.remarks;
    remarks.push(format!(
        "grading the workspace in {name:?}, one of {} in the submission",
        copies.len()
    ));
    if rule.is_outside_named_folder(&chosen.root) {
        remarks.push("no workspace is in the folder that --solution-folder names".to_string());
    }
    found.known_files.extend(handed_out_files);
    found.folder = Some(name);
    Ok(found)
}

/// Returns the `entries` that may be the lab's files in the workspace at `root`.
fn list_lab_files<'a>(entries: &[&'a Entry], root: &Path, lab: Lab) -> Vec<&'a Entry> {
    let mut lab_files = entries.to_vec();
    lab_files.retain(|entry| {
        let is_match = |file| entry.is_named_like(file) && workspaces::root_of(entry, file) == root;
        entry.path.starts_with(root) && lab.files().iter().any(is_match)
    });
    lab_files
}

/// Takes the lab's source files from the `candidates`, or from an archive among them. Their modules
/// may be any of the `entries`.
fn assemble_solution(
    candidates: &[&Entry],
    entries: &[&Entry],
    search: SearchOptions<'_>,
) -> Result<FoundSolution, Rejection> {
    let lab = search.lab;
    let mut remarks = Vec::new();
    let mut found = Vec::new();
    let mut missing = Vec::new();
    for file in lab.files() {
        match find_best_matching_entry(file, candidates, &mut remarks)? {
            Some(entry) => found.push(MatchedLabFile { file, entry }),
            None => missing.push(file.name),
        }
    }
    if !missing.is_empty()
        && search.depth < MAX_ARCHIVE_NESTING_DEPTH
        && let Some(nested) = find_solution_in_nested_archives(candidates, search, &missing)?
    {
        return Ok(nested);
    }

    let module_finder = ModuleFinder::new(entries, &found);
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

    let has_only_raft = found.iter().map(|one| one.file).eq(Lab::Two.files());
    if lab == Lab::Three && ignored.is_empty() && has_only_raft {
        let message = "This is a submission for Lab 2, but Lab 3 is being graded. It must contain \
                       raft.rs, server.rs, client.rs and common.rs.";
        return Err(Rejection {
            message: message.to_string(),
            kind: RejectionKind::EarlierLab,
        });
    }
    if !missing.is_empty() {
        let mut message = format!("The submission is missing {}.", missing.join(", "));
        if let Some(example) = ignored.first() {
            message += &format!(" It contains {:?}.", example.name);
        }
        let kind = if found.is_empty() {
            RejectionKind::NoLabFiles
        } else if has_only_raft {
            RejectionKind::EarlierLab
        } else {
            RejectionKind::Unreadable
        };
        return Err(Rejection { message, kind });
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
    let file_names = used.clone().map(|entry| entry.name.clone()).collect();
    Ok(FoundSolution {
        submission: Submission {
            solution: Solution { lab, files },
            remarks,
        },
        folder: None,
        file_names,
        known_files: used.filter_map(|entry| entry.read_source().ok()).collect(),
    })
}

/// Searches the archives among `entries` for a complete solution, newest first. `missing` names the
/// required source files that were not found outside the archives.
///
/// If none of the required files was found outside, a damaged or incomplete archive makes the
/// grader reject the submission. Otherwise, such an archive is skipped.
fn find_solution_in_nested_archives(
    entries: &[&Entry],
    search: SearchOptions<'_>,
    missing: &[&str],
) -> Result<Option<FoundSolution>, Rejection> {
    let has_files_outside = missing.len() < search.lab.files().len();
    let mut archives = entries.to_vec();
    archives
        .retain(|entry| is_archive(&entry.name) && !entry.path.ends_with(PRISTINE_ARCHIVE_PATH));
    archives.sort_by(|a, b| (a.mtime, &a.name).cmp(&(b.mtime, &b.name)));
    while let Some(archive) = archives.pop() {
        let mut found = match find_solution_in_archive(archive, search) {
            Ok(found) => found,
            // The archive probably holds something else, such as logs.
            Err(rejection) if rejection.kind == RejectionKind::NoLabFiles || has_files_outside => {
                continue;
            }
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
