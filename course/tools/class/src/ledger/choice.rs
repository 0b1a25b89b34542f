//! Chooses which of a student's uploads is graded. No other code makes that choice.

use crate::ledger::attempt::{Attempt, Decision, find_newest, indexes_where};
use crate::ledger::attempt_rule::{AttemptRule, Comparison, TestPoints, is_more};
use crate::ledger::corrections::describe_correction_line;
use crate::ledger::question::Question;
use crate::ledger::repeats::{find_original, is_new_since};
use crate::model::lateness::{LatePolicy, Lateness, LatenessFinding};
use crate::model::lms;
use crate::model::submission::Contents;
use grade::lab::Lab;

/// Chooses which of one student's uploads is graded.
pub struct UploadChooser<'a> {
    pub student: &'a str,
    pub lab: Lab,
    pub policy: &'a LatePolicy,
    /// Which attempt counts, or `None` if the instructor has not said.
    pub rule: Option<AttemptRule>,
    pub points: TestPoints<'a>,
    /// The index of the attempt that the instructor chose to grade, if any.
    pub instructors_choice: Option<usize>,
    pub account_override: Option<AccountOverride>,
    /// The uploads that would count if the class had not been given more time.
    pub earlier_choices: &'a [usize],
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

/// A line of `corrections.csv` that assigns an account's uploads to the student. The student's
/// uploads from any other account are then not graded.
#[derive(Clone, Copy)]
pub struct AccountOverride {
    pub line: usize,
    /// The number of the last grading run before the instructor wrote the line. The instructor had
    /// not seen any upload that appeared in a later run.
    pub written_after_run: u32,
}

impl UploadChooser<'_> {
    /// Chooses the attempt to grade, and records a decision for each attempt.
    ///
    /// # Errors
    ///
    /// Returns a question for the instructor if it is unclear which attempt to grade, and the
    /// answer could change the grade.
    pub fn choose(&self, attempts: &mut [Attempt]) -> Result<Choice, Question> {
        let choice = match self.instructors_choice {
            Some(index) => {
                self.check_instructors_choice(attempts, index)?;
                Choice::settled(index)
            }
            None => self.apply_rule(attempts)?,
        };
        #[cfg(test)]
        let choice = sabotage::apply(choice, attempts);
        for index in indexes_where(attempts, Attempt::is_undecided) {
            let attempt = &attempts[index];
            let is_repeat_of = |graded: usize| {
                let graded = &attempts[graded];
                attempt.is_newer_than(graded) && attempt.has_same_code(graded, self.lab)
            };
            attempts[index].decision = if self.is_too_late(attempt) {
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

    /// Returns a question for the instructor if late penalties apply and it is not known how many
    /// days late `attempt` is.
    pub fn check_penalty_is_known(&self, attempt: &Attempt) -> Result<(), Question> {
        if !self.policy.has_late_penalty {
            return Ok(());
        }
        self.check_lateness_is_known(attempt)
    }

    fn check_lateness_is_known(&self, attempt: &Attempt) -> Result<(), Question> {
        let LatenessFinding { lateness, source } = &attempt.late_finding;
        if matches!(lateness, Lateness::Days(_)) {
            return Ok(());
        }
        let problem = format!("the submission is {lateness} ({source})");
        Err(if attempt.needs_extension_in_days {
            Question::about_student(problem, self.student, "a number of days", "extension")
        } else {
            Question::about_file(
                problem,
                &attempt.file,
                "a number, before any extension,",
                "days late",
            )
        })
    }

    fn is_too_late(&self, attempt: &Attempt) -> bool {
        self.policy.is_too_late(attempt.late_finding.lateness)
    }

    fn find_original(&self, attempts: &[Attempt], index: usize) -> usize {
        find_original(attempts, index, self.policy, self.lab)
    }

    /// Returns whether the late policy accepts both the attempt at `index` and the upload that it
    /// repeats, if any.
    fn is_accepted(&self, attempts: &[Attempt], index: usize) -> bool {
        let original = self.find_original(attempts, index);
        !self.is_too_late(&attempts[index]) && !self.is_too_late(&attempts[original])
    }

    /// Checks the instructor's choice of the attempt at `index`, and returns a question if the
    /// choice needs to be confirmed.
    ///
    /// That is the case if a new upload has appeared since the choice, if the chosen upload is
    /// missing or may be another student's, or if it is too late while another upload is not.
    fn check_instructors_choice(&self, attempts: &[Attempt], index: usize) -> Result<(), Question> {
        let chosen = &attempts[index];
        let Some(verdict) = &chosen.verdict else {
            return Ok(());
        };
        let line = describe_correction_line(verdict.line);
        let mut rivals = indexes_where(attempts, |other| {
            let is_available =
                other.is_undecided() || other.decision == Decision::OtherAccountAssigned;
            other.upload_id != chosen.upload_id && is_available
        });
        rivals.retain(|&rival| self.is_accepted(attempts, rival));
        let is_new = |other: &&Attempt| {
            let is_assigned_later = other.assigned_on_line > Some(verdict.line)
                && other.submission.account != chosen.submission.account;
            is_assigned_later
                || is_new_since(attempts, other, verdict.file.written_after_run, self.lab)
        };
        if let Some(new) = rivals.iter().map(|&rival| &attempts[rival]).find(is_new) {
            let problem = format!("{line} chose {}, but {} is new", chosen.file, new.file);
            return Err(Question::about_whether_to_grade(problem, &new.file));
        }
        self.check_is_available(attempts, index)?;
        check_author_is_known(chosen)?;
        if self.is_too_late(chosen) && !rivals.is_empty() {
            let lateness = chosen.late_finding.lateness;
            let problem = format!("{line} chose {}, which is {lateness}", chosen.file);
            let question = Question::about_file(problem, &chosen.file, "no", "counts");
            return Err(question.with_alternative("give the student an extension"));
        }
        Ok(())
    }

    /// Chooses among the uploads that the late policy accepts.
    fn apply_rule(&self, attempts: &[Attempt]) -> Result<Choice, Question> {
        let open = indexes_where(attempts, Attempt::is_undecided);
        self.check_ownership(attempts, &open)?;
        let mut accepted = open.clone();
        accepted.retain(|&index| self.is_accepted(attempts, index));
        self.check_uploads_of_other_accounts(attempts, accepted.is_empty())?;
        if accepted.is_empty() {
            return self.choose_for_feedback(attempts, &open);
        }

        let mut on_time = accepted.clone();
        on_time.retain(|&index| {
            let original = self.find_original(attempts, index);
            let is_late = |i: usize| attempts[i].late_finding.lateness.is_late();
            !is_late(index) && !is_late(original)
        });
        let choice = match self.rule {
            None => self.choose_latest_unless_worse(attempts, &accepted)?,
            Some(AttemptRule::Latest) => Choice::settled(self.find_latest(attempts, &accepted)?),
            Some(AttemptRule::OnTime) if !on_time.is_empty() => {
                self.choose_on_time(attempts, &accepted, &on_time)?
            }
            Some(AttemptRule::OnTime | AttemptRule::Best) => {
                self.choose_best(attempts, &accepted)?
            }
        };
        let choice = self.keep_better_earlier_choice(attempts, &accepted, choice)?;
        if let (Some(index), None) = (choice.graded, choice.untested) {
            self.check_was_meant_to_be_graded(&attempts[index])?;
        }
        Ok(choice)
    }

    /// Chooses the last of the uploads that are `on_time`. If that is not yet an attempt at this
    /// part, chooses the best upload instead.
    fn choose_on_time(
        &self,
        attempts: &[Attempt],
        accepted: &[usize],
        on_time: &[usize],
    ) -> Result<Choice, Question> {
        let last = self.find_latest(attempts, on_time)?;
        if accepted.len() > 1 {
            self.check_lateness_is_known(&attempts[last])?;
        }
        let mut rivals = accepted.to_vec();
        // Uploads that no run has seen are left to the review of the grade.
        rivals.retain(|&index| {
            index == last || attempts[index].submission.identity.fingerprint.is_some()
        });
        if rivals.len() == 1 {
            return Ok(Choice::settled(last));
        }
        let comparison = self.compare(attempts);
        if let Some(untested) = comparison.find_untested(&[last]) {
            return Ok(Choice {
                untested: Some(untested),
                ..Choice::settled(last)
            });
        }
        match comparison.results(last) {
            Some(results) if results.passes_first_test || results.is_broken => {
                Ok(Choice::settled(last))
            }
            _ => self.choose_best(attempts, &rivals),
        }
    }

    /// Returns `choice`, unless an upload that counted before the class got more time earns more.
    fn keep_better_earlier_choice(
        &self,
        attempts: &[Attempt],
        accepted: &[usize],
        choice: Choice,
    ) -> Result<Choice, Question> {
        let (Some(graded), None) = (choice.graded, choice.untested) else {
            return Ok(choice);
        };
        let mut rivals = vec![graded];
        for &index in accepted {
            if self.earlier_choices.contains(&attempts[index].upload_id) {
                rivals.push(self.find_original(attempts, index));
            }
        }
        rivals.sort();
        rivals.dedup();
        if rivals.len() == 1 {
            return Ok(choice);
        }
        self.choose_best(attempts, &rivals)
    }

    /// Chooses among `open` uploads that are all too late. The student earns nothing, but still
    /// gets feedback on the newest one.
    fn choose_for_feedback(
        &self,
        attempts: &[Attempt],
        open: &[usize],
    ) -> Result<Choice, Question> {
        let is_available = |&&index: &&usize| self.check_is_available(attempts, index).is_ok();
        let Some(&index) = open.iter().find(is_available).or(open.first()) else {
            return Ok(Choice::default());
        };
        self.check_is_available(attempts, index)?;
        Ok(Choice::settled(self.find_original(attempts, index)))
    }

    /// Returns the first upload of the newest solution among the `candidates`.
    fn find_latest(&self, attempts: &[Attempt], candidates: &[usize]) -> Result<usize, Question> {
        let newest = self.break_tie(attempts, &find_newest(attempts, candidates))?;
        Ok(self.find_original(attempts, newest))
    }

    /// Chooses the latest attempt, but asks for a rule if an earlier one earns more. Uploads that
    /// no run has ever seen cannot be compared, so they are left to the review of the grade.
    fn choose_latest_unless_worse(
        &self,
        attempts: &[Attempt],
        accepted: &[usize],
    ) -> Result<Choice, Question> {
        let latest = self.find_latest(attempts, accepted)?;
        let attempt = &attempts[latest];
        let mut choice = Choice::settled(latest);
        if accepted.len() == 1 || self.check_penalty_is_known(attempt).is_err() {
            return Ok(choice);
        }
        let comparison = self.compare(attempts);
        let Some(points) = comparison.points(latest) else {
            choice.untested = comparison.find_untested(&[latest]);
            return Ok(choice);
        };
        let mut rivals = accepted.to_vec();
        rivals.retain(|&index| {
            comparison.could_beat(index, points)
                && !attempt.has_same_code(&attempts[index], self.lab)
                && self.find_original(attempts, index) == index
        });
        if let Some((best, best_points)) = comparison.find_best(&rivals)
            && is_more(best_points, points)
        {
            let problem = format!("{} earns less than {}", attempt.file, attempts[best].file);
            return Err(Question::about_attempt_rule(problem));
        }
        choice.untested = comparison.find_untested(&rivals);
        Ok(choice)
    }

    /// Chooses the attempt with the most points. Only attempts that could win have to be tested.
    fn choose_best(&self, attempts: &[Attempt], accepted: &[usize]) -> Result<Choice, Question> {
        if let [only] = accepted[..] {
            self.check_is_available(attempts, only)?;
            return Ok(Choice::settled(only));
        }
        let comparison = self.compare(attempts);
        let mut rivals = accepted.to_vec();
        rivals.retain(|&index| self.find_original(attempts, index) == index);
        let best = comparison.find_best(&rivals);
        rivals.retain(|&i| best.is_none_or(|(_, points)| comparison.could_beat(i, points)));
        let best = best.map(|(index, _)| index);
        if let Some(untested) = comparison.find_untested(&rivals) {
            return Ok(Choice {
                graded: best.or(Some(untested)),
                untested: Some(untested),
                is_by_points: true,
            });
        }
        // If such an upload is not missing, the grader will report why it cannot be read.
        let is_unknown = |&i: &usize| *attempts[i].contents(self.lab) == Contents::Unknown;
        let index = match rivals.into_iter().find(is_unknown).or(best) {
            Some(index) => index,
            None => self.find_latest(attempts, accepted)?,
        };
        self.check_is_available(attempts, index)?;
        Ok(Choice {
            is_by_points: true,
            ..Choice::settled(index)
        })
    }

    /// Returns the version that Autolab's scores are about, if it is untested and does not count.
    /// Only its test results can show whether someone edited those scores.
    pub fn find_untested_autolab_version(&self, attempts: &[Attempt]) -> Option<usize> {
        let is_described =
            |one: &Attempt| *one.submission.system == lms::AUTOLAB && one.submission.time.is_some();
        let index = attempts.iter().position(is_described)?;
        let untested = self.compare(attempts).find_untested(&[index]);
        untested.filter(|_| attempts[index].decision != Decision::Counts)
    }

    fn compare<'s>(&'s self, attempts: &'s [Attempt]) -> Comparison<'s> {
        Comparison {
            attempts,
            points: self.points,
            policy: self.policy,
            lab: self.lab,
        }
    }

    /// Returns a question if the attempt at `index` is missing, unless the results folder has kept
    /// its solution, and it was chosen or another upload has replaced it.
    fn check_is_available(&self, attempts: &[Attempt], index: usize) -> Result<(), Question> {
        let attempt = &attempts[index];
        let Some(cause) = &attempt.submission.missing_because else {
            return Ok(());
        };
        let is_replacement =
            |other: &Attempt| !other.submission.is_missing() && other.is_newer_than(attempt);
        if !attempt.has_solution(self.lab) {
            return Err(Question::about_missing_upload(&attempt.file, cause));
        }
        if self.instructors_choice == Some(index) || attempts.iter().any(is_replacement) {
            return Ok(());
        }
        let problem = format!(
            "{} may count, but only a copy is left: {cause}",
            attempt.file
        );
        Err(Question::about_whether_to_grade(problem, &attempt.file))
    }

    /// Returns a question if the student or the instructor may not want `attempt` to be graded.
    fn check_was_meant_to_be_graded(&self, attempt: &Attempt) -> Result<(), Question> {
        let uncertainty = if let Some(line) = attempt.outdated_verdict_line {
            format!(
                "has changed since {} was written",
                describe_correction_line(line)
            )
        } else if attempt.is_unsubmitted {
            "is not submitted, according to Moodle's worksheet".to_string()
        } else {
            return Ok(());
        };
        let problem = format!("{} {uncertainty}", attempt.file);
        Err(Question::about_whether_to_grade(problem, &attempt.file))
    }

    /// Returns a question for the instructor if one of the attempts at the indexes `open` may have
    /// been made by someone other than this student.
    fn check_ownership(&self, attempts: &[Attempt], open: &[usize]) -> Result<(), Question> {
        let mut unassigned = Vec::new();
        for attempt in open.iter().map(|&index| &attempts[index]) {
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
                && !first.has_same_code(other, self.lab)
        };
        match unassigned.iter().find(is_by_another_person) {
            Some(other) => {
                let problem = format!("{} and {} are from two accounts", first.file, other.file);
                Err(Question::about_owner(problem, &first.file))
            }
            None => Ok(()),
        }
    }

    /// Checks the uploads that were ruled out when the instructor assigned another account to the
    /// student. Returns a question if one of them may have to be graded after all.
    ///
    /// That is the case if the upload arrived after the instructor's correction, or if the student
    /// has no other acceptable upload (`has_no_accepted_upload`).
    fn check_uploads_of_other_accounts(
        &self,
        attempts: &[Attempt],
        has_no_accepted_upload: bool,
    ) -> Result<(), Question> {
        let Some(correction) = self.account_override else {
            return Ok(());
        };
        let source = describe_correction_line(correction.line);
        for attempt in attempts {
            if attempt.decision != Decision::OtherAccountAssigned || self.is_too_late(attempt) {
                continue;
            }
            let is_new = is_new_since(attempts, attempt, correction.written_after_run, self.lab);
            let problem = if is_new {
                format!(
                    "{source} assigned another file, but {} is new",
                    attempt.file
                )
            } else if has_no_accepted_upload {
                format!(
                    "the file from {source} is too late, but {} may not be",
                    attempt.file
                )
            } else {
                continue;
            };
            return Err(Question::about_whether_to_grade(problem, &attempt.file));
        }
        Ok(())
    }

    /// Chooses one of the `tied` attempts, any of which could be the newest. Returns a question for
    /// the instructor if they could get different grades.
    fn break_tie(&self, attempts: &[Attempt], tied: &[usize]) -> Result<usize, Question> {
        for &index in tied {
            self.check_is_available(attempts, index)?;
        }
        let mut rivals = tied.to_vec();
        if rivals.len() > 1 {
            // An archive without a solution, such as one with logs, does not compete.
            rivals.retain(|&index| attempts[index].has_solution(self.lab));
        }
        let [first, ref others @ ..] = rivals[..] else {
            return Ok(tied[0]);
        };
        let attempt = &attempts[first];
        let differs = |other: &&Attempt| !attempt.has_same_code(other, self.lab);
        match others.iter().map(|&index| &attempts[index]).find(differs) {
            Some(other) => {
                let problem = format!("either {} or {} may be newer", attempt.file, other.file);
                Err(Question::about_whether_to_grade(problem, &attempt.file))
            }
            None => Ok(first),
        }
    }
}

fn check_author_is_known(attempt: &Attempt) -> Result<(), Question> {
    if attempt.claim.is_certain {
        return Ok(());
    }
    let problem = format!(
        "{} may be by {}",
        attempt.file, attempt.possible_author_names
    );
    Err(Question::about_owner(problem, &attempt.file))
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
