//! Recognizes the uploads that are not new attempts. Those are the uploads without a solution, and
//! those that repeat the solution of another.

use crate::ledger::attempt::{Attempt, Decision};
use crate::model::indexes_where;
use crate::model::lateness::{LatePolicy, LateRule, Lateness};
use crate::model::submission::Contents;

/// Rules out each upload without a solution, unless the student has no other kind. The `attempts`
/// must be sorted, newest first. The review of the grade asks about the unreadable ones.
pub fn rule_out_uploads_without_solution(attempts: &mut [Attempt]) {
    let mut empty = Vec::new();
    let mut has_other_kind = false;
    for index in indexes_where(attempts, Attempt::is_undecided) {
        let attempt = &attempts[index];
        // A repository has many commits, and only those after the last solution could hide it.
        if has_other_kind && attempt.submission.commit.is_some() {
            continue;
        }
        if !attempt.contents().is_rejected() {
            has_other_kind = true;
        } else if attempt.verdict.is_none() {
            empty.push(index);
        }
    }
    if has_other_kind {
        for index in empty {
            attempts[index].decision = match attempts[index].contents() {
                Contents::Unreadable(_) => Decision::Unreadable,
                _ => Decision::NoSolution,
            };
        }
    }
}

/// Returns the index of the upload that decides how late the solution in attempt `index` is.
///
/// That is the first upload of this solution, unless the instructor set the days late of another.
pub fn find_original(attempts: &[Attempt], index: usize, policy: &LatePolicy) -> usize {
    let attempt = &attempts[index];
    let is_copy = |other: &Attempt| other.is_undecided() && attempt.has_same_code(other);
    let corrected = attempts.iter().enumerate().filter_map(|(index, other)| {
        let line = other.corrected_days_late.as_ref()?.line;
        is_copy(other).then_some((line, index))
    });
    if let Some((_, index)) = corrected.max() {
        return index;
    }

    let lateness = attempt.lateness();
    let may_be_late = policy.rule == LateRule::On && lateness != Lateness::ON_TIME;
    if !lateness.is_late() && !may_be_late {
        return index;
    }
    let mut original = index;
    for copy in indexes_where(attempts, is_copy) {
        if may_be_less_late(&attempts[copy], &attempts[original]) {
            original = copy;
        }
    }
    original
}

fn may_be_less_late(a: &Attempt, b: &Attempt) -> bool {
    match (a.lateness(), b.lateness()) {
        (Lateness::Days(a), Lateness::Days(b)) => a < b,
        (_, Lateness::ON_TIME) => false,
        (Lateness::ON_TIME, _) => true,
        _ => b.is_newer_than(a),
    }
}

/// Returns whether the student had not uploaded the solution in `attempt` by run number `run`.
pub fn is_new_since(attempts: &[Attempt], attempt: &Attempt, run: u32) -> bool {
    let was_seen = |one: &Attempt| one.submission.identity.first_run <= run;
    let is_earlier_copy = |other: &Attempt| was_seen(other) && attempt.has_same_code(other);
    !was_seen(attempt) && !attempts.iter().any(is_earlier_copy)
}
