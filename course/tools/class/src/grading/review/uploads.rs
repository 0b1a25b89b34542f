//! Compares a grade with what the student's other uploads earn or could earn.

use super::Case;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::records::Ledger;
use crate::ledger::view::abbreviate_names;
use crate::model::lateness::Lateness;
use crate::model::lms;
use crate::model::submission::{Contents, UNCOMMITTED_VERSION, file_name};
use std::collections::BTreeMap;

impl Case<'_> {
    /// Finds the uploads that earn more than the graded one or could, and code that was not tested.
    /// It names only the newest upload of each kind, because a repository can have very many.
    pub(super) fn find_better_uploads(&self) -> Vec<String> {
        let Some(graded) = self.record.graded_attempt() else {
            return Vec::new();
        };
        let earned = self.unadjusted_points();
        let mut phrases = BTreeMap::new();
        for other in &self.record.attempts {
            let is_graded = other.upload_id == graded.upload_id;
            if !is_more(self.after_penalty(self.max_points(), other), earned)
                || !is_graded && self.is_ruled_out(other, graded)
            {
                continue;
            }
            if let Some(phrase) = self.find_unused_code(other, graded) {
                phrases.insert(phrase.clone(), phrase);
            }
            if is_graded || *other.contents(self.lab) == Contents::NoSolution {
                continue;
            }
            let exported = self.estimate_from_export(other, graded);
            let (verb, test_points) = match (self.find_test_points(other), exported) {
                (Some(points), _) => ("earns", points),
                (None, Some(points)) => ("could earn", points),
                _ if other.submission.is_missing() => {
                    ("is missing, and could earn", self.max_points())
                }
                _ => ("could earn", self.max_points()),
            };
            let kind = match other.decision {
                Decision::OtherBranch => format!("on another branch {verb}"),
                _ => verb.to_string(),
            };
            let points = self.after_penalty(test_points, other);
            if is_more(points, earned) {
                let phrase = format!("{} {kind} {points}", other.file);
                phrases.entry(kind).or_insert(phrase);
            }
        }
        phrases.into_values().collect()
    }

    fn find_unused_code(&self, attempt: &Attempt, graded: &Attempt) -> Option<String> {
        // A commit has most of the files of those before it.
        let is_old_commit = attempt.submission.commit.is_some() && graded.is_newer_than(attempt);
        if is_old_commit || !graded.has_solution(self.lab) {
            return None;
        }
        let names = attempt.unused_code(self.lab);
        (!names.is_empty())
            .then(|| format!("some code was not tested ({})", abbreviate_names(names)))
    }

    /// Finds a sign that the graded upload is not what the student submitted, or not as late.
    pub(super) fn find_unintended_upload(&self) -> Option<String> {
        let graded = self
            .record
            .graded_attempt()
            .filter(|one| choice_line(one).is_none())?;
        let mut attempts = self.record.attempts.iter();
        let has_alternative = attempts.clone().filter(|one| !is_withdrawn(one)).count() > 1;
        let is_discarded_copy = |other: &&Attempt| {
            other.decision == Decision::Discarded && other.has_same_code(graded, self.lab)
        };
        let is_late = graded.late_finding.lateness.is_late() && has_alternative;
        let sign = match &graded.submission.commit {
            _ if graded.submission.version.as_deref() == Some(UNCOMMITTED_VERSION) => {
                "has changes that were not committed".to_string()
            }
            Some(commit) if is_late && graded.may_be_staff_commit => {
                format!(
                    "is late, and {} also commits to other clones",
                    commit.author
                )
            }
            Some(commit) if is_late && commit.is_merge && self.reviewer.policy.has_late_penalty => {
                "is a late merge, whose changes may have been on time".to_string()
            }
            _ => {
                let copy = attempts
                    .find(is_discarded_copy)
                    .filter(|_| has_alternative)?;
                format!("has the same solution as the discarded {}", copy.file)
            }
        };
        Some(format!("{} {sign}", graded.file))
    }

    /// Finds a time in the roster that is later than that of every upload.
    pub(super) fn find_upload_only_in_roster(&self) -> Option<String> {
        let stated = self.stated_lateness()?.time?;
        let mut attempts = self.record.attempts.iter();
        let is_earlier = |attempt: &Attempt| {
            let time = attempt.submission.timestamp();
            time.is_some_and(|time| time.as_second() < stated.as_second())
        };
        attempts
            .all(is_earlier)
            .then(|| format!("the roster shows an upload of {stated}, which the download lacks"))
    }

    /// Finds a student who shares an upload or a group with this one, but is graded differently.
    pub(super) fn compare_with_partners(&self, ledger: &Ledger) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let group = self.group();
        for (student, partner) in ledger.records.iter().enumerate() {
            let mut attempts = partner.attempts.iter();
            let is_partner = student != self.student
                && (group.contains(&student)
                    || attempts.any(|one| one.upload_id == graded.upload_id));
            let Some(other) = partner.graded_attempt().filter(|_| is_partner) else {
                continue;
            };
            if let Some(adjustment) = &partner.corrections.adjustment
                && self.record.corrections.adjustment.is_none()
                && adjustment.value != 0.0
            {
                return Some(format!("only partner {} has an adjustment", partner.name));
            }
            if other.upload_id != graded.upload_id && choice_line(graded).is_some() {
                continue;
            }
            let test_points = self.find_test_points(other).unwrap_or_default();
            let points = self.after_penalty(test_points, other);
            if partner.excused_by.is_none() && is_more(points, self.unadjusted_points()) {
                return Some(format!(
                    "partner {} gets {points} for {}",
                    partner.name, other.file
                ));
            }
        }
        None
    }

    fn find_test_points(&self, attempt: &Attempt) -> Option<f64> {
        let results = self.reviewer.stored.read(attempt.solution(self.lab)?)?;
        Some(results.scores?.total_points())
    }

    /// Finds a sign of a missing upload that could count. Canvas exports only a student's last
    /// upload, which leaves a gap in the copy numbers, and a shallow clone lacks the first commits.
    pub(super) fn find_gap_in_uploads(&self) -> Option<String> {
        let graded = self.record.graded_attempt()?;
        let attempts = &self.record.attempts;
        let earned = self.unadjusted_points();
        let max_points = self.max_points();
        for next in attempts.iter().filter(|_| self.could_earn_more(graded)) {
            let number = canvas_copy_number(next).unwrap_or(0);
            let sign = match &next.submission.commit {
                Some(commit) if commit.is_shallow_boundary => "the shallow history of".to_string(),
                _ if number > 0 => format!("the -{number} in"),
                _ => continue,
            };
            // The missing upload is at least as late as the ones before it.
            let rules_out_gap = |older: &Attempt| {
                next.is_newer_than(older)
                    && (number > 0 && canvas_copy_number(older) == Some(number - 1)
                        || !is_more(self.after_penalty(max_points, older), earned))
            };
            let lateness = next.late_finding.lateness;
            let could_count = match self.record.rule {
                None | Some(AttemptRule::Best) => true,
                Some(AttemptRule::OnTime) => {
                    lateness.is_late() || !self.tests.passes_first_test && !self.tests.is_broken
                }
                Some(AttemptRule::Latest) => {
                    !graded.is_newer_than(next)
                        && (self.reviewer.policy.is_too_late(lateness)
                            || !next.has_solution(self.lab))
                }
            };
            if could_count && !attempts.iter().any(rules_out_gap) {
                let file = &next.file;
                return Some(format!(
                    "{sign} {file} suggests an earlier upload, which is missing"
                ));
            }
        }
        None
    }

    /// Returns whether an upload that the student lacks could replace `graded` and earn more.
    fn could_earn_more(&self, graded: &Attempt) -> bool {
        choice_line(graded).is_none() && is_more(self.max_points(), self.unadjusted_points())
    }

    fn is_ruled_out(&self, other: &Attempt, graded: &Attempt) -> bool {
        if is_withdrawn(other) || self.is_later_copy(other) {
            return true;
        }
        let is_less_late = self.after_penalty(1.0, other) > self.after_penalty(1.0, graded);
        let has_known_days = matches!(other.late_finding.lateness, Lateness::Days(_));
        if is_less_late
            && other.has_same_code(graded, self.lab)
            && (has_known_days || choice_line(graded).is_none())
        {
            return false;
        }
        let is_lost = other.submission.is_missing()
            && other.submission.identity.fingerprint.is_some()
            && *other.contents(self.lab) == Contents::Unknown;
        match (choice_line(graded), choice_line(other)) {
            (None, None) => !(is_less_late && is_lost) && self.is_ruled_out_by_rule(other, graded),
            (graded_line, other_line) => graded_line > other_line,
        }
    }

    /// Returns whether the days late of `attempt` are unknown, but it repeats an earlier upload.
    fn is_later_copy(&self, attempt: &Attempt) -> bool {
        let is_original = |one: &Attempt| {
            attempt.is_newer_than(one) && !is_withdrawn(one) && one.has_same_code(attempt, self.lab)
        };
        self.reviewer.policy.has_late_penalty
            && !matches!(attempt.late_finding.lateness, Lateness::Days(_))
            && self.record.attempts.iter().any(is_original)
    }

    fn is_ruled_out_by_rule(&self, other: &Attempt, graded: &Attempt) -> bool {
        let lab = self.lab;
        let policy = self.reviewer.policy;
        let is_late = |attempt: &Attempt| attempt.late_finding.lateness.is_late();
        // A commit that leaves the solution as it was does not replace the work on another branch.
        let is_repeat = |newer: &Attempt, older: &Attempt| {
            let is_original =
                |one: &Attempt| older.is_newer_than(one) && one.has_same_code(newer, lab);
            older.decision == Decision::OtherBranch && self.record.attempts.iter().any(is_original)
        };
        let replaces = |newer: &Attempt, older: &Attempt| {
            newer.is_newer_than(older)
                && !is_withdrawn(newer)
                && !policy.is_too_late(newer.late_finding.lateness)
                && (*newer.contents(lab) != Contents::NoSolution
                    || !newer.unused_code(lab).is_empty())
                && !is_repeat(newer, older)
        };
        let mut attempts = self.record.attempts.iter();
        match self.record.rule {
            None | Some(AttemptRule::Best) => false,
            Some(AttemptRule::OnTime)
                if other.decision == Decision::OtherBranch && !is_late(other) =>
            {
                attempts.any(|newer| !is_late(newer) && replaces(newer, other))
            }
            Some(AttemptRule::Latest) => attempts.any(|newer| replaces(newer, other)),
            Some(AttemptRule::OnTime) => {
                let is_later_on_time = |newer: &Attempt| {
                    !is_late(newer) && replaces(newer, graded) && !newer.has_same_code(graded, lab)
                };
                let merge_time = graded
                    .submission
                    .commit
                    .as_ref()
                    .and_then(|one| one.merge_time);
                let was_merged_late = self
                    .lateness_by_due(merge_time)
                    .is_some_and(Lateness::is_late);
                !is_late(graded)
                    && !was_merged_late
                    && self.tests.passes_first_test
                    && !attempts.any(is_later_on_time)
            }
        }
    }

    /// Returns the most that the tests would give `other`, if the export scored it no higher than
    /// the `graded` upload.
    fn estimate_from_export(&self, other: &Attempt, graded: &Attempt) -> Option<f64> {
        let scheme = self.reviewer.given.scheme;
        let points = |one: &Attempt| scheme.test_points(&one.submission.exported_score);
        let shortfall = points(graded)? - points(other)?;
        (shortfall >= 0.0).then_some(self.tests.points - shortfall)
    }
}

/// Returns the number that Canvas added to a file whose name was used before, as in `raft-2.rs`, or
/// 0 if it added none. Returns `None` if the upload is not a file from Canvas.
fn canvas_copy_number(attempt: &Attempt) -> Option<u8> {
    let upload = &attempt.submission;
    let name = file_name(upload.main_path());
    let (_, name) = lms::split_canvas_name(&name).filter(|_| *upload.system == lms::CANVAS)?;
    let mut numbers = name
        .split('.')
        .filter_map(|part| part.rsplit_once('-')?.1.parse().ok());
    Some(numbers.next().unwrap_or(0))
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
fn is_withdrawn(attempt: &Attempt) -> bool {
    attempt.verdict.as_ref().is_some_and(|one| !one.counts) || attempt.submission.is_inactive
}
