//! Compares a grade with the scores and the days late that the course system has.

use super::{Case, ImportEffect};
use crate::grading::given_grades::is_same_score;
use crate::grading::grades::{Status, round};
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::records::Ledger;
use crate::model::identifier::Kind;
use crate::model::lateness::Lateness;
use crate::model::lms;
use grade::GradingResult;
use jiff::{SignedDuration, Timestamp};

/// The most that a time zone differs from UTC.
const MAX_ZONE_OFFSET_HOURS: i64 = 14;

/// The least fraction of its tests' scores that Gradescope's total has after rounding alone.
const MIN_UNPENALIZED_FRACTION: f64 = 0.995;

impl Case<'_> {
    pub(super) fn compare_with_course_system(
        &self,
        ledger: &Ledger,
        import: ImportEffect,
    ) -> Vec<String> {
        if self.grade.points.is_none() {
            return Vec::from_iter(self.find_score_without_grade());
        }
        let given = self.reviewer.given;
        let autograded = self.expected_autolab_score();
        let phrases = [
            self.find_other_gradescope_score(ledger),
            given.find_edit(self.student, self.record, import.score, autograded),
            given.find_stale_worksheet(self.student, self.record, self.points),
            import.obstacle,
        ];
        phrases.into_iter().flatten().collect()
    }

    /// Finds a score that the course system has or may have, although the student gets no grade.
    fn find_score_without_grade(&self) -> Option<String> {
        let given = self.reviewer.given;
        let is_excused = self.grade.status == Status::Excused;
        let previous = given.find(&self.record.name);
        match given.existing_score(self.student) {
            // Autolab imports an excuse, and keeps the scores under it.
            _ if is_excused && given.autolab_export().is_some() => None,
            Some(score) if score > 0.0 || is_excused => {
                Some(format!("the grade book keeps the {score}"))
            }
            _ if is_excused => None,
            _ => {
                let points = previous.filter(|one| one.points > 0.0)?.points;
                Some(format!("an earlier run gave {points}"))
            }
        }
    }

    /// Compares the grade with Gradescope's total for the same upload, on the tests that both ran.
    fn find_other_gradescope_score(&self, ledger: &Ledger) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let score = &graded.submission.exported_score;
        let exported = self.reviewer.given.scheme.total_points(score)?;
        let has_run = |name: &str| score.tests.is_empty() || score.tests.contains_key(name);
        let ours = points_for_shared_tests(self.grade.test_results.as_ref()?, has_run);
        let by_due = self.lateness_by_due(graded.submission.timestamp());
        let kept_by_due = by_due.map(|lateness| self.reviewer.policy.kept_fraction(lateness));
        let mut explained = vec![self.points, self.after_penalty(ours, graded)];
        explained.extend(kept_by_due.map(|kept| ours * kept));
        if self.has_no_penalty_in_gradescope(ledger, graded) {
            explained.push(ours);
        }
        let is_explained = explained.iter().any(|&one| is_same_score(one, exported));
        let remark = if is_same_score(ours, exported) {
            ", without a late penalty"
        } else {
            ""
        };
        (!is_explained).then(|| format!("Gradescope's scores give {}{remark}", round(exported)))
    }

    /// Returns whether Gradescope is known to have no late penalty. Extensions there look the same,
    /// unless the roster says that the upload is late, or another late grade was confirmed.
    fn has_no_penalty_in_gradescope(&self, ledger: &Ledger, graded: &Attempt) -> bool {
        let mut is_known = self.stated_lateness().is_some_and(|stated| stated.days > 0);
        for record in &ledger.records {
            let other = record.graded_attempt();
            let Some(late) = other.filter(|one| one.late_finding.lateness.is_late()) else {
                continue;
            };
            let Some(kept) = late.submission.exported_score.kept_fraction() else {
                continue;
            };
            if kept < MIN_UNPENALIZED_FRACTION {
                return false;
            }
            is_known |=
                late.upload_id != graded.upload_id && record.corrections.confirmed.is_some();
        }
        is_known
    }

    /// Returns what our tests gave to the upload that Autolab's grade export describes, for the
    /// problems that have a score there. An upload without test results has no points.
    fn expected_autolab_score(&self) -> Option<f64> {
        let export = self.reviewer.given.autolab_export()?;
        let time = export.submission_time(self.student).ok();
        let attempts = &self.record.attempts;
        let described = attempts
            .iter()
            .find(|one| one.submission.timestamp() == time);
        let results = match described.or(attempts.first()) {
            Some(other) if other.decision != Decision::Counts && attempts.len() > 1 => {
                let solution = other.solution(self.lab);
                solution.and_then(|one| self.reviewer.stored.read(one)?.scores)
            }
            _ => self.grade.test_results.clone(),
        };
        let has_score = |name: &str| export.score(self.student, name).is_some();
        Some(results.map_or(0.0, |results| points_for_shared_tests(&results, has_score)))
    }

    /// Finds a sign that Moodle's worksheet is another assignment's. Moodle gives a student a new
    /// number in each assignment.
    pub(super) fn find_other_participant_number(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let roster = self.reviewer.given.grade_book?.roster;
        let in_roster = roster.moodle_participant(self.student)?;
        let in_export = graded.submission.authors.first()?.get(Kind::Id)?;
        let is_own =
            *graded.submission.system == lms::MOODLE && !graded.is_assigned_by_instructor();
        (is_own && in_roster != in_export).then(|| {
            format!(
                "the worksheet may be another assignment's, because it lacks number {in_export}"
            )
        })
    }

    /// Finds a sign that the roster counts the days late from another deadline than `--due`.
    pub(super) fn find_other_deadline(&self) -> Option<String> {
        let policy = self.reviewer.policy;
        let graded = self.record.graded_attempt()?;
        let stated = self.stated_lateness()?;
        let lateness = Lateness::Days(stated.days);
        let by_due = self.lateness_by_due(stated.time);
        let differs = stated.has_extension || by_due.is_some_and(|by_due| by_due != lateness);
        let is_extended = stated.has_extension || self.record.corrections.extension.is_some();
        // A file that came in another way can be later than the roster's last upload.
        let is_later_than_last = *graded.submission.system != lms::COLLECTED_BY_HAND
            && matches!(graded.late_finding.lateness, Lateness::Days(days) if days > stated.days);
        let is_later_than_by_due =
            matches!(by_due, Some(Lateness::Days(days)) if days < stated.days);
        let is_explained = graded.corrected_days_late.is_some() && !is_later_than_last
            || is_extended && graded.late_finding.lateness == lateness && !is_later_than_by_due;
        (policy.has_late_penalty && differs && !is_explained).then(|| {
            format!("the roster counts the last upload as {lateness}, from a deadline of its own")
        })
    }

    /// Finds an extension that was subtracted from days which the course system may have counted
    /// from that same extension.
    pub(super) fn find_double_extension(&self) -> Option<String> {
        let graded = self.record.graded_attempt().filter(|one| one.is_extended)?;
        let extension = self.record.corrections.extension.as_ref()?;
        let upload = &graded.submission;
        let is_unclear = match (self.stated_lateness(), &graded.corrected_days_late) {
            (Some(stated), _) if *upload.system == lms::MOODLE => {
                matches!(graded.late_finding.lateness, Lateness::Days(days) if days < stated.days)
                    && self.lateness_by_due(stated.time) != Some(Lateness::Days(stated.days))
            }
            (_, Some(days)) => upload.system.marks_late_submissions && extension.line <= days.line,
            _ => false,
        };
        let given = self.reviewer.given;
        let is_new = !given.has_graded_same_upload(self.student, self.record);
        let system = upload.system.name;
        (self.reviewer.policy.has_late_penalty && is_unclear && is_new)
            .then(|| format!("the extension counts twice if {system}'s days late allow for it"))
    }

    /// Finds a penalty that depends on the time zone, if nothing says what the course's zone is.
    pub(super) fn find_assumed_zone(&self) -> Option<String> {
        let policy = self.reviewer.policy;
        let depends_on_zone = |attempt: &Attempt| {
            let upload = &attempt.submission;
            let shift = |hours| {
                let time = upload
                    .timestamp()?
                    .checked_add(SignedDuration::from_hours(hours));
                self.lateness_by_due(time.ok())
            };
            !upload.system.has_local_times
                && shift(-MAX_ZONE_OFFSET_HOURS) != shift(MAX_ZONE_OFFSET_HOURS)
        };
        let is_doubtful = policy.is_zone_assumed
            && policy.has_late_penalty
            && self.record.attempts.iter().any(depends_on_zone);
        is_doubtful
            .then(|| "the deadline is in this machine's zone unless you pass --time-zone".into())
    }

    pub(super) fn lateness_by_due(&self, time: Option<Timestamp>) -> Option<Lateness> {
        let policy = self.reviewer.policy;
        let days = policy.days_late(time?, policy.deadline.as_ref()?);
        Some(Lateness::Days(days))
    }
}

/// Returns the points in `results`, without those for tests that the course system has not run.
fn points_for_shared_tests(results: &GradingResult, has_run: impl Fn(&str) -> bool) -> f64 {
    let shared = results.tests.iter().filter(|test| has_run(&test.name));
    shared.filter_map(|test| test.score).sum()
}
