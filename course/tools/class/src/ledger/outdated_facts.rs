//! Finds signs that a grade rests on something that is no longer true.

use crate::import::autolab_export::AutolabGradeExport;
use crate::ledger::attempt::Attempt;
use crate::ledger::corrections::{ClassData, StudentCorrections};
use crate::ledger::question::Question;
use crate::ledger::repeats::is_new_since;
use crate::model::lateness::Lateness;
use grade::lab::Lab;

/// How much Autolab's total may differ from the exact value, because Autolab rounds it.
const AUTOLAB_ROUNDING_ERROR: f64 = 0.051;

/// Asks whether an adjustment still applies, if it was written before the `graded` solution arrived.
pub fn check_adjustment_is_current(
    name: &str,
    corrections: &StudentCorrections,
    attempts: &[Attempt],
    graded: &Attempt,
    lab: Lab,
) -> Option<Question> {
    let adjustment = corrections.adjustment.as_ref()?;
    let uploads = attempts.iter().map(|attempt| &attempt.submission);
    let written_after_run = corrections.adjustment_record.written_after_run(uploads);
    if adjustment.value == 0.0 || !is_new_since(attempts, graded, written_after_run, lab) {
        return None;
    }
    let problem = format!(
        "{} adjusted the grade by {:+}, but {} is new",
        adjustment.source(),
        adjustment.value,
        graded.file
    );
    let value = "the points that apply now, or 0,";
    Some(Question::about_student(problem, name, value, "adjustment"))
}

/// Asks for a student's extension if Autolab deducts less for lateness than the late policy does.
///
/// Autolab's grade export does not list extensions, so its total is the only sign of one.
pub fn check_autolab_has_no_extension(
    data: &ClassData<'_>,
    student: usize,
    corrections: &StudentCorrections,
    attempts: &[Attempt],
) -> Option<Question> {
    if corrections.extension.is_some() || !data.policy.has_late_penalty {
        return None;
    }
    let export = AutolabGradeExport::from_roster(data.class.roster?)?;
    let time = export.submission_time(student).ok()?;
    let is_latest = |attempt: &&Attempt| attempt.submission.timestamp() == Some(time);
    let latest = attempts.iter().find(is_latest)?;
    let lateness @ Lateness::Days(days @ 1..) = latest.late_finding.lateness else {
        return None;
    };
    let (sum, total) = export.points_before_and_after_penalty(student)?;
    let penalty = sum * data.policy.percent_per_day * f64::from(days) / 100.0;
    let is_lenient = total > (sum - penalty).max(0.0) + AUTOLAB_ROUNDING_ERROR;
    if !is_lenient || latest.corrected_days_late.is_some() {
        return None;
    }
    let problem = format!(
        "the upload is {lateness}, but Autolab's total of {total} for {sum} points suggests an \
         extension"
    );
    let name = &data.class.members[student].name;
    let value = "a number of days, or 0,";
    Some(Question::about_student(problem, name, value, "extension"))
}
