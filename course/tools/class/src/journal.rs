//! What earlier runs saw: every upload, and when each correction and each roster time appeared.
//!
//! The journal lets a correction apply only to the uploads that existed when it was written. It
//! also keeps an upload in the ledger after a later download has replaced it.

use crate::identifier::{Author, normalize_name};
use crate::lateness::LateFinding;
use crate::lms::{self, COURSE_SYSTEMS};
use crate::submission::{Identity, Submission, SubmissionTime, file_name, relative_path};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::mem;
use std::path::Path;

pub const JOURNAL_FILE: &str = "journal.json";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// The number of the current run. In the stored file, it is the number of the last run.
    pub run: u32,
    /// The part of the lab that `--part` named in the last run with `--list`.
    pub listed_part: Option<String>,
    last_serial: u32,
    uploads: Vec<SeenUpload>,
    /// The correction lines that are about uploads, by a key that is derived from their contents.
    pub lines: BTreeMap<String, SeenLine>,
    /// The time of each student's last upload according to the roster, by the student's name.
    pub roster_times: BTreeMap<String, SeenTime>,
}

/// When a line of the corrections appeared.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SeenLine {
    /// The first run that read the line.
    pub first_run: u32,
    /// Whether it was written for a release without the `counts` and `owner` columns.
    pub is_legacy: bool,
    /// If the line sets `days late` without naming a file, the serial numbers of the uploads to
    /// which it applies, by the student's name.
    pub targets: BTreeMap<String, Vec<u32>>,
}

impl SeenLine {
    /// Returns the last run whose uploads the instructor had seen when writing the line. That is
    /// normally the run before the line appeared. If all `uploads` that the line refers to are
    /// newer than that, the instructor must have written it for the run in which it appeared.
    pub fn last_known_run<'a>(&self, mut uploads: impl Iterator<Item = &'a Submission>) -> u32 {
        if uploads.any(|upload| upload.identity.first_run < self.first_run) {
            self.first_run - 1
        } else {
            self.first_run
        }
    }
}

/// The time of a student's last upload according to the roster. `run` is the last run whose uploads
/// that time reflects.
#[derive(Clone, Serialize, Deserialize)]
pub struct SeenTime {
    pub time: String,
    pub run: u32,
    /// Whether any upload matched the student at that time.
    pub had_upload: bool,
}

impl SeenTime {
    pub fn new(time: &str, run: u32, had_upload: bool) -> SeenTime {
        SeenTime {
            time: normalize_name(time),
            run,
            had_upload,
        }
    }
}

/// The stored form of a [`Submission`].
#[derive(Serialize, Deserialize)]
struct SeenUpload {
    serial: u32,
    /// The main path, relative to the folder of submissions.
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
    late_mark: Option<LateFinding>,
    is_inactive: bool,
}

impl SeenUpload {
    fn new(upload: &Submission, folder: &Path) -> SeenUpload {
        SeenUpload {
            serial: upload.identity.serial,
            path: relative_path(upload.main_path(), folder),
            entry: relative_path(upload.entry(), folder),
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

    /// Converts the upload back to a [`Submission`], which is marked as missing.
    fn restore(&self, folder: &Path) -> Submission {
        let system = COURSE_SYSTEMS.iter().find(|one| one.name == self.system);
        let system = system.unwrap_or(&lms::BY_HAND);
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
            identity: Identity {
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
    /// Sets the [`Identity`] of each of the `uploads` in `folder`, by matching them with those of
    /// earlier runs. Also adds the uploads of earlier runs that have disappeared, marked as
    /// missing.
    pub fn identify(&mut self, uploads: &mut Vec<Submission>, folder: &Path) {
        let seen = self.uploads.iter().filter(|one| one.fingerprint.is_some());
        let mut gone: Vec<Submission> = seen.map(|one| one.restore(folder)).collect();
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

    /// Adds an upload that no download contained, unless `uploads` has one with its name.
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
        let is_same = |old: &&SeenUpload| old.fingerprint.is_none() && old.path == path;
        match self.uploads.iter().find(is_same) {
            Some(old) => new.identity = old.restore(folder).identity,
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
    pub fn remember(&mut self, uploads: &[Submission], folder: &Path) {
        let to_stored = |upload| SeenUpload::new(upload, folder);
        self.uploads = uploads.iter().map(to_stored).collect();
    }

    /// Records the correction lines with these `keys`, and forgets all others. Lines that are new
    /// are dated to `run`.
    pub fn observe_lines(&mut self, keys: Vec<String>, run: u32, is_legacy: bool) {
        self.lines.retain(|key, _| keys.contains(key));
        for key in keys {
            self.lines.entry(key).or_insert(SeenLine {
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

/// Returns whether `new` is the upload `old` under another path, given that their contents are
/// equal. Otherwise the student uploaded the same file again.
fn was_moved(old: &Submission, new: &Submission) -> bool {
    let old_path = old.main_path();
    let new_path = new.main_path();
    if old_path.starts_with(new_path) || new_path.starts_with(old_path) {
        return true;
    }
    if *old.system == lms::BY_HAND || *new.system == lms::BY_HAND {
        return old.account == new.account || !old_path.exists();
    }
    let has_same_number = old.system.numbers_uploads && old.sequence == new.sequence;
    old.has_same_account(new) && (has_same_number || file_name(old_path) == file_name(new_path))
}
