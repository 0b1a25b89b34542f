//! Splits the folders of an ILIAS export into submissions.
//!
//! ILIAS exports one folder per student, with every file that the student uploaded. It numbers
//! files with the same name, as in `lab3 (2).tar`, and adds a prefix to late ones, as in
//! `Late Submission - lab3.tar`. The folders of a team's members are in a folder such as `Team 12`.

use crate::model::identifier::{is_number, join_author_labels, normalize_name};
use crate::model::lateness::{Lateness, LatenessFinding};
use crate::model::submission::{Submission, file_name, list_folder};
use std::path::{Path, PathBuf};

/// The prefixes that ILIAS adds to the names of late files, in lowercase and without spaces. ILIAS
/// writes them in the instructor's language.
const LATE_PREFIXES: [&str; 3] = ["latesubmission", "verspaeteteabgabe", "verspateteabgabe"];

/// The normalized words that start the name of a team's folder.
const TEAM_FOLDER_PREFIXES: [&str; 4] = ["team", "equipe", "equipo", "equipa"];

/// An archive or a source file in a student's folder.
struct Upload {
    path: PathBuf,
    /// The file name without the late prefix and the copy number that ILIAS adds.
    original_name: String,
    /// The position of this upload among those with the same name, starting at 1.
    number: u32,
    lateness: Lateness,
    is_archive: bool,
}

impl Upload {
    fn from_path(path: PathBuf) -> Option<Upload> {
        let full_name = file_name(&path);
        let (lateness, name) = match full_name.split_once(" - ") {
            Some((prefix, name)) if LATE_PREFIXES.contains(&normalize_name(prefix).as_str()) => {
                (Lateness::LateByUnknownDays, name)
            }
            // This is either the student's own prefix, or the late prefix in another language.
            Some((_, name)) => (Lateness::Unknown, name),
            None => (Lateness::ON_TIME, full_name.as_str()),
        };
        let (original_name, number) = split_copy_number(name).unwrap_or((name.to_string(), 1));
        let is_archive = grade::is_archive(&original_name);
        let is_relevant = is_archive || original_name.to_lowercase().ends_with(".rs");
        is_relevant.then_some(Upload {
            path,
            original_name,
            number,
            lateness,
            is_archive,
        })
    }

    /// Returns a key that sorts a student's uploads from oldest to newest. The export has no times,
    /// so the key uses only the late prefix and the copy number.
    fn chronological_key(&self) -> (bool, u32) {
        (self.lateness.is_late(), self.number)
    }
}

/// Splits `lab3 (2).tar` into `lab3.tar` and 2.
fn split_copy_number(name: &str) -> Option<(String, u32)> {
    let (stem, rest) = name.rsplit_once(" (")?;
    let (number, extension) = rest.split_once(").")?;
    // ILIAS starts at 2, so a 1 is part of the student's own name for the file.
    let number = number.parse().ok().filter(|number| *number > 1)?;
    Some((format!("{stem}.{extension}"), number))
}

/// Returns one submission for each upload in the students' folders under `parent`. Each element of
/// `members` represents one student's whole folder.
pub fn split_uploads(parent: &Path, mut members: Vec<Submission>) -> Vec<Submission> {
    if is_team_folder(parent) {
        let authors: Vec<_> = members.iter().flat_map(|m| m.authors.clone()).collect();
        for member in &mut members {
            member.account = join_author_labels(&authors);
            member.authors = authors.clone();
        }
    }
    members.iter().flat_map(split_student_folder).collect()
}

fn is_team_folder(folder: &Path) -> bool {
    let name = file_name(folder);
    name.rsplit_once(' ').is_some_and(|(word, number)| {
        is_number(number) && TEAM_FOLDER_PREFIXES.contains(&normalize_name(word).as_str())
    })
}

fn split_student_folder(unsplit: &Submission) -> Vec<Submission> {
    let folder = &unsplit.paths[0];
    let Ok(entries) = list_folder(folder) else {
        return vec![unsplit.clone()];
    };
    if entries.is_empty() {
        return Vec::new();
    }
    let mut uploads: Vec<Upload> = entries.into_iter().filter_map(Upload::from_path).collect();
    uploads.sort_by_key(Upload::chronological_key);
    if uploads.is_empty() {
        return vec![unsplit.clone()];
    }

    let mut submissions = Vec::new();
    for (index, upload) in uploads.iter().enumerate() {
        let later = &uploads[index + 1..];
        let is_same_batch = |other: &Upload| {
            !other.is_archive && other.chronological_key() == upload.chronological_key()
        };
        let parts = if upload.is_archive {
            vec![upload]
        } else if later.iter().any(is_same_batch) {
            continue;
        } else {
            newest_source_files(&uploads[..=index])
        };
        // Count backward, so that the newest uploads of a team's members tie with each other.
        let newer_count = later
            .iter()
            .filter(|other| other.lateness.is_late() == upload.lateness.is_late())
            .filter(|other| other.number > upload.number)
            .filter(|other| other.original_name == upload.original_name)
            .count();
        submissions.push(Submission {
            paths: parts.iter().map(|part| part.path.clone()).collect(),
            export_entry: Some(folder.clone()),
            late_mark: Some(late_mark(&parts)),
            sequence: -(newer_count as i64),
            ..unsplit.clone()
        });
    }
    submissions
}

/// Returns the newest version of each source file in `uploads`, which must be sorted from oldest to
/// newest.
fn newest_source_files(uploads: &[Upload]) -> Vec<&Upload> {
    let mut newest: Vec<&Upload> = Vec::new();
    for upload in uploads.iter().filter(|upload| !upload.is_archive) {
        newest.retain(|older| older.original_name != upload.original_name);
        newest.push(upload);
    }
    newest
}

fn late_mark(parts: &[&Upload]) -> LatenessFinding {
    let has = |lateness| parts.iter().any(|part| part.lateness == lateness);
    if has(Lateness::LateByUnknownDays) {
        LatenessFinding::new(Lateness::LateByUnknownDays, "ILIAS's late prefix")
    } else if has(Lateness::Unknown) {
        LatenessFinding::new(Lateness::Unknown, "the prefix may be ILIAS's late mark")
    } else {
        LatenessFinding::new(Lateness::ON_TIME, "no late mark from ILIAS")
    }
}
