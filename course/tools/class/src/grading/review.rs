//! The last check of every grade, which compares it with all other evidence about the student.
//!
//! This module looks only at facts, such as an upload's time and test results, and at the
//! instructor's decisions. It does not use the code that chooses which attempt counts, so it also
//! catches that code's mistakes.

use crate::grading::given_grades::{EXPORT_ROUNDING_ERROR, GivenGrade, GivenGrades};
use crate::grading::grades::{Doubt, Grade, GradingScheme, Status, round};
use crate::grading::test_runs::StoredTestResults;
use crate::import::autolab_export::AutolabGradeExport;
use crate::import::grade_book::{ExistingGrade, GradeBook};
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::{AttemptRule, TestSummary, is_more};
use crate::ledger::journal::CorrectionLineRecord;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::repeats::is_new_since;
use crate::model::lateness::LatePolicy;
use crate::model::lms;
use crate::model::submission::{Contents, ExportedScore, file_name};
use grade::lab::Lab;

/// The evidence that a class's grades are compared with.
pub struct Reviewer<'a> {
    pub lab: Lab,
    pub policy: &'a LatePolicy,
    pub scheme: &'a GradingScheme,
    pub stored: &'a StoredTestResults,
    pub grade_book: Option<&'a GradeBook<'a>>,
    pub given: &'a GivenGrades<'a>,
}

impl Reviewer<'_> {
    /// Records in `grade` why it may be wrong, unless a rule or a correction explains that.
    pub fn review(&self, ledger: &Ledger, student: usize, grade: &mut Grade) {
        let record = &ledger.records[student];
        let Some(points) = grade.points else {
            return self.review_missing_grade(student, record, grade);
        };
        let tests = grade.test_results.as_ref();
        let case = Case {
            reviewer: self,
            student,
            record,
            grade,
            points,
            tests: tests.map(TestSummary::new).unwrap_or_default(),
            previous: self.given.find(&record.name),
        };
        let in_book = case.find_other_grade_in_book();
        let change = self.given.find_unanswered_change(student, record, grade);
        let in_course_system = case.find_higher_exported_score().or(in_book.clone());
        let evidence = if case.is_confirmed() {
            // A confirmation does not cover what has happened since it took effect.
            let is_old = |previous: &GivenGrade| previous.follows_confirmation(record);
            in_book
                .or(change)
                .filter(|_| case.previous.is_some_and(is_old))
        } else {
            (in_course_system.clone())
                .or_else(|| case.find_better_upload())
                .or_else(|| case.find_partners_upload(ledger))
                .or_else(|| case.find_replaced_canvas_upload())
                .or_else(|| case.find_higher_previous_grade())
                .or_else(|| case.find_unexplained_zero())
                .or(change)
        };
        let Some(evidence) = evidence else {
            return;
        };
        let mut text = format!("{points} points, but {evidence}");
        // Updating the lab takes away no grade that an earlier release gave. Such a grade is a
        // question only if importing it would lower the student's score.
        let is_kept = case.previous.is_some_and(|one| one.is_unreviewed(points));
        if is_kept {
            text += " (an earlier release gave this grade, so it stays)";
        } else {
            grade.withhold(&text);
        }
        grade.doubt = Some(Doubt {
            text,
            is_question: !is_kept || in_course_system.is_some(),
        });
    }

    /// Asks about a student who no longer has a submission, but keeps an earlier run's grade.
    fn review_missing_grade(&self, student: usize, record: &StudentRecord, grade: &mut Grade) {
        if grade.status == Status::NoSubmission
            && let Some(book) = self.grade_book
            && let ExistingGrade::Number(existing) = book.existing_grade(student)
            && let Some(previous) = self.given.find(&record.name)
            && existing > 0.0
            && previous.is_expected(existing)
        {
            let text = format!(
                "no submission, but the grade book keeps the {existing} of an earlier run. Clear \
                 it there, or give the points as an adjustment"
            );
            grade.withhold(&text);
            grade.doubt = Some(Doubt {
                text,
                is_question: true,
            });
        }
    }
}

/// The review of one student's grade. Each `find_` method returns a phrase with its evidence.
struct Case<'a> {
    reviewer: &'a Reviewer<'a>,
    student: usize,
    record: &'a StudentRecord,
    grade: &'a Grade,
    points: f64,
    /// The results of the graded upload.
    tests: TestSummary,
    previous: Option<&'a GivenGrade>,
}

impl Case<'_> {
    fn is_confirmed(&self) -> bool {
        let corrections = &self.record.corrections;
        let confirmed = corrections.confirmed.as_ref();
        confirmed.is_some_and(|one| one.value == self.points)
            && self.is_current(&corrections.confirmed_record)
    }

    /// Returns whether no new attempt has arrived since the instructor wrote `line`.
    fn is_current(&self, line: &CorrectionLineRecord) -> bool {
        let lab = self.reviewer.lab;
        let attempts = &self.record.attempts;
        let run = line.written_after_run(attempts.iter().map(|attempt| &attempt.submission));
        let is_new = |attempt: &Attempt| {
            attempt.decision != Decision::NoSolution && is_new_since(attempts, attempt, run, lab)
        };
        !attempts.iter().any(is_new)
    }

    fn find_better_upload(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let earned = self.after_penalty(self.tests.points, graded);
        let max_points = self.reviewer.scheme.points_with_extra_credit;
        for other in &self.record.attempts {
            if other.upload_id == graded.upload_id
                || !is_more(self.after_penalty(max_points, other), earned)
                || self.is_ruled_out_by_correction(other, graded)
                || self.is_ruled_out_by_rule(other, graded)
            {
                continue;
            }
            let results = match other.contents(self.reviewer.lab) {
                Contents::Solution(solution) => self.reviewer.stored.read(solution),
                Contents::NoSolution => continue,
                Contents::Unknown => None,
            };
            let (verb, test_points) = match results.and_then(|results| results.scores) {
                Some(scores) => ("earns", scores.total_points()),
                None if self.scored_no_more_in_export(other, graded) => {
                    ("could earn", self.tests.points)
                }
                None if other.submission.is_missing() => ("is missing, and could earn", max_points),
                None => ("could earn", max_points),
            };
            let points = self.after_penalty(test_points, other);
            if is_more(points, earned) {
                return Some(format!("{} {verb} {points}", other.file));
            }
        }
        None
    }

    /// Finds a student who shares the graded upload, but is graded on one that this student lacks.
    fn find_partners_upload(&self, ledger: &Ledger) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let has_upload = |record: &StudentRecord, attempt: &Attempt| {
            let mut attempts = record.attempts.iter();
            attempts.any(|own| own.upload_id == attempt.upload_id)
        };
        for partner in ledger.records.iter().filter(|one| has_upload(one, graded)) {
            if let Some(other) = partner.graded_attempt()
                && !has_upload(self.record, other)
                && self.could_earn_more(graded)
            {
                let name = &partner.name;
                return Some(format!("partner {name} is graded on {}", other.file));
            }
        }
        None
    }

    /// Canvas exports only a student's last upload, and numbers a file whose name was used before.
    fn find_replaced_canvas_upload(&self) -> Option<String> {
        let [graded] = &self.record.attempts[..] else {
            return None;
        };
        let name = file_name(graded.submission.main_path());
        let (_, number) = name.split('.').next()?.rsplit_once('-')?;
        let could_count = match self.record.rule {
            None | Some(AttemptRule::Best) => true,
            Some(AttemptRule::OnTime) => graded.late_finding.lateness.is_late(),
            Some(AttemptRule::Latest) => false,
        };
        let is_replaced = *graded.submission.system == lms::CANVAS && number.parse::<u8>().is_ok();
        (is_replaced && could_count && self.could_earn_more(graded)).then(|| {
            format!("the -{number} in {name} suggests an earlier upload, which is missing")
        })
    }

    /// Returns whether an upload that the student lacks could replace `graded` and earn more.
    fn could_earn_more(&self, graded: &Attempt) -> bool {
        let earned = self.after_penalty(self.tests.points, graded);
        choice_line(graded).is_none()
            && is_more(self.reviewer.scheme.points_with_extra_credit, earned)
    }

    fn is_ruled_out_by_correction(&self, other: &Attempt, graded: &Attempt) -> bool {
        is_withdrawn(other)
            || choice_line(graded) > choice_line(other)
            || self.has_corrected_copy(other)
    }

    /// Returns whether the instructor set the days late of another upload of this solution, which
    /// then apply to all its uploads.
    fn has_corrected_copy(&self, attempt: &Attempt) -> bool {
        self.record.attempts.iter().any(|copy| {
            copy.corrected_days_late.is_some()
                && copy.upload_id != attempt.upload_id
                && copy.has_same_code(attempt, self.reviewer.lab)
        })
    }

    fn is_ruled_out_by_rule(&self, other: &Attempt, graded: &Attempt) -> bool {
        let Reviewer { lab, policy, .. } = *self.reviewer;
        let is_less_late = self.after_penalty(1.0, other) > self.after_penalty(1.0, graded);
        if choice_line(other).is_some() || is_less_late && other.has_same_code(graded, lab) {
            return false;
        }
        let is_late = |attempt: &Attempt| attempt.late_finding.lateness.is_late();
        let replaces = |newer: &Attempt, older: &Attempt| {
            newer.is_newer_than(older)
                && !is_withdrawn(newer)
                && !policy.is_too_late(newer.late_finding.lateness)
                && *newer.contents(lab) != Contents::NoSolution
        };
        let mut attempts = self.record.attempts.iter();
        match self.record.rule {
            None | Some(AttemptRule::Best) => false,
            Some(AttemptRule::Latest) => attempts.any(|newer| replaces(newer, other)),
            Some(AttemptRule::OnTime) => {
                let is_later_on_time = |newer: &Attempt| {
                    !is_late(newer) && replaces(newer, graded) && !newer.has_same_code(graded, lab)
                };
                !is_late(graded) && self.tests.passes_first_test && !attempts.any(is_later_on_time)
            }
        }
    }

    fn scored_no_more_in_export(&self, other: &Attempt, graded: &Attempt) -> bool {
        let scores = self
            .exported_points(other)
            .zip(self.exported_points(graded));
        scores.is_some_and(|(other, graded)| other <= graded)
    }

    fn find_higher_exported_score(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let exported = self.exported_points(graded)?;
        let points = self.after_penalty(exported, graded);
        let is_higher = exported > self.tests.points + EXPORT_ROUNDING_ERROR
            && points > self.points + EXPORT_ROUNDING_ERROR;
        let system = graded.submission.system.name;
        (is_higher && !self.was_given(exported)).then(|| format!("{system}'s scores give {points}"))
    }

    /// Returns the points that the course system has for `attempt`, before any late penalty.
    fn exported_points(&self, attempt: &Attempt) -> Option<f64> {
        let scheme = self.reviewer.scheme;
        let upload = &attempt.submission;
        match &upload.exported_score {
            Some(ExportedScore::PassedTests(names)) => Some(scheme.points_for_tests(names)),
            Some(ExportedScore::Total(grade)) => Some(scheme.to_points(*grade)),
            None if *upload.system == lms::AUTOLAB => {
                let export = AutolabGradeExport::from_roster(self.reviewer.grade_book?.roster)?;
                let is_described = match export.submission_time(self.student) {
                    Ok(time) => upload.timestamp() == Some(time),
                    Err(_) => attempt.upload_id == self.record.attempts[0].upload_id,
                };
                let score = |name| export.score(self.student, name);
                is_described.then(|| scheme.test_names().filter_map(score).sum())
            }
            None => None,
        }
    }

    /// Finds a higher grade that no run gave, or a lower one that replaced an earlier run's.
    fn find_other_grade_in_book(&self) -> Option<String> {
        let book = self.reviewer.grade_book?;
        let ExistingGrade::Number(existing) = book.existing_grade(self.student) else {
            return None;
        };
        let grade = self.grade.scaled_grade?;
        let is_higher = existing > grade + EXPORT_ROUNDING_ERROR;
        let is_lowered = existing < grade - EXPORT_ROUNDING_ERROR
            && self.previous.is_some_and(GivenGrade::was_reviewed);
        ((is_higher || is_lowered) && !self.was_given(existing))
            .then(|| format!("the grade book has {existing} instead of {grade}"))
    }

    /// Returns whether `score` may have reached the course system from an earlier run. It is then
    /// no further evidence, because each run's grade is compared with the one before.
    fn was_given(&self, score: f64) -> bool {
        self.previous.is_some_and(|one| one.is_expected(score))
    }

    fn find_higher_previous_grade(&self) -> Option<String> {
        let previous = self
            .previous
            .filter(|one| is_more(one.points, self.points))?;
        let is_explained =
            self.reviewer
                .given
                .explains_drop(previous, self.student, self.record, self.grade);
        (!is_explained).then(|| format!("an earlier run gave {}", previous.points))
    }

    fn find_unexplained_zero(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let corrections = &self.record.corrections;
        if self.points > 0.0
            || graded.corrected_days_late.is_some()
            || self.has_corrected_copy(graded)
            || corrections.adjustment.is_some() && self.is_current(&corrections.adjustment_record)
        {
            return None;
        }
        let file = &graded.file;
        let rejection = self.grade.test_results.as_ref()?.build.as_ref();
        if self.tests.points > 0.0 {
            let lateness = graded.late_finding.lateness;
            let points = round(self.tests.points);
            Some(format!(
                "{file} would earn {points} if it were not {lateness}"
            ))
        } else if !graded.has_solution(self.reviewer.lab) {
            Some(format!(
                "no test ran, because no solution was found in {file}"
            ))
        } else if rejection.is_some_and(grade::is_handed_out_code) {
            Some(format!(
                "no test ran, because {file} has only code from the handout"
            ))
        } else {
            None
        }
    }

    fn after_penalty(&self, points: f64, attempt: &Attempt) -> f64 {
        let lateness = attempt.late_finding.lateness;
        round(points * self.reviewer.policy.kept_fraction(lateness))
    }
}

/// Returns the line of `corrections.csv` that chooses `attempt` for grading, if any.
fn choice_line(attempt: &Attempt) -> Option<usize> {
    let verdict = attempt.verdict.as_ref().filter(|verdict| verdict.counts)?;
    Some(verdict.line)
}

/// Returns whether the instructor or the student said that `attempt` must not be graded.
fn is_withdrawn(attempt: &Attempt) -> bool {
    attempt.verdict.as_ref().is_some_and(|one| !one.counts)
        || attempt.submission.is_inactive
        || attempt.decision == Decision::OtherAccountAssigned
}
