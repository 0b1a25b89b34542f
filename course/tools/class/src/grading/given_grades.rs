//! The last grade that each student was given, and the decisions that it was based on.
//!
//! A run that gives a student no grade leaves that student's entry alone. A drop is therefore still
//! noticed after any number of runs with open questions.

use crate::grading::grades::Grade;
use crate::import::grade_book::{ExistingGrade, GradeBook};
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::records::StudentRecord;
use crate::model::lateness::TimeLimits;
use crate::model::stable_hash::hash_test_run;
use grade::GradingResult;
use grade::lab::Lab;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// How much a score in a course system may differ from the one that it was rounded from.
pub const EXPORT_ROUNDING_ERROR: f64 = 0.051;

/// The grades of earlier runs, and the rules and the grade book of this one.
pub struct GivenGrades<'a> {
    /// The grades by student name. Only this field is stored.
    pub students: BTreeMap<String, GivenGrade>,
    pub rules: ClassRules,
    pub time_limits: TimeLimits,
    pub grade_book: Option<&'a GradeBook<'a>>,
    pub lab: Lab,
}

/// Identifies the class's rules, as far as changing them can explain a lower grade.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct ClassRules {
    /// How often the instructor has changed a setting that can lower grades.
    pub revision: u32,
    /// The points for all tests, which also change if a hidden test is removed.
    pub max_points: f64,
}

/// One student's last grade.
#[derive(Default, Serialize, Deserialize)]
pub struct GivenGrade {
    pub points: f64,
    /// The scores that the course system can have unless someone edited it, oldest first. They are
    /// the last one that the grade book showed, and those that runs have offered for import since.
    expected_scores: Vec<f64>,
    /// `None` if the grade is from a release that did not review grades.
    basis: Option<GradeBasis>,
}

/// What a grade was based on.
#[derive(Serialize, Deserialize)]
struct GradeBasis {
    rules: ClassRules,
    /// The corrections about the student's uploads, as text to compare.
    corrections: String,
    adjustment: f64,
    extension: Option<String>,
    solution_hash: Option<u64>,
    /// The serial number of the student's most recently downloaded upload.
    last_serial: u32,
    test_points: Option<f64>,
    time_limits: TimeLimits,
    /// The run that first read the student's line with `confirmed`.
    confirmation_run: u32,
    /// Whether the grade book showed an attempt that needed grading.
    needed_grading: bool,
}

impl GivenGrade {
    /// Returns a grade from a release that did not review grades.
    pub fn unreviewed(points: f64, scaled_grade: Option<f64>) -> GivenGrade {
        GivenGrade {
            points,
            expected_scores: [points].into_iter().chain(scaled_grade).collect(),
            basis: None,
        }
    }

    /// Returns whether a release that did not review grades gave these same `points`.
    pub fn is_unreviewed(&self, points: f64) -> bool {
        !self.was_reviewed() && self.points == points
    }

    pub fn was_reviewed(&self) -> bool {
        self.basis.is_some()
    }

    /// Returns whether the course system can have `score` without anyone having edited it.
    pub fn is_expected(&self, score: f64) -> bool {
        self.find_expected(score).is_some()
    }

    fn find_expected(&self, score: f64) -> Option<usize> {
        let mut scores = self.expected_scores.iter();
        scores.position(|expected| (expected - score).abs() < EXPORT_ROUNDING_ERROR)
    }

    /// Returns whether this grade was given after the student's latest `confirmed` was written.
    pub fn follows_confirmation(&self, record: &StudentRecord) -> bool {
        let run = record.corrections.confirmed_record.first_run;
        let basis = self.basis.as_ref();
        basis.is_some_and(|basis| basis.confirmation_run == run)
    }
}

impl GivenGrades<'_> {
    pub fn find(&self, student: &str) -> Option<&GivenGrade> {
        self.students.get(student)
    }

    /// Records the student's `grade`, which the course system receives as `score`.
    pub fn add(
        &mut self,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
        score: Option<f64>,
    ) {
        let Some(points) = grade.points else { return };
        let basis = self.describe_basis(student, record, grade);
        let given = self.students.entry(record.name.clone()).or_default();
        given.points = points;
        given.basis = Some(basis);
        let existing = self.grade_book.map(|book| book.existing_grade(student));
        if let Some(ExistingGrade::Number(existing)) = existing {
            given.expected_scores = match given.find_expected(existing) {
                Some(position) => given.expected_scores.split_off(position),
                None => vec![existing],
            };
        }
        given.expected_scores.extend(score);
        given.expected_scores.dedup();
    }

    /// Returns a phrase about a change since the student's last grade that may call for a new
    /// download or a new correction.
    pub fn find_unanswered_change(
        &self,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
    ) -> Option<String> {
        let old = self.find(&record.name)?.basis.as_ref()?;
        let new = self.describe_basis(student, record, grade);
        if new.needed_grading && !old.needed_grading && new.last_serial == old.last_serial {
            return Some("the grade book shows a new attempt, which the download lacks".into());
        }
        if old.solution_hash != new.solution_hash {
            return None;
        }
        if new.adjustment != 0.0
            && new.adjustment == old.adjustment
            && let Some(old_points) = old
                .test_points
                .filter(|_| old.test_points != new.test_points)
        {
            return Some(format!(
                "the adjustment was written when the tests gave {old_points}"
            ));
        }
        let days_late = record.graded_attempt()?.corrected_days_late.as_ref()?;
        let is_outdated = days_late.value > 0
            && old.corrections == new.corrections
            && new.time_limits.has_later_deadline_than(old.time_limits);
        let source = days_late.source();
        is_outdated.then(|| format!("{source} counted the days late from an earlier deadline"))
    }

    /// Returns whether a rule or a correction accounts for a `grade` that is lower than `previous`.
    pub fn explains_drop(
        &self,
        previous: &GivenGrade,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
    ) -> bool {
        let Some(old) = &previous.basis else {
            return self.rules.revision > 0;
        };
        let new = self.describe_basis(student, record, grade);
        let points = grade.points.unwrap_or_default();
        let adjusted_points = previous.points + new.adjustment - old.adjustment;
        if !is_more(adjusted_points, points) || old.corrections != new.corrections {
            return true;
        }
        let has_same_solution = old.solution_hash == new.solution_hash;
        // An extension can make a worse upload count, which is never its purpose.
        if old.extension != new.extension {
            return has_same_solution;
        }
        if old.rules != new.rules {
            return true;
        }
        let graded = record.graded_attempt();
        !has_same_solution
            && matches!(record.rule, Some(AttemptRule::Latest | AttemptRule::OnTime))
            && graded.is_some_and(|one| one.submission.identity.serial > old.last_serial)
    }

    fn describe_basis(&self, student: usize, record: &StudentRecord, grade: &Grade) -> GradeBasis {
        let adjustment = record.corrections.adjustment.as_ref();
        let mut corrections = String::new();
        let mut last_serial = 0;
        for attempt in &record.attempts {
            let serial = attempt.submission.identity.serial;
            last_serial = last_serial.max(serial);
            if let Some(verdict) = &attempt.verdict {
                corrections += &format!("; {serial} counts: {}", verdict.counts);
            }
            if let Some(days) = &attempt.corrected_days_late {
                corrections += &format!("; {serial} days late: {}", days.value);
            }
            if attempt.is_assigned_by_instructor() {
                corrections += &format!("; {serial} assigned");
            }
        }
        let extension = record.corrections.extension.as_ref();
        let solution = record
            .graded_attempt()
            .and_then(|one| one.solution(self.lab));
        GradeBasis {
            rules: self.rules,
            corrections,
            adjustment: adjustment.map_or(0.0, |one| one.value),
            extension: extension.map(|one| format!("{:?}", one.value)),
            solution_hash: solution.map(|solution| hash_test_run("", solution)),
            last_serial,
            test_points: grade.test_results.as_ref().map(GradingResult::total_points),
            time_limits: self.time_limits,
            confirmation_run: record.corrections.confirmed_record.first_run,
            needed_grading: self
                .grade_book
                .is_some_and(|book| book.needs_grading(student)),
        }
    }
}
