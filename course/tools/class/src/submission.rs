//! One submission, as the export describes it.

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

/// The files that a student or a group submitted at one time.
#[derive(Clone, Debug)]
pub struct Submission {
    /// The authors' labels. Without a roster, this is the student's name.
    pub account: String,
    pub authors: Vec<Author>,
    /// The archive, the folder or the loose files, oldest first. There is at least one.
    pub paths: Vec<PathBuf>,
    /// The entry of the export that `paths` came from, if it is not one of them.
    pub export_entry: Option<PathBuf>,
    pub system: &'static CourseSystem,
    pub time: Option<SubmissionTime>,
    /// The lateness according to a mark in a file's name, or to the absence of such a mark.
    pub late_mark: Option<LateFinding>,
    /// Orders the submissions of one account if they have no times. Later ones are greater.
    pub sequence: i64,
    /// The section that the submission came from. Two sections can each have a student named Anna.
    pub section: String,
    /// Why the export lacks the submitted files, if it does.
    pub export_defect: Option<String>,
}

/// When a submission was made.
#[derive(Clone, Copy, Debug)]
pub struct SubmissionTime {
    pub timestamp: Timestamp,
    /// A phrase for the ledger, such as "last commit".
    pub source: &'static str,
}

impl Submission {
    pub fn new(system: &'static CourseSystem, account: String, authors: Vec<Author>) -> Submission {
        Submission {
            account,
            authors,
            paths: Vec::new(),
            export_entry: None,
            system,
            time: None,
            late_mark: None,
            sequence: 0,
            section: String::new(),
            export_defect: None,
        }
    }

    /// Returns the path that represents the submission in the ledger, relative to `folder`.
    pub fn display_path(&self, folder: &Path) -> String {
        let mut newest_first = self.paths.iter().rev();
        let archive = newest_first.find(|path| grade::is_archive(&file_name(path)));
        let path = archive.unwrap_or(&self.paths[self.paths.len() - 1]);
        relative_path(path, folder)
    }

    /// Returns whether `path` is one of the submission's files or its entry in the export.
    pub fn has_path(&self, path: &Path) -> bool {
        let mut own_paths = self.paths.iter().chain(&self.export_entry);
        own_paths.any(|own| own == path)
    }

    pub fn is_marked_late(&self) -> bool {
        let mark = self.late_mark.as_ref();
        mark.is_some_and(|mark| mark.lateness.is_late())
    }

    /// Reads the source code. Returns `None` if the grader would reject the submission.
    pub fn read_solution(&self, lab: Lab) -> Option<Solution> {
        read_solution(&self.paths, lab)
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
