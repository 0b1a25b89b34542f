//! Chooses which of a student's uploads is graded. No other code makes that choice.

use crate::ledger::attempt::{Attempt, Decision, find_newest, indexes_where};
use crate::ledger::corrections::describe_correction_line;
use crate::ledger::question::Question;
use crate::model::lateness::{Lateness, LatenessFinding};
use crate::model::lms;
use grade::lab::Lab;

/// Chooses which of one student's uploads is graded.
pub struct UploadChooser<'a> {
    pub student: &'a str,
    pub lab: Lab,
    /// Whether late uploads lose points (`--late-rule`).
    pub has_late_penalty: bool,
    /// The index of the attempt that the instructor chose to grade, if any.
    pub instructors_choice: Option<usize>,
    pub account_override: Option<AccountOverride>,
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
    /// Records a decision for each attempt, and returns the index of the attempt to test. That
    /// attempt is the instructor's choice, or else the newest one that is not too late.
    ///
    /// # Errors
    ///
    /// Returns a question for the instructor if it is unclear which attempt to grade, and the
    /// answer could change the grade.
    pub fn choose(&self, attempts: &mut [Attempt]) -> Result<Option<usize>, Question> {
        let (counted, others) = match self.instructors_choice {
            Some(index) => {
                self.check_instructors_choice(attempts, index)?;
                (Some(index), Decision::NotChosen)
            }
            None => (self.find_newest_accepted(attempts)?, Decision::Superseded),
        };
        for (index, attempt) in attempts.iter_mut().enumerate() {
            if attempt.is_undecided() {
                attempt.decision = if self.is_too_late(attempt) {
                    Decision::TooLate
                } else if Some(index) == counted {
                    Decision::Counts
                } else {
                    others
                };
            }
        }
        Ok(counted)
    }

    /// Returns a question for the instructor if late penalties apply and it is not known how many
    /// days late `attempt` is.
    pub fn check_lateness_is_known(&self, attempt: &Attempt) -> Result<(), Question> {
        let LatenessFinding { lateness, source } = &attempt.late_finding;
        if !self.has_late_penalty || matches!(lateness, Lateness::Days(_)) {
            return Ok(());
        }
        let problem = format!("the submission is {lateness} ({source})");
        Err(if attempt.needs_extension_in_days {
            Question::about_student(problem, self.student, "a number of days", "extension")
        } else {
            Question::about_file(problem, &attempt.file, "a number", "days late")
        })
    }

    /// Returns whether the late policy is in use and does not accept `attempt`.
    fn is_too_late(&self, attempt: &Attempt) -> bool {
        self.has_late_penalty && attempt.late_finding.lateness.is_too_late()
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
        let is_rival = |other: &&Attempt| {
            let is_available =
                other.is_undecided() || other.decision == Decision::OtherAccountAssigned;
            other.upload_id != chosen.upload_id && is_available && !self.is_too_late(other)
        };
        let is_new = |other: &&Attempt| {
            let is_assigned_later = other.assigned_on_line > Some(verdict.line)
                && other.submission.account != chosen.submission.account;
            is_assigned_later
                || other.submission.identity.first_run > verdict.file.written_after_run
        };
        let mut rivals = attempts.iter().filter(is_rival);
        if let Some(new) = rivals.clone().find(is_new) {
            let problem = format!("{line} chose {}, but {} is new", chosen.file, new.file);
            return Err(Question::about_whether_to_grade(problem, &new.file));
        }
        check_not_missing(chosen)?;
        check_author_is_known(chosen)?;
        if self.is_too_late(chosen) && rivals.next().is_some() {
            let lateness = chosen.late_finding.lateness;
            let problem = format!("{line} chose {}, which is {lateness}", chosen.file);
            let question = Question::about_file(problem, &chosen.file, "no", "counts");
            return Err(question.with_alternative("give the student an extension"));
        }
        Ok(())
    }

    fn find_newest_accepted(&self, attempts: &mut [Attempt]) -> Result<Option<usize>, Question> {
        let open = indexes_where(attempts, Attempt::is_undecided);
        self.check_ownership(attempts, &open)?;
        let accepted = indexes_where(attempts, |one| one.is_undecided() && !self.is_too_late(one));
        self.check_uploads_of_other_accounts(attempts, accepted.is_empty())?;
        if accepted.is_empty() {
            // The student earns nothing, but still gets feedback on the newest submission.
            let present = open.iter().find(|&&i| !attempts[i].submission.is_missing());
            return match (present, open.first()) {
                (None, Some(&index)) => check_not_missing(&attempts[index]).map(|()| None),
                _ => Ok(present.copied()),
            };
        }

        let newest = self.break_tie(attempts, &find_newest(attempts, &accepted))?;
        let index = self.skip_unchanged_commits(attempts, newest, accepted.clone());
        let attempt = &attempts[index];
        let mut earlier = accepted.iter().map(|&other| &attempts[other]);
        let uncertainty = if let Some(line) = attempt.outdated_verdict_line {
            format!(
                "has changed since {} was written",
                describe_correction_line(line)
            )
        } else if attempt.is_draft {
            "is a draft that was not submitted in Moodle".to_string()
        } else if let Some(commit) = &attempt.submission.commit
            && attempt.may_be_staff_commit
            && self.has_late_penalty
            && attempt.late_finding.lateness.is_late()
            && accepted.len() > 1
        {
            format!(
                "is late, but {} also commits to other clones",
                commit.author
            )
        } else if earlier.any(|other| self.may_be_extra_file_of(attempt, other)) {
            "has no solution, but may have come with another file that does".to_string()
        } else {
            return Ok(Some(index));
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
            other.claim.account != first.claim.account && !first.has_same_code(other, self.lab)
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
            let problem = if attempt.submission.identity.first_run > correction.written_after_run {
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
            check_not_missing(&attempts[index])?;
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
        let differs = |other: &&Attempt| {
            let has_other_penalty = self.has_late_penalty
                && other.late_finding.lateness != attempt.late_finding.lateness;
            has_other_penalty || !attempt.has_same_code(other, self.lab)
        };
        match others.iter().map(|&index| &attempts[index]).find(differs) {
            Some(other) => {
                let problem = format!("either {} or {} may be newer", attempt.file, other.file);
                Err(Question::about_whether_to_grade(problem, &attempt.file))
            }
            None => Ok(first),
        }
    }

    /// Keeps a solution from counting as late just because the student later committed to an
    /// ungraded file.
    ///
    /// Starting at `index`, this steps back from each late commit to the preceding one among
    /// `earlier`, as long as their solutions are the same. It returns the index at which it stops.
    fn skip_unchanged_commits(
        &self,
        attempts: &mut [Attempt],
        mut index: usize,
        mut earlier: Vec<usize>,
    ) -> usize {
        loop {
            let attempt = &attempts[index];
            let is_late_commit = attempt.submission.commit.is_some()
                && attempt.late_finding.lateness.is_late()
                && attempt.corrected_days_late.is_none();
            if !is_late_commit {
                return index;
            }
            earlier.retain(|&other| attempt.is_newer_than(&attempts[other]));
            let is_same = |&other: &usize| {
                attempt
                    .submission
                    .has_same_repository(&attempts[other].submission)
                    && attempt.has_same_code(&attempts[other], self.lab)
            };
            let Some(previous) = find_newest(attempts, &earlier).into_iter().find(is_same) else {
                return index;
            };
            attempts[index].decision = Decision::LateCommitWithSameSolution;
            index = previous;
        }
    }

    /// Returns whether `attempt` may be just an extra file that was uploaded together with `other`.
    /// Canvas's export does not show which files were uploaded together.
    fn may_be_extra_file_of(&self, attempt: &Attempt, other: &Attempt) -> bool {
        let is_from_canvas = |one: &Attempt| *one.submission.system == lms::CANVAS;
        attempt.upload_id != other.upload_id
            && is_from_canvas(attempt)
            && is_from_canvas(other)
            && attempt.submission.is_marked_late() == other.submission.is_marked_late()
            && !attempt.has_solution(self.lab)
            && other.has_solution(self.lab)
    }
}

fn check_not_missing(attempt: &Attempt) -> Result<(), Question> {
    match &attempt.submission.missing_because {
        Some(cause) => Err(Question::about_missing_upload(&attempt.file, cause)),
        None => Ok(()),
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
