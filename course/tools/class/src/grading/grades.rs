//! Computes grades. A grade is a pure function of the test results, the student's record in the
//! ledger, and the settings.

use crate::grading::test_results::TestResults;
use crate::import::grade_book::GradeBook;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::records::StudentRecord;
use crate::model::lateness::{LatePolicy, LateRule, Lateness};
use crate::settings::Settings;
use anyhow::{Result, ensure};
use grade::{GradingResult, Options, Reason, describe_extra_credit};

/// The name that stands in for a test's name in a list of failures, if the submission failed to
/// build.
pub const BUILD_STAGE: &str = "the build";

/// What the instructor must do about a grade with [`Status::NeedsHandout`].
pub const HANDOUT_REQUEST: &str = "Which handout did the class have? \
    Run again with --minimal or --full-handout, or after setting COURSE_HANDOUT in the rubric.";

/// How points become a grade.
pub struct GradingScheme {
    /// The points for all tests, including extra credit.
    pub points_with_extra_credit: f64,
    pub test_names: Vec<&'static str>,
    /// The points for a perfect score without extra credit.
    pub full_marks: f64,
    /// The sentence that tells students about extra credit, if there is any.
    extra_credit_note: Option<String>,
    /// Whether the students are known to have had the full handout.
    pub is_full_handout: bool,
    /// The factor that converts points to the grade book's scale.
    scale: f64,
    /// The highest grade that the grade book accepts.
    max_accepted_grade: Option<f64>,
    /// The maximum grade to enter if a new column is added to the grade book.
    pub new_column_maximum: f64,
    pub late_policy: LatePolicy,
}

impl GradingScheme {
    pub fn new(
        options: &Options,
        settings: &Settings,
        grade_book: Option<&GradeBook<'_>>,
        late_policy: LatePolicy,
    ) -> Result<GradingScheme> {
        let tests = options.selected_tests()?;
        let points_with_extra_credit: f64 = tests.iter().map(|(_, points)| points).sum();
        let full_marks = options.max_regular_points()?;
        let scale = match (settings.full_marks, settings.out_of) {
            (Some(max_grade), _) => max_grade / full_marks,
            (None, Some(max_grade)) => max_grade / points_with_extra_credit,
            (None, None) => 1.0,
        };
        ensure!(
            scale.is_finite(),
            "The grades cannot be scaled, because the selected tests have no regular points."
        );
        let max_accepted_grade = grade_book
            .filter(|book| settings.full_marks.is_some() && book.rejects_grades_above_maximum())
            .and_then(GradeBook::max_grade);
        let chosen_maximum = settings.full_marks.or(settings.out_of);
        Ok(GradingScheme {
            points_with_extra_credit,
            test_names: tests.iter().map(|(test, _)| test.problem).collect(),
            full_marks,
            extra_credit_note: describe_extra_credit(options).filter(|_| settings.out_of.is_none()),
            is_full_handout: options.is_full_handout(),
            scale,
            max_accepted_grade,
            new_column_maximum: chosen_maximum.unwrap_or(full_marks),
            late_policy,
        })
    }

    /// Returns advice for the instructor if full marks do not equal the grade book's maximum, or if
    /// the grade book would reject or drop extra credit.
    pub fn describe_scale_mismatch(&self, grade_book: &GradeBook<'_>) -> Option<String> {
        let stated_maximum = grade_book.max_grade();
        let max_grade = stated_maximum.unwrap_or(self.new_column_maximum);
        let full_grade = self.scale(self.full_marks);
        if stated_maximum.is_some() && full_grade != max_grade && self.full_marks > 0.0 {
            return Some(format!(
                "The grade book's maximum is {max_grade}, but full marks earn {full_grade}. To \
                 scale them, pass --full-marks {max_grade}."
            ));
        }
        let can_exceed = self.to_grade(self.points_with_extra_credit) > max_grade;
        if can_exceed && grade_book.caps_grades_at_maximum() {
            return Some(format!(
                "Brightspace drops extra credit above {max_grade}, unless you select \"Can \
                 Exceed\" for the grade item."
            ));
        }
        let is_rejected = can_exceed && grade_book.rejects_grades_above_maximum();
        is_rejected.then(|| {
            format!(
                "Moodle rejects extra credit above the maximum. To cap it, pass --full-marks \
                 {max_grade}."
            )
        })
    }

    /// Returns a sentence that says how points convert to grades, such as
    /// "45 points give the grade 90."
    pub fn describe_scale(&self) -> String {
        if self.scale == 1.0 && self.max_accepted_grade.is_none() {
            return "The grades are the points, without scaling.".to_string();
        }
        let full_grade = self.to_grade(self.full_marks);
        let mut text = format!("{} points give the grade {full_grade}", self.full_marks);
        if self.points_with_extra_credit > self.full_marks {
            let highest = self.to_grade(self.points_with_extra_credit);
            text += &format!(
                ", and {} points give {highest}",
                self.points_with_extra_credit
            );
        }
        text + "."
    }

    /// Returns whether the grades suit a column with this maximum.
    pub fn suits_maximum(&self, max_grade: f64) -> bool {
        let points = [0.0, self.full_marks, self.points_with_extra_credit];
        self.full_marks == 0.0 || points.iter().any(|&one| self.scale(one) == max_grade)
    }

    /// Converts points to the grade book's scale, without the cap at its maximum.
    pub fn scale(&self, points: f64) -> f64 {
        (points * self.scale * 100.0).round() / 100.0
    }

    /// Converts a grade on the grade book's scale to points.
    pub fn to_points(&self, grade: f64) -> f64 {
        round(grade / self.scale)
    }

    pub fn to_grade(&self, points: f64) -> f64 {
        let grade = self.scale(points);
        self.max_accepted_grade
            .map_or(grade, |max_accepted_grade| grade.min(max_accepted_grade))
    }
}

/// Whether a student has a grade, and if not, why.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Status {
    Graded,
    /// The tests have not run yet.
    #[default]
    Pending,
    NoSubmission,
    Excused,
    /// The grade depends on a question that the instructor has to answer in `corrections.csv`.
    NeedsCorrection,
    /// The grader stopped without a score, which is not the student's fault.
    GraderFailed,
    /// The code breaks a rule of the full handout, and the class's handout is unknown.
    NeedsHandout,
}

/// One student's grade, and how it came about.
#[derive(Clone, Debug, Default)]
pub struct Grade {
    pub student: String,
    pub emails: Vec<String>,
    pub status: Status,
    pub test_results: Option<GradingResult>,
    /// The points after the late penalty and any adjustment.
    pub points: Option<f64>,
    /// The grade to enter in the grade book, which is `points` after scaling.
    pub scaled_grade: Option<f64>,
    /// A one-line explanation for the score table.
    pub reason: String,
    /// The steps by which the grade was calculated, one per line of the student's feedback.
    pub calculation_steps: Vec<String>,
    /// If a grade in the course system stands, the points that the student would get without it.
    pub overridden_points: Option<f64>,
    /// What the instructor may want to know, although it withholds nothing.
    pub notes: Vec<String>,
    /// Why an instructor should read the submission.
    pub review_notes: Vec<String>,
}

impl Grade {
    /// Computes a student's grade. `results` are those of the record's attempt to test, or `None`
    /// if the tests have not run.
    pub fn compute(
        record: &StudentRecord,
        results: Option<&TestResults>,
        scheme: &GradingScheme,
    ) -> Grade {
        let failure = results.filter(|results| results.scores.is_none());
        let results = results.filter(|_| !record.needs_more_tests());
        let mut grade = Grade {
            student: record.name.clone(),
            emails: record.emails.clone(),
            test_results: results.and_then(|results| results.scores.clone()),
            ..Grade::default()
        };
        if let Some(results) = &grade.test_results {
            grade.review_notes = results.review_notes.clone();
        }
        let mut notes = Vec::new();
        grade.status = if record.excused_by.is_some() {
            notes.push("excused".to_string());
            Status::Excused
        } else if let Some(doubt) = &record.doubt
            && !record.needs_more_tests()
        {
            notes.push(format!("needs a correction: {}", doubt.fact));
            Status::NeedsCorrection
        } else if !record.has_submission() && !record.needs_more_tests() {
            notes.push("nothing was submitted".to_string());
            match record.corrections.adjustment {
                Some(_) => Status::Graded,
                None => Status::NoSubmission,
            }
        } else if grade.test_results.is_some() {
            Status::Graded
        } else if failure.is_some_and(TestResults::needs_handout) {
            notes.push("it breaks a rule that only the full handout has".to_string());
            Status::NeedsHandout
        } else if let Some(failure) = failure {
            let last_line = failure.text.lines().next_back();
            notes.push(
                last_line
                    .unwrap_or("the grader printed nothing")
                    .to_string(),
            );
            Status::GraderFailed
        } else {
            notes.push("not graded yet".to_string());
            Status::Pending
        };
        if grade.status == Status::Graded {
            grade.calculate(record, scheme, &mut notes);
        }
        notes.extend(grade.summarize_failures());
        grade.reason = notes.join("; ");
        grade
    }

    /// Takes the grade back, because it is not final.
    pub fn withhold(&mut self) {
        self.status = Status::Pending;
        self.points = None;
        self.scaled_grade = None;
        self.calculation_steps.clear();
        self.reason = "not graded yet".to_string();
    }

    /// Replaces the computed points with those that the course system has.
    pub fn override_points(&mut self, points: f64, scheme: &GradingScheme) {
        self.overridden_points = self.points.replace(points);
        self.scaled_grade = Some(scheme.scale(points));
        self.calculation_steps
            .push("The grade in the course system counts instead".to_string());
        let mut reasons = vec!["the grade in the course system stands".to_string()];
        reasons.extend(self.summarize_failures());
        self.reason = reasons.join("; ");
    }

    /// Applies the late penalty, any manual adjustment and the scaling to the test points. It
    /// stores the result and the steps in `self`, and adds remarks for the score table to `notes`.
    fn calculate(
        &mut self,
        record: &StudentRecord,
        scheme: &GradingScheme,
        notes: &mut Vec<String>,
    ) {
        let mut points = self.test_points();
        let steps = &mut self.calculation_steps;
        if let Some(attempt) = record.graded_attempt() {
            let policy = &scheme.late_policy;
            if let Some(choice) = describe_graded_submission(record, policy) {
                steps.push(format!("Graded: {choice}"));
                notes.push(choice);
            }
            if let Some(folder) = attempt.contents().graded_folder() {
                steps.push(format!("Graded workspace: {folder:?}"));
            }
            steps.push(format!(
                "Tests: {points} of {} points",
                scheme.points_with_extra_credit
            ));
            steps.extend(scheme.extra_credit_note.clone());
            let lateness = attempt.lateness();
            if policy.has_late_penalty() && matches!(lateness, Lateness::Days(1..)) {
                let percent = round(policy.penalty_percent(lateness));
                points = round(points * policy.kept_fraction(lateness));
                let note = format!("{}, which costs {percent}%", attempt.describe_lateness());
                steps.push(format!("{note}: {points} points"));
                notes.push(note);
            } else if lateness.is_late() {
                notes.push(lateness.to_string());
            }
        } else {
            steps.push("No submission: 0 points".to_string());
        }
        if let Some(adjustment) = record.adjustment() {
            points = round((points + adjustment).max(0.0));
            let note = format!("adjusted by {adjustment:+}");
            steps.push(format!("Manually {note}: {points} points"));
            notes.push(note);
        }
        if scheme.scale != 1.0 {
            let full_marks = scheme.full_marks;
            let full_grade = round(full_marks * scheme.scale);
            let step = format!("Scaled so that {full_marks} points are worth {full_grade}");
            steps.push(step);
        }
        if let Some(max_accepted_grade) = scheme
            .max_accepted_grade
            .filter(|max_accepted_grade| round(points * scheme.scale) > *max_accepted_grade)
        {
            steps.push(format!("Capped at the maximum of {max_accepted_grade}"));
        }
        if scheme.late_policy.rule == LateRule::LeftToAutolab {
            steps.push("This is before any late penalty, which Autolab applies".to_string());
        }
        self.points = Some(points);
        self.scaled_grade = Some(scheme.to_grade(points));
    }

    /// Returns the points before any late penalty or adjustment.
    pub fn test_points(&self) -> f64 {
        let results = self.test_results.as_ref();
        round(results.map_or(0.0, GradingResult::total_points))
    }

    /// Returns the name and the points of each test that has points.
    pub fn test_scores(&self) -> Option<Vec<(&str, f64)>> {
        let tests = self.test_results.as_ref()?.tests.iter();
        let scores = tests.filter_map(|test| Some((test.name.as_str(), test.score?)));
        Some(scores.collect())
    }

    /// Returns the failed build or the failed tests.
    pub fn failures(&self) -> Vec<GraderMessage<'_>> {
        let build = self.build_failure().map(|reason| GraderMessage {
            stage: BUILD_STAGE,
            reason,
        });
        let tests = self.test_results.iter().flat_map(|results| &results.tests);
        let failed = tests.filter(|test| !test.has_passed).filter_map(|test| {
            Some(GraderMessage {
                stage: &test.name,
                reason: test.reason.as_ref()?,
            })
        });
        build.into_iter().chain(failed).collect()
    }

    /// Returns why the submission was rejected or did not compile.
    pub fn build_failure(&self) -> Option<&Reason> {
        self.test_results.as_ref()?.build.as_ref()
    }

    /// Returns the reason for any lost points, followed by the review notes.
    pub fn reason_with_review_notes(&self) -> String {
        let mut parts = vec![self.reason.clone()];
        parts.extend(
            self.review_notes
                .iter()
                .map(|note| format!("needs review: {note}")),
        );
        parts.retain(|part| !part.is_empty());
        parts.join("; ")
    }

    fn summarize_failures(&self) -> Option<String> {
        let failures = self.failures();
        let first = failures.first()?.describe();
        Some(match failures.len() {
            1 => first,
            count => format!("{count} tests failed; {first}"),
        })
    }
}

/// A message from the grader, together with the name of the test that it is about. For a message
/// about the build, `stage` is [`BUILD_STAGE`].
pub struct GraderMessage<'a> {
    pub stage: &'a str,
    pub reason: &'a Reason,
}

impl GraderMessage<'_> {
    fn describe(&self) -> String {
        let text = self.reason.single_line_text();
        if self.stage == BUILD_STAGE {
            text
        } else {
            format!("{}: {text}", self.stage)
        }
    }
}

/// Explains which submission was graded, if the student has several.
fn describe_graded_submission(record: &StudentRecord, policy: &LatePolicy) -> Option<String> {
    // Count only the uploads that were downloaded. A placeholder for missing versions can stand for
    // any number of them.
    let is_listed = |attempt: &&Attempt| attempt.submission.was_downloaded();
    let count = record.attempts.iter().filter(is_listed).count();
    let has = |decision| record.attempts.iter().any(|a| a.decision == decision);
    if count < 2 || record.has_assumption {
        None
    } else if has(Decision::OtherAccountAssigned)
        || has(Decision::Discarded)
        || record.is_chosen_by_instructor
    {
        Some("the submission that the instructor chose".to_string())
    } else if let Some(commit) = record
        .graded_attempt()
        .and_then(|a| a.submission.commit.as_ref())
    {
        Some(format!("commit {}", commit.hash))
    } else if has(Decision::Counts) && record.is_chosen_by_points {
        Some(format!("the best of {count} submissions"))
    } else if has(Decision::Counts) && record.rule == Some(AttemptRule::OnTime) {
        Some("the last submission before the deadline".to_string())
    } else if has(Decision::SameSolution) {
        Some("the first submission of this solution".to_string())
    } else if (has(Decision::NoSolution) || has(Decision::Unreadable)) && !has(Decision::TooLate) {
        Some("the newest submission that has a solution".to_string())
    } else if has(Decision::Inactive) && !has(Decision::TooLate) {
        Some("the active version".to_string())
    } else if has(Decision::TooLate) && has(Decision::Counts) {
        Some(match Lateness::Days(policy.max_days) {
            Lateness::ON_TIME => "the newest submission that is on time".to_string(),
            limit => format!("the newest submission that is at most {limit}"),
        })
    } else {
        Some(format!("the newest of {count} submissions"))
    }
}

/// Rounds to six decimal places, which removes floating-point error. It also turns -0 into 0.
pub fn round(points: f64) -> f64 {
    (points * 1e6).round() / 1e6 + 0.0
}
