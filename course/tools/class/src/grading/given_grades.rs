//! The last grade that each student was given, and the decisions that it was based on.
//!
//! A run that gives a student no grade leaves that student's entry alone. A drop is therefore still
//! noticed after any number of runs with open questions.

use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::records::StudentRecord;
use crate::model::stable_hash::hash_test_run;
use grade::lab::Lab;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The grades of earlier runs, and the rules of this one.
pub struct GivenGrades {
    /// The grades by student name. Only this field is stored.
    pub students: BTreeMap<String, GivenGrade>,
    pub rules: ClassRules,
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
    /// Every score that a run offered for import, in the course system's scale.
    pub scores_to_import: Vec<f64>,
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
}

impl GivenGrade {
    /// Returns a grade from a release that did not review grades.
    pub fn unreviewed(points: f64, scaled_grade: Option<f64>) -> GivenGrade {
        GivenGrade {
            points,
            scores_to_import: [points].into_iter().chain(scaled_grade).collect(),
            basis: None,
        }
    }

    /// Returns whether a release that did not review grades gave these same `points`.
    pub fn is_unreviewed(&self, points: f64) -> bool {
        self.basis.is_none() && self.points == points
    }
}

impl GivenGrades {
    pub fn find(&self, student: &str) -> Option<&GivenGrade> {
        self.students.get(student)
    }

    /// Records that the student got `points`, which the course system receives as `score`.
    pub fn add(&mut self, record: &StudentRecord, points: f64, score: Option<f64>) {
        let basis = self.describe_basis(record);
        let given = self.students.entry(record.name.clone()).or_default();
        given.points = points;
        given.basis = Some(basis);
        let score = score.filter(|score| !given.scores_to_import.contains(score));
        given.scores_to_import.extend(score);
    }

    /// Returns whether a rule or a correction accounts for `points` that are lower than `previous`.
    pub fn explains_drop(
        &self,
        previous: &GivenGrade,
        record: &StudentRecord,
        points: f64,
    ) -> bool {
        let Some(old) = &previous.basis else {
            return self.rules.revision > 0;
        };
        let new = self.describe_basis(record);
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

    fn describe_basis(&self, record: &StudentRecord) -> GradeBasis {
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
        }
    }
}
