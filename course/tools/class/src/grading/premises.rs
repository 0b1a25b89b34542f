//! Remembers what the instructor knew when writing each correction.
//!
//! A correction answers the facts that the last run showed. If those facts change, the correction
//! may no longer be what the instructor wants, so it becomes evidence against the grade.

use crate::grading::applied_corrections::{Column, Correction};
use crate::grading::given_grades::GivenGrades;
use crate::grading::grades::Findings;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::{AttemptRule, is_more};
use crate::ledger::correction_values::Extension;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::repeats::is_new_since;
use crate::model::lateness::{Lateness, TimeLimits};
use crate::model::lms;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What a run showed about one student.
#[derive(Clone, Serialize, Deserialize)]
struct Facts {
    run: u32,
    group: String,
    time_limits: TimeLimits,
    /// How many days late the roster counted the student's last upload.
    stated_days_late: Option<u32>,
    has_submission: bool,
    /// The student's uploads, by serial number.
    uploads: BTreeMap<u32, UploadFacts>,
    /// The result of the last review, if there was one.
    findings: Option<Findings>,
}

impl Facts {
    fn new(student: usize, record: &StudentRecord, given: &GivenGrades<'_>, run: u32) -> Facts {
        let describe_upload = |attempt: &Attempt| {
            let facts = UploadFacts {
                kept_fraction: given.policy.kept_fraction(attempt.late_finding.lateness),
                is_extended: attempt.is_extended,
                is_marked_late: attempt.submission.is_marked_late(),
            };
            (attempt.serial(), facts)
        };
        let roster = given.grade_book.map(|book| book.roster);
        Facts {
            run,
            group: roster.map_or_else(String::new, |one| one.students[student].group.clone()),
            time_limits: given.policy.time_limits(),
            stated_days_late: given.stated_lateness(student).map(|stated| stated.days),
            has_submission: record.has_submission(),
            uploads: record.attempts.iter().map(describe_upload).collect(),
            // Without a submission, the points are known before any review.
            findings: (!record.has_submission()).then(Findings::default),
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct UploadFacts {
    /// The fraction of its points that the upload keeps after the late penalty.
    kept_fraction: f64,
    is_extended: bool,
    is_marked_late: bool,
}

/// One student's corrections, each with the facts that it was written for.
#[derive(Serialize, Deserialize)]
pub struct Premises {
    /// The run since which every roster has listed the student, or 0 if all have.
    joined_run: u32,
    current: Facts,
    /// The facts of the student's first review.
    first_review: Option<Facts>,
    corrections: Vec<(Correction, Facts)>,
}

impl Premises {
    /// Updates `all` premises, which are by student name, at the start of `run`. A new correction
    /// was written for the facts of the previous run, if there was one.
    pub fn update_all(
        all: &mut BTreeMap<String, Premises>,
        ledger: &Ledger,
        given: &GivenGrades<'_>,
        run: u32,
    ) {
        let last_run = all.values().map(|one| one.current.run).max();
        for (student, record) in ledger.records.iter().enumerate() {
            let current = Facts::new(student, record, given, run);
            let premises = all.entry(record.name.clone()).or_insert_with(|| Premises {
                joined_run: 0,
                current: current.clone(),
                first_review: None,
                corrections: Vec::new(),
            });
            if last_run.is_some_and(|last_run| premises.current.run != last_run) {
                premises.joined_run = run;
            }
            premises.update(record, current);
        }
    }

    /// Returns whether the student was in a group when first graded.
    pub fn was_graded_in_group(&self) -> bool {
        self.first_review
            .as_ref()
            .is_some_and(|facts| !facts.group.is_empty())
    }

    fn update(&mut self, record: &StudentRecord, mut current: Facts) {
        let all = Correction::list(record);
        let known = &mut self.corrections;
        let mut added = all.clone();
        added.retain(|new| known.iter().all(|(old, _)| old != new));
        for new in &added {
            known.retain(|(old, _)| all.contains(old) || old.column != new.column);
            let mut facts = self.current.clone();
            // An adjustment that comes with the choice of an upload is meant for that upload's
            // points, which the next review will show.
            if new.column == Column::Adjustment
                && added.iter().any(|one| one.column.selects_upload())
            {
                facts.findings = None;
            }
            known.push((*new, facts));
        }
        // Passing `--due` for the first time does not move the deadline.
        for (_, facts) in known {
            if !facts.time_limits.has_deadline() && current.time_limits.has_deadline() {
                facts.time_limits = current.time_limits;
            }
        }
        if current.has_submission == self.current.has_submission {
            current.findings = self.current.findings.take();
        }
        self.current = current;
    }

    /// Records what this run's review showed. If it accepted the grade, the corrections that are
    /// gone are forgotten.
    pub fn record_review(
        &mut self,
        record: &StudentRecord,
        findings: &Findings,
        is_accepted: bool,
    ) {
        self.current.findings = Some(findings.clone());
        self.first_review.get_or_insert(self.current.clone());
        let all = Correction::list(record);
        self.corrections
            .retain(|(one, _)| !is_accepted || all.contains(one));
        // A correction that predates the first review was written without any evidence.
        for (_, facts) in &mut self.corrections {
            let evidence = Vec::new();
            facts.findings.get_or_insert(Findings {
                evidence,
                ..*findings
            });
        }
    }

    /// Returns what the review showed when the instructor last filled a student's cell in `column`.
    pub fn findings_before(&self, column: Column) -> Option<&Findings> {
        let (_, facts) = self
            .corrections
            .iter()
            .find(|(one, _)| one.column == column)?;
        facts.findings.as_ref()
    }

    /// Finds an old upload that became the student's when the roster changed the student's group.
    pub fn find_other_group(&self, record: &StudentRecord) -> Option<String> {
        let graded = record.graded_attempt()?;
        let then = self.first_review.as_ref()?;
        let is_gained = graded.submission.identity.first_run <= then.run
            && !then.uploads.contains_key(&graded.serial());
        (is_gained && then.group != self.current.group)
            .then(|| format!("the student joined the group after {} arrived", graded.file))
    }

    /// Finds an upload that the course system still counts as late, although the class has been
    /// given more time. The student's grade is based on `points`.
    pub fn find_unmoved_deadline(
        &self,
        record: &StudentRecord,
        points: f64,
        given: &GivenGrades<'_>,
    ) -> Option<String> {
        let lateness_matters =
            given.policy.has_late_penalty || record.rule == Some(AttemptRule::OnTime);
        if !lateness_matters || !is_more(given.scheme.points_with_extra_credit, points) {
            return None;
        }
        let now = &self.current;
        let then = self.first_review.as_ref()?;
        let is_unmoved = |attempt: &&Attempt| {
            let kept_fraction =
                |facts: &Facts| Some(facts.uploads.get(&attempt.serial())?.kept_fraction);
            attempt.late_finding.lateness.is_late()
                && attempt.submission.time.is_none()
                && attempt.corrected_days_late.is_none()
                && (kept_fraction(then) == kept_fraction(now)
                    || attempt.submission.is_marked_late())
        };
        let source = &record.attempts.iter().find(is_unmoved)?.late_finding.source;
        now.time_limits
            .has_later_deadline_than(then.time_limits)
            .then(|| format!("the lateness ({source}) may count from an earlier deadline"))
    }

    /// Returns a phrase for each correction that is gone, or whose facts have changed. The student
    /// earns `unadjusted_points` before any adjustment.
    pub fn find_outdated_corrections(
        &self,
        record: &StudentRecord,
        unadjusted_points: f64,
        given: &GivenGrades<'_>,
    ) -> Vec<String> {
        let all = Correction::list(record);
        let mut phrases = Vec::new();
        for (correction, then) in &self.corrections {
            let column = correction.column.name();
            let is_about_own_upload = |serial| self.current.uploads.contains_key(&serial);
            if all.contains(correction) {
                let change = self.find_change(correction, then, record, unadjusted_points, given);
                phrases.extend(
                    change.map(|one| format!("\"{column}\" may be outdated, because {one}")),
                );
            } else if correction.column != Column::Confirmed
                && correction.upload.is_none_or(is_about_own_upload)
            {
                phrases.push(format!("a correction with \"{column}\" is gone"));
            }
        }
        phrases.dedup();
        phrases
    }

    /// Returns whether the instructor chose `attempt` right after `run`. An `owner` chooses only a
    /// file that was collected by hand, because it also covers an account's future uploads.
    fn was_chosen_after(&self, attempt: &Attempt, run: u32) -> bool {
        let is_by_hand = *attempt.submission.system == lms::COLLECTED_BY_HAND;
        self.corrections.iter().any(|(one, facts)| {
            (one.column == Column::Counts || one.column == Column::Owner && is_by_hand)
                && one.upload == Some(attempt.serial())
                && facts.run == run
        })
    }

    /// Returns a phrase that says what has changed since `then`, if it matters to `correction`.
    fn find_change(
        &self,
        correction: &Correction,
        then: &Facts,
        record: &StudentRecord,
        unadjusted_points: f64,
        given: &GivenGrades<'_>,
    ) -> Option<String> {
        let now = &self.current;
        let has_deadline_moved = now.time_limits.has_later_deadline_than(then.time_limits)
            || then.time_limits.has_later_deadline_than(now.time_limits);
        let describe_move = |has_moved: bool| {
            (has_moved && given.policy.has_late_penalty).then(|| "the deadline moved".to_string())
        };
        let is_new = |attempt: &&Attempt| {
            attempt.has_solution(given.lab)
                && is_new_since(&record.attempts, attempt, then.run, given.lab)
        };
        let mut attempts = record.attempts.iter();
        let own = &record.corrections;
        match correction.column {
            Column::DaysLate => {
                let serial = correction.upload.as_ref()?;
                let is_marked = |facts: &Facts| Some(facts.uploads.get(serial)?.is_marked_late);
                let has_lost_mark = is_marked(then) == Some(true) && is_marked(now) == Some(false);
                let has_fewer_days =
                    now.stated_days_late.is_some() && now.stated_days_late < then.stated_days_late;
                describe_move(has_deadline_moved || has_lost_mark || has_fewer_days)
            }
            Column::Extension => {
                let extension = &own.extension.as_ref()?.value;
                let counts_from_deadline = matches!(extension, Extension::Days(_))
                    && attempts.any(|attempt| attempt.is_extended);
                describe_move(has_deadline_moved && counts_from_deadline)
            }
            Column::Counts if correction.run < self.joined_run => {
                Some("the student joined the roster".to_string())
            }
            Column::Counts => {
                let max_points = given.scheme.points_with_extra_credit;
                let has_more_time = |attempt: &Attempt| {
                    let new = &now.uploads[&attempt.serial()];
                    let has_known_days = matches!(attempt.late_finding.lateness, Lateness::Days(_));
                    let has_improved = |old: &UploadFacts| {
                        has_known_days && new.kept_fraction > old.kept_fraction
                            || new.is_extended && !old.is_extended
                    };
                    attempt.decision != Decision::Counts
                        && is_more(max_points * new.kept_fraction, unadjusted_points)
                        && then
                            .uploads
                            .get(&attempt.serial())
                            .is_some_and(has_improved)
                };
                attempts
                    .any(has_more_time)
                    .then(|| "another upload got more time".to_string())
            }
            Column::Excused if own.excused.as_ref()?.value => {
                Some(format!("{} is new", attempts.find(is_new)?.file))
            }
            Column::Adjustment if own.adjustment.as_ref()?.value != 0.0 => {
                if let Some(graded) = record.graded_attempt().filter(is_new)
                    && !self.was_chosen_after(graded, then.run)
                {
                    return Some("the graded solution is new".to_string());
                }
                let old = then.findings.as_ref()?.unadjusted_points;
                (old != unadjusted_points).then(|| {
                    format!("the unadjusted points changed from {old} to {unadjusted_points}")
                })
            }
            Column::Owner | Column::Excused | Column::Adjustment | Column::Confirmed => None,
        }
    }
}
