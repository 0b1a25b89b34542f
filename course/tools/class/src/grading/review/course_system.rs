//! Decides whether a grade that the course system already has stands, or is replaced.

use super::{GradeReview, Obstacle};
use crate::grading::applied_corrections::Column;
use crate::grading::grades::round;
use crate::ledger::attempt::Decision;
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::journal::Contradiction;
use crate::model::score::is_same_score;
use grade::GradingResult;

impl GradeReview<'_> {
    /// Returns the points of a grade in the course system that stands instead of the computed one.
    /// Fails if the two differ, and the instructor has yet to choose between them.
    pub(super) fn find_standing_points(&self) -> Result<Option<f64>, Contradiction> {
        if self.is_zeroed() {
            return Ok(Some(0.0));
        }
        let Some(entered) = self.find_entered_points() else {
            return Ok(None);
        };
        if self.is_locked() || entered == self.points {
            return Ok(Some(entered));
        }
        if let Some(confirmed) = &self.record.corrections.confirmed {
            // An older line cannot replace a grade, which may have been entered since.
            let is_new = self.has_new_correction(Column::Confirmed);
            if is_new && confirmed.value == self.points {
                return Ok(None);
            }
            if is_same_score(confirmed.value, entered) && (is_new || self.has_same_result()) {
                return Ok(Some(entered));
            }
        }
        Err(Contradiction {
            entered_points: entered,
            new_points: self.points,
        })
    }

    /// Returns what to ask about a `contradiction`, given the outcome of the `other_checks`.
    ///
    /// Confirming the new points also settles every other doubt about them. So the contradiction is
    /// listed for `--accept-new-grades` only if there is no such doubt.
    pub(super) fn ask_about(
        &self,
        contradiction: Contradiction,
        other_checks: Result<(), Obstacle>,
    ) -> Obstacle {
        let entered = contradiction.entered_points;
        let is_confirming = |one: &Reading| one.line.iter().any(|cell| cell.0 == "confirmed");
        let mut doubt = match (other_checks, self.record.adjustment()) {
            (Err(Obstacle::Doubt(doubt)), _) if doubt.readings.iter().any(is_confirming) => doubt,
            (Err(obstacle), _) => return obstacle,
            (Ok(()), Some(points)) if self.has_new_correction(Column::Adjustment) => {
                let fact = format!(
                    "there is a new adjustment of {points:+} points (out of {})",
                    self.max_points()
                );
                let condition = "the adjustment is added to the grade in the course system";
                let readings = [
                    self.confirming("the tests and corrections.csv decide"),
                    self.adjusting_to(condition, (entered + points).max(0.0)),
                ];
                Doubt::new(fact, readings)
            }
            (Ok(()), _) => return Obstacle::Contradiction(contradiction),
        };
        let grade = self.given.scheme.to_grade(entered);
        doubt.fact += &format!("; also, the course system has a grade of {grade} that no run gave");
        if let Some(remark) = self.given.describe_autolab_total(self.record.student) {
            doubt.fact += &format!(" ({remark})");
        }
        let keeping = self.reading("the grade in the course system stays");
        doubt.readings.push(keeping.with_cell("confirmed", entered));
        doubt.into()
    }

    fn has_new_correction(&self, column: Column) -> bool {
        self.given.new_corrections(self.record).contains(&column)
    }

    /// Returns whether the course system's grade has already stood against this result.
    fn has_same_result(&self) -> bool {
        let Some(previous) = self.given.find(&self.record.name) else {
            return false;
        };
        // The points of only one reading of a doubt are stored.
        let may_be_other_reading = previous.has_assumption
            && !self.given.has_new_solution(self.record)
            && !self.has_new_correction(Column::Adjustment);
        previous.was_overridden() && (previous.points == self.points || may_be_other_reading)
    }

    pub(super) fn describe_standing_grade(&self, points: f64) -> String {
        if self.is_zeroed() {
            return "the student is zeroed in Autolab".to_string();
        }
        let scheme = self.given.scheme;
        let note = format!("the course system's {} stays", scheme.to_grade(points));
        if self.is_locked() || self.record.has_assumption || points == self.points {
            return format!("{note} until you change it there");
        }
        format!(
            "{note}. To replace it with {}, put {} under \"confirmed\"",
            scheme.to_grade(self.points),
            self.points
        )
    }

    pub(super) fn is_locked(&self) -> bool {
        let book = self.given.grade_book;
        book.is_some_and(|book| book.is_locked(self.record.student))
    }

    fn is_zeroed(&self) -> bool {
        let export = self.given.autolab_export();
        export.is_some_and(|export| export.is_zeroed(self.record.student))
            && self.grade.points.is_some()
            && self.record.corrections.excused.is_none()
    }

    /// Returns the points of a score in the grade book that neither a run nor the tests explain.
    fn find_entered_points(&self) -> Option<f64> {
        let student = self.record.student;
        let existing = self.given.existing_score(student)?;
        let computed = self.given.score_to_import(self.grade)?;
        let name = &self.record.name;
        let previous = self.given.find(name);
        let previous = previous.filter(|_| !self.given.is_autolab_total(name));
        if is_same_score(existing, computed)
            || previous.is_some_and(|one| one.is_expected(existing))
            || self
                .expected_autolab_score()
                .is_some_and(|score| is_same_score(existing, score))
        {
            return None;
        }
        let Some(export) = self.given.autolab_export() else {
            return Some(self.given.scheme.to_points(existing));
        };
        // The import still fills the problems without a score, such as new hidden tests.
        let is_empty = |name: &str| export.score(student, name).is_none();
        let results = self.grade.test_results.as_ref();
        let added = results.map_or(0.0, |results| points_for_shared_tests(results, is_empty));
        Some(round(existing + added))
    }

    /// Returns what our tests gave to the upload that Autolab's grade export describes, for the
    /// problems that have a score there. An upload without test results has no points.
    fn expected_autolab_score(&self) -> Option<f64> {
        let export = self.given.autolab_export()?;
        let time = export.submission_time(self.record.student);
        let attempts = &self.record.attempts;
        let described = attempts
            .iter()
            .find(|one| one.submission.timestamp() == time);
        let described = described.or(attempts.first());
        // The autograder does not know which folder the instructor has selected.
        let other_copy = described.and_then(|one| one.without_selection.as_deref());
        let other_upload =
            described.filter(|one| one.decision != Decision::Counts && attempts.len() > 1);
        let results = match other_copy.or(other_upload) {
            Some(other) => {
                let solution = other.solution();
                solution.and_then(|one| self.stored.read(one)?.scores)
            }
            None => self.grade.test_results.clone(),
        };
        let has_score = |name: &str| export.score(self.record.student, name).is_some();
        Some(results.map_or(0.0, |results| points_for_shared_tests(&results, has_score)))
    }
}

/// Returns the points in `results`, without those for tests that the course system has not run.
fn points_for_shared_tests(results: &GradingResult, has_run: impl Fn(&str) -> bool) -> f64 {
    let shared = results.tests.iter().filter(|test| has_run(&test.name));
    shared.filter_map(|test| test.score).sum()
}
