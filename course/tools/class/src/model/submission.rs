//! One upload of a student's or a group's work, with the facts that the course system provides
//! about it.

use crate::model::git::Commit;
use crate::model::identifier::{Author, Kind};
use crate::model::lateness::LatenessFinding;
use crate::model::lms::{self, CourseSystem};
use anyhow::Result;
use grade::lab::{Lab, PRISTINE_ARCHIVE_PATH};
use grade::{FoundSolution, Rejection, RejectionKind, SolutionCopy, WorkspaceRule};
use handin::Solution;
use jiff::Timestamp;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::{fs, io};

/// The file in which Gradescope lists the authors of each submission.
pub const GRADESCOPE_METADATA_FILE: &str = "submission_metadata.yml";

/// The [`Submission::version`] of a repository's working tree, if it differs from the last commit.
pub const UNCOMMITTED_VERSION: &str = "uncommitted";

/// The extensions of write-ups and pictures.
const DOCUMENT_EXTENSIONS: [&str; 8] = ["pdf", "doc", "docx", "odt", "md", "txt", "png", "jpg"];

/// One version of a student's or a group's work: an archive, a set of source files, or a commit.
#[derive(Clone, Debug, Default)]
pub struct Submission {
    /// The name of the account that made the upload. It is usually made from the authors' email
    /// addresses, logins or names. Without a roster, it also serves as the student's name.
    pub account: String,
    pub authors: Vec<Author>,
    /// The paths of the uploaded archive, folder or source files, oldest first. The list is never
    /// empty. If the upload is missing, it has a path that serves only as a name.
    pub paths: Vec<PathBuf>,
    /// The file or folder in the course system's export that contains `paths`. It is `None` if the
    /// export has `paths` directly.
    pub export_entry: Option<PathBuf>,
    /// The git commit that this upload represents, if `paths` is a repository.
    pub commit: Option<Commit>,
    /// If `paths` is a repository whose history git cannot read, git's error message.
    pub history_error: Option<String>,
    /// Whether the archives in `paths` were split off as uploads of their own.
    pub has_separate_archives: bool,
    /// A label that distinguishes uploads with the same path, such as a short commit hash.
    pub version: Option<String>,
    pub system: &'static CourseSystem,
    pub time: Option<SubmissionTime>,
    /// Whether the solution may be older than `time`, as in a shallow clone or a rebased commit.
    pub may_predate_time: bool,
    /// Whether the upload is late, judging only by how the course system or the instructor named
    /// its file or folder.
    pub late_mark: Option<LatenessFinding>,
    /// The upload's position among those of the same account, where a later upload has a greater
    /// number. It is 0 if the course system does not number uploads.
    pub sequence: i64,
    /// The course section that the submission came from. It distinguishes students with the same
    /// name in different sections.
    pub section: String,
    /// Whether the student canceled this upload, or chose an earlier one in the course system.
    pub is_inactive: bool,
    /// If the upload is known to exist but its files are not in the folder, a phrase that says why.
    pub missing_because: Option<String>,
    /// If the upload is missing, what it contained when an earlier run saw it.
    pub kept_contents: Contents,
    /// If the upload is missing, the copies of the lab that it contained.
    pub kept_copies: Vec<SolutionCopy>,
    /// In Moodle, a hash of each other file of the submission, such as a write-up.
    pub attachments: Vec<u64>,
    /// If this is a placeholder for an upload that only the roster mentions, the index of the
    /// student who made it.
    pub placeholder_for_student: Option<usize>,
    pub identity: UploadIdentity,
    pub workspace_rule: WorkspaceRule,
}

/// What an upload contains.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Contents {
    Solution {
        solution: Solution,
        /// The folder of the graded workspace, if the upload has several.
        folder: Option<String>,
    },
    /// The upload is known to have no solution, for example because it is a write-up.
    NoSolution,
    /// The upload may have a solution, but the grader cannot read it.
    Unreadable(Rejection),
    /// The upload's files are missing, or the disk cannot read them.
    #[default]
    Unknown,
}

/// What an upload's files showed. They are read on first use, because a commit takes a git process.
#[derive(Clone, Default)]
pub struct LazyContents {
    pub contents: Arc<OnceLock<Contents>>,
    /// The result of [`Submission::read_copies`].
    pub copies: Arc<OnceLock<Vec<SolutionCopy>>>,
    /// Those of the `copies` that could earn other points than the solution in `contents`.
    pub other_copies: Arc<OnceLock<Vec<SolutionCopy>>>,
    /// The result of [`Submission::find_unused_code`].
    pub unused_code: Arc<OnceLock<Vec<String>>>,
    /// The folder of a submodule whose files the upload lacks, if there is one.
    pub missing_submodule: Arc<OnceLock<Option<PathBuf>>>,
    by_folder: Arc<Mutex<HashMap<String, LazyContents>>>,
}

impl LazyContents {
    /// Returns what the same upload shows if a correction names the `folder` to grade.
    pub fn in_folder(&self, folder: &str) -> LazyContents {
        self.by_folder
            .lock()
            .entry(folder.to_string())
            .or_default()
            .clone()
    }
}

impl Contents {
    pub fn solution(&self) -> Option<&Solution> {
        match self {
            Contents::Solution { solution, .. } => Some(solution),
            _ => None,
        }
    }

    /// Returns whether the grader would reject the upload.
    pub fn is_rejected(&self) -> bool {
        matches!(self, Contents::NoSolution | Contents::Unreadable(_))
    }

    /// Returns the folder of the graded workspace, if the upload has several.
    pub fn graded_folder(&self) -> Option<&str> {
        match self {
            Contents::Solution { folder, .. } => folder.as_deref(),
            _ => None,
        }
    }
}

/// Identifies an upload across runs of `grade folder`. Each results folder numbers its runs from 1.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct UploadIdentity {
    /// A number that is unique among all uploads that the results folder has ever seen.
    pub serial: u32,
    /// A hash of the submitted files. It is `None` if those files were never downloaded.
    pub fingerprint: Option<u64>,
    /// The first run that saw the upload.
    pub first_run: u32,
    /// The last run in which the submissions folder contained the upload, or its metadata or the
    /// roster mentioned it.
    pub last_run: u32,
}

/// When a submission was made.
#[derive(Clone, Copy, Debug)]
pub struct SubmissionTime {
    pub timestamp: Timestamp,
    /// Where the time came from, such as "the commit's time". The ledger shows it.
    pub source: &'static str,
}

impl SubmissionTime {
    pub fn new(timestamp: Option<Timestamp>, source: &'static str) -> Option<SubmissionTime> {
        timestamp.map(|timestamp| SubmissionTime { timestamp, source })
    }
}

impl Submission {
    pub fn new(system: &'static CourseSystem, account: String, authors: Vec<Author>) -> Submission {
        Submission {
            account,
            authors,
            system,
            ..Submission::default()
        }
    }

    /// Returns the path by which the upload is known. It is the newest archive among its paths, or
    /// else its newest path.
    pub fn main_path(&self) -> &Path {
        let mut newest_first = self.paths.iter().rev();
        let archive = newest_first.find(|path| grade::is_archive(&file_name(path)));
        archive.unwrap_or(&self.paths[self.paths.len() - 1])
    }

    /// Returns the file or folder in the course system's export that contains this upload. A folder
    /// may contain other uploads too.
    pub fn containing_entry(&self) -> &Path {
        self.export_entry.as_deref().unwrap_or(self.main_path())
    }

    /// Returns the upload's name in the ledger. It is the path relative to `folder`, followed by
    /// `@` and the version if there is one.
    pub fn display_path(&self, folder: &Path) -> String {
        let path = relative_path(self.main_path(), folder);
        match &self.version {
            Some(version) => format!("{path}@{version}"),
            None => path,
        }
    }

    /// Returns whether `path` is one of the submission's files or its entry in the export.
    pub fn has_path(&self, path: &Path) -> bool {
        let mut own_paths = self.paths.iter().chain(&self.export_entry);
        own_paths.any(|own| own == path)
    }

    pub fn timestamp(&self) -> Option<Timestamp> {
        self.time.map(|time| time.timestamp)
    }

    pub fn is_missing(&self) -> bool {
        self.missing_because.is_some()
    }

    /// Returns whether this run or an earlier one has seen the upload's files.
    pub fn was_downloaded(&self) -> bool {
        self.identity.fingerprint.is_some()
    }

    /// Returns whether the upload is missing, and the results folder has no copy of its solution.
    pub fn is_lost(&self) -> bool {
        self.is_missing() && self.kept_contents.solution().is_none()
    }

    /// Returns whether the upload is in the folder that Moodle shares among all students without a
    /// group. In every language, that is the only folder without a number.
    pub fn is_from_default_group(&self) -> bool {
        *self.system == lms::MOODLE && self.authors.iter().any(|one| one.get(Kind::Id).is_none())
    }

    pub fn is_marked_late(&self) -> bool {
        let mark = self.late_mark.as_ref();
        mark.is_some_and(|mark| mark.lateness.is_late())
    }

    pub fn is_on_other_branch(&self) -> bool {
        let commit = self.commit.as_ref();
        commit.is_some_and(|commit| commit.is_on_other_branch)
    }

    /// Returns whether both uploads came from one account of one course system.
    pub fn has_same_account(&self, other: &Submission) -> bool {
        self.system == other.system && self.account == other.account
    }

    /// Returns whether both uploads come from the same git repository.
    pub fn has_same_repository(&self, other: &Submission) -> bool {
        (self.commit.is_some() || other.commit.is_some())
            && self.containing_entry() == other.containing_entry()
    }

    /// Returns the upload's commit if its files have to be extracted from the git history. Returns
    /// `None` if it is not a commit, or if the working tree already has its solution.
    pub fn commit_to_extract(&self) -> Option<&Commit> {
        self.commit.as_ref().filter(|one| !one.is_checked_out)
    }

    /// Reads the source code. Returns `None` if it is unknown or the grader would reject it.
    pub fn read_solution(&self, lab: Lab) -> Option<Solution> {
        self.read_contents(lab).solution().cloned()
    }

    /// Returns whether this is the archive of starter code that every unpacked handout has.
    fn is_handouts_archive(&self) -> bool {
        self.main_path().ends_with(PRISTINE_ARCHIVE_PATH)
    }

    pub fn read_contents(&self, lab: Lab) -> Contents {
        if self.is_missing() {
            return self.kept_contents.clone();
        }
        if self.is_handouts_archive() {
            return Contents::NoSolution;
        }
        match self.with_files(|paths| self.find_solution(paths, lab)) {
            Ok(Ok(found)) => Contents::Solution {
                solution: found.submission.solution,
                folder: found.folder,
            },
            Ok(Err(rejection)) => match rejection.kind {
                _ if self.paths.iter().all(|path| is_document(path)) => Contents::NoSolution,
                RejectionKind::NoLabFiles | RejectionKind::EarlierLab
                    if self.read_copies(lab).is_empty() =>
                {
                    Contents::NoSolution
                }
                _ => Contents::Unreadable(rejection),
            },
            Err(_) => Contents::Unknown,
        }
    }

    /// Finds the solution in `paths`. If the rules leave several workspaces, it takes the first,
    /// because the review of the grade has the others tested.
    fn find_solution(
        &self,
        paths: &[PathBuf],
        lab: Lab,
    ) -> Result<Result<FoundSolution, Rejection>> {
        let mut rule = self.workspace_rule.clone();
        match rule.read_submission(paths, lab)? {
            Err(Rejection {
                kind: RejectionKind::SeveralWorkspaces(folders),
                ..
            }) => {
                rule.folder = folders.into_iter().next();
                rule.read_submission(paths, lab)
            }
            result => Ok(result),
        }
    }

    /// Returns every complete copy of the lab in the upload.
    pub fn read_copies(&self, lab: Lab) -> Vec<SolutionCopy> {
        if self.is_missing() || self.is_handouts_archive() {
            return self.kept_copies.clone();
        }
        let copies = self.with_files(|paths| self.workspace_rule.list_copies(paths, lab));
        // If the disk fails, the contents are unknown too, which the grader reports.
        let mut copies = copies.unwrap_or_default();
        copies.retain(|copy| !(self.has_separate_archives && copy.is_in_nested_archive()));
        copies
    }

    /// Calls `read` with the paths of the upload's files. A commit is extracted for that call.
    fn with_files<T>(&self, read: impl FnOnce(&[PathBuf]) -> Result<T>) -> Result<T> {
        let Some(commit) = self.commit_to_extract() else {
            return read(&self.paths);
        };
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("commit.tar");
        fs::write(&path, commit.to_archive()?)?;
        read(&[path])
    }

    /// Returns the names of the upload's files that may have a solution, but that the grader does
    /// not use. If the upload has no solution, that includes any file that is not known to be
    /// harmless. In git, only the working tree is searched.
    pub fn find_unused_code(&self, contents: &Contents, lab: Lab) -> Vec<String> {
        if self.is_missing() || self.is_handouts_archive() || self.commit_to_extract().is_some() {
            return Vec::new();
        }
        let names = self
            .workspace_rule
            .find_unused_code(&self.paths, lab)
            .unwrap_or_default();
        if !names.is_empty() || !contents.is_rejected() {
            return names;
        }
        let is_harmless = |path: &PathBuf| {
            let was_searched =
                path.is_dir() || path.is_file() && grade::is_archive(&file_name(path));
            was_searched || is_document(path)
        };
        let unknown = self.paths.iter().filter(|path| !is_harmless(path));
        unknown.map(|path| file_name(path)).collect()
    }
}

/// Returns whether two solutions are equal apart from carriage returns, which git on Windows adds
/// to a working tree.
pub fn is_same_without_crlf(a: Option<&Solution>, b: Option<&Solution>) -> bool {
    let without_crlf = |solution: Option<&Solution>| -> Vec<String> {
        let files = solution.into_iter().flat_map(|solution| &solution.files);
        files.map(|(_, text)| text.replace('\r', "")).collect()
    };
    without_crlf(a) == without_crlf(b)
}

/// Reads the source code in `paths`. Returns `None` if the grader would reject it.
pub fn read_solution(paths: &[PathBuf], lab: Lab) -> Option<Solution> {
    let found = WorkspaceRule::default().read_submission(paths, lab);
    Some(found.ok()?.ok()?.submission.solution)
}

/// Lists a folder in sorted order. It skips results folders, and the files that course systems and
/// editors add.
pub fn list_folder(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = file_name(&path);
        let is_clutter = name.starts_with('.')
            || ["__MACOSX", "index.html", GRADESCOPE_METADATA_FILE].contains(&name.as_str());
        let is_results_folder = fs::read(path.join("scores.csv"))
            .is_ok_and(|table| table.starts_with(b"hand-in,points"));
        if !is_clutter && !is_results_folder {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

/// Returns the git clone that `folder` is, or that is its only entry.
pub fn find_clone(folder: &Path) -> Option<PathBuf> {
    match &list_folder(folder).unwrap_or_default()[..] {
        [only] if only.join(".git").exists() => Some(only.clone()),
        _ => folder.join(".git").exists().then(|| folder.to_path_buf()),
    }
}

/// Returns whether `path` is a write-up or a picture.
fn is_document(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
    path.is_file()
        && DOCUMENT_EXTENSIONS.iter().any(|one| extension == *one)
        && !is_code_saved_as_text(path)
}

/// Returns whether `path` is a text file with Rust code. Some mail servers accept code only so.
pub fn is_code_saved_as_text(path: &Path) -> bool {
    file_name(path).to_lowercase().ends_with(".txt")
        && fs::read_to_string(path).is_ok_and(|text| text.contains("fn "))
}

pub fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns `path` relative to `folder`, or unchanged if it is outside.
pub fn relative_path(path: &Path, folder: &Path) -> String {
    let relative = path.strip_prefix(folder).unwrap_or(path);
    relative.to_string_lossy().into_owned()
}
