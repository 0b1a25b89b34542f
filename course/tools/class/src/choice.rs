//! Chooses the upload that counts. No other code makes that choice.

use crate::attempt::{Attempt, Decision, find_newest, indexes_where};
use crate::corrections::describe_line;
use crate::lateness::{LateFinding, Lateness};
use crate::lms;
use crate::question::Question;
use grade::lab::Lab;

/// Chooses among one student's uploads.
pub struct UploadChooser<'a> {
    pub student: &'a str,
    pub lab: Lab,
    /// Whether lateness affects the student's grade.
    pub has_penalty: bool,
    /// The index of the attempt that the instructor chose.
    pub chosen: Option<usize>,
    pub overriding_line: Option<OverridingLine>,
}

/// A correction line that assigns an account to the student, and thereby rules out the student's
/// uploads from other accounts.
#[derive(Clone, Copy)]
pub struct OverridingLine {
    pub number: usize,
    /// The last run whose uploads the instructor had seen when writing the line.
    pub known_run: u32,
}

impl UploadChooser<'_> {
    /// Records a decision for each attempt, and returns the index of the attempt to test. That
    /// attempt is the instructor's choice, or else the newest one that the late policy accepts.
    ///
    /// # Errors
    /// Returns a question if the facts do not settle a choice that could change the grade.
    pub fn choose(&self, attempts: &mut [Attempt]) -> Result<Option<usize>, Question> {
        let (counted, others) = match self.chosen {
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

    /// Fails if the penalty for the attempt that counts is unknown.
    pub fn check_lateness(&self, attempt: &Attempt) -> Result<(), Question> {
        let LateFinding { lateness, source } = &attempt.late;
        if !self.has_penalty || matches!(lateness, Lateness::Days(_)) {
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
        self.has_penalty && attempt.late.lateness.is_too_late()
    }

    /// Fails if another upload has appeared since the instructor chose, or if the chosen one is
    /// missing or may be another student's. Also fails if it is too late while another one is not.
    fn check_instructors_choice(&self, attempts: &[Attempt], index: usize) -> Result<(), Question> {
        let chosen = &attempts[index];
        let Some(verdict) = &chosen.verdict else {
            return Ok(());
        };
        let line = describe_line(verdict.line);
        let is_rival = |other: &&Attempt| {
            let is_available = other.is_undecided() || other.decision == Decision::Overridden;
            other.id != chosen.id && is_available && !self.is_too_late(other)
        };
        let is_new = |other: &&Attempt| {
            let is_assigned_later = other.assigned_on_line > Some(verdict.line)
                && other.submission.account != chosen.submission.account;
            is_assigned_later || other.submission.identity.first_run > verdict.file.known_run
        };
        let mut rivals = attempts.iter().filter(is_rival);
        if let Some(new) = rivals.clone().find(is_new) {
            let problem = format!("{line} chose {}, but {} is new", chosen.file, new.file);
            return Err(Question::about_choice(problem, &new.file));
        }
        check_not_missing(chosen)?;
        check_author_is_known(chosen)?;
        if self.is_too_late(chosen) && rivals.next().is_some() {
            let lateness = chosen.late.lateness;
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
        self.check_overridden(attempts, accepted.is_empty())?;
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
            format!("has changed since {} was written", describe_line(line))
        } else if attempt.is_draft {
            "is a draft that was not submitted in Moodle".to_string()
        } else if let Some(commit) = &attempt.submission.commit
            && attempt.may_be_by_staff
            && self.has_penalty
            && attempt.late.lateness.is_late()
            && accepted.len() > 1
        {
            format!(
                "is late, but {} also commits to other clones",
                commit.author
            )
        } else if earlier.any(|other| self.may_be_attachment(attempt, other)) {
            "has no solution, but may have come with another file that does".to_string()
        } else {
            return Ok(Some(index));
        };
        let problem = format!("{} {uncertainty}", attempt.file);
        Err(Question::about_choice(problem, &attempt.file))
    }

    /// Fails if any of the `open` attempts may be by another person.
    fn check_ownership(&self, attempts: &[Attempt], open: &[usize]) -> Result<(), Question> {
        let mut unassigned = Vec::new();
        for attempt in open.iter().map(|&index| &attempts[index]) {
            check_author_is_known(attempt)?;
            if !attempt.is_assigned() && !attempt.submission.is_missing() {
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

    /// Fails if an overridden upload may have to count after all. That is the case if it arrived
    /// after the overriding line was written, or if `is_needed` says that no other upload is
    /// accepted.
    fn check_overridden(&self, attempts: &[Attempt], is_needed: bool) -> Result<(), Question> {
        let Some(line) = self.overriding_line else {
            return Ok(());
        };
        let source = describe_line(line.number);
        for attempt in attempts {
            if attempt.decision != Decision::Overridden || self.is_too_late(attempt) {
                continue;
            }
            let problem = if attempt.submission.identity.first_run > line.known_run {
                format!(
                    "{source} assigned another file, but {} is new",
                    attempt.file
                )
            } else if is_needed {
                format!(
                    "the file from {source} is too late, but {} may not be",
                    attempt.file
                )
            } else {
                continue;
            };
            return Err(Question::about_choice(problem, &attempt.file));
        }
        Ok(())
    }

    /// Chooses among attempts whose order is unknown. Fails if they could get different grades.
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
            let has_other_penalty =
                self.has_penalty && other.late.lateness != attempt.late.lateness;
            has_other_penalty || !attempt.has_same_code(other, self.lab)
        };
        match others.iter().map(|&index| &attempts[index]).find(differs) {
            Some(other) => {
                let problem = format!("either {} or {} may be newer", attempt.file, other.file);
                Err(Question::about_choice(problem, &attempt.file))
            }
            None => Ok(first),
        }
    }

    /// If the attempt at `index` is a late commit, returns the index of an `earlier` commit with
    /// the same solution, going back until one is on time or the solution differs. Otherwise
    /// returns `index`. This keeps a commit to an ungraded source file from making the solution
    /// late.
    fn skip_unchanged_commits(
        &self,
        attempts: &mut [Attempt],
        mut index: usize,
        mut earlier: Vec<usize>,
    ) -> usize {
        loop {
            let attempt = &attempts[index];
            let is_late_commit = attempt.submission.commit.is_some()
                && attempt.late.lateness.is_late()
                && attempt.days_late.is_none();
            if !is_late_commit {
                return index;
            }
            earlier.retain(|&other| attempt.is_newer_than(&attempts[other]));
            let is_same = |&other: &usize| {
                attempt
                    .submission
                    .has_same_clone(&attempts[other].submission)
                    && attempt.has_same_code(&attempts[other], self.lab)
            };
            let Some(previous) = find_newest(attempts, &earlier).into_iter().find(is_same) else {
                return index;
            };
            attempts[index].decision = Decision::Unchanged;
            index = previous;
        }
    }

    /// Returns whether `attempt` may be just an extra file that was uploaded together with `other`.
    /// Canvas's export does not show which files were uploaded together.
    fn may_be_attachment(&self, attempt: &Attempt, other: &Attempt) -> bool {
        let is_from_canvas = |one: &Attempt| *one.submission.system == lms::CANVAS;
        attempt.id != other.id
            && is_from_canvas(attempt)
            && is_from_canvas(other)
            && attempt.submission.is_marked_late() == other.submission.is_marked_late()
            && !attempt.has_solution(self.lab)
            && other.has_solution(self.lab)
    }
}

fn check_not_missing(attempt: &Attempt) -> Result<(), Question> {
    match &attempt.submission.missing_because {
        Some(cause) => Err(Question::about_missing(&attempt.file, cause)),
        None => Ok(()),
    }
}

fn check_author_is_known(attempt: &Attempt) -> Result<(), Question> {
    if attempt.claim.is_certain {
        return Ok(());
    }
    let problem = format!("{} may be by {}", attempt.file, attempt.possible_authors);
    Err(Question::about_owner(problem, &attempt.file))
}
