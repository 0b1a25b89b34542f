//! The last check of every grade, which compares it with the course system, with the student's
//! other uploads, and with the previous run.
//!
//! This module does not use the code that chooses which attempt counts, so it also catches that
//! code's mistakes.

mod adjustment;
mod copies;
mod course_system;
mod notes;
mod uncollected;
mod unreadable;
mod uploads;

use crate::grading::given_grades::GivenGrades;
use crate::grading::grades::{Grade, Status, round};
use crate::grading::test_results::TestResults;
use crate::grading::test_runs::StoredTestResults;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::TestSummary;
use crate::ledger::corrections::Corrected;
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::journal::Contradiction;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::repeats::is_new_since;
use crate::model::lateness::LatePolicy;
use crate::model::lms;
use crate::model::submission::Contents;

/// The evidence that a class's grades are compared with.
#[derive(Clone, Copy)]
pub struct Reviewer<'a> {
    pub stored: &'a StoredTestResults,
    pub given: &'a GivenGrades<'a>,
}

/// Why a grade is not final.
pub enum Obstacle {
    Untested(Box<Attempt>),
    Doubt(Doubt),
    /// The only open point is whether the grade replaces the course system's.
    Contradiction(Contradiction),
}

impl From<Doubt> for Obstacle {
    fn from(doubt: Doubt) -> Obstacle {
        Obstacle::Doubt(doubt)
    }
}

impl Reviewer<'_> {
    /// Computes and reviews a grade. `results` are those of the record's attempt to test.
    pub fn review(
        &self,
        ledger: &Ledger,
        record: &StudentRecord,
        results: Option<&TestResults>,
    ) -> Result<Grade, Obstacle> {
        let given = self.given;
        let computed = Grade::compute(record, results, given.scheme);
        if let (Status::NeedsCorrection, Some(doubt)) = (computed.status, &record.doubt) {
            return Err(doubt.clone().into());
        }
        if let (Status::Pending | Status::GraderFailed | Status::NeedsHandout, Some(attempt)) =
            (computed.status, record.attempt_to_test())
        {
            return Err(Obstacle::Untested(Box::new(attempt.clone())));
        }
        let tests = computed.test_results.as_ref();
        let review = GradeReview {
            stored: self.stored,
            given,
            policy: &given.scheme.late_policy,
            ledger,
            record,
            grade: &computed,
            points: computed.points.unwrap_or_default(),
            tests: tests.map(TestSummary::new).unwrap_or_default(),
        };
        let mut grade = computed.clone();
        grade.notes = review.list_notes();
        match review.find_standing_points() {
            Ok(Some(points)) => {
                grade.override_points(points, given.scheme);
                grade.notes.push(review.describe_standing_grade(points));
            }
            Ok(None) if grade.status == Status::Excused => {}
            Ok(None) => review.check_unless_settled(&mut grade.notes)?,
            Err(contradiction) => {
                let other_checks = review.check_unless_settled(&mut grade.notes);
                return Err(review.ask_about(contradiction, other_checks));
            }
        }
        Ok(grade)
    }
}

/// The review of one student's grade.
struct GradeReview<'a> {
    stored: &'a StoredTestResults,
    given: &'a GivenGrades<'a>,
    policy: &'a LatePolicy,
    ledger: &'a Ledger,
    record: &'a StudentRecord,
    grade: &'a Grade,
    /// The points of the grade, or zero if the student gets none.
    points: f64,
    /// The results of the graded upload.
    tests: TestSummary,
}

impl GradeReview<'_> {
    fn check_unless_settled(&self, notes: &mut Vec<String>) -> Result<(), Obstacle> {
        if self.is_confirmed() {
            // Confirming the points of one copy does not say that it is the right copy.
            return self.check_other_copies();
        }
        // Updating the lab takes away no grade that an earlier release gave.
        let previous = self.given.find(&self.record.name);
        if !previous.is_some_and(|one| one.is_unreviewed(self.points)) {
            return self.check();
        }
        if self.check().is_err() {
            notes.push("another upload may earn more, but an earlier release's grade stays".into());
        }
        Ok(())
    }

    fn check(&self) -> Result<(), Obstacle> {
        self.check_other_copies()?;
        self.check_unreadable_uploads()?;
        self.check_other_uploads()?;
        self.check_work_was_collected()?;
        self.check_partners()?;
        self.check_adjustment()?;
        Ok(self.check_previous_run()?)
    }

    /// Returns whether the instructor confirmed the points, and no solution has arrived since.
    fn is_confirmed(&self) -> bool {
        let Some(confirmed) = &self.record.corrections.confirmed else {
            return false;
        };
        let mut attempts = self.record.attempts.iter();
        confirmed.value == self.points && !attempts.any(|one| self.is_unseen(one, confirmed))
    }

    /// Returns whether `attempt` may have a solution that no run had shown when the instructor
    /// wrote a `correction`, and that no line up to it names.
    fn is_unseen(&self, attempt: &Attempt, correction: &Corrected<f64>) -> bool {
        // In a course system, an `owner` also covers the account's future uploads.
        let is_by_hand = *attempt.submission.system == lms::COLLECTED_BY_HAND
            && attempt.submission.commit.is_none();
        let owner_line = attempt.assigned_on_line.filter(|_| is_by_hand);
        let line = attempt.verdict.as_ref().map(|one| one.line).or(owner_line);
        let is_named = line.is_some_and(|line| line <= correction.line);
        let last_seen_run = if is_named {
            correction.first_run
        } else {
            correction.last_seen_run()
        };
        is_new_since(&self.record.attempts, attempt, last_seen_run)
            && matches!(
                attempt.contents(),
                Contents::Solution { .. } | Contents::Unreadable(_)
            )
    }

    fn check_previous_run(&self) -> Result<(), Doubt> {
        let Some(previous) = self.given.find_unexplained_drop(self.record, self.points) else {
            return Ok(());
        };
        let change = match self.record.graded_attempt() {
            // A note reports this, because no import can remove a grade.
            None => return Ok(()),
            Some(graded) if self.given.has_new_solution(self.record) => {
                format!("now {} counts and earns less", graded.describe())
            }
            Some(graded) => format!("the same upload, {}, now earns less", graded.describe()),
        };
        let fact = format!(
            "an earlier run gave {}, but {change}",
            self.given.scheme.to_grade(previous)
        );
        let readings = [
            self.confirming("the new grade is right"),
            self.adjusting_to("the student keeps the earlier grade", previous),
        ];
        Err(Doubt::new(fact, readings))
    }

    fn reading(&self, condition: &str) -> Reading {
        Reading::about_student(condition, &self.record.name)
    }

    fn confirming(&self, condition: &str) -> Reading {
        self.reading(condition).with_cell("confirmed", self.points)
    }

    /// Returns the reading in which the student ends up with these `points`.
    fn adjusting_to(&self, condition: &str, points: f64) -> Reading {
        let adjustment = round(points - self.unadjusted_points());
        self.reading(condition)
            .with_cell("adjustment", adjustment)
            .with_cell("confirmed", round(points))
    }

    fn unadjusted_points(&self) -> f64 {
        let graded = self.record.graded_attempt();
        graded.map_or(0.0, |graded| self.after_penalty(self.tests.points, graded))
    }

    fn max_points(&self) -> f64 {
        self.given.scheme.points_with_extra_credit
    }

    fn after_penalty(&self, points: f64, attempt: &Attempt) -> f64 {
        round(points * self.policy.kept_fraction(attempt.lateness()))
    }
}
