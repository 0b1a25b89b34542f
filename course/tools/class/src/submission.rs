//! One upload, as the export describes it.

use crate::git::Commit;
use crate::identifier::Author;
use crate::lateness::LateFinding;
use crate::lms::CourseSystem;
use grade::lab::Lab;
use handin::Solution;
use jiff::Timestamp;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The file in which Gradescope lists the authors of each submission.
pub const GRADESCOPE_METADATA_FILE: &str = "submission_metadata.yml";

/// One version of a student's or a group's work: an archive, a set of source files, or a commit.
#[derive(Clone, Debug)]
pub struct Submission {
    /// The name of the account that made the upload, which is usually the joined labels of its
    /// authors. Without a roster, this is also the student's name.
    pub account: String,
    pub authors: Vec<Author>,
    /// The archive, the folder or the loose files, oldest first. There is at least one, even if the
    /// upload is missing.
    pub paths: Vec<PathBuf>,
    /// The entry of the export that `paths` came from, if it is not one of them.
    pub export_entry: Option<PathBuf>,
    /// The commit, if `paths` is a clone.
    pub commit: Option<Commit>,
    /// Tells apart the uploads that have the same path.
    pub version: Option<String>,
    pub system: &'static CourseSystem,
    pub time: Option<SubmissionTime>,
    /// The lateness according to a mark in a file's name, or to the absence of such a mark.
    pub late_mark: Option<LateFinding>,
    /// Orders the uploads of one account, if the export numbers them. Later ones are greater.
    pub sequence: i64,
    /// The section that the submission came from. Two sections can each have a student named Anna.
    pub section: String,
    /// Whether the student canceled this upload, or chose an earlier one in the course system.
    pub is_inactive: bool,
    /// Why the export lacks the submitted files, if it does.
    pub missing_because: Option<String>,
    /// If this is a placeholder for an upload that only the roster mentions, the index of the
    /// student in whose row it appears.
    pub roster_student: Option<usize>,
    pub identity: Identity,
}

/// Identifies an upload across runs. Runs are numbered from 1 in each results folder.
#[derive(Clone, Copy, Debug, Default)]
pub struct Identity {
    /// A number that no other upload has or will have.
    pub serial: u32,
    /// A hash of the submitted bytes. It is `None` if no download contained the upload.
    pub fingerprint: Option<u64>,
    /// The first run that saw the upload.
    pub first_run: u32,
    /// The last run whose download contained or mentioned the upload.
    pub last_run: u32,
}

/// When a submission was made.
#[derive(Clone, Copy, Debug)]
pub struct SubmissionTime {
    pub timestamp: Timestamp,
    /// A phrase for the ledger, such as "the commit's time".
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
            paths: Vec::new(),
            export_entry: None,
            commit: None,
            version: None,
            system,
            time: None,
            late_mark: None,
            sequence: 0,
            section: String::new(),
            is_inactive: false,
            missing_because: None,
            roster_student: None,
            identity: Identity::default(),
        }
    }

    /// Returns the path that represents the upload.
    pub fn main_path(&self) -> &Path {
        let mut newest_first = self.paths.iter().rev();
        let archive = newest_first.find(|path| grade::is_archive(&file_name(path)));
        archive.unwrap_or(&self.paths[self.paths.len() - 1])
    }

    /// Returns the file or folder of the export that holds the upload, and possibly others.
    pub fn entry(&self) -> &Path {
        self.export_entry.as_deref().unwrap_or(self.main_path())
    }

    /// Returns the upload's name in the ledger, which is its path in `folder` and any version.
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

    pub fn is_marked_late(&self) -> bool {
        let mark = self.late_mark.as_ref();
        mark.is_some_and(|mark| mark.lateness.is_late())
    }

    /// Returns whether both uploads came from one account of one course system.
    pub fn has_same_account(&self, other: &Submission) -> bool {
        self.system == other.system && self.account == other.account
    }

    /// Returns whether both uploads are states of one git repository.
    pub fn has_same_clone(&self, other: &Submission) -> bool {
        (self.commit.is_some() || other.commit.is_some()) && self.entry() == other.entry()
    }

    /// Returns the commit, if its files are only in the clone's history.
    pub fn commit_to_extract(&self) -> Option<&Commit> {
        self.commit.as_ref().filter(|one| !one.is_checked_out)
    }

    /// Reads the source code. Returns `None` if it is missing or the grader would reject it.
    pub fn read_solution(&self, lab: Lab) -> Option<Solution> {
        if self.is_missing() {
            return None;
        }
        match self.commit_to_extract() {
            Some(commit) => commit.read_solution(lab).ok()?,
            None => read_solution(&self.paths, lab),
        }
    }
}

/// Reads the source code in `paths`. Returns `None` if the grader would reject it.
pub fn read_solution(paths: &[PathBuf], lab: Lab) -> Option<Solution> {
    Some(grade::read_submission(paths, lab).ok()?.ok()?.solution)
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

pub fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns `path` relative to `folder`, or unchanged if it is outside.
pub fn relative_path(path: &Path, folder: &Path) -> String {
    let relative = path.strip_prefix(folder).unwrap_or(path);
    relative.to_string_lossy().into_owned()
}
