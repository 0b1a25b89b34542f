//! Checks that a grade does not pass over work that was never collected.

use super::GradeReview;
use super::uploads::is_withdrawn;
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::is_more;
use crate::ledger::doubt::Doubt;
use crate::model::submission::file_name;
use crate::model::uncollected::has_collection_failed;

impl GradeReview<'_> {
    pub(super) fn check_work_was_collected(&self) -> Result<(), Doubt> {
        let could_earn_more = is_more(self.max_points(), self.unadjusted_points());
        for attempt in self.list_attempts_to_inspect() {
            let name = file_name(attempt.submission.containing_entry());
            if has_collection_failed(&attempt.submission) {
                let fact = format!(
                    "collect-tag could not reach or copy the repository {name}, so work may be \
                     missing"
                );
                let advice = "To have it graded, restore access and run collect-tag again.";
                return Err(self.doubt_about_missing_work(fact, advice));
            }
            if could_earn_more && let Some(folder) = attempt.missing_submodule() {
                let fact = format!("{name} has the submodule {folder:?}, whose files are missing");
                let advice = "To have it graded, put the submodule's files in that folder.";
                return Err(self.doubt_about_missing_work(fact, advice));
            }
        }
        Ok(())
    }

    /// Returns the graded upload, and those that it has not replaced. Reading a commit is slow, so
    /// one upload stands for each repository.
    fn list_attempts_to_inspect(&self) -> Vec<&Attempt> {
        let graded = self.record.graded_attempt();
        let all = self.record.attempts.iter();
        let newer = all.filter(|other| !graded.is_some_and(|one| one.is_newer_than(other)));
        let mut attempts: Vec<&Attempt> = Vec::new();
        for attempt in graded
            .into_iter()
            .chain(newer)
            .chain(self.list_eligible_attempts())
        {
            let upload = &attempt.submission;
            let is_covered = attempts
                .iter()
                .any(|one| one.submission.has_same_repository(upload));
            if !is_covered && !upload.is_missing() && !is_withdrawn(attempt) {
                attempts.push(attempt);
            }
        }
        attempts
    }

    fn doubt_about_missing_work(&self, fact: String, advice: &'static str) -> Doubt {
        let reading = self.confirming("the missing work does not count");
        Doubt::new(fact, [reading]).with_missing_upload(advice)
    }
}
