//! The last grade that each student was given, and the decisions that it was based on.
//!
//! A run that has a question about a student leaves that student's entry alone. A drop is therefore
//! still noticed after any number of runs with open questions.

use crate::grading::applied_corrections::{Column, Correction};
use crate::grading::grades::{Grade, GradingScheme, Status, round};
use crate::import::autolab_export::AutolabGradeExport;
use crate::import::grade_book::GradeBook;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::records::StudentRecord;
use crate::model::lateness::StatedLateness;
use crate::model::score::is_same_score;
use crate::model::stable_hash::hash_test_run;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The grades of earlier runs, and the rules and the grade book of this one.
pub struct GivenGrades<'a> {
    /// The grades by student name. Only this field is stored.
    pub students: BTreeMap<String, GivenGrade>,
    pub rules: ClassRules,
    /// The number of the current run.
    pub run: u32,
    pub grade_book: Option<&'a GradeBook<'a>>,
    pub scheme: &'a GradingScheme,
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
    /// The computed points, even if a grade in the course system overrode them.
    pub points: f64,
    /// Whether the points rest on an assumed reading of a doubt.
    #[serde(default)]
    pub has_assumption: bool,
    /// Whether the points are before Autolab's late penalty and tweak.
    #[serde(default)]
    is_before_autolab_total: bool,
    /// The last score that the grade book showed, and those offered for import since. An import may
    /// replace any of them. The list is empty if the grade book has a grade of its own.
    expected_scores: Vec<f64>,
    /// `None` if the grade is from a release that did not review grades.
    basis: Option<GradeBasis>,
}

/// What a grade was based on.
#[derive(Serialize, Deserialize)]
struct GradeBasis {
    rules: ClassRules,
    corrections: BTreeSet<Correction>,
    /// Releases up to f3d1ada0 added Autolab's tweak to this.
    adjustment: f64,
    /// Whether the release that gave the grade asked about an adjustment whose points had changed.
    /// Releases up to 758d7dbd did not.
    #[serde(default)]
    has_reviewed_adjustment: bool,
    /// The serial number of the graded upload.
    graded_serial: Option<u32>,
    /// The serial number of the student's most recently downloaded upload.
    last_serial: u32,
    solution_hash: Option<u64>,
    /// How many days late the roster counted the student's last upload.
    stated_days_late: Option<u32>,
}

impl GivenGrade {
    /// Returns a grade from a release that did not review grades.
    pub fn unreviewed(points: f64, scaled_grade: Option<f64>) -> GivenGrade {
        GivenGrade {
            points,
            expected_scores: [points].into_iter().chain(scaled_grade).collect(),
            has_assumption: false,
            is_before_autolab_total: false,
            basis: None,
        }
    }

    /// Returns whether a release that did not review grades gave these same `points`.
    pub fn is_unreviewed(&self, points: f64) -> bool {
        self.basis.is_none() && self.points == points
    }

    /// Returns whether `score` may be in the grade book because of an earlier run.
    pub fn is_expected(&self, score: f64) -> bool {
        !self.scores_since(score).is_empty()
    }

    /// Returns whether a grade in the course system stood instead of this one.
    pub fn was_overridden(&self) -> bool {
        self.expected_scores.is_empty()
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
            let names = self.scheme.test_names.iter();
            let scores = names.filter_map(|name| export.score(student, name));
            return scores.reduce(|sum, score| sum + score);
        }
        self.grade_book?.existing_score(student)
    }

    /// Returns a remark for staff if the student's total in Autolab is not the sum of the scores.
    pub fn describe_autolab_total(&self, student: usize) -> Option<String> {
        self.autolab_export()?.describe_other_total(student)
    }

    pub fn stated_lateness(&self, student: usize) -> Option<StatedLateness> {
        self.grade_book?
            .stated_lateness(student, &self.scheme.late_policy)
    }

    /// Returns whether the student's last grade may include Autolab's penalty and tweak, unlike
    /// today's. Releases up to f3d1ada0 also changed the imported scores to reach that total.
    pub fn is_autolab_total(&self, student: &str) -> bool {
        let previous = self.find(student);
        self.autolab_export().is_some() && previous.is_some_and(|one| !one.is_before_autolab_total)
    }

    /// Returns whether an import may have replaced the score that the grade book shows.
    pub fn may_have_other_score(&self, student: usize, name: &str) -> bool {
        let found = self.find(name).zip(self.existing_score(student));
        found.is_some_and(|(given, existing)| given.scores_since(existing).len() > 1)
    }

    /// Returns the score that the grade book has once `grade` is imported. For Autolab, that is the
    /// sum of the tests' points.
    pub fn score_to_import(&self, grade: &Grade) -> Option<f64> {
        let scaled_grade = grade.scaled_grade?;
        match self.autolab_export() {
            Some(_) => Some(grade.test_points()),
            None => Some(scaled_grade),
        }
    }

    /// Records the student's `grade`, unless it is withheld.
    pub fn add(&mut self, record: &StudentRecord, grade: &Grade) {
        let student = record.student;
        let points = match (grade.overridden_points.or(grade.points), grade.status) {
            (Some(points), _) => points,
            // A zero for missing work may be replaced once the work arrives.
            (None, Status::NoSubmission) if self.existing_score(student) == Some(0.0) => 0.0,
            (None, _) => return,
        };
        let stays_unreviewed = self
            .find(&record.name)
            .is_some_and(|one| one.is_unreviewed(points) && !grade.notes.is_empty());
        let previous = self.students.remove(&record.name).unwrap_or_default();
        let existing = self.existing_score(student);
        let entered = existing.filter(|&score| !previous.is_expected(score));
        let mut expected_scores = match existing {
            Some(existing) if previous.is_expected(existing) => {
                previous.scores_since(existing).to_vec()
            }
            Some(existing) => vec![existing],
            None => previous.expected_scores,
        };
        let score = self.score_to_import(grade);
        expected_scores.extend(score);
        // An entered grade stands even if an assumption happens to give the same one.
        let equals_assumed_score = record.has_assumption
            && entered
                .zip(score)
                .is_some_and(|(entered, score)| is_same_score(entered, score));
        if grade.overridden_points.is_some() || equals_assumed_score {
            expected_scores.clear();
        }
        expected_scores.dedup_by(|a, b| is_same_score(*a, *b));
        let given = GivenGrade {
            points,
            expected_scores,
            has_assumption: record.has_assumption,
            is_before_autolab_total: self.autolab_export().is_some(),
            basis: (!stays_unreviewed).then(|| self.describe_basis(record)),
        };
        self.students.insert(record.name.clone(), given);
    }

    fn basis(&self, record: &StudentRecord) -> Option<&GradeBasis> {
        self.find(&record.name)?.basis.as_ref()
    }

    /// Returns the columns of the corrections that were added since the student's last grade.
    pub fn new_corrections(&self, record: &StudentRecord) -> Vec<Column> {
        let mut all = Correction::list(record);
        if let Some(old) = self.basis(record) {
            all.retain(|one| !old.corrections.contains(one));
        }
        all.iter().map(|one| one.column).collect()
    }

    /// Returns whether the student's last grade was for another solution.
    pub fn has_new_solution(&self, record: &StudentRecord) -> bool {
        self.basis(record)
            .is_some_and(|old| old.solution_hash != self.describe_basis(record).solution_hash)
    }

    /// Returns whether the graded upload has several workspaces, and was there at the student's
    /// last grade. Its solution may then be new to the instructor, although the upload is not.
    pub fn has_chosen_workspace_in_old_upload(&self, record: &StudentRecord) -> bool {
        let found = self.basis(record).zip(record.graded_attempt());
        found.is_some_and(|(old, graded)| {
            graded.serial() <= old.last_serial && graded.contents().graded_folder().is_some()
        })
    }

    /// Returns the points that the student last got, unless they are known to come from the same
    /// `unadjusted` points.
    pub fn find_other_unadjusted_points(
        &self,
        record: &StudentRecord,
        unadjusted: f64,
    ) -> Option<f64> {
        let previous = self.find(&record.name)?;
        let is_unchanged = previous.basis.as_ref().is_some_and(|old| {
            round((unadjusted + old.adjustment).max(0.0)) == round(previous.points)
        });
        (!is_unchanged).then_some(previous.points)
    }

    /// Returns whether an earlier release may have kept the student's adjustment although the
    /// `unadjusted` points changed. `adjusted_in_run` is the first run that read the adjustment.
    ///
    /// Those releases recorded only the scores, and only until the grade book showed the last one.
    pub fn may_have_kept_outdated_adjustment(
        &self,
        record: &StudentRecord,
        adjusted_in_run: u32,
        unadjusted: f64,
    ) -> bool {
        let Some((previous, old)) = self.find(&record.name).zip(self.basis(record)) else {
            return false;
        };
        if old.has_reviewed_adjustment || old.adjustment == 0.0 {
            return false;
        }
        let unadjusted_grade = self.scheme.to_grade(unadjusted);
        let mut earlier_scores = previous.expected_scores.iter().rev().skip(1);
        let had_other_points = earlier_scores.any(|&one| !is_same_score(one, unadjusted_grade));
        // The score in the grade book may already have included the adjustment.
        let has_changed_since_import = adjusted_in_run + 1 < self.run
            && self.may_have_other_score(record.student, &record.name);
        had_other_points
            || has_changed_since_import
            || is_more(previous.points, self.scheme.points_with_extra_credit)
    }

    /// Returns the student's last points if they exceed `points`, and neither a decision nor a new
    /// fact explains that.
    pub fn find_unexplained_drop(&self, record: &StudentRecord, points: f64) -> Option<f64> {
        let previous = self
            .find(&record.name)
            .filter(|one| is_more(one.points, points))?;
        let Some(old) = &previous.basis else {
            let is_explained = self.rules.revision > 0 || !is_more(previous.points, points);
            return (!is_explained).then_some(previous.points);
        };
        let new = self.describe_basis(record);
        let changed = Vec::from_iter(new.corrections.symmetric_difference(&old.corrections));
        let mut snapshot_serials = record.attempts.iter().flat_map(|one| &one.snapshot_serials);
        let has_learned_facts = previous.has_assumption && !record.has_assumption
            || snapshot_serials.any(|&serial| Some(serial) == old.graded_serial);
        let is_explained = if has_learned_facts || changed.iter().any(|one| one.upload.is_some()) {
            true
        } else if changed.iter().any(|one| one.column == Column::Extension) {
            // An extension can make a worse upload count, which is rarely its purpose.
            old.solution_hash == new.solution_hash
        } else {
            let is_replaced = old.solution_hash != new.solution_hash
                && matches!(record.rule, Some(AttemptRule::Latest | AttemptRule::OnTime))
                && new.graded_serial > Some(old.last_serial);
            let has_new_deadline = old.graded_serial == new.graded_serial
                && old.stated_days_late < new.stated_days_late
                && old.stated_days_late.is_some();
            is_replaced || has_new_deadline || old.rules != new.rules
        };
        let is_adjusted = !is_more(previous.points + new.adjustment - old.adjustment, points);
        (!is_explained && !is_adjusted).then_some(previous.points)
    }

    fn describe_basis(&self, record: &StudentRecord) -> GradeBasis {
        let graded = record.graded_attempt();
        let solution = graded.and_then(|one| one.solution());
        GradeBasis {
            rules: self.rules,
            corrections: Correction::list(record),
            adjustment: record.adjustment().unwrap_or_default(),
            has_reviewed_adjustment: true,
            graded_serial: graded.map(Attempt::serial),
            last_serial: record
                .attempts
                .iter()
                .map(Attempt::serial)
                .max()
                .unwrap_or(0),
            solution_hash: solution.map(|solution| hash_test_run("", solution)),
            stated_days_late: self
                .stated_lateness(record.student)
                .map(|stated| stated.days),
        }
    }
}
