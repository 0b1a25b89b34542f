//! Checks that a grade does not pass over an upload whose solution the grader could not read.

use super::GradeReview;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::doubt::Doubt;
use crate::model::submission::Contents;

impl GradeReview<'_> {
    pub(super) fn check_unreadable_uploads(&self) -> Result<(), Doubt> {
        let Some(graded) = self.record.graded_attempt() else {
            return Ok(());
        };
        for other in &self.record.attempts {
            if self.would_replace(other, graded)
                && let Contents::Unreadable(rejection) = other.contents()
            {
                let fact = format!(
                    "{} is newer than {}, but cannot be read. {}",
                    other.file, graded.file, rejection.message
                );
                let advice = "To have it graded, replace it with a repaired copy.";
                let doubt = Doubt::about_which_counts(fact, [graded, other]);
                return Err(doubt.with_missing_upload(advice));
            }
        }
        Ok(())
    }

    /// Returns whether `other` is newer than `graded`, and might count if it had a solution.
    fn would_replace(&self, other: &Attempt, graded: &Attempt) -> bool {
        let lateness = other.lateness();
        let is_eligible = matches!(other.decision, Decision::Unreadable | Decision::Superseded)
            && other.is_newer_than(graded)
            && !self.policy.is_too_late(lateness);
        let choice = graded.verdict.as_ref().filter(|one| !one.is_implied);
        let was_passed_over = choice.is_some_and(|choice| {
            other.submission.identity.first_run <= choice.file.written_after_run
        });
        let is_allowed_by_rule = match self.record.rule {
            Some(AttemptRule::Best) => self.could_beat(other, self.unadjusted_points()),
            Some(AttemptRule::OnTime) if lateness.is_late() => {
                graded.is_late() || !self.tests.passes_first_test
            }
            _ => true,
        };
        is_eligible && !was_passed_over && is_allowed_by_rule
    }
}
