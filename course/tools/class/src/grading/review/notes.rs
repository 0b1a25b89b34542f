//! Collects what is worth knowing about a grade, but offers no choice between grades.

use super::GradeReview;
use crate::grading::grades::Status;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::is_more;
use crate::model::lateness::Lateness;
use crate::model::submission::UNCOMMITTED_VERSION;

impl GradeReview<'_> {
    pub(super) fn list_notes(&self) -> Vec<String> {
        let mut notes = vec![
            self.find_locked_grade(),
            self.find_score_without_grade(),
            self.find_upload_only_in_roster(),
            self.find_unlikely_correction(),
        ];
        if let Some(graded) = self.record.graded_attempt()
            && self.grade.status == Status::Graded
        {
            notes.extend([
                self.find_own_deadline(),
                self.describe_unusual_upload(graded),
                self.find_unused_code(graded),
                self.find_missing_upload(),
                self.find_missing_folder(graded),
                self.find_assumed_handout(),
            ]);
        }
        notes.into_iter().flatten().collect()
    }

    /// Finds a stored rejection that assumed the full handout, as releases up to 47e95473 did.
    fn find_assumed_handout(&self) -> Option<String> {
        let note = "a rule that only the full handout has cost all points. Say which handout the \
                    class had, with --minimal or --full-handout";
        let is_assumed =
            self.grade.build_failure()?.is_broken_rule() && !self.given.scheme.is_full_handout;
        is_assumed.then(|| note.to_string())
    }

    fn find_missing_folder(&self, graded: &Attempt) -> Option<String> {
        let rule = &graded.submission.workspace_rule;
        let named = rule.folder.as_ref()?;
        let folder = graded.contents().graded_folder()?;
        rule.is_outside_named_folder(folder.as_ref())
            .then(|| format!("no workspace is in {named:?}, so {folder:?} was graded"))
    }

    fn find_locked_grade(&self) -> Option<String> {
        let note = "the grade is locked or overridden in Moodle's grade book, so it stays as it \
                    is there. The worksheet does not show an override";
        self.is_locked().then(|| note.to_string())
    }

    fn find_score_without_grade(&self) -> Option<String> {
        let existing = self.given.existing_score(self.record.student);
        match (self.grade.status, existing) {
            // Autolab imports an excuse, and keeps the scores under it.
            (Status::Excused, Some(score)) if self.given.autolab_export().is_none() => {
                Some(format!("excused, but the grade book keeps its {score}"))
            }
            (Status::NoSubmission, Some(score)) => (score > 0.0)
                .then(|| format!("no submission, but the grade book keeps its {score}")),
            (Status::NoSubmission, None) => {
                let grade = self
                    .given
                    .scheme
                    .to_grade(self.given.find(&self.record.name)?.points);
                Some(format!("no submission, but an earlier run gave {grade}"))
            }
            _ => None,
        }
    }

    /// Finds a sign in Blackboard's roster that the download is out of date.
    fn find_upload_only_in_roster(&self) -> Option<String> {
        let student = self.record.student;
        let book = self.given.grade_book?;
        let is_missing = book.needs_grading(student)
            && self.grade.status != Status::Excused
            && book.existing_score(student) == self.grade.scaled_grade;
        is_missing.then(|| "the roster shows an attempt that the download may lack".to_string())
    }

    /// Finds a number that seems to be meant as a new grade, or to be on the grade book's scale.
    fn find_unlikely_correction(&self) -> Option<String> {
        let max_points = self.max_points();
        if let Some(points) = self.record.adjustment()
            && (is_more(self.points, max_points) || is_more(points.abs(), max_points))
        {
            return Some(format!(
                "the adjustment of {points:+} goes beyond the tests' {max_points} points"
            ));
        }
        let confirmed = self.record.corrections.confirmed.as_ref()?.value;
        (confirmed != self.points && self.find_standing_points() == Ok(None))
            .then(|| format!("the {confirmed} under \"confirmed\" changes no grade"))
    }

    fn find_own_deadline(&self) -> Option<String> {
        let stated = self.given.stated_lateness(self.record.student)?;
        let lateness = Lateness::Days(stated.days);
        let note = format!("{lateness} by the student's deadline in the course system");
        match self.policy.days_after_due(stated.time) {
            Some(days) if days != stated.days => {
                Some(format!("{note} ({} by --due)", Lateness::Days(days)))
            }
            _ => stated.has_extension.then_some(note),
        }
    }

    fn describe_unusual_upload(&self, graded: &Attempt) -> Option<String> {
        let upload = &graded.submission;
        let lateness = graded.lateness();
        let remark = if self.policy.is_too_late(lateness) {
            let grade = self.given.scheme.to_grade(self.tests.points);
            format!("would earn {grade} if it were not {lateness}")
        } else if upload.version.as_deref() == Some(UNCOMMITTED_VERSION) {
            "has changes that were not committed".to_string()
        } else if lateness.is_late() && upload.commit.as_ref()?.is_merge() {
            "is a late merge, whose changes may have been on time".to_string()
        } else {
            return None;
        };
        Some(format!("{} {remark}", graded.file))
    }
}
