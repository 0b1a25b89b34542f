//! The journal, which records what earlier runs of `grade folder` saw. It lists every upload, and
//! the run in which each correction and each upload time in the roster first appeared.
//!
//! The journal lets a correction apply only to the uploads that existed when it was written. It
//! also keeps an upload in the ledger after a later download has replaced it.

use crate::model::identifier::{Author, normalize_name};
use crate::model::lateness::LatenessFinding;
use crate::model::lms::{self, COURSE_SYSTEMS};
use crate::model::submission::{
    Submission, SubmissionTime, UploadIdentity, file_name, relative_path,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::mem;
use std::path::Path;

pub const JOURNAL_FILE: &str = "journal.json";

/// The record of what earlier runs saw. It is stored in the results folder as [`JOURNAL_FILE`].
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// The number of the current run. In the stored file, it is the number of the last run.
    pub run: u32,
    /// The part of the lab, such as "2A", that the instructor last named with `--part` while using
    /// `--list`.
    pub listed_part: Option<String>,
    /// The highest serial number that any upload has been given.
    last_serial: u32,
    uploads: Vec<UploadRecord>,
    /// When each line of `corrections.csv` that is about an upload first appeared. The keys are
    /// derived from the lines' contents.
    pub lines: BTreeMap<String, CorrectionLineRecord>,
    /// The time of each student's last upload according to the roster, by the student's name.
    pub roster_times: BTreeMap<String, RosterTimeRecord>,
}

/// The journal's record of one line of `corrections.csv`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CorrectionLineRecord {
    /// The number of the first grading run that read the line.
    pub first_run: u32,
    /// Whether the line was written for an earlier release, whose `corrections.csv` had no `counts`
    /// and `owner` columns.
    pub is_legacy: bool,
    /// The uploads to which the line applies, if it sets `days late` without naming a file. This
    /// maps each student's name to the serial numbers of those uploads.
    pub targets: BTreeMap<String, Vec<u32>>,
}

impl CorrectionLineRecord {
    /// Returns the number of the last run whose uploads the instructor had seen when writing this
    /// line. `uploads` are the uploads that the line refers to.
    ///
    /// Normally, this is the run before the line first appeared. But if none of the `uploads`
    /// existed by then, the instructor must have added the line and the uploads together, so it
    /// is the run in which the line appeared.
    pub fn written_after_run<'a>(&self, mut uploads: impl Iterator<Item = &'a Submission>) -> u32 {
        if uploads.any(|upload| upload.identity.first_run < self.first_run) {
            self.first_run - 1
        } else {
            self.first_run
        }
    }
}

/// The journal's record of when a student last uploaded, according to the roster.
#[derive(Clone, Serialize, Deserialize)]
pub struct RosterTimeRecord {
    /// The time from the roster, reduced to its letters and digits.
    pub time: String,
    /// The number of the last grading run for which `time` was up to date.
    pub run: u32,
    /// Whether the student had any upload when this record was made.
    pub had_upload: bool,
}

impl RosterTimeRecord {
    pub fn new(time: &str, run: u32, had_upload: bool) -> RosterTimeRecord {
        RosterTimeRecord {
            time: normalize_name(time),
            run,
            had_upload,
        }
    }
}

/// The journal's record of one upload. It is the stored form of a [`Submission`].
#[derive(Serialize, Deserialize)]
struct UploadRecord {
    serial: u32,
    /// The result of [`Submission::main_path`], relative to the folder of submissions.
    path: String,
    entry: String,
    version: Option<String>,
    fingerprint: Option<u64>,
    first_run: u32,
    last_run: u32,
    system: String,
    account: String,
    authors: Vec<Author>,
    section: String,
    sequence: i64,
    /// Seconds since the Unix epoch.
    time: Option<i64>,
    late_mark: Option<LatenessFinding>,
    is_inactive: bool,
}

impl UploadRecord {
    fn new(upload: &Submission, folder: &Path) -> UploadRecord {
        UploadRecord {
            serial: upload.identity.serial,
            path: relative_path(upload.main_path(), folder),
            entry: relative_path(upload.containing_entry(), folder),
            version: upload.version.clone(),
            fingerprint: upload.identity.fingerprint,
            first_run: upload.identity.first_run,
            last_run: upload.identity.last_run,
            system: upload.system.name.to_string(),
            account: upload.account.clone(),
            authors: upload.authors.clone(),
            section: upload.section.clone(),
            sequence: upload.sequence,
            time: upload.timestamp().map(Timestamp::as_second),
            late_mark: upload.late_mark.clone(),
            is_inactive: upload.is_inactive,
        }
    }

    /// Converts this record back to a [`Submission`]. The result is marked as missing, because its
    /// files may no longer exist.
    fn to_missing_submission(&self, folder: &Path) -> Submission {
        let system = COURSE_SYSTEMS.iter().find(|one| one.name == self.system);
        let system = system.unwrap_or(&lms::COLLECTED_BY_HAND);
        let time = self.time.and_then(|time| Timestamp::from_second(time).ok());
        Submission {
            paths: vec![folder.join(&self.path)],
            export_entry: Some(folder.join(&self.entry)),
            version: self.version.clone(),
            time: SubmissionTime::new(time, "time in an earlier download"),
            late_mark: self.late_mark.clone(),
            sequence: self.sequence,
            section: self.section.clone(),
            is_inactive: self.is_inactive,
            missing_because: Some("it was deleted or replaced since an earlier run".to_string()),
            identity: UploadIdentity {
                serial: self.serial,
                fingerprint: self.fingerprint,
                first_run: self.first_run,
                last_run: self.last_run,
            },
            ..Submission::new(system, self.account.clone(), self.authors.clone())
        }
    }
}

impl Journal {
    /// Matches the `uploads` in `folder` with those of earlier runs, and sets the
    /// [`UploadIdentity`] of each. An upload that no earlier run saw gets a new identity.
    ///
    /// Uploads of earlier runs that have since disappeared are added to `uploads`, marked as
    /// missing.
    pub fn identify_uploads(&mut self, uploads: &mut Vec<Submission>, folder: &Path) {
        let seen = self.uploads.iter().filter(|one| one.fingerprint.is_some());
        let mut gone: Vec<Submission> = seen.map(|one| one.to_missing_submission(folder)).collect();
        let (mut present, mut mentioned): (Vec<_>, Vec<_>) = mem::take(uploads)
            .into_iter()
            .partition(|upload| !upload.is_missing());
        for is_same in [has_same_path, was_moved] {
            for upload in present.iter_mut().filter(|one| one.identity.serial == 0) {
                let is_match = |old: &Submission| {
                    old.identity.fingerprint == upload.identity.fingerprint && is_same(old, upload)
                };
                if let Some(index) = gone.iter().position(is_match) {
                    upload.identity = gone.remove(index).identity;
                }
            }
        }
        for upload in &mut present {
            if upload.identity.serial == 0 {
                self.assign_identity(upload);
            }
            upload.identity.last_run = self.run;
        }
        for old in &mut gone {
            let is_replaced = present.iter().any(|new| has_same_path(old, new));
            if is_replaced {
                old.version = Some(format!("replaced-{}", old.identity.serial));
            }
        }
        *uploads = present;
        uploads.extend(gone);

        // The metadata may mention an upload that another download contained.
        mentioned.retain(|mention| {
            let is_mentioned = |upload: &&mut Submission| {
                upload.has_same_account(mention)
                    && mention.time.is_some()
                    && upload.timestamp().map(Timestamp::as_second)
                        == mention.timestamp().map(Timestamp::as_second)
            };
            let Some(known) = uploads.iter_mut().find(is_mentioned) else {
                return true;
            };
            known.is_inactive = mention.is_inactive;
            false
        });
        for mention in mentioned {
            self.add_missing_upload(uploads, mention, folder);
        }
    }

    /// Adds `new`, a placeholder for an upload whose files were never downloaded, to `uploads`.
    /// Does nothing if they already include one with the same path.
    pub fn add_missing_upload(
        &mut self,
        uploads: &mut Vec<Submission>,
        mut new: Submission,
        folder: &Path,
    ) {
        if uploads.iter().any(|upload| has_same_path(upload, &new)) {
            return;
        }
        let path = relative_path(new.main_path(), folder);
        let is_same = |old: &&UploadRecord| old.fingerprint.is_none() && old.path == path;
        match self.uploads.iter().find(is_same) {
            Some(old) => new.identity = old.to_missing_submission(folder).identity,
            None => self.assign_identity(&mut new),
        }
        new.identity.last_run = self.run;
        uploads.push(new);
    }

    fn assign_identity(&mut self, upload: &mut Submission) {
        self.last_serial += 1;
        upload.identity.serial = self.last_serial;
        upload.identity.first_run = self.run;
    }

    /// Records the `uploads` of this run for the next one.
    pub fn record_uploads(&mut self, uploads: &[Submission], folder: &Path) {
        let to_stored = |upload| UploadRecord::new(upload, folder);
        self.uploads = uploads.iter().map(to_stored).collect();
    }

    /// Updates the journal to match the current lines of `corrections.csv`, which have these
    /// `keys`. New lines are recorded as first seen in `run`, and deleted lines are forgotten.
    pub fn record_correction_lines(&mut self, keys: Vec<String>, run: u32, is_legacy: bool) {
        self.lines.retain(|key, _| keys.contains(key));
        for key in keys {
            self.lines.entry(key).or_insert(CorrectionLineRecord {
                first_run: run,
                is_legacy,
                targets: BTreeMap::new(),
            });
        }
    }
}

fn has_same_path(old: &Submission, new: &Submission) -> bool {
    old.main_path() == new.main_path() && old.version == new.version
}

/// Given two uploads with equal contents and different paths, returns whether `old` was just moved
/// or renamed to `new`. If not, the student uploaded the same file a second time.
fn was_moved(old: &Submission, new: &Submission) -> bool {
    let old_path = old.main_path();
    let new_path = new.main_path();
    if old_path.starts_with(new_path) || new_path.starts_with(old_path) {
        return true;
    }
    if *old.system == lms::COLLECTED_BY_HAND || *new.system == lms::COLLECTED_BY_HAND {
        return old.account == new.account || !old_path.exists();
    }
    let has_same_number = old.system.has_sequential_upload_numbers && old.sequence == new.sequence;
    old.has_same_account(new) && (has_same_number || file_name(old_path) == file_name(new_path))
}
