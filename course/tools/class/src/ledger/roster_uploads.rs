//! Checks the uploads against a roster that lists each student's last upload. Moodle's grading
//! worksheet and Autolab's grade export are such rosters.
//!
//! The instructor downloads the roster and the uploads separately, so either can be out of date. If
//! only one of them has changed since an earlier run, this module concludes that the other is
//! stale.

use crate::import::autolab_export::{AutolabGradeExport, autolab_account_email};
use crate::import::matching::Class;
use crate::import::roster::Roster;
use crate::ledger::journal::{Journal, RosterTimeRecord};
use crate::model::Index;
use crate::model::identifier::{normalize_id, to_file_name};
use crate::model::indexes_where;
use crate::model::lateness::{Lateness, LatenessFinding};
use crate::model::lms;
use crate::model::submission::{Submission, SubmissionTime};
use jiff::Timestamp;
use std::collections::BTreeMap;
use std::path::Path;

/// The ledger's explanation for the unknown lateness of an upload that is newer than the roster.
pub const OUTDATED_ROSTER_MESSAGE: &str =
    "the roster describes another upload, so download it again";

/// Updates `uploads` with what the roster knows. It adds a placeholder for each upload that only
/// the roster mentions, and copies the submission times from Autolab's grade export.
///
/// Returns, for each student, the number of the last run for which the student's row in the roster
/// was up to date.
pub fn reconcile_with_roster(
    class: &Class<'_>,
    uploads: &mut Vec<Submission>,
    journal: &mut Journal,
    folder: &Path,
) -> Vec<u32> {
    let mut roster_current_until_runs = vec![journal.run; class.members.len()];
    let Some(roster) = class.roster else {
        return roster_current_until_runs;
    };
    let export = AutolabGradeExport::from_roster(roster);
    let claims = class.match_submissions(uploads);
    let by_student = Index::new(&claims, |claims| claims.iter().map(|claim| claim.student));
    let by_email = Index::new(&*uploads, autolab_account_email);
    let unmatched = indexes_where(&claims, Vec::is_empty);
    let mut placeholders = Vec::new();
    for (index, student) in roster.students.iter().enumerate() {
        let time = read_upload_time(roster, index);
        let system = match export {
            Some(export) if export.has_submission(index) => &lms::AUTOLAB,
            _ if time.is_some() => &lms::MOODLE,
            _ => continue,
        };
        let mut own = by_student.get(&index).to_vec();
        let has_upload = !own.is_empty();
        let mut lacks_upload = !has_upload;
        if !has_upload {
            // A correction may give one of the unmatched uploads to the student.
            own.extend(&unmatched);
        }
        if own.iter().any(|&id| uploads[id].system == system) {
            own.retain(|&id| uploads[id].system == system);
        }
        if let Some(time) = &time {
            let newest_run = own.iter().map(|&id| uploads[id].identity.first_run).max();
            let attachments = own.iter().flat_map(|&id| &uploads[id].attachments);
            let new = RosterTimeRecord {
                attachments: Some(attachments.copied().collect()),
                ..RosterTimeRecord::new(time, journal.run, has_upload)
            };
            let as_of_run = record_roster_time(journal, &student.name, new, newest_run);
            roster_current_until_runs[index] = as_of_run.unwrap_or(0);
            lacks_upload |= has_upload && as_of_run.is_none();
        }
        if let Some((export, email)) = export.zip(student.email()) {
            add_autolab_time(
                uploads,
                by_email.get(&normalize_id(email)).to_vec(),
                export.submission_time(index),
                roster_current_until_runs[index],
            );
        }
        if lacks_upload {
            let time = time.as_deref().unwrap_or("an unknown time");
            let name = to_file_name(&format!("{}'s upload of {time}", student.name));
            placeholders.push(Submission {
                paths: vec![folder.join(name)],
                missing_because: Some("only the roster lists it".to_string()),
                placeholder_for_student: Some(index),
                ..Submission::new(system, student.name.clone(), Vec::new())
            });
        }
    }
    journal.add_missing_uploads(uploads, placeholders, folder);
    roster_current_until_runs
}

/// Returns the time of the student's last upload, if the roster has it.
pub fn read_upload_time(roster: &Roster, student: usize) -> Option<String> {
    match AutolabGradeExport::from_roster(roster) {
        Some(export) => Some(export.submission_time(student)?.to_string()),
        None => roster.students[student].moodle_status.clone()?.time,
    }
}

/// Records in the `journal` when a student last uploaded, according to the roster (`new`). Returns
/// the number of the last run for which that time was up to date. `newest_run` is the run in which
/// the student's newest upload first appeared.
///
/// Returns `None` if the roster's time has changed although no new upload or attachment has
/// appeared. In that case, the student's last upload has not been downloaded.
fn record_roster_time(
    journal: &mut Journal,
    student: &str,
    new: RosterTimeRecord,
    newest_run: Option<u32>,
) -> Option<u32> {
    let seen = journal.roster_times.get(student);
    if let Some(seen) = seen.filter(|seen| seen.had_upload || !new.had_upload) {
        if seen.time == new.time {
            return Some(seen.run);
        }
        if newest_run.is_some_and(|run| run <= seen.run) && !new.has_new_attachment(seen) {
            return None;
        }
    }
    journal.roster_times.insert(student.to_string(), new);
    Some(journal.run)
}

/// Gives the `time` from Autolab's grade export to the version of a student's submission that it
/// describes. Of the `uploads` with these `ids`, that is the highest that existed in `as_of_run`.
///
/// Any later version is newer than the export, so its lateness is marked as unknown.
fn add_autolab_time(
    uploads: &mut [Submission],
    mut ids: Vec<usize>,
    time: Option<Timestamp>,
    as_of_run: u32,
) {
    ids.retain(|&id| uploads[id].was_downloaded());
    let is_described = |version: &Submission| version.identity.first_run <= as_of_run;
    let versions = ids.iter().map(|&id| &uploads[id]);
    let described = versions.filter(|version| is_described(version));
    let latest = described.map(|version| version.sequence).max();
    for id in ids {
        let version = &mut uploads[id];
        if Some(version.sequence) < latest {
            continue;
        }
        if is_described(version) {
            version.time = SubmissionTime::new(time, "Autolab's time of the latest submission");
        } else if version.late_mark.is_none() {
            let finding = LatenessFinding::new(Lateness::Unknown, OUTDATED_ROSTER_MESSAGE);
            version.late_mark = Some(finding);
        }
    }
}

/// Adds a placeholder for each gap in the version numbers of a student's Autolab submissions. Such
/// gaps occur because Autolab's *Download Final Submissions* includes only the highest version.
pub fn add_placeholders_for_skipped_versions(
    uploads: &mut Vec<Submission>,
    journal: &mut Journal,
    folder: &Path,
) {
    let mut versions = BTreeMap::new();
    for upload in uploads
        .iter()
        .filter(|one| autolab_account_email(one).is_some())
    {
        versions.insert((upload.account.clone(), upload.sequence), upload.clone());
    }
    let mut placeholders = Vec::new();
    for ((account, version), upload) in &versions {
        let previous = version - 1;
        if previous < 1 || versions.contains_key(&(account.clone(), previous)) {
            continue;
        }
        placeholders.push(Submission {
            paths: vec![folder.join(format!("{account} before version {version}"))],
            sequence: previous,
            missing_because: Some("the download has only a later version".to_string()),
            ..Submission::new(&lms::AUTOLAB, account.clone(), upload.authors.clone())
        });
    }
    journal.add_missing_uploads(uploads, placeholders, folder);
}
