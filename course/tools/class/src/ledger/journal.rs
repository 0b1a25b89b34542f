//! The journal, which records what earlier runs of `grade folder` saw. It lists every upload, and
//! the run in which each correction and each upload time in the roster first appeared.
//!
//! The journal lets a correction apply only to the uploads that existed when it was written. It
//! also keeps an upload in the ledger after a later download has replaced it.

use crate::import::moodle;
use crate::import::roster::Roster;
use crate::model::Index;
use crate::model::identifier::{Author, Identifier, normalize_id, normalize_name};
use crate::model::lateness::{LatenessFinding, TimeLimits};
use crate::model::lms::{self, COURSE_SYSTEMS};
use crate::model::submission::{
    Submission, SubmissionTime, UploadIdentity, file_name, relative_path,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::mem;
use std::path::Path;

pub const JOURNAL_FILE: &str = "journal.json";

/// The record of what earlier runs saw. It is stored in the results folder as [`JOURNAL_FILE`].
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// The number of the current run. In the stored file, it is the number of the last run.
    pub run: u32,
    /// The `--part` of the last run with `--list`, as releases up to c48ba3b0 stored it.
    pub listed_part: Option<String>,
    /// How often the instructor has changed a setting that can lower grades.
    pub rules_revision: u32,
    /// The limits with which the class has been graded, including the current ones.
    pub graded_time_limits: BTreeSet<TimeLimits>,
    /// The deadlines of earlier runs, in seconds since the Unix epoch.
    pub earlier_deadlines: BTreeSet<i64>,
    /// The highest serial number that any upload has been given.
    last_serial: u32,
    uploads: Vec<UploadRecord>,
    /// The names of the placeholders for missing uploads that a later download made obsolete.
    pub obsolete_placeholders: BTreeSet<String>,
    /// When each line of `corrections.csv` that is about an upload or a student first
    /// appeared. The keys are derived from the lines' contents.
    pub lines: BTreeMap<String, CorrectionLineRecord>,
    /// The time of each student's last upload according to the roster, by the student's name.
    pub roster_times: BTreeMap<String, RosterTimeRecord>,
    /// What Moodle's worksheet said while an upload was its student's last, by serial number.
    pub moodle_statuses: BTreeMap<u32, moodle::Status>,
    /// The first late status that an upload shared with other files, which limits how late it is.
    pub shared_moodle_statuses: BTreeMap<u32, moodle::Status>,
    /// Everyone who has ever been on the roster, by name.
    students: BTreeMap<String, RosterEntry>,
    /// The names of the students who had no submission in Autolab when a run wrote a row for them.
    /// Importing that row creates an empty submission.
    pub imported_without_submission: BTreeSet<String>,
    /// What the last complete run offered to `--accept-new-grades`, by the student's name.
    pub shown_contradictions: BTreeMap<String, Contradiction>,
}

/// A grade in the course system that differs from the computed one, and that no run gave.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Contradiction {
    pub entered_points: f64,
    pub new_points: f64,
}

impl Contradiction {
    pub fn is_raise(self) -> bool {
        self.new_points > self.entered_points
    }
}

/// The journal's record of a student on the roster.
#[derive(Clone, Serialize, Deserialize)]
struct RosterEntry {
    name_spellings: Vec<String>,
    identifiers: Vec<Identifier>,
}

/// The journal's record of one line of `corrections.csv`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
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
    /// The [`Submission::attachments`] that the student had when this record was made. It is `None`
    /// in a record of 2466f7ce or earlier.
    pub attachments: Option<Vec<u64>>,
}

impl RosterTimeRecord {
    pub fn new(time: &str, run: u32, had_upload: bool) -> RosterTimeRecord {
        RosterTimeRecord {
            time: normalize_name(time),
            run,
            had_upload,
            attachments: None,
        }
    }

    /// Returns whether the time may be that of an attachment instead of a solution.
    pub fn has_attachments(&self) -> bool {
        self.attachments.as_ref().is_some_and(|all| !all.is_empty())
    }

    /// Returns whether this record has an attachment that the `earlier` one is known to lack.
    pub fn has_new_attachment(&self, earlier: &RosterTimeRecord) -> bool {
        match (&self.attachments, &earlier.attachments) {
            (Some(new), Some(old)) => new.iter().any(|hash| !old.contains(hash)),
            _ => false,
        }
    }
}

/// The journal's record of one upload. It is the stored form of a [`Submission`].
#[derive(Clone, Serialize, Deserialize)]
struct UploadRecord {
    #[serde(flatten)]
    identity: UploadIdentity,
    /// The result of [`Submission::main_path`], relative to the folder of submissions.
    path: String,
    entry: String,
    version: Option<String>,
    system: String,
    account: String,
    authors: Vec<Author>,
    section: String,
    sequence: i64,
    /// Seconds since the Unix epoch.
    time: Option<i64>,
    #[serde(default)]
    may_predate_time: bool,
    late_mark: Option<LatenessFinding>,
    is_inactive: bool,
}

impl UploadRecord {
    fn new(upload: &Submission, folder: &Path) -> UploadRecord {
        UploadRecord {
            identity: upload.identity,
            path: relative_path(upload.main_path(), folder),
            entry: relative_path(upload.containing_entry(), folder),
            version: upload.version.clone(),
            system: upload.system.name.to_string(),
            account: upload.account.clone(),
            authors: upload.authors.clone(),
            section: upload.section.clone(),
            sequence: upload.sequence,
            time: upload.timestamp().map(Timestamp::as_second),
            may_predate_time: upload.may_predate_time,
            late_mark: upload.late_mark.clone(),
            is_inactive: upload.is_inactive,
        }
    }

    /// Converts this record back to a [`Submission`]. The result is marked as missing, because its
    /// files may no longer exist.
    fn to_missing_submission(&self, folder: &Path) -> Submission {
        let system = COURSE_SYSTEMS.iter().find(|one| one.name == self.system);
        let time = self.time.and_then(|time| Timestamp::from_second(time).ok());
        Submission {
            paths: vec![folder.join(&self.path)],
            export_entry: Some(folder.join(&self.entry)),
            version: self.version.clone(),
            time: SubmissionTime::new(time, "time in an earlier download"),
            may_predate_time: self.may_predate_time,
            late_mark: self.late_mark.clone(),
            sequence: self.sequence,
            section: self.section.clone(),
            is_inactive: self.is_inactive,
            missing_because: Some("it was deleted or replaced since an earlier run".to_string()),
            identity: self.identity,
            ..Submission::new(
                system.unwrap_or_default(),
                self.account.clone(),
                self.authors.clone(),
            )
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
        let seen = self.downloaded_uploads();
        let earlier = Vec::from_iter(seen.map(|one| one.to_missing_submission(folder)));
        let by_fingerprint = Index::new(&earlier, |old| [old.identity.fingerprint]);
        let by_path = Index::new(&earlier, |old| [old.main_path().to_path_buf()]);
        let mut unmatched = Vec::from_iter(earlier.into_iter().map(Some));
        let (mut present, mut mentioned): (Vec<_>, Vec<_>) = mem::take(uploads)
            .into_iter()
            .partition(|upload| !upload.is_missing());
        for has_moved in [false, true] {
            let mut unidentified: Vec<&mut Submission> = present.iter_mut().collect();
            unidentified.retain(|upload| upload.identity.serial == 0);
            // Of two equal files, the earlier upload is `a.tar`, and its copy is `a (1).tar`.
            unidentified.sort_by_key(|upload| upload.main_path().as_os_str().len());
            for upload in unidentified {
                let (candidates, is_same): (_, fn(&Submission, &Submission) -> bool) = if has_moved
                {
                    (by_fingerprint.get(&upload.identity.fingerprint), was_moved)
                } else {
                    (by_path.get(upload.main_path()), has_same_path)
                };
                let is_match = |old: &mut Submission| {
                    old.identity.fingerprint == upload.identity.fingerprint && is_same(old, upload)
                };
                if let Some(old) = candidates
                    .iter()
                    .find_map(|&i| unmatched[i].take_if(is_match))
                {
                    upload.identity = old.identity;
                    // Autolab's grade export and Gradescope's metadata describe only a student's
                    // current upload.
                    if *upload.system == lms::AUTOLAB || upload.authors.is_empty() {
                        upload.time = old.time;
                    }
                    if upload.authors.is_empty() {
                        upload.authors = old.authors;
                        upload.account = old.account;
                        upload.section = old.section;
                    }
                }
            }
        }
        for upload in &mut present {
            if upload.identity.serial == 0 {
                self.assign_identity(upload);
            }
            upload.identity.last_run = self.run;
        }
        let mut gone = Vec::from_iter(unmatched.into_iter().flatten());
        let by_path = Index::new(&present, |new| [new.main_path()]);
        for old in &mut gone {
            // A name without a version would also refer to each commit that is now at this path.
            let takes_name =
                |&i: &usize| old.version.is_none() || old.version == present[i].version;
            if by_path.get(old.main_path()).iter().any(takes_name) {
                old.version = Some(format!("replaced-{}", old.identity.serial));
            }
        }
        *uploads = present;
        uploads.extend(gone);

        // The metadata may mention an upload that another download contained.
        let by_account = Index::new(&*uploads, |upload| [upload.account.clone()]);
        mentioned.retain(|mention| {
            let is_mentioned = |&&id: &&usize| {
                uploads[id].has_same_account(mention)
                    && mention.time.is_some()
                    && uploads[id].timestamp().map(Timestamp::as_second)
                        == mention.timestamp().map(Timestamp::as_second)
            };
            let Some(&known) = by_account.get(&mention.account).iter().find(is_mentioned) else {
                return true;
            };
            uploads[known].is_inactive = mention.is_inactive;
            false
        });
        self.add_missing_uploads(uploads, mentioned, folder);
    }

    /// Adds the `placeholders` for uploads whose files were never downloaded to `uploads`. Skips
    /// each one whose path they already include.
    pub fn add_missing_uploads(
        &mut self,
        uploads: &mut Vec<Submission>,
        placeholders: Vec<Submission>,
        folder: &Path,
    ) {
        let to_name = |one: &Submission| (one.main_path().to_path_buf(), one.version.clone());
        let mut names: HashSet<_> = uploads.iter().map(to_name).collect();
        let earlier = Index::new(&self.uploads, |old| {
            old.identity.fingerprint.is_none().then(|| old.path.clone())
        });
        for mut new in placeholders {
            if !names.insert(to_name(&new)) {
                continue;
            }
            match earlier.get(&relative_path(new.main_path(), folder)).first() {
                Some(&old) => new.identity = self.uploads[old].identity,
                None => self.assign_identity(&mut new),
            }
            new.identity.last_run = self.run;
            uploads.push(new);
        }
    }

    /// Returns the uploads whose files an earlier run saw.
    fn downloaded_uploads(&self) -> impl Iterator<Item = &UploadRecord> {
        let uploads = self.uploads.iter();
        uploads.filter(|one| one.identity.fingerprint.is_some())
    }

    fn assign_identity(&mut self, upload: &mut Submission) {
        self.last_serial += 1;
        upload.identity.serial = self.last_serial;
        upload.identity.first_run = self.run;
    }

    /// Returns the names of the course systems from which earlier runs saw uploads.
    pub fn system_names(&self) -> Vec<String> {
        let seen = self.downloaded_uploads();
        let names: BTreeSet<&String> = seen.map(|upload| &upload.system).collect();
        names.into_iter().cloned().collect()
    }

    pub fn record_students(&mut self, roster: &Roster) {
        let times = mem::take(&mut self.roster_times);
        self.roster_times = self.update_names(times, roster);
        for student in &roster.students {
            let entry = RosterEntry {
                name_spellings: student.name_spellings.clone(),
                identifiers: student.identifiers.clone(),
            };
            self.students.insert(student.name.clone(), entry);
        }
    }

    /// Moves the entries of students whose names have changed to their names on this `roster`.
    pub fn update_names<T>(
        &self,
        mut by_name: BTreeMap<String, T>,
        roster: &Roster,
    ) -> BTreeMap<String, T> {
        for name in Vec::from_iter(by_name.keys().cloned()) {
            if roster.position(&name).is_some() {
                continue;
            }
            let identifiers = self
                .students
                .get(&name)
                .into_iter()
                .flat_map(|one| &one.identifiers);
            let matches = identifiers.map(|one| roster.find_by(one.kind, &one.text));
            if let Some(found) = matches
                .chain([roster.find(&name)])
                .find(|all| all.len() == 1)
                && let Some(value) = by_name.remove(&name)
            {
                let new_name = roster.students[found[0]].name.clone();
                by_name.entry(new_name).or_insert(value);
            }
        }
        by_name
    }

    /// Returns the identifiers of the one student of any earlier roster whom `text` names.
    pub fn find_former_student(&self, text: &str) -> Option<&[Identifier]> {
        let spelling = normalize_name(text);
        let id = normalize_id(text);
        let mut matches = self.students.iter().filter(|(name, entry)| {
            *name == text
                || entry.name_spellings.contains(&spelling)
                || entry.identifiers.iter().any(|one| one.text == id)
        });
        let (_, entry) = matches.next()?;
        let is_unique = matches.all(|(_, other)| other.identifiers == entry.identifiers);
        is_unique.then_some(&entry.identifiers)
    }

    /// Records the `uploads` of this run for the next one.
    pub fn record_uploads(&mut self, uploads: &[Submission], folder: &Path) {
        let to_stored = |upload| UploadRecord::new(upload, folder);
        let previous = mem::replace(&mut self.uploads, uploads.iter().map(to_stored).collect());
        let placeholders = previous
            .into_iter()
            .filter(|one| one.identity.fingerprint.is_none());
        self.obsolete_placeholders
            .extend(placeholders.map(|one| one.path));
        for upload in &self.uploads {
            self.obsolete_placeholders.remove(&upload.path);
        }
    }

    /// Updates the journal to match the current lines of `corrections.csv`, which have these
    /// `keys`. New lines are recorded as first seen in `run`, and deleted lines are forgotten.
    pub fn record_correction_lines(&mut self, keys: Vec<String>, run: u32, is_legacy: bool) {
        let keys = BTreeSet::from_iter(keys);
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
