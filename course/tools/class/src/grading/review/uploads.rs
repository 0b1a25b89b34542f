//! Compares a grade with what the student's other uploads earn or could earn.

use super::{GradeReview, Obstacle};
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::records::StudentRecord;
use crate::ledger::view::abbreviate_names;
use crate::model::lateness::Lateness;
use crate::model::submission::Contents;

impl GradeReview<'_> {
    /// Checks that no upload which may count earns more than the graded one.
    pub(super) fn check_other_uploads(&self) -> Result<(), Obstacle> {
        let mut best = None;
        let mut best_points = self.unadjusted_points();
        for other in self.list_rivals() {
            if !self.could_beat(other, best_points) || !other.has_solution() {
                continue;
            }
            let Some(test_points) = self.find_test_points(other) else {
                return Err(Obstacle::Untested(Box::new(other.clone())));
            };
            let points = self.after_penalty(test_points, other);
            if is_more(points, best_points) {
                best = Some(other);
                best_points = points;
            }
        }
        let Some(best) = best else {
            return Ok(());
        };
        let as_graded = match self.record.graded_attempt() {
            Some(graded) => Reading::choosing(graded),
            None => self.confirming("it does not count"),
        };
        let mut advice = None;
        let fact = match best.decision {
            Decision::OtherBranch => "a commit on a branch that was never merged earns more",
            Decision::StaffCommit => "a commit that seems to be the staff's earns more",
            Decision::Superseded if self.record.rule.is_none() => {
                advice =
                    Some("To decide for the whole class, pass --attempt latest, on-time or best.");
                "the newest upload earns less than an earlier one"
            }
            _ if self.tests.is_broken => {
                "the upload that would count does not build, and another earns more"
            }
            _ => "another upload earns more than the one that would count",
        };
        let mut doubt = Doubt::new(fact.to_string(), [as_graded, Reading::choosing(best)]);
        doubt.advice = advice;
        Err(doubt.into())
    }

    /// Returns the other uploads that could earn more, and that no rule or correction excludes.
    pub(super) fn list_eligible_attempts(&self) -> Vec<&Attempt> {
        let mut attempts = Vec::from_iter(&self.record.attempts);
        attempts.retain(|other| {
            !is_withdrawn(other) && self.could_beat(other, self.unadjusted_points())
        });
        if let Some(graded) = self.record.graded_attempt() {
            attempts.retain(|other| {
                other.upload_id != graded.upload_id && !self.is_ruled_out(other, graded)
            });
        }
        attempts
    }

    /// Returns the eligible uploads, without those that repeat another's solution. The ledger has
    /// already decided how late such a solution is.
    fn list_rivals(&self) -> Vec<&Attempt> {
        let mut rivals = self.list_eligible_attempts();
        if let Some(graded) = self.record.graded_attempt() {
            rivals.retain(|other| {
                !other.has_same_code(graded) && self.find_original(other).is_none()
            });
        }
        rivals
    }

    pub(super) fn could_beat(&self, attempt: &Attempt, points: f64) -> bool {
        is_more(self.after_penalty(self.max_points(), attempt), points)
    }

    /// Returns a note about code that could earn more, but that the grader cannot use.
    pub(super) fn find_unused_code(&self, graded: &Attempt) -> Option<String> {
        let mut attempts = self.list_rivals();
        if self.could_beat(graded, self.unadjusted_points()) {
            attempts.push(graded);
        }
        let mut names = Vec::new();
        for attempt in attempts {
            // A complete copy is tested or asked about.
            let is_in_copy = |name: &String| {
                let mut copies = attempt.copies().iter();
                copies.any(|copy| copy.file_names.contains(name))
            };
            let unused = attempt.unused_code().iter();
            names.extend(unused.filter(|name| !is_in_copy(name)).cloned());
        }
        (!names.is_empty() && graded.has_solution())
            .then(|| format!("some code was not tested ({})", abbreviate_names(&names)))
    }

    /// Returns a note about a missing upload that could earn more.
    pub(super) fn find_missing_upload(&self) -> Option<String> {
        let is_unknown = |other: &&Attempt| *other.contents() == Contents::Unknown;
        let missing = self.list_rivals().into_iter().find(is_unknown)?;
        Some(format!("{} is missing, and could earn more", missing.file))
    }

    /// Returns the other students who share the graded upload or a group with this one.
    fn list_partners(&self) -> Vec<&StudentRecord> {
        let group = match self.given.grade_book.map(|book| book.roster) {
            // Moodle shares a group's uploads by itself, and its default group is not a team.
            Some(roster) if roster.layout.moodle_max_grade_column.is_none() => {
                roster.find_group(&roster.students[self.record.student].group)
            }
            _ => Vec::new(),
        };
        let graded_id = self.record.graded_attempt().map(|one| one.upload_id);
        let is_partner = |other: &&StudentRecord| {
            let shares_upload = other
                .attempts
                .iter()
                .any(|one| Some(one.upload_id) == graded_id);
            other.student != self.record.student
                && other.doubt.is_none()
                && other.excused_by.is_none()
                && (shares_upload || group.contains(&other.student))
        };
        self.ledger.records.iter().filter(is_partner).collect()
    }

    /// Checks that no partner earns more, apart from adjustments.
    pub(super) fn check_partners(&self) -> Result<(), Doubt> {
        let graded = self.record.graded_attempt();
        for partner in self.list_partners() {
            let Some(other) = partner.graded_attempt() else {
                continue;
            };
            let test_points = self.find_test_points(other).unwrap_or_default();
            if !is_more(
                self.after_penalty(test_points, other),
                self.unadjusted_points(),
            ) {
                continue;
            }
            let name = &partner.name;
            if let Some(graded) = graded.filter(|one| one.upload_id == other.upload_id) {
                if let own @ Lateness::Days(own_days) = graded.lateness()
                    && let theirs @ Lateness::Days(their_days) = other.lateness()
                    && own_days > their_days
                {
                    let fact = format!(
                        "the team's upload is {own} for this student, but {theirs} for {name}"
                    );
                    let days =
                        own_days - their_days + graded.extension_days.max(graded.granted_days);
                    let readings = [
                        self.reading("the extra time is for the whole team")
                            .with_cell("extension", days),
                        self.confirming("this student does not get the extra time"),
                    ];
                    return Err(Doubt::new(fact, readings));
                }
            } else if graded.and_then(choice_line).is_none() {
                let mut owners = other.possible_author_names.clone();
                if !owners.contains(&self.record.name) {
                    owners.push(self.record.name.clone());
                }
                let fact = format!("partner {name} earns more, with {}", other.file);
                let readings = [
                    Reading::assigning(&other.file, &owners).with_cell("counts", "yes"),
                    self.confirming("it does not count for this student"),
                ];
                return Err(Doubt::new(fact, readings));
            }
        }
        Ok(())
    }

    pub(super) fn find_test_points(&self, attempt: &Attempt) -> Option<f64> {
        let results = self.stored.read(attempt.solution()?)?;
        Some(results.scores?.total_points())
    }

    fn is_ruled_out(&self, other: &Attempt, graded: &Attempt) -> bool {
        match (choice_line(graded), choice_line(other)) {
            (None, None) => self.is_ruled_out_by_rule(other, graded),
            (graded_line, other_line) => graded_line > other_line,
        }
    }

    /// Returns the upload whose lateness `attempt` inherits because it has the same solution. That
    /// is the first one, unless the instructor set the days late of another.
    fn find_original(&self, attempt: &Attempt) -> Option<&Attempt> {
        let line = |one: &Attempt| one.corrected_days_late.as_ref().map(|days| days.line);
        self.record.attempts.iter().rfind(|one| {
            let takes_precedence = match (line(one), line(attempt)) {
                (None, None) => attempt.is_newer_than(one),
                (theirs, own) => theirs > own,
            };
            takes_precedence && !is_withdrawn(one) && one.has_same_code(attempt)
        })
    }

    /// Returns whether `--attempt` keeps `other` from counting, even if it earns more than
    /// `graded`.
    ///
    /// Suppose that a student uploads 9 points' worth on time, and 5 points' worth a day late.
    /// `latest` rules the first upload out, because the second replaces it. `on-time` rules the
    /// second out, because the first is the last real attempt in time. `best` rules out neither.
    fn is_ruled_out_by_rule(&self, other: &Attempt, graded: &Attempt) -> bool {
        let mut attempts = self.record.attempts.iter();
        let was_set_aside = matches!(
            other.decision,
            Decision::OtherBranch | Decision::StaffCommit
        );
        match self.record.rule {
            None | Some(AttemptRule::Best) => false,
            Some(AttemptRule::Latest) => attempts.any(|newer| self.replaces(newer, other)),
            Some(AttemptRule::OnTime) if was_set_aside && !other.is_late() => {
                attempts.any(|newer| !newer.is_late() && self.replaces(newer, other))
            }
            Some(AttemptRule::OnTime) => self.is_last_real_attempt_in_time(graded),
        }
    }

    fn is_last_real_attempt_in_time(&self, graded: &Attempt) -> bool {
        let is_later_solution_in_time = |newer: &Attempt| {
            !newer.is_late()
                && self.replaces(newer, graded)
                && !newer.has_same_code(graded)
                && !self.find_original(newer).is_some_and(Attempt::is_late)
        };
        !graded.is_late()
            && self.tests.passes_first_test
            && !self.record.attempts.iter().any(is_later_solution_in_time)
    }

    /// Returns whether the student meant `newer` to take the place of `older`.
    fn replaces(&self, newer: &Attempt, older: &Attempt) -> bool {
        let is_accepted = !is_withdrawn(newer)
            && newer.decision != Decision::StaffCommit
            && !self.policy.is_too_late(newer.lateness());
        newer.is_newer_than(older)
            && is_accepted
            && self.may_have_code(newer)
            && !self.only_repeats_code_before_branch(newer, older)
    }

    fn may_have_code(&self, attempt: &Attempt) -> bool {
        !attempt.contents().is_rejected() || !attempt.unused_code().is_empty()
    }

    /// Returns whether `older` is on another branch, and `newer` has a solution from before it.
    fn only_repeats_code_before_branch(&self, newer: &Attempt, older: &Attempt) -> bool {
        let is_original = |one: &Attempt| older.is_newer_than(one) && one.has_same_code(newer);
        older.decision == Decision::OtherBranch && self.record.attempts.iter().any(is_original)
    }
}

/// Returns the line of `corrections.csv` that chooses `attempt` for grading, if any.
fn choice_line(attempt: &Attempt) -> Option<usize> {
    let verdict = attempt
        .verdict
        .as_ref()
        .filter(|one| one.counts && !one.is_implied)?;
    Some(verdict.line)
}

/// Returns whether the instructor or the student said that `attempt` must not be graded.
pub(super) fn is_withdrawn(attempt: &Attempt) -> bool {
    attempt.verdict.as_ref().is_some_and(|one| !one.counts) || attempt.submission.is_inactive
}
