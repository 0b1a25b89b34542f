//! The last grade that each student was given, and the decisions that it was based on.
//!
//! A run that has a question about a student leaves that student's entry alone. A drop is therefore
//! still noticed after any number of runs with open questions.

use crate::grading::applied_corrections::{Column, Correction};
use crate::grading::grades::{Grade, GradingScheme, Status};
use crate::import::autolab_export::AutolabGradeExport;
use crate::import::grade_book::GradeBook;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::records::StudentRecord;
use crate::model::lateness::{LatePolicy, StatedLateness};
use crate::model::stable_hash::hash_test_run;
use grade::lab::Lab;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

/// How much a score in a course system may differ from the one that it was rounded from.
const EXPORT_ROUNDING_ERROR: f64 = 0.051;

/// The grades of earlier runs, and the rules and the grade book of this one.
pub struct GivenGrades<'a> {
    /// The grades by student name. Only this field is stored.
    pub students: BTreeMap<String, GivenGrade>,
    pub rules: ClassRules,
    pub policy: &'a LatePolicy,
    pub grade_book: Option<&'a GradeBook<'a>>,
    pub scheme: &'a GradingScheme,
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
    /// The last score that the grade book showed, and those offered for import since.
    expected_scores: Vec<f64>,
    score_in_book: Option<f64>,
    /// `None` if the grade is from a release that did not review grades.
    basis: Option<GradeBasis>,
    passed_tests: Vec<String>,
}

/// What a grade was based on.
#[derive(Serialize, Deserialize)]
struct GradeBasis {
    rules: ClassRules,
    roster_modified: Option<SystemTime>,
    corrections: BTreeSet<Correction>,
    adjustment: f64,
    /// The serial number of the graded upload.
    graded_serial: Option<u32>,
    /// The serial number of the student's most recently downloaded upload.
    last_serial: u32,
    solution_hash: Option<u64>,
    /// How many days late the roster counted the student's last upload.
    stated_days_late: Option<u32>,
    /// What the grade book said about the student's latest attempt.
    attempt_in_book: Option<String>,
}

impl GivenGrade {
    /// Returns a grade from a release that did not review grades.
    pub fn unreviewed(points: f64, scaled_grade: Option<f64>) -> GivenGrade {
        GivenGrade {
            points,
            expected_scores: [points].into_iter().chain(scaled_grade).collect(),
            score_in_book: Some(points),
            ..GivenGrade::default()
        }
    }

    /// Returns the serial number of the upload that was graded, if it is known.
    pub fn graded_serial(&self) -> Option<u32> {
        self.basis.as_ref()?.graded_serial
    }

    /// Returns whether a release that did not review grades gave these same `points`.
    pub fn is_unreviewed(&self, points: f64) -> bool {
        self.basis.is_none() && self.points == points
    }

    /// Returns whether `score` is the last one that the grade book showed or that a run offered. A
    /// superseded offer may never have been imported, so someone may have typed the same number.
    pub fn is_expected(&self, score: f64) -> bool {
        let mut scores = self
            .expected_scores
            .last()
            .into_iter()
            .chain(&self.score_in_book);
        scores.any(|&one| is_same_score(one, score))
    }

    /// Returns the expected scores from `score` on, or none if `score` is not expected.
    fn scores_since(&self, score: f64) -> &[f64] {
        let scores = &self.expected_scores;
        let position = scores.iter().position(|&one| is_same_score(one, score));
        &scores[position.unwrap_or(scores.len())..]
    }
}

impl GivenGrades<'_> {
    pub fn find(&self, student: &str) -> Option<&GivenGrade> {
        self.students.get(student)
    }

    pub fn autolab_export(&self) -> Option<AutolabGradeExport<'_>> {
        AutolabGradeExport::from_roster(self.grade_book?.roster)
    }

    /// Returns the student's score in the grade book. For Autolab, that is the sum for the graded
    /// tests before the late penalty.
    pub fn existing_score(&self, student: usize) -> Option<f64> {
        if let Some(export) = self.autolab_export() {
            let names = self.scheme.test_names();
            let scores = names.filter_map(|name| export.score(student, name));
            return scores.reduce(|sum, score| sum + score);
        }
        self.grade_book?.existing_score(student)
    }

    pub fn stated_lateness(&self, student: usize) -> Option<StatedLateness> {
        self.grade_book?.stated_lateness(student, self.policy)
    }

    /// Returns whether the student's last grade was for the same upload, with the same days late in
    /// the roster.
    pub fn has_graded_same_upload(&self, student: usize, record: &StudentRecord) -> bool {
        let new = self.describe_basis(student, record);
        let old = self.find(&record.name).and_then(|one| one.basis.as_ref());
        old.is_some_and(|old| {
            old.graded_serial == new.graded_serial && old.stated_days_late == new.stated_days_late
        })
    }

    /// Returns whether an import may have replaced the score that the grade book shows.
    pub fn may_have_other_score(&self, student: usize, name: &str) -> bool {
        let found = self.find(name).zip(self.existing_score(student));
        found.is_some_and(|(given, existing)| given.scores_since(existing).len() > 1)
    }

    /// Records the student's `grade`, which the course system receives as `score`. The review
    /// must have accepted it.
    pub fn add(
        &mut self,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
        score: Option<f64>,
    ) {
        let points = match (grade.points, grade.status) {
            (Some(points), _) => points,
            // A zero for missing work may be replaced once the work arrives.
            (None, Status::NoSubmission) if self.existing_score(student) == Some(0.0) => 0.0,
            (None, Status::NoSubmission) => {
                self.students.remove(&record.name);
                return;
            }
            (None, _) => return,
        };
        let previous = self.students.remove(&record.name).unwrap_or_default();
        let mut expected_scores = match self.existing_score(student) {
            Some(existing) if previous.is_expected(existing) => {
                previous.scores_since(existing).to_vec()
            }
            Some(existing) => vec![existing],
            None => previous.expected_scores,
        };
        expected_scores.extend(score);
        expected_scores.dedup_by(|a, b| is_same_score(*a, *b));
        let given = GivenGrade {
            points,
            expected_scores,
            score_in_book: self.existing_score(student),
            basis: Some(self.describe_basis(student, record)),
            passed_tests: grade.test_names(true).cloned().collect(),
        };
        self.students.insert(record.name.clone(), given);
    }

    /// Returns a phrase if the grade book has a score that is neither `score` nor an earlier run's.
    /// A new submission to Autolab may also have the `autograded` score.
    pub fn find_edit(
        &self,
        student: usize,
        record: &StudentRecord,
        score: Option<f64>,
        autograded: Option<f64>,
    ) -> Option<String> {
        let (score, existing) = score.zip(self.existing_score(student))?;
        let previous = self.find(&record.name);
        let old = previous.and_then(|one| one.basis.as_ref());
        let is_autolab = self.autolab_export().is_some();
        let is_new = |old: &GradeBasis| {
            is_autolab && old.attempt_in_book != self.describe_attempt_in_book(student)
        };
        let is_autograded = old.is_none_or(is_new)
            && autograded.is_some_and(|points| is_same_score(existing, points));
        let was_given =
            !old.is_some_and(is_new) && previous.is_some_and(|one| one.is_expected(existing));
        let is_explained = is_autograded || was_given || is_same_score(existing, score);
        (!is_explained).then(|| format!("the grade book has {existing} instead of {score}"))
    }

    /// Returns a phrase if the grade book has changed since the student's last grade in a way that
    /// should have changed the download too.
    pub fn find_new_attempt(&self, student: usize, record: &StudentRecord) -> Option<String> {
        let old = self.find(&record.name)?.basis.as_ref()?;
        let new = self.describe_basis(student, record);
        let is_missing = self.grade_book?.needs_grading(student)
            && new.attempt_in_book != old.attempt_in_book
            && new.last_serial == old.last_serial;
        is_missing.then(|| "the grade book shows a new attempt, which the download lacks".into())
    }

    /// Returns a phrase if a grade has changed, but Moodle's worksheet is older than the import of
    /// the last one. Moodle skips a row whose grade changed after the download.
    pub fn find_stale_worksheet(
        &self,
        student: usize,
        record: &StudentRecord,
        points: f64,
    ) -> Option<String> {
        let book = self
            .grade_book
            .filter(|book| book.rejects_grades_above_maximum())?;
        let previous = self.find(&record.name)?;
        let is_stale = previous.points != points
            && previous.expected_scores.last().copied() != self.existing_score(student)
            && previous.basis.as_ref()?.roster_modified == book.roster.modified;
        is_stale
            .then(|| "Moodle may skip the change unless you download the worksheet again".into())
    }

    /// Returns a phrase if `points` differ from the student's last grade, and no rule or new
    /// correction accounts for that.
    pub fn find_unexplained_change(
        &self,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
    ) -> Option<String> {
        let points = grade.points?;
        let previous = self.find(&record.name).filter(|one| one.points != points)?;
        let phrase = format!("an earlier run gave {}", previous.points);
        let Some(old) = &previous.basis else {
            return (previous.points > points && self.rules.revision == 0).then_some(phrase);
        };
        let new = self.describe_basis(student, record);
        let has_same_solution = old.solution_hash == new.solution_hash;
        let mut failed = grade.test_names(false).filter(|_| has_same_solution);
        if let Some(test) = failed.find(|name| previous.passed_tests.contains(name)) {
            return Some(format!("{phrase}, when the same code passed {test}"));
        }
        let added = Vec::from_iter(new.corrections.difference(&old.corrections));
        let is_about_graded =
            |one: &Correction| one.upload.is_some() && one.upload == old.graded_serial;
        if added
            .iter()
            .any(|one| one.column.selects_upload() || is_about_graded(one))
        {
            return None;
        }
        let is_about_lateness =
            |one: &&Correction| matches!(one.column, Column::Extension | Column::DaysLate);
        let was_graded = |one: &Attempt| Some(one.serial()) == old.graded_serial;
        if old.graded_serial.is_some() && !record.attempts.iter().any(was_graded) {
            return Some(format!(
                "{phrase} for an upload that is no longer the student's"
            ));
        }
        if !is_more(previous.points + new.adjustment - old.adjustment, points) {
            return None;
        }
        let is_explained = if added.iter().any(is_about_lateness) {
            // Changing the lateness can make a worse upload count, which is rarely its purpose.
            has_same_solution
        } else {
            let is_replaced = !has_same_solution
                && matches!(record.rule, Some(AttemptRule::Latest | AttemptRule::OnTime))
                && new.graded_serial > Some(old.last_serial);
            is_replaced || old.rules != new.rules
        };
        (!is_explained).then_some(phrase)
    }

    fn describe_attempt_in_book(&self, student: usize) -> Option<String> {
        if let Some(export) = self.autolab_export() {
            return Some(export.submission_time(student).ok()?.to_string());
        }
        let book = self.grade_book.filter(|book| book.needs_grading(student))?;
        Some(book.cell_text(student).to_string())
    }

    fn describe_basis(&self, student: usize, record: &StudentRecord) -> GradeBasis {
        let adjustment = record.corrections.adjustment.as_ref();
        let graded = record.graded_attempt();
        let solution = graded.and_then(|one| one.solution(self.lab));
        GradeBasis {
            rules: self.rules,
            roster_modified: self.grade_book.and_then(|book| book.roster.modified),
            corrections: Correction::list(record),
            adjustment: adjustment.map_or(0.0, |one| one.value),
            graded_serial: graded.map(Attempt::serial),
            last_serial: record
                .attempts
                .iter()
                .map(Attempt::serial)
                .max()
                .unwrap_or(0),
            solution_hash: solution.map(|solution| hash_test_run("", solution)),
            stated_days_late: self.stated_lateness(student).map(|stated| stated.days),
            attempt_in_book: self.describe_attempt_in_book(student),
        }
    }
}

/// Returns whether two scores differ by no more than a course system's rounding.
pub fn is_same_score(a: f64, b: f64) -> bool {
    (a - b).abs() < EXPORT_ROUNDING_ERROR
}
