//! Decides which of a student's two uploads is the newer one.
//!
//! Each rule looks at one kind of evidence, and returns `None` if that does not tell. The first
//! rule with an answer decides. For example, Autolab's version 3 is newer than its version 2 by
//! their numbers, whatever their times. Two emailed files have neither, so one is newer only if it
//! is in the `late` folder, or if it arrived after the other was deleted.

use crate::model::lms;
use crate::model::submission::Submission;

/// Returns whether `a` is known to have come after `b`. If this is false in both directions, their
/// order is unknown. `has_same_author` is whether the export names the same author for both.
pub fn is_newer(a: &Submission, b: &Submission, has_same_author: bool) -> bool {
    by_roster(a, b)
        .or_else(|| by_git_history(a, b))
        .or_else(|| by_upload_number(a, b, has_same_author))
        .or_else(|| by_time(a, b))
        .or_else(|| by_late_mark(a, b))
        .or_else(|| by_ilias_number(a, b))
        .or_else(|| by_arrival_of_moodle_copy(a, b))
        .unwrap_or_else(|| has_arrived_after_removal(a, b))
}

/// A placeholder that was made from the roster stands for the student's last upload.
fn by_roster(a: &Submission, b: &Submission) -> Option<bool> {
    let is_placeholder = |upload: &Submission| upload.placeholder_for_student.is_some();
    (is_placeholder(a) || is_placeholder(b)).then_some(!is_placeholder(b))
}

/// A commit is newer than its ancestors, and uncommitted changes are newer than any commit. The
/// time decides only between a commit on another branch and one that is not its ancestor or
/// descendant.
fn by_git_history(a: &Submission, b: &Submission) -> Option<bool> {
    if !a.has_same_repository(b) || a.is_missing() || b.is_missing() {
        return None;
    }
    let (Some(a), Some(b)) = (&a.commit, &b.commit) else {
        return Some(a.commit.is_none());
    };
    let are_parallel = (a.is_on_other_branch || b.is_on_other_branch) && !b.descends_from(a);
    Some(a.descends_from(b) || are_parallel && a.time > b.time)
}

fn by_upload_number(a: &Submission, b: &Submission, has_same_author: bool) -> Option<bool> {
    let share_numbering = a.system == b.system
        && a.system.has_sequential_upload_numbers
        && (a.has_same_account(b) || has_same_author);
    (share_numbering && a.sequence != b.sequence).then_some(a.sequence > b.sequence)
}

fn by_time(a: &Submission, b: &Submission) -> Option<bool> {
    let (a, b) = a.timestamp().zip(b.timestamp())?;
    (a != b).then_some(a > b)
}

fn by_late_mark(a: &Submission, b: &Submission) -> Option<bool> {
    let are_comparable = a.system == b.system || a.late_mark.is_some() && b.late_mark.is_some();
    (are_comparable && a.is_marked_late() != b.is_marked_late()).then_some(a.is_marked_late())
}

/// ILIAS uses a number again if the student deletes the file that had it, so the run comes first.
fn by_ilias_number(a: &Submission, b: &Submission) -> Option<bool> {
    let position = |upload: &Submission| (upload.identity.first_run, upload.sequence);
    let are_from_ilias = *a.system == lms::ILIAS && *b.system == lms::ILIAS;
    (are_from_ilias && a.sequence != b.sequence).then_some(position(a) > position(b))
}

fn by_arrival_of_moodle_copy(a: &Submission, b: &Submission) -> Option<bool> {
    let are_from_moodle = *a.system == lms::MOODLE && *b.system == lms::MOODLE;
    let is_copy = a.identity.fingerprint == b.identity.fingerprint;
    (are_from_moodle && is_copy).then_some(a.identity.first_run > b.identity.first_run)
}

fn has_arrived_after_removal(a: &Submission, b: &Submission) -> bool {
    b.is_missing() && a.identity.first_run > b.identity.last_run
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::lateness::{Lateness, LatenessFinding};
    use crate::model::lms::{AUTOLAB, COLLECTED_BY_HAND, CourseSystem, ILIAS, MOODLE};
    use crate::model::submission::SubmissionTime;
    use jiff::Timestamp;

    /// Returns an upload with the `facts`, such as `number=2 late`.
    fn upload(system: &'static CourseSystem, facts: &str) -> Submission {
        let mut upload = Submission::new(system, "anna".to_string(), Vec::new());
        for fact in facts.split_whitespace() {
            let (name, value) = fact.split_once('=').unwrap_or((fact, "0"));
            let value: u32 = value.parse().unwrap();
            match name {
                "placeholder" => upload.placeholder_for_student = Some(0),
                "number" => upload.sequence = value.into(),
                "time" => {
                    upload.time = SubmissionTime::new(Timestamp::from_second(value.into()).ok(), "")
                }
                "late" => {
                    upload.late_mark = Some(LatenessFinding::new(Lateness::LateByUnknownDays, ""))
                }
                "run" => {
                    upload.identity.first_run = value;
                    upload.identity.last_run = value;
                }
                "contents" => upload.identity.fingerprint = Some(value.into()),
                "missing" => upload.missing_because = Some(String::new()),
                _ => panic!("unknown fact {fact}"),
            }
        }
        upload
    }

    /// The rule for git is tested with real repositories, in `tests/uploads.rs`.
    #[test]
    fn the_strongest_evidence_decides() {
        // The last column is whether the first upload is known to be newer. The second never is.
        for (system, first, second, is_known) in [
            (&AUTOLAB, "placeholder", "number=9 time=9", true),
            (&AUTOLAB, "number=3 time=1", "number=2 time=5", true),
            (&COLLECTED_BY_HAND, "time=5", "time=1 late", true),
            (&COLLECTED_BY_HAND, "late run=1", "run=2", true),
            (&COLLECTED_BY_HAND, "run=2", "run=1 missing", true),
            (&COLLECTED_BY_HAND, "run=2", "run=1", false),
            (&COLLECTED_BY_HAND, "number=2", "number=1", false),
            (&ILIAS, "number=2 run=1", "number=1 run=1", true),
            (&ILIAS, "number=1 run=2", "number=2 run=1", true),
            (&MOODLE, "contents=7 run=2", "contents=7 run=1", true),
            (&MOODLE, "contents=8 run=2", "contents=7 run=1", false),
        ] {
            let a = upload(system, first);
            let b = upload(system, second);
            assert_eq!(is_newer(&a, &b, true), is_known, "{first} after {second}");
            assert!(!is_newer(&b, &a, true), "{second} after {first}");
        }
    }
}
