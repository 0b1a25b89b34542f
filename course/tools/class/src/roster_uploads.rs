//! Compares the uploads with a roster that describes them: Moodle's worksheet or Autolab's export.
//!
//! Such a roster describes each student's last upload as of its download. If only the roster or
//! only the uploads have changed since an earlier run, one of the two is out of date.

use crate::autolab_export::{GradeExport, account_email};
use crate::identifier::{normalize_id, to_file_name};
use crate::journal::{Journal, SeenTime};
use crate::lateness::{LateFinding, Lateness};
use crate::lms;
use crate::matching::Class;
use crate::roster::Roster;
use crate::submission::{Submission, SubmissionTime};
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::path::Path;

/// The source of the lateness of an upload that the roster does not describe.
pub const OUTDATED_ROSTER: &str = "the roster describes another upload, so download it again";

/// Adds the uploads that only the roster mentions, and the times from Autolab's export.
///
/// Returns for each student the last run whose uploads the roster describes.
pub fn reconcile(
    class: &Class<'_>,
    uploads: &mut Vec<Submission>,
    journal: &mut Journal,
    folder: &Path,
) -> Vec<u32> {
    let mut described_runs = vec![journal.run; class.members.len()];
    let Some(roster) = class.roster else {
        return described_runs;
    };
    let export = GradeExport::from_roster(roster);
    let claims = class.match_submissions(uploads);
    for (index, student) in roster.students.iter().enumerate() {
        let status = student.moodle_status.as_ref();
        let time = read_time(roster, index);
        let system = match export {
            Some(export) if export.has_submission(index) => &lms::AUTOLAB,
            _ if time.is_some() => &lms::MOODLE,
            _ => continue,
        };
        let is_own = |id: &usize| claims[*id].iter().any(|claim| claim.student == index);
        let mut own: Vec<usize> = (0..claims.len()).filter(is_own).collect();
        let has_upload = !own.is_empty();
        let mut lacks_upload = !has_upload && !status.is_some_and(|status| status.is_draft);
        if !has_upload {
            // A correction may give one of the unmatched uploads to the student.
            own.extend((0..claims.len()).filter(|&id| claims[id].is_empty()));
        }
        if own.iter().any(|&id| uploads[id].system == system) {
            own.retain(|&id| uploads[id].system == system);
        }
        if let Some(time) = &time {
            let newest_run = own.iter().map(|&id| uploads[id].identity.first_run).max();
            let new = SeenTime::new(time, journal.run, has_upload);
            let described_run = bind_time(journal, &student.name, new, newest_run);
            described_runs[index] = described_run.unwrap_or(0);
            lacks_upload |= has_upload && described_run.is_none();
        }
        if let Some((export, email)) = export.zip(student.email()) {
            let email = Some(normalize_id(email));
            let own = uploads.iter_mut().filter(|one| account_email(one) == email);
            add_autolab_time(own.collect(), export.time(index), described_runs[index]);
        }
        if lacks_upload {
            let time = time.as_deref().unwrap_or("an unknown time");
            let name = to_file_name(&format!("{}'s upload of {time}", student.name));
            let mention = Submission {
                paths: vec![folder.join(name)],
                missing_because: Some("only the roster lists it".to_string()),
                roster_student: Some(index),
                ..Submission::new(system, student.name.clone(), Vec::new())
            };
            journal.add_mention(uploads, mention, folder);
        }
    }
    described_runs
}

/// Returns the name and the time of the last upload of each student for whom the roster has one.
pub fn list_times(roster: &Roster) -> Vec<(&str, String)> {
    let students = roster.students.iter().enumerate();
    let times = students.filter_map(|(i, student)| Some((&*student.name, read_time(roster, i)?)));
    times.collect()
}

fn read_time(roster: &Roster, student: usize) -> Option<String> {
    match GradeExport::from_roster(roster) {
        Some(export) => Some(export.time(student).ok()?.to_string()),
        None => roster.students[student].moodle_status.clone()?.time,
    }
}

/// Returns the last run whose uploads the `new` time for a student describes, or `None` if it
/// describes an upload that is newer than all of them. `newest_run` is the run in which the
/// student's newest upload appeared.
fn bind_time(
    journal: &mut Journal,
    student: &str,
    new: SeenTime,
    newest_run: Option<u32>,
) -> Option<u32> {
    let seen = journal.roster_times.get(student);
    if let Some(seen) = seen.filter(|seen| seen.had_upload || !new.had_upload) {
        if seen.time == new.time {
            return Some(seen.run);
        }
        if newest_run.is_some_and(|run| run <= seen.run) {
            return None;
        }
    }
    journal.roster_times.insert(student.to_string(), new);
    Some(journal.run)
}

/// Gives a student's `time` to the highest of the `versions` that `described_run` knew.
fn add_autolab_time(
    mut versions: Vec<&mut Submission>,
    time: Result<Timestamp, String>,
    described_run: u32,
) {
    versions.retain(|version| version.identity.fingerprint.is_some());
    let is_described = |version: &Submission| version.identity.first_run <= described_run;
    let described = versions.iter().filter(|version| is_described(version));
    let latest = described.map(|version| version.sequence).max();
    for version in versions {
        let source = match &time {
            _ if !is_described(version) => OUTDATED_ROSTER,
            _ if Some(version.sequence) != latest => continue,
            Ok(time) => {
                let source = "Autolab's time of the latest submission";
                version.time = SubmissionTime::new(Some(*time), source);
                continue;
            }
            Err(cause) => cause,
        };
        if version.late_mark.is_none() {
            version.late_mark = Some(LateFinding::new(Lateness::Unknown, source));
        }
    }
}

/// Adds one upload for each gap in the version numbers of an Autolab account, because *Download
/// Final Submissions* has only the highest version.
pub fn add_skipped_versions(uploads: &mut Vec<Submission>, journal: &mut Journal, folder: &Path) {
    let mut versions = BTreeMap::new();
    for upload in uploads.iter().filter(|one| account_email(one).is_some()) {
        versions.insert((upload.account.clone(), upload.sequence), upload.clone());
    }
    for ((account, version), upload) in &versions {
        let previous = version - 1;
        if previous < 1 || versions.contains_key(&(account.clone(), previous)) {
            continue;
        }
        let mention = Submission {
            paths: vec![folder.join(format!("{account} before version {version}"))],
            sequence: previous,
            missing_because: Some("the download has only a later version".to_string()),
            ..Submission::new(&lms::AUTOLAB, account.clone(), upload.authors.clone())
        };
        journal.add_mention(uploads, mention, folder);
    }
}
