//! A row of the ledger, and the order of a student's rows.

use crate::corrections::{Corrected, Verdict};
use crate::lateness::LateFinding;
use crate::lms;
use crate::matching::Claim;
use crate::submission::Submission;
use grade::lab::Lab;

/// A row of the ledger: an upload that a given student made, or may have made.
pub struct Attempt {
    /// The upload's index among all uploads of the class. The members of a group share it.
    pub id: usize,
    pub submission: Submission,
    /// The upload's name in the ledger.
    pub file: String,
    /// Why the upload is attributed to the student.
    pub claim: Claim,
    /// The names of all students who may have made the upload, for use if the claim is not certain.
    pub possible_authors: String,
    /// The number of the correction line that assigns this upload, or its account, to the student.
    pub assigned_on_line: Option<usize>,
    /// The last correction line that says whether this upload counts.
    pub verdict: Option<Verdict>,
    /// The number of a correction line that says whether a file with this name counts, but that was
    /// written before this upload arrived.
    pub outdated_verdict_line: Option<usize>,
    /// The number of days late, if a correction sets it.
    pub days_late: Option<Corrected<u32>>,
    /// The lateness after any extension.
    pub late: LateFinding,
    /// Whether the lateness is unknown only because the extension is a date, which cannot be
    /// subtracted from a number of days late.
    pub needs_extension_in_days: bool,
    /// Whether Moodle's worksheet says that the student uploaded files without submitting them.
    pub is_draft: bool,
    /// Whether it is a commit whose author also committed to another student's clone.
    pub may_be_by_staff: bool,
    pub decision: Decision,
}

/// Whether an attempt counts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Decision {
    Counts,
    /// Another upload is newer, or arrived with it and has the solution.
    Superseded,
    /// It is a late commit that did not change the solution.
    Unchanged,
    /// The instructor assigned another account's upload to the student.
    Overridden,
    /// The instructor chose another upload.
    NotChosen,
    /// The instructor said that it does not count.
    Discarded,
    /// The student withdrew it in the course system.
    Inactive,
    /// The late policy does not accept it.
    TooLate,
    /// It has not been decided yet, or it depends on the instructor's answer to a question.
    Undecided,
}

impl Attempt {
    /// Returns whether a correction assigns this upload to the student.
    pub fn is_assigned(&self) -> bool {
        self.assigned_on_line.is_some()
    }

    /// Returns whether nothing has ruled this attempt in or out yet.
    pub fn is_undecided(&self) -> bool {
        self.decision == Decision::Undecided
    }

    pub fn has_solution(&self, lab: Lab) -> bool {
        self.submission.read_solution(lab).is_some()
    }

    pub fn has_same_code(&self, other: &Attempt, lab: Lab) -> bool {
        let solution = self.submission.read_solution(lab);
        solution.is_some() && solution == other.submission.read_solution(lab)
    }

    /// Returns whether this upload is known to have come after `other`. If this is false in both
    /// directions, their order is unknown.
    pub fn is_newer_than(&self, other: &Attempt) -> bool {
        let a = &self.submission;
        let b = &other.submission;
        // The roster describes the student's last upload.
        if a.roster_student.is_some() || b.roster_student.is_some() {
            return b.roster_student.is_none();
        }
        if a.has_same_clone(b) && !a.is_missing() && !b.is_missing() {
            return match (&a.commit, &b.commit) {
                (Some(a), Some(b)) => a.descends_from(b),
                (uncommitted, _) => uncommitted.is_none(),
            };
        }
        let is_same_system = a.system == b.system;
        let is_same_account = a.has_same_account(b) || self.claim.account == other.claim.account;
        if is_same_system && is_same_account && a.system.numbers_uploads && a.sequence != b.sequence
        {
            return a.sequence > b.sequence;
        }
        if let Some((a, b)) = a.timestamp().zip(b.timestamp())
            && a != b
        {
            return a > b;
        }
        let have_marks = is_same_system || a.late_mark.is_some() && b.late_mark.is_some();
        if have_marks && a.is_marked_late() != b.is_marked_late() {
            return a.is_marked_late();
        }
        if is_same_system && *a.system == lms::ILIAS && a.sequence != b.sequence {
            return a.sequence > b.sequence;
        }
        b.is_missing() && a.identity.first_run > b.identity.last_run
    }
}

/// Returns the newest of the `candidates`, which are indexes into `attempts`. Returns several if
/// their order is unknown.
pub fn find_newest(attempts: &[Attempt], candidates: &[usize]) -> Vec<usize> {
    let is_newest = |&index: &usize| {
        let is_newer = |&other: &usize| attempts[other].is_newer_than(&attempts[index]);
        !candidates.iter().any(is_newer)
    };
    let newest: Vec<usize> = candidates.iter().copied().filter(is_newest).collect();
    // If each candidate seems older than another, the evidence is contradictory, so all are tied.
    if newest.is_empty() {
        candidates.to_vec()
    } else {
        newest
    }
}

/// Returns the indexes of the attempts that satisfy `is_match`.
pub fn indexes_where(attempts: &[Attempt], is_match: impl Fn(&Attempt) -> bool) -> Vec<usize> {
    let indexes = 0..attempts.len();
    indexes.filter(|&i| is_match(&attempts[i])).collect()
}
