//! Splits a submitted folder or repository that holds several versions of a solution.
//!
//! If the grader got all versions at once, it would pick one by its name or its modification time.
//! Each archive, each set of source files and each commit therefore becomes a separate upload, and
//! the ledger chooses among them.

use crate::model::git::Commit;
use crate::model::identifier::{Kind, is_number};
use crate::model::lms;
use crate::model::stable_hash::{hash_contents, hash_files};
use crate::model::submission::{
    Contents, Submission, SubmissionTime, UNCOMMITTED_VERSION, file_name, find_clone,
    is_same_without_crlf, list_folder,
};
use anyhow::{Result, ensure};
use grade::is_archive;
use grade::lab::Lab;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// How many digits of a commit's hash the ledger shows.
const SHORT_HASH_DIGITS: usize = 8;

/// Returns one upload for each version of the solution in `unsplit`, each with a hash of its
/// contents.
pub fn split_into_uploads(mut unsplit: Submission, lab: Lab) -> Vec<Submission> {
    if unsplit.is_missing() {
        return vec![unsplit];
    }
    if *unsplit.system == lms::MOODLE {
        unsplit.attachments = hash_attachments(&unsplit.paths);
    }
    let mut uploads = if *unsplit.system == lms::ILIAS && unsplit.export_entry.is_some() {
        vec![unsplit]
    } else {
        match split_commits(&unsplit, lab) {
            Ok(Some(commits)) => commits,
            result => {
                unsplit.history_error = result.err().map(|error| format!("{error:#}"));
                split_files(unsplit)
            }
        }
    };
    for upload in &mut uploads {
        upload.sequence = find_canvas_number(upload).unwrap_or(upload.sequence);
        upload.identity.fingerprint = Some(compute_fingerprint(upload));
    }
    uploads
}

/// Hashes each file among `paths` or directly in them that cannot be part of a solution.
fn hash_attachments(paths: &[PathBuf]) -> Vec<u64> {
    let list = |path: &PathBuf| list_folder(path).unwrap_or_else(|_| vec![path.clone()]);
    let files = paths.iter().flat_map(list);
    files
        .filter(|path| path.is_file() && !may_hold_solution(path))
        .map(|path| hash_files(&[path]))
        .collect()
}

fn compute_fingerprint(upload: &Submission) -> u64 {
    if let Some(commit) = &upload.commit {
        return hash_contents([&commit.hash]);
    }
    // The grader takes a single file for an archive, whatever its name is.
    let files = match &upload.paths[..] {
        [path] if path.is_file() => vec![path.clone()],
        paths => list_solution_files(paths),
    };
    hash_files(&files)
}

/// Returns an upload for each commit that changes a source file, and one for any uncommitted
/// changes. Returns `None` if `unsplit` should not be treated as a git repository, or has no such
/// commits.
fn split_commits(unsplit: &Submission, lab: Lab) -> Result<Option<Vec<Submission>>> {
    // The instructor's `late` folder overrides a commit's time, which the student can forge.
    if !lms::SYSTEMS_WITH_CLONES.contains(&unsplit.system) || unsplit.is_marked_late() {
        return Ok(None);
    }
    let Some(clone) = find_clone(&unsplit.paths[0]) else {
        return Ok(None);
    };
    let mut uploads = Vec::new();
    for commit in Commit::list(&clone)? {
        uploads.push(Submission {
            time: SubmissionTime::new(Some(commit.time), "the commit's time"),
            version: Some(commit.hash.chars().take(SHORT_HASH_DIGITS).collect()),
            may_predate_time: commit.is_shallow_boundary || commit.author_time < commit.time,
            commit: Some(commit),
            ..unsplit.clone()
        });
    }
    let Some(head) = uploads.iter_mut().rfind(|one| !one.is_on_other_branch()) else {
        return Ok(None);
    };
    if has_uncommitted_work(unsplit, head, lab)? {
        uploads.push(Submission {
            version: Some(UNCOMMITTED_VERSION.to_string()),
            ..unsplit.clone()
        });
    } else if let Some(commit) = &mut head.commit {
        commit.is_checked_out = true;
    }
    Ok(Some(uploads))
}

/// Returns whether the working `tree` has a solution that the commit `head` lacks.
fn has_uncommitted_work(tree: &Submission, head: &Submission, lab: Lab) -> Result<bool> {
    let committed = head.read_contents(lab);
    ensure!(committed != Contents::Unknown, "its last commit is damaged");
    let solution = tree.read_solution(lab);
    if !is_same_without_crlf(solution.as_ref(), committed.solution()) {
        return Ok(true);
    }
    let rule = &tree.workspace_rule;
    let mut others = rule.select_other_copies(&tree.read_copies(lab), solution.as_ref());
    if !others.is_empty() {
        for copy in head.read_copies(lab) {
            others
                .retain(|other| !is_same_without_crlf(Some(&other.solution), Some(&copy.solution)));
        }
    }
    Ok(!others.is_empty())
}

/// Returns an upload for each archive, and for each version of the source files outside them.
fn split_files(unsplit: Submission) -> Vec<Submission> {
    let files = list_solution_files(&unsplit.paths).into_iter();
    let (archives, sources): (Vec<_>, Vec<_>) = files.partition(|p| is_archive(&file_name(p)));
    let mut versions = split_source_versions(&unsplit, &sources);
    if versions.len() == 1 {
        // A folder stays whole, because the grader finds modules by their paths in it.
        versions[0] = unsplit.paths.clone();
        versions[0].retain(|path| !archives.contains(path));
    }
    versions.extend(archives.into_iter().map(|archive| vec![archive]));
    if versions.len() < 2 {
        return vec![unsplit];
    }
    let to_upload = |paths: Vec<PathBuf>| {
        let holder = unsplit.paths.iter().find(|own| paths[0].starts_with(own));
        let folder = holder.filter(|path| path.is_dir()).cloned();
        Submission {
            export_entry: unsplit.export_entry.clone().or(folder),
            has_separate_archives: paths.iter().any(|path| path.is_dir()),
            paths,
            ..unsplit.clone()
        }
    };
    versions.into_iter().map(to_upload).collect()
}

/// Groups loose source files into successive versions of the solution.
///
/// A new version starts at each file that is a newer copy of another, such as `raft (1).rs` after
/// `raft.rs`. Each version also includes the latest copy of every file that it does not replace.
fn split_source_versions(unsplit: &Submission, sources: &[PathBuf]) -> Vec<Vec<PathBuf>> {
    let Some(first) = sources.first() else {
        return Vec::new();
    };
    if sources.iter().any(|path| path.parent() != first.parent()) {
        return vec![sources.to_vec()];
    }
    let mut files: Vec<SourceFile> = sources
        .iter()
        .map(|p| SourceFile::new(unsplit, p))
        .collect();
    files.sort_by_key(|file| file.number);

    let mut versions = Vec::new();
    let mut newest: BTreeMap<&str, &SourceFile> = BTreeMap::new();
    let mut names_in_version = Vec::new();
    for (index, file) in files.iter().enumerate() {
        newest.insert(&file.original_name, file);
        names_in_version.push(&file.original_name);
        let next = files.get(index + 1);
        if next.is_none_or(|next| names_in_version.contains(&&next.original_name)) {
            let mut version: Vec<&SourceFile> = newest.values().copied().collect();
            version.sort_by_key(|file| file.number);
            versions.push(version.iter().map(|file| file.path.clone()).collect());
            names_in_version.clear();
        }
    }
    versions
}

/// A submitted source file, whose name may show that it is a newer copy of another file.
struct SourceFile {
    path: PathBuf,
    /// The name in lowercase, without the extension and the numbers that were added to it.
    original_name: String,
    /// A number that orders the copies of a file. It is Canvas's file number, or else the 1 in a
    /// name such as `raft (1).rs`.
    number: i64,
}

impl SourceFile {
    fn new(unsplit: &Submission, path: &Path) -> SourceFile {
        let full_name = file_name(path);
        let from_canvas = split_canvas_name(unsplit, &full_name);
        let name = from_canvas.map_or(&*full_name, |(_, name)| name);
        let name = name.to_lowercase();
        let stem = name.trim_end_matches(".txt").trim_end_matches(".rs");
        let (original_name, copy) = match stem.trim_end_matches(')').rsplit_once(['(', '-']) {
            Some((original, copy)) if is_number(copy) => (original, copy),
            _ => (stem, ""),
        };
        SourceFile {
            path: path.to_path_buf(),
            original_name: original_name.trim().to_string(),
            number: from_canvas.map_or(copy.parse().unwrap_or_default(), |(number, _)| number),
        }
    }
}

/// Returns Canvas's number for the newest file of the upload's solution. A later write-up does not
/// make the solution newer.
fn find_canvas_number(upload: &Submission) -> Option<i64> {
    let files = upload.paths.iter().filter(|path| may_hold_solution(path));
    let numbers = files.filter_map(|path| Some(split_canvas_name(upload, &file_name(path))?.0));
    numbers.max()
}

/// If `upload` is from Canvas, returns the number and the original name of its file `name`.
fn split_canvas_name<'a>(upload: &Submission, name: &'a str) -> Option<(i64, &'a str)> {
    if *upload.system != lms::CANVAS {
        return None;
    }
    lms::split_canvas_name(name, upload.authors.first()?.get(Kind::Name))
}

/// Lists the archives and the source files among `paths` and below them, except for build output.
pub fn list_solution_files(paths: &[PathBuf]) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            let mut entries = list_folder(path).unwrap_or_default();
            entries.retain(|entry| !entry.is_symlink() && !entry.ends_with("target"));
            files.extend(list_solution_files(&entries));
        } else if path.is_file() && may_hold_solution(path) {
            files.push(path.clone());
        }
    }
    files
}

/// Returns whether `path` has the name of an archive or of a source file.
pub fn may_hold_solution(path: &Path) -> bool {
    let name = file_name(path).to_lowercase();
    is_archive(&name) || name.trim_end_matches(".txt").ends_with(".rs")
}
