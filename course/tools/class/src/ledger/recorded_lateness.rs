//! Reads how late the course system itself counts a student's last upload.
//!
//! That count allows for the student's own deadline, extension or grace days in that system.

use crate::import::autolab_export::AutolabGradeExport;
use crate::import::grade_book::{GradeBook, is_same_score};
use crate::ledger::attempt::Attempt;
use crate::ledger::corrections::StudentCorrections;
use crate::model::lateness::{LatePolicy, Lateness, StatedLateness, days_late};
use crate::model::lms;

/// How Autolab turns the sum of a student's scores into the total.
#[derive(Clone, Copy)]
pub struct AutolabFormula {
    /// The lateness for which Autolab deducts points.
    pub lateness: Lateness,
    /// The points that Autolab adds after its late penalty.
    pub tweak: f64,
}

impl AutolabFormula {
    /// Returns `None` unless the grade book is Autolab's. If its total does not show the days late,
    /// Autolab is assumed to agree with the `attempts`.
    pub fn read(
        book: &GradeBook<'_>,
        student: usize,
        attempts: &[Attempt],
        corrections: &StudentCorrections,
        policy: &LatePolicy,
    ) -> Option<AutolabFormula> {
        let export = AutolabGradeExport::from_roster(book.roster)?;
        let latest = attempts
            .iter()
            .find(|one| *one.submission.system == lms::AUTOLAB);
        let is_outdated =
            latest.is_some_and(|one| one.submission.time.is_none() && !one.submission.is_missing());
        let stated = read_from_total(export, student, policy).filter(|_| !is_outdated);
        let lateness = match (stated, latest) {
            (Some(stated), _) => Lateness::Days(stated.days),
            (None, Some(latest)) => latest.lateness(),
            (None, None) if export.has_submission(student) => Lateness::Unknown,
            (None, None) => Lateness::ON_TIME,
        };
        let mut formula = AutolabFormula {
            lateness,
            tweak: 0.0,
        };
        if let Some((sum, total)) = export.points_before_and_after_penalty(student)
            && let Some(expected) = formula.total(sum, policy)
            && !is_same_score(total, expected)
            && !is_outdated
        {
            // Without a late policy, only an equal adjustment tells a tweak from a late penalty.
            let adjustment = corrections.adjustment.as_ref().map_or(0.0, |one| one.value);
            if policy.has_late_penalty || is_same_score(adjustment, total - expected) {
                formula.tweak = total - expected;
            }
        }
        Some(formula)
    }

    /// Returns the total for scores with this `sum`, unless the penalty is unknown.
    pub fn total(self, sum: f64, policy: &LatePolicy) -> Option<f64> {
        Some(sum * self.kept_fraction(policy)? + self.tweak)
    }

    /// Returns the sum of scores that gives this `total`, unless the penalty is unknown or takes
    /// all points.
    pub fn sum_for_total(self, total: f64, policy: &LatePolicy) -> Option<f64> {
        let before_tweak = total - self.tweak;
        if total == 0.0 || before_tweak <= 0.0 {
            return Some(0.0);
        }
        let kept = self.kept_fraction(policy).filter(|kept| *kept > 0.0)?;
        Some(before_tweak / kept)
    }

    fn kept_fraction(self, policy: &LatePolicy) -> Option<f64> {
        match self.lateness {
            _ if !policy.has_late_penalty => Some(1.0),
            Lateness::Days(days) => Some(kept_after_days(days, policy)),
            _ => None,
        }
    }
}

/// Returns the days late that the grade book shows for the student's last upload, if any.
pub fn read_stated_lateness(
    book: &GradeBook<'_>,
    student: usize,
    policy: &LatePolicy,
) -> Option<StatedLateness> {
    match AutolabGradeExport::from_roster(book.roster) {
        Some(export) => read_from_total(export, student, policy),
        None => book.stated_lateness(student, policy),
    }
}

/// Finds the days late whose penalty gives Autolab's total. Its export does not list them.
fn read_from_total(
    export: AutolabGradeExport<'_>,
    student: usize,
    policy: &LatePolicy,
) -> Option<StatedLateness> {
    let (sum, total) = export.points_before_and_after_penalty(student)?;
    if sum <= 0.0 || !policy.has_late_penalty {
        return None;
    }
    let time = export.submission_time(student);
    let by_due = policy.days_after_due(time)?;
    // Autolab does not know the grace period, and its form drops the deadline's seconds.
    let from_start_of_minute = time?.checked_add(policy.rest_of_minute()).ok()?;
    let max_days = days_late(from_start_of_minute, policy.deadline.as_ref()?);
    let gives_total = |&days: &u32| is_same_score(sum * kept_after_days(days, policy), total);
    // If no number of days fits, there is a tweak, on an upload that Autolab has accepted.
    let days = (0..=max_days)
        .rfind(gives_total)
        .unwrap_or(by_due.min(policy.max_days));
    Some(StatedLateness {
        days,
        time,
        has_extension: false,
    })
}

/// Returns the fraction of its points that Autolab leaves a submission that is `days` late.
fn kept_after_days(days: u32, policy: &LatePolicy) -> f64 {
    (100.0 - policy.percent_per_day * f64::from(days)).max(0.0) / 100.0
}
