//! Chooses which of a student's uploads is graded. No other code makes that choice.

use crate::ledger::attempt::{Attempt, Decision, find_newest};
use crate::ledger::attempt_rule::{AttemptRule, TestSummary, is_more};
use crate::ledger::corrections::describe_correction_line;
use crate::ledger::doubt::Doubt;
use crate::ledger::repeats::{find_original, is_new_since};
use crate::model::indexes_where;
use crate::model::lateness::{LatePolicy, LateRule, Lateness};
use crate::model::lms;
use crate::model::submission::Contents;
use handin::Solution;

/// How to choose among a student's attempts.
#[derive(Clone, Copy)]
pub struct ChoiceOptions<'a> {
    /// Which attempt counts, or `None` if the instructor has not said.
    pub rule: Option<AttemptRule>,
    /// The most points that the tests can give.
    pub max_points: f64,
    /// Returns the stored results of a solution, or `None` if it has not been tested.
    pub find_results: &'a dyn Fn(&Solution) -> Option<TestSummary>,
    /// The uploads that would count if the class had not been given more time.
    pub earlier_choices: &'a [usize],
}

/// Chooses which of one student's uploads is graded.
pub struct UploadChooser<'a> {
    pub student: &'a str,
    pub attempts: &'a mut [Attempt],
    pub policy: &'a LatePolicy,
    pub options: ChoiceOptions<'a>,
    /// The index of the attempt that the instructor chose to grade, if any.
    pub instructors_choice: Option<usize>,
}

/// The indexes of the attempts that matter to a student's grade.
#[derive(Clone, Copy, Default)]
pub struct Choice {
    /// The attempt that the grade is based on.
    pub graded: Option<usize>,
    /// An attempt that has to be tested before the choice is final.
    pub untested: Option<usize>,
    /// Whether `graded` was chosen because it has the most points.
    pub is_by_points: bool,
}

impl Choice {
    fn settled(index: usize) -> Choice {
        Choice {
            graded: Some(index),
            ..Choice::default()
        }
    }
}

impl UploadChooser<'_> {
    /// Chooses the attempt to grade, and records a decision for each attempt.
    ///
    /// # Errors
    ///
    /// Returns a doubt if it is unclear which attempt to grade.
    pub fn choose(&mut self) -> Result<Choice, Doubt> {
        let choice = match self.instructors_choice {
            Some(index) => {
                self.check_instructors_choice(index)?;
                Choice::settled(index)
            }
            None => self.apply_rule()?,
        };
        #[cfg(test)]
        let choice = sabotage::apply(choice, self.attempts);
        for index in indexes_where(self.attempts, Attempt::is_undecided) {
            let attempt = &self.attempts[index];
            let is_repeat_of = |graded: usize| {
                let graded = &self.attempts[graded];
                attempt.is_newer_than(graded) && attempt.has_same_code(graded)
            };
            self.attempts[index].decision = if self.is_too_late(index) {
                Decision::TooLate
            } else if Some(index) == choice.graded {
                Decision::Counts
            } else if self.instructors_choice.is_some() {
                Decision::NotChosen
            } else if choice.graded.is_some_and(is_repeat_of) {
                Decision::SameSolution
            } else {
                Decision::Superseded
            };
        }
        Ok(choice)
    }

    /// Returns a doubt if late penalties apply and the days late of attempt `index` are unknown.
    pub fn check_penalty_is_known(&self, index: usize) -> Result<(), Doubt> {
        match self.policy.rule {
            LateRule::On => self.check_lateness_is_known(index),
            LateRule::WithoutDeadline | LateRule::Off | LateRule::LeftToAutolab => Ok(()),
        }
    }

    fn check_lateness_is_known(&self, index: usize) -> Result<(), Doubt> {
        let attempt = &self.attempts[index];
        match attempt.lateness() {
            Lateness::Days(_) => Ok(()),
            _ => Err(Doubt::about_lateness(self.student, attempt, self.policy)),
        }
    }

    fn is_too_late(&self, index: usize) -> bool {
        self.policy.is_too_late(self.attempts[index].lateness())
    }

    fn find_original(&self, index: usize) -> usize {
        find_original(self.attempts, index, self.policy)
    }

    /// Returns whether the late policy accepts both the attempt at `index` and the upload that it
    /// repeats, if any.
    fn is_accepted(&self, index: usize) -> bool {
        // This reads the solution of a late commit, which makes the results folder keep it.
        let original = self.find_original(index);
        !self.is_too_late(index) && !self.is_too_late(original)
    }

    /// Checks the instructor's choice of the attempt at `index`, and returns a doubt if the
    /// choice needs to be confirmed.
    ///
    /// That is the case if a new upload has appeared since the choice, or if the chosen upload is
    /// missing or may be another student's.
    fn check_instructors_choice(&self, index: usize) -> Result<(), Doubt> {
        let chosen = &self.attempts[index];
        let Some(verdict) = &chosen.verdict else {
            return Ok(());
        };
        let line = describe_correction_line(verdict.line);
        let mut rivals = indexes_where(self.attempts, |other| {
            let is_available =
                other.is_undecided() || other.decision == Decision::OtherAccountAssigned;
            other.upload_id != chosen.upload_id && is_available
        });
        rivals.retain(|&rival| self.is_accepted(rival));
        let is_new = |&rival: &usize| {
            let other = &self.attempts[rival];
            let is_assigned_later = other.assigned_on_line > Some(verdict.line)
                && other.submission.account != chosen.submission.account;
            let seen_run = verdict.file.written_after_run;
            is_assigned_later || is_new_since(self.attempts, other, seen_run)
        };
        if let Some(rival) = rivals.into_iter().find(is_new) {
            let new = &self.attempts[self.find_original(rival)];
            let fact = format!("{line} chose {}, but {} is new", chosen.file, new.file);
            return Err(Doubt::about_which_counts(fact, [chosen, new]));
        }
        self.check_is_available(index)?;
        check_author_is_known(chosen)?;
        Ok(())
    }

    /// Chooses among the uploads that the late policy accepts.
    fn apply_rule(&self) -> Result<Choice, Doubt> {
        let open = indexes_where(self.attempts, Attempt::is_undecided);
        self.check_ownership(&open)?;
        let mut accepted = open.clone();
        accepted.retain(|&index| self.is_accepted(index));
        if accepted.is_empty() {
            return self.choose_for_feedback(&open);
        }

        let mut on_time = accepted.clone();
        let is_late = |index: usize| self.attempts[index].is_late();
        on_time.retain(|&index| !is_late(self.find_original(index)) && !is_late(index));
        let choice = match self.options.rule {
            // Without a rule, the review of the grade asks if an earlier attempt earns more.
            None | Some(AttemptRule::Latest) => Choice::settled(self.find_latest(&accepted)?),
            Some(AttemptRule::OnTime) if !on_time.is_empty() => {
                self.choose_on_time(&accepted, &on_time)?
            }
            Some(AttemptRule::OnTime | AttemptRule::Best) => self.choose_best(&accepted)?,
        };
        let choice = self.keep_better_earlier_choice(&accepted, choice)?;
        if let (Some(index), None) = (choice.graded, choice.untested)
            && self.attempts[index].is_unsubmitted
        {
            let draft = &self.attempts[index];
            let fact = format!(
                "{} is not submitted in Moodle, but only a draft",
                draft.file
            );
            return Err(Doubt::about_whether_it_counts(fact, draft));
        }
        Ok(choice)
    }

    /// Chooses the last of the uploads that are `on_time`. If that is not yet an attempt at this
    /// part, chooses the best upload instead.
    fn choose_on_time(&self, accepted: &[usize], on_time: &[usize]) -> Result<Choice, Doubt> {
        let last = self.find_latest(on_time)?;
        if accepted.len() > 1 {
            self.check_lateness_is_known(last)?;
        }
        let mut rivals = accepted.to_vec();
        // Uploads that no run has seen are left to the review of the grade.
        rivals.retain(|&index| index == last || self.attempts[index].submission.was_downloaded());
        if rivals.len() == 1 {
            return Ok(Choice::settled(last));
        }
        if let Some(untested) = self.find_untested(&[last]) {
            return Ok(Choice {
                untested: Some(untested),
                ..Choice::settled(last)
            });
        }
        match self.results(last) {
            Some(results) if results.passes_first_test || results.is_broken => {
                Ok(Choice::settled(last))
            }
            _ => self.choose_best(&rivals),
        }
    }

    /// Returns `choice`, unless an upload that counted before the class got more time earns more.
    fn keep_better_earlier_choice(
        &self,
        accepted: &[usize],
        choice: Choice,
    ) -> Result<Choice, Doubt> {
        let (Some(graded), None) = (choice.graded, choice.untested) else {
            return Ok(choice);
        };
        let mut rivals = vec![graded];
        for &index in accepted {
            let upload_id = self.attempts[index].upload_id;
            if self.options.earlier_choices.contains(&upload_id) {
                rivals.push(self.find_original(index));
            }
        }
        rivals.sort();
        rivals.dedup();
        if rivals.len() == 1 {
            return Ok(choice);
        }
        self.choose_best(&rivals)
    }

    /// Chooses among `open` uploads that are all too late. The student earns nothing, but still
    /// gets feedback on the newest one.
    fn choose_for_feedback(&self, open: &[usize]) -> Result<Choice, Doubt> {
        let is_available = |&&index: &&usize| self.check_is_available(index).is_ok();
        let Some(&index) = open.iter().find(is_available).or(open.first()) else {
            return Ok(Choice::default());
        };
        self.check_is_available(index)?;
        Ok(Choice::settled(self.find_original(index)))
    }

    /// Returns the first upload of the newest solution among the `candidates`.
    fn find_latest(&self, candidates: &[usize]) -> Result<usize, Doubt> {
        let mut originals = Vec::new();
        for index in find_newest(self.attempts, candidates) {
            self.check_is_available(index)?;
            let original = self.find_original(index);
            if !originals.contains(&original) {
                originals.push(original);
            }
        }
        self.break_tie(&originals)
    }

    /// Chooses the attempt with the most points. Only attempts that could win have to be tested.
    fn choose_best(&self, accepted: &[usize]) -> Result<Choice, Doubt> {
        if let [only] = accepted[..] {
            self.check_is_available(only)?;
            return Ok(Choice::settled(only));
        }
        let mut rivals = accepted.to_vec();
        rivals.retain(|&index| self.find_original(index) == index);
        let best = self.find_best(&rivals);
        rivals.retain(|&i| best.is_none_or(|(_, points)| self.could_beat(i, points)));
        let best = best.map(|(index, _)| index);
        if let Some(untested) = self.find_untested(&rivals) {
            return Ok(Choice {
                graded: best.or(Some(untested)),
                untested: Some(untested),
                is_by_points: true,
            });
        }
        // If such an upload is not missing, the grader will report why it cannot be read.
        let is_unknown = |&i: &usize| *self.attempts[i].contents() == Contents::Unknown;
        let index = match rivals.into_iter().find(is_unknown).or(best) {
            Some(index) => index,
            None => self.find_latest(accepted)?,
        };
        self.check_is_available(index)?;
        Ok(Choice {
            is_by_points: true,
            ..Choice::settled(index)
        })
    }

    /// Returns the version that Autolab's scores are about, if it is untested and does not count.
    /// Only its test results can show whether someone edited those scores.
    pub fn find_untested_autolab_version(&self) -> Option<usize> {
        let is_described =
            |one: &Attempt| *one.submission.system == lms::AUTOLAB && one.submission.time.is_some();
        let index = self.attempts.iter().position(is_described)?;
        let untested = self.find_untested(&[index]);
        untested.filter(|_| self.attempts[index].decision != Decision::Counts)
    }

    /// Returns the points of the attempt at `index` after the late penalty, or `None` if it has not
    /// been tested. If it is unknown how late the attempt is, it is assumed to be on time.
    fn points(&self, index: usize) -> Option<f64> {
        Some(self.results(index)?.points * self.kept_fraction(index))
    }

    fn results(&self, index: usize) -> Option<TestSummary> {
        (self.options.find_results)(self.attempts[index].solution()?)
    }

    /// Returns whether the attempt at `index` would earn more than `points` if it passed all tests.
    fn could_beat(&self, index: usize, points: f64) -> bool {
        is_more(self.options.max_points * self.kept_fraction(index), points)
    }

    /// Returns the tested candidate with the most points, and those points. In a tie, the oldest
    /// one with a known lateness wins, so a new upload that is no better changes nothing.
    fn find_best(&self, candidates: &[usize]) -> Option<(usize, f64)> {
        let is_certain = |i: usize| matches!(self.attempts[i].lateness(), Lateness::Days(_));
        let mut best: Option<(usize, f64)> = None;
        // The attempts are sorted newest first.
        for &index in candidates {
            let Some(points) = self.points(index) else {
                continue;
            };
            let wins = best.is_none_or(|(other, other_points)| {
                let wins_tie = is_certain(index) || !is_certain(other);
                is_more(points, other_points) || wins_tie && !is_more(other_points, points)
            });
            if wins {
                best = Some((index, points));
            }
        }
        best
    }

    /// Returns the newest of the `candidates` whose solution has not been tested.
    fn find_untested(&self, candidates: &[usize]) -> Option<usize> {
        let is_untested = |&i: &usize| self.attempts[i].has_solution() && self.points(i).is_none();
        candidates.iter().copied().find(is_untested)
    }

    fn kept_fraction(&self, index: usize) -> f64 {
        let lateness = self.attempts[index].lateness();
        self.policy.kept_fraction(lateness)
    }

    /// Returns a doubt if the attempt at `index` is missing, unless the results folder has kept
    /// its solution, and it was chosen or another upload has replaced it.
    fn check_is_available(&self, index: usize) -> Result<(), Doubt> {
        let attempt = &self.attempts[index];
        let Some(cause) = &attempt.submission.missing_because else {
            return Ok(());
        };
        let is_replacement =
            |other: &Attempt| !other.submission.is_missing() && other.is_newer_than(attempt);
        if !attempt.has_solution() {
            return Err(Doubt::about_missing_upload(attempt));
        }
        if self.instructors_choice == Some(index) || self.attempts.iter().any(is_replacement) {
            return Ok(());
        }
        let fact = format!(
            "{} may count, but only a copy is left: {cause}",
            attempt.file
        );
        Err(Doubt::about_whether_it_counts(fact, attempt))
    }

    /// Returns a doubt if one of the attempts at the indexes `open` may be another student's.
    fn check_ownership(&self, open: &[usize]) -> Result<(), Doubt> {
        let mut unassigned = Vec::new();
        for attempt in open.iter().map(|&index| &self.attempts[index]) {
            check_author_is_known(attempt)?;
            if !attempt.is_assigned_by_instructor() && !attempt.submission.is_missing() {
                unassigned.push(attempt);
            }
        }
        let Some(first) = unassigned.first() else {
            return Ok(());
        };
        let is_by_another_person = |other: &&&Attempt| {
            // A file that was collected by hand has no account to compare.
            let is_by_hand = |one: &Attempt| *one.submission.system == lms::COLLECTED_BY_HAND;
            is_by_hand(first) == is_by_hand(other)
                && other.claim.account != first.claim.account
                && !first.has_same_code(other)
        };
        match unassigned.iter().find(is_by_another_person) {
            Some(other) => {
                let fact = format!("{} and {} are from two accounts", first.file, other.file);
                let advice = "If one is another student's, name that student under \"owner\".";
                Err(Doubt::about_which_counts(fact, [*first, *other]).with_advice(advice))
            }
            None => Ok(()),
        }
    }

    /// Chooses one of the `tied` attempts, any of which could be the newest. Returns a doubt if
    /// they could get different grades.
    fn break_tie(&self, tied: &[usize]) -> Result<usize, Doubt> {
        let mut rivals = tied.to_vec();
        if rivals.len() > 1 {
            // An archive without a solution, such as one with logs, does not compete.
            rivals.retain(|&index| self.attempts[index].has_solution());
        }
        let [first, ref others @ ..] = rivals[..] else {
            return Ok(tied[0]);
        };
        let attempt = &self.attempts[first];
        let differs = |&&index: &&usize| !attempt.has_same_code(&self.attempts[index]);
        let Some(&other) = others.iter().find(differs) else {
            return Ok(first);
        };
        let other = &self.attempts[other];
        let fact = format!("either {} or {} may be newer", attempt.file, other.file);
        let rivals = rivals.iter().map(|&index| &self.attempts[index]);
        Err(Doubt::about_which_counts(fact, rivals))
    }
}

fn check_author_is_known(attempt: &Attempt) -> Result<(), Doubt> {
    if attempt.claim.is_certain {
        return Ok(());
    }
    Err(Doubt::about_owner(attempt))
}

/// Makes the choice wrong on purpose, so that tests can see whether the review of grades notices.
#[cfg(test)]
pub mod sabotage {
    use super::{Attempt, Choice, indexes_where};
    use std::cell::Cell;

    thread_local! {
        /// If this is set, it selects one of each student's downloaded uploads to be graded.
        pub static POSITION: Cell<Option<usize>> = const { Cell::new(None) };
    }

    pub(super) fn apply(choice: Choice, attempts: &[Attempt]) -> Choice {
        let open = indexes_where(attempts, |one| {
            one.is_undecided() && !one.submission.is_missing()
        });
        match POSITION.get() {
            Some(position) if !open.is_empty() => Choice::settled(open[position % open.len()]),
            _ => choice,
        }
    }
}
