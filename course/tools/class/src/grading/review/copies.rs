//! Checks that no other copy of the lab in a student's uploads earns more than the graded one.
//!
//! The grader picks a copy by its name and place. Suppose that an upload has the finished lab in
//! `lab2/`, and an abandoned start in `lab3/`. The grader picks `lab3/`, which loses points. This
//! check therefore has `lab2/` tested too, and asks the instructor because that copy earns more.

use super::{GradeReview, Obstacle};
use crate::ledger::attempt::Attempt;
use crate::ledger::attempt_rule::is_more;
use crate::ledger::corrections_table::GROUP_SEPARATOR;
use crate::ledger::doubt::{Doubt, Reading};
use grade::SolutionCopy;

/// The most other copies in one upload that are tested without asking first.
const MAX_TESTED_COPIES: usize = 3;

impl GradeReview<'_> {
    pub(super) fn check_other_copies(&self) -> Result<(), Obstacle> {
        let graded = self.record.graded_attempt().into_iter();
        for attempt in graded.chain(self.list_eligible_attempts()) {
            if self.could_beat(attempt, self.unadjusted_points())
                && !attempt.other_copies().is_empty()
                && !self.has_instructor_chosen_copy(attempt)
            {
                self.check_copies_in(attempt)?;
            }
        }
        Ok(())
    }

    fn check_copies_in(&self, attempt: &Attempt) -> Result<(), Obstacle> {
        let others = attempt.other_copies();
        let mut readings = Vec::new();
        let fact = if others.len() > MAX_TESTED_COPIES {
            for copy in others {
                readings.push(choosing_copy(attempt, &copy.location).without_testing());
            }
            format!(
                "{} has several workspaces, and {} other copies are too many to test",
                attempt.file,
                others.len()
            )
        } else {
            for copy in others {
                if self.earns_more(attempt, copy)? {
                    readings.push(choosing_copy(attempt, &copy.location));
                }
            }
            format!(
                "{} has several workspaces, and another copy earns more than the graded one",
                attempt.file
            )
        };
        if readings.is_empty() {
            return Ok(());
        }
        readings.insert(0, self.keeping_grade(attempt));
        Err(Doubt::new(fact, readings).into())
    }

    /// Returns whether `copy`, which is in `attempt`, earns more than the graded solution.
    fn earns_more(&self, attempt: &Attempt, copy: &SolutionCopy) -> Result<bool, Obstacle> {
        let mut selected = attempt.clone();
        selected.select_folder(&copy.location);
        let Some(test_points) = self.find_test_points(&selected) else {
            return Err(Obstacle::Untested(Box::new(selected)));
        };
        let points = self.after_penalty(test_points, attempt);
        Ok(is_more(points, self.unadjusted_points()))
    }

    /// Returns the reading in which none of the other copies in `attempt` counts.
    fn keeping_grade(&self, attempt: &Attempt) -> Reading {
        if let Some(graded) = self.record.graded_attempt() {
            if graded.upload_id != attempt.upload_id {
                return Reading::choosing(graded);
            }
            if let Some(location) = graded.solution_location() {
                return choosing_copy(graded, location);
            }
        }
        self.confirming("no other copy counts")
    }

    /// Returns whether the instructor has answered the question about `attempt`, or about an upload
    /// with the same copies.
    fn has_instructor_chosen_copy(&self, attempt: &Attempt) -> bool {
        let corrections = &self.record.corrections;
        let mut last_seen_run = corrections.folder.as_ref().map(|one| one.last_seen_run());
        // A rejected upload has no location to name, so the instructor confirms its points instead.
        let graded = self.record.graded_attempt();
        if graded.is_none_or(|graded| graded.solution_location().is_none())
            && let Some(confirmed) = &corrections.confirmed
            && confirmed.value == self.points
        {
            last_seen_run = last_seen_run.max(Some(confirmed.last_seen_run()));
        }
        self.record.attempts.iter().any(|seen| {
            Some(seen.submission.identity.first_run) <= last_seen_run
                && seen.has_same_copies(attempt)
        })
    }
}

/// Returns the reading in which the copy at `location` counts for everyone who made `attempt`.
fn choosing_copy(attempt: &Attempt, location: &str) -> Reading {
    let team = attempt.possible_author_names.join(GROUP_SEPARATOR);
    Reading::about_student(&format!("the one in {location:?} counts"), &team)
        .with_cell("folder", location)
}
