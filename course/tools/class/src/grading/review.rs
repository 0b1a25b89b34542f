//! The last check of every grade, which compares it with all other evidence about the student.
//!
//! This module looks only at facts, such as an upload's time and test results, and at the
//! instructor's decisions. It does not use the code that chooses which attempt counts, so it also
//! catches that code's mistakes.

mod course_system;
mod uploads;
mod zeros;

use crate::grading::applied_corrections::Column;
use crate::grading::given_grades::{GivenGrade, GivenGrades};
use crate::grading::grades::{Doubt, Findings, Grade, Status, round};
use crate::grading::premises::Premises;
use crate::grading::test_runs::StoredTestResults;
use crate::import::mentions::Mentions;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::{AttemptRule, TestSummary, is_more};
use crate::ledger::correction_values::Extension;
use crate::ledger::corrections::Corrected;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::model::lateness::{LatePolicy, Lateness, StatedLateness};
use grade::lab::Lab;
use std::collections::BTreeMap;

/// The evidence that a class's grades are compared with.
pub struct Reviewer<'a> {
    pub policy: &'a LatePolicy,
    pub stored: &'a StoredTestResults,
    pub given: &'a GivenGrades<'a>,
    /// The facts that the corrections were written for, by the student's name.
    pub premises: &'a BTreeMap<String, Premises>,
    pub mentions: &'a Mentions,
}

/// What importing a student's grade would do.
pub struct ImportEffect {
    /// The score that the course system would receive.
    pub score: Option<f64>,
    /// A phrase that says why the course system would not end up with the grade.
    pub obstacle: Option<String>,
}

impl Reviewer<'_> {
    /// Records in `grade` why it may be wrong, unless a rule or a correction explains that.
    pub fn review(&self, ledger: &Ledger, student: usize, import: ImportEffect, grade: &mut Grade) {
        let record = &ledger.records[student];
        let given = self.given;
        let state = match (grade.points, grade.status) {
            (Some(points), _) => format!("{points} points"),
            (None, Status::NoSubmission) => "no submission".to_string(),
            (None, Status::Excused) => "excused".to_string(),
            (None, _) => return,
        };
        let tests = grade.test_results.as_ref();
        let points = grade.points.unwrap_or_default();
        let case = Case {
            reviewer: self,
            lab: given.lab,
            student,
            record,
            grade,
            points,
            tests: tests.map(TestSummary::new).unwrap_or_default(),
            premises: &self.premises[&record.name],
        };
        let unadjusted_points = case.unadjusted_points();
        let in_course_system = case.compare_with_course_system(ledger, import);
        let about_zero = case.find_unexplained_zero(ledger);
        let mut evidence = [&in_course_system[..], &about_zero].concat();
        evidence.extend(
            case.premises
                .find_outdated_corrections(record, unadjusted_points, given),
        );
        if grade.points.is_some() {
            evidence.extend(case.find_better_uploads());
            evidence.extend(case.compare_with_other_evidence(ledger));
        }

        let mut open = evidence.clone();
        open.retain(|phrase| !case.is_confirmed(phrase));
        open.retain(|phrase| !(about_zero.contains(phrase) && case.was_adjusted_for(phrase)));
        grade.findings = Some(Findings {
            points,
            unadjusted_points,
            evidence,
        });
        if open.is_empty() {
            return;
        }
        let text = format!("{state}, but {}", open.join(", and "));
        // Updating the lab takes away no grade that an earlier release gave.
        let previous = given.find(&record.name);
        if previous.is_some_and(|one| grade.points.is_some() && one.is_unreviewed(points)) {
            grade.doubt = Some(Doubt {
                text: text + " (an earlier release gave this grade, so it stays)",
                is_question: open.iter().any(|phrase| in_course_system.contains(phrase)),
            });
        } else {
            grade.withhold(text);
        }
    }
}

/// The review of one student's grade. A piece of evidence is a phrase such as "x.tar earns 10".
struct Case<'a> {
    reviewer: &'a Reviewer<'a>,
    lab: Lab,
    student: usize,
    record: &'a StudentRecord,
    grade: &'a Grade,
    /// The points of the grade, or zero if the student gets none.
    points: f64,
    /// The results of the graded upload.
    tests: TestSummary,
    premises: &'a Premises,
}

impl Case<'_> {
    /// Returns whether the instructor confirmed the points after a run had shown `evidence`.
    fn is_confirmed(&self, evidence: &String) -> bool {
        let confirmed = self.record.corrections.confirmed.as_ref();
        let shown = self.premises.findings_before(Column::Confirmed);
        confirmed.is_some_and(|one| one.value == self.points)
            && shown.is_some_and(|shown| shown.evidence.contains(evidence))
    }

    /// Returns whether the instructor adjusted the points after a run had shown `evidence`.
    fn was_adjusted_for(&self, evidence: &String) -> bool {
        let shown = self.premises.findings_before(Column::Adjustment);
        self.record.corrections.adjustment.is_some()
            && shown.is_some_and(|shown| shown.evidence.contains(evidence))
    }

    fn unadjusted_points(&self) -> f64 {
        let graded = self.record.graded_attempt();
        graded.map_or(0.0, |graded| self.after_penalty(self.tests.points, graded))
    }

    fn compare_with_other_evidence(&self, ledger: &Ledger) -> Vec<String> {
        let given = self.reviewer.given;
        let phrases = [
            self.find_unintended_upload(),
            self.compare_with_partners(ledger),
            self.premises.find_other_group(self.record),
            self.find_gap_in_uploads(),
            self.find_upload_only_in_roster(),
            self.find_other_participant_number(),
            self.find_other_deadline(),
            self.find_double_extension(),
            self.find_assumed_zone(),
            self.find_misplaced_lateness(),
            self.find_implausible_points(),
            self.find_replaced_amount(),
            given.find_unexplained_change(self.student, self.record, self.grade),
            self.premises
                .find_unmoved_deadline(self.record, self.unadjusted_points(), given),
            given.find_new_attempt(self.student, self.record),
        ];
        phrases.into_iter().flatten().collect()
    }

    /// Finds a `confirmed` or an `adjustment` whose number seems to be a new grade, or to be on the
    /// grade book's scale.
    fn find_implausible_points(&self) -> Option<String> {
        let shown = self.premises.findings_before(Column::Confirmed);
        if let Some(confirmed) = &self.record.corrections.confirmed
            && confirmed.value != self.points
            && shown.is_none_or(|shown| shown.points != confirmed.value)
        {
            let points = confirmed.value;
            return Some(format!("the {points} under \"confirmed\" changes no grade"));
        }
        let adjustment = self.record.corrections.adjustment.as_ref()?.value;
        let max_points = self.max_points();
        let passes_maximum =
            is_more(max_points, self.unadjusted_points()) && is_more(self.points, max_points);
        (passes_maximum || is_more(adjustment.abs(), max_points)).then(|| {
            format!("the adjustment of {adjustment:+} does not fit the {max_points} points")
        })
    }

    /// Finds an adjustment or a number of days that replaces another, unless it answers a doubt.
    fn find_replaced_amount(&self) -> Option<String> {
        let own = &self.record.corrections;
        let points = |cell: &Option<Corrected<f64>>| Some(cell.as_ref()?.value);
        let days = |cell: &Option<Corrected<Extension>>| match cell.as_ref()?.value {
            Extension::Days(days) => Some(f64::from(days)),
            Extension::Until(_) => None,
        };
        for (column, old, new) in [
            (
                Column::Adjustment,
                points(&own.replaced_adjustment),
                points(&own.adjustment),
            ),
            (
                Column::Extension,
                days(&own.replaced_extension),
                days(&own.extension),
            ),
        ] {
            let shown = self.premises.findings_before(column);
            if let Some((old, new)) = old.zip(new).filter(|&(old, new)| old != 0.0 && new != 0.0)
                && shown.is_none_or(|shown| shown.evidence.is_empty())
            {
                let name = column.name();
                return Some(format!(
                    "the {name} of {new} replaces {old} instead of adding to it"
                ));
            }
        }
        None
    }

    /// Finds a correction about lateness that has no effect, or a `days late` that seems meant for
    /// the upload which is graded or was graded last.
    fn find_misplaced_lateness(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let attempts = self.record.attempts.iter();
        let corrections = attempts
            .clone()
            .filter_map(|one| one.corrected_days_late.as_ref());
        let last = corrections.max_by_key(|one| one.line);
        if !self.reviewer.policy.has_late_penalty {
            let is_useless = last.is_some_and(|last| last.value > 0)
                || graded.is_extended && self.record.rule != Some(AttemptRule::OnTime);
            return is_useless.then(|| "a correction about lateness needs --late-rule".into());
        }
        let last = last?;
        let previous = self.reviewer.given.find(&self.record.name);
        let serials = [
            Some(graded.serial()),
            previous.and_then(GivenGrade::graded_serial),
        ];
        let meant = attempts.filter(|one| serials.contains(&Some(one.serial()))).find(|one| {
            one.corrected_days_late.is_none()
                && matches!(one.late_finding.lateness, Lateness::Days(days) if days > last.value)
        })?;
        Some(format!(
            "\"days late\" may be meant for {}, but applies to another upload",
            meant.file
        ))
    }

    /// Returns the members of the student's group. Moodle shares a group's uploads by itself, and
    /// its worksheet may have a teaching assistant's name where the group would be.
    fn group(&self) -> Vec<usize> {
        match self.reviewer.given.grade_book.map(|book| book.roster) {
            Some(roster) if roster.layout.moodle_max_grade_column.is_none() => {
                roster.find_group(&roster.students[self.student].group)
            }
            _ => Vec::new(),
        }
    }

    fn stated_lateness(&self) -> Option<StatedLateness> {
        self.reviewer.given.stated_lateness(self.student)
    }

    fn max_points(&self) -> f64 {
        self.reviewer.given.scheme.points_with_extra_credit
    }

    fn after_penalty(&self, points: f64, attempt: &Attempt) -> f64 {
        let lateness = attempt.late_finding.lateness;
        round(points * self.reviewer.policy.kept_fraction(lateness))
    }
}
