//! The ledger: a row for each upload, with who made it, how late it is, and whether it counts.
//!
//! Every fact has a source that the instructor can check. If a fact that affects a grade is unknown
//! or ambiguous, the ledger records a [`Doubt`].

use crate::import::grade_book::ExistingGrade;
use crate::import::matching::AuthorClaim;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::choice::{Choice, ChoiceOptions, UploadChooser};
use crate::ledger::corrections::{
    ClassData, Corrections, DaysLateCorrection, DaysLateTarget, OwnerAssignment,
    StudentCorrections, UploadVerdict, describe_correction_line,
};
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::journal::Journal;
use crate::ledger::late_findings::LatenessFinder;
use crate::ledger::ownership::Ownership;
use crate::ledger::repeats::rule_out_uploads_without_solution;
use crate::ledger::staff_commits::Staff;
use crate::model::Index;
use crate::model::lateness::{LateRule, Lateness, LatenessFinding};
use crate::model::lms;
use crate::model::submission::Submission;
use handin::Solution;
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

/// The table of all uploads. It says who made each one, how late it is, and whether it is graded.
#[derive(Default)]
pub struct Ledger {
    /// One record per student, in the order of the class.
    pub records: Vec<StudentRecord>,
    /// The submissions that belong to no student.
    pub unowned: Vec<UnownedSubmission>,
    /// Warnings about lines of `corrections.csv` that have no effect, or may have an unintended
    /// one.
    pub notices: Vec<String>,
}

/// The ledger's entries for one student.
#[derive(Clone)]
pub struct StudentRecord {
    /// The student's position in the class.
    pub student: usize,
    pub name: String,
    pub emails: Vec<String>,
    /// The student's uploads, newest first as far as their order is known.
    pub attempts: Vec<Attempt>,
    /// The index of the attempt that the grade is based on.
    graded_index: Option<usize>,
    /// An attempt that has to be tested before the grade is final.
    pub untested: Option<Attempt>,
    /// The rule by which the attempt was chosen, if the instructor gave one.
    pub rule: Option<AttemptRule>,
    /// Whether the graded attempt was chosen because it has the most points.
    pub is_chosen_by_points: bool,
    /// Whether the instructor chose the attempt to grade.
    pub is_chosen_by_instructor: bool,
    /// If the student is excused, where that is recorded, such as "the grade book".
    pub excused_by: Option<String>,
    /// What has to be settled before the student can get a grade, if anything.
    pub doubt: Option<Doubt>,
    /// Whether the record assumes the first reading of a doubt, because all give the same grade.
    pub has_assumption: bool,
    pub corrections: StudentCorrections,
}

impl StudentRecord {
    /// Returns whether an attempt has to be tested before the grade is final.
    pub fn needs_more_tests(&self) -> bool {
        self.untested.is_some()
    }

    /// Returns the attempt whose test results are needed next.
    pub fn attempt_to_test(&self) -> Option<&Attempt> {
        self.untested.as_ref().or(self.graded_attempt())
    }

    pub fn solution_to_test(&self) -> Option<&Solution> {
        self.attempt_to_test()?.solution()
    }

    /// Returns the attempt that the grade is based on.
    pub fn graded_attempt(&self) -> Option<&Attempt> {
        self.graded_index.map(|index| &self.attempts[index])
    }

    /// Returns whether the student has an upload that was neither discarded nor withdrawn.
    pub fn has_submission(&self) -> bool {
        let unsubmitted = [
            Decision::Discarded,
            Decision::Inactive,
            Decision::OtherBranch,
            Decision::StaffCommit,
        ];
        let mut attempts = self.attempts.iter();
        attempts.any(|attempt| !unsubmitted.contains(&attempt.decision))
    }

    pub fn adjustment(&self) -> Option<f64> {
        Some(self.corrections.adjustment.as_ref()?.value)
    }

    fn would_get_grade(&self) -> bool {
        self.graded_index.is_some() || self.corrections.adjustment.is_some()
    }
}

/// An upload that is not attributed to any student.
pub struct UnownedSubmission {
    pub submission: Submission,
    pub file: String,
    /// Why the upload has no owner. The ledger shows this in its "student from" column.
    pub source: String,
    pub is_discarded: bool,
    /// Whether to tell the instructor about it. If an account has several unowned uploads, only the
    /// first is reported, because an `owner` applies to all of them.
    pub is_reported: bool,
}

impl Ledger {
    /// Builds the records of these `students`. The notices hold only if that is the whole class.
    pub fn build(
        students: &[usize],
        data: &ClassData<'_>,
        corrections: &Corrections,
        options: ChoiceOptions<'_>,
        journal: &mut Journal,
    ) -> Ledger {
        let ownership = Ownership::new(data, corrections);
        let ids = 0..data.submissions.len();
        let claims = Vec::from_iter(ids.map(|id| ownership.claims(id)));
        let days_late_by_student = Index::new(&corrections.days_late, |line| match &line.subject {
            DaysLateTarget::File(file) => {
                let owners = file
                    .existing_when_written
                    .iter()
                    .flat_map(|&id| &claims[id]);
                owners.map(|claim| claim.student).collect()
            }
            DaysLateTarget::Student { student, .. } => vec![*student],
        });
        let builder = LedgerBuilder {
            data,
            corrections,
            options,
            uploads_by_student: Index::new(&claims, |all| all.iter().map(|claim| claim.student)),
            claims,
            verdicts_by_upload: Index::new(&corrections.verdicts, |line| {
                line.file.existing_when_written.clone()
            }),
            days_late_by_student,
            ownership,
            staff: Staff::find(data.submissions),
        };
        let build_record = |&student| builder.build_record(student, journal);
        let records: Vec<StudentRecord> = students.iter().map(build_record).collect();
        Ledger {
            notices: builder.list_notices(&records),
            unowned: builder.list_unowned(),
            records,
        }
    }

    /// Asks the instructor to choose an upload for each student for whom an earlier release would
    /// have graded a different one. `legacy` is the same class's ledger, built with that release's
    /// interpretation of the corrections.
    pub fn ask_if_legacy_choice_differs(&mut self, legacy: &Ledger) {
        for (record, old) in self.records.iter_mut().zip(&legacy.records) {
            let graded_upload_id =
                |record: &StudentRecord| record.graded_attempt().map(|attempt| attempt.upload_id);
            let verdict = record.graded_attempt().and_then(|one| one.verdict.as_ref());
            let is_confirmed = verdict.is_some_and(|verdict| !verdict.is_legacy);
            let was_undecided = old.doubt.is_some() && old.graded_index.is_none();
            let is_pending = record.needs_more_tests() || old.needs_more_tests();
            let is_settled =
                record.excused_by.is_some() || is_confirmed || was_undecided || is_pending;
            if is_settled || graded_upload_id(record) == graded_upload_id(old) {
                continue;
            }
            let Some(index) = record.graded_index.take() else {
                continue;
            };
            let before = old
                .graded_attempt()
                .map_or("no upload", |attempt| &attempt.file);
            let attempt = &mut record.attempts[index];
            attempt.decision = Decision::Undecided;
            let fact = format!(
                "the corrections now select {}, but an earlier release graded {before}",
                attempt.file
            );
            let as_before = match old.graded_attempt() {
                Some(old) => Reading::choosing(old),
                None => Reading::discarding(attempt),
            };
            record.doubt = Some(Doubt::new(fact, [Reading::choosing(attempt), as_before]));
        }
    }
}

struct LedgerBuilder<'a> {
    data: &'a ClassData<'a>,
    corrections: &'a Corrections,
    options: ChoiceOptions<'a>,
    ownership: Ownership<'a>,
    /// For each submission, the students who made it or may have made it, with the instructor's
    /// corrections applied.
    claims: Vec<Vec<AuthorClaim>>,
    uploads_by_student: Index<usize>,
    verdicts_by_upload: Index<usize>,
    days_late_by_student: Index<usize>,
    staff: Staff<'a>,
}

impl LedgerBuilder<'_> {
    fn build_record(&self, student: usize, journal: &mut Journal) -> StudentRecord {
        let policy = self.data.policy;
        let grade_book = self.data.grade_book;
        let existing_grade =
            grade_book.map_or(ExistingGrade::Empty, |book| book.existing_grade(student));
        let member = &self.data.class.members[student];
        let corrections = self.corrections.students.get(&student);
        let corrections = corrections.cloned().unwrap_or_default();
        let excused_by = match &corrections.excused {
            _ if existing_grade == ExistingGrade::Excused => Some("the grade book".to_string()),
            Some(excused) if excused.value => Some(excused.source()),
            _ => None,
        };
        let mut attempts = self.collect_attempts(student);
        if let Some(folder) = &corrections.folder {
            for attempt in &mut attempts {
                attempt.select_folder(&folder.value);
            }
        }
        rule_out_uploads_without_solution(&mut attempts);
        let override_line = self.apply_account_override(student, &mut attempts);
        let instructors_choice = find_instructors_choice(&mut attempts, override_line);
        let lateness_finder = LatenessFinder {
            data: self.data,
            extension: corrections.extension.as_ref(),
            days_late: self.list_days_late(student),
            student,
            stated: grade_book.and_then(|book| book.stated_lateness(student, policy)),
            instructors_choice,
        };
        lateness_finder.set_lateness(&mut attempts, journal);
        self.staff.rule_out_late_merges(&mut attempts);

        let mut options = self.options;
        // An excused student gets feedback, but has no grade that is worth comparing.
        if excused_by.is_some() {
            options.rule = Some(AttemptRule::Latest);
        }
        let mut chooser = UploadChooser {
            student: &member.name,
            attempts: &mut attempts,
            policy,
            options,
            instructors_choice,
        };
        let (mut choice, mut doubt) = match chooser.choose() {
            Ok(choice) => (choice, None),
            Err(doubt) => (Choice::default(), Some(doubt)),
        };
        if let (Some(index), None) = (choice.graded, choice.untested) {
            if let Err(about_lateness) = chooser.check_penalty_is_known(index) {
                attempts[index].decision = Decision::Undecided;
                doubt = Some(about_lateness);
            } else if excused_by.is_none() {
                choice.untested = chooser.find_untested_autolab_version();
            }
        }
        let mut record = StudentRecord {
            student,
            has_assumption: false,
            untested: choice.untested.map(|index| attempts[index].clone()),
            name: member.name.clone(),
            emails: member.emails.clone(),
            is_chosen_by_instructor: instructors_choice.is_some(),
            attempts,
            graded_index: choice.graded,
            is_chosen_by_points: choice.is_by_points,
            rule: self.options.rule,
            doubt: doubt.filter(|_| excused_by.is_none()),
            excused_by,
            corrections,
        };
        if let ExistingGrade::Unrecognized(text) = existing_grade
            && record.corrections.excused.is_none()
            && record.doubt.is_none()
            && record.would_get_grade()
        {
            let fact = format!(
                "the grade book has {text:?}, which is neither a plain number nor a known mark"
            );
            let read_as = |condition, value| {
                Reading::about_student(condition, &record.name).with_cell("excused", value)
            };
            let readings = [
                read_as("the student is excused", "yes"),
                read_as("the computed grade replaces it", "no"),
            ];
            let advice = "If it is a grade that stays, write it in the roster as a plain number.";
            record.doubt = Some(Doubt::new(fact, readings).with_advice(advice));
        }
        record
    }

    /// Returns the `days late` corrections about the student or the student's uploads, in order.
    fn list_days_late(&self, student: usize) -> Vec<&DaysLateCorrection> {
        let lines = self.days_late_by_student.get(&student).iter();
        lines
            .map(|&line| &self.corrections.days_late[line])
            .collect()
    }

    /// Returns the verdicts about upload `id`, the last one first.
    fn list_verdicts(&self, id: usize) -> impl Iterator<Item = &UploadVerdict> {
        let lines = self.verdicts_by_upload.get(&id).iter().rev();
        lines.map(|&line| &self.corrections.verdicts[line])
    }

    /// Returns the student's attempts, newest first. Their lateness is not filled in yet.
    fn collect_attempts(&self, student: usize) -> Vec<Attempt> {
        let mut attempts = Vec::new();
        for &id in self.uploads_by_student.get(&student) {
            if let Some(claim) = self.claims[id]
                .iter()
                .find(|claim| claim.student == student)
                && !self.data.snapshots.contains(id)
            {
                attempts.push(self.build_attempt(id, claim));
            }
        }
        // If a correction assigned an unmatched upload to the student, that is the upload which the
        // roster mentions. Drop the placeholder for it.
        let is_unmatched = |one: &Attempt| self.data.claims[one.upload_id].is_empty();
        if attempts.iter().any(is_unmatched) {
            attempts.retain(|attempt| attempt.submission.placeholder_for_student.is_none());
        }
        let count_newer = |attempt: &Attempt| {
            let newer = attempts.iter().filter(|one| one.is_newer_than(attempt));
            (attempt.upload_id, newer.count())
        };
        let newer_counts: HashMap<usize, usize> = attempts.iter().map(count_newer).collect();
        attempts
            .sort_by_key(|attempt| (newer_counts[&attempt.upload_id], Reverse(attempt.upload_id)));
        attempts
    }

    fn build_attempt(&self, id: usize, claim: &AuthorClaim) -> Attempt {
        let submission = &self.data.submissions[id];
        let class = self.data.class;
        let is_for_student = |verdict: &&UploadVerdict| {
            verdict.students.is_empty() || verdict.students.contains(&claim.student)
        };
        let verdict = self.list_verdicts(id).find(is_for_student);
        let status = class
            .roster
            .and_then(|roster| roster.students[claim.student].moodle_status.as_ref());
        let claims = self.claims[id].iter();
        let names = claims.map(|claim| class.members[claim.student].name.clone());
        let mut seen = submission.clone();
        seen.identity.first_run = self.data.snapshots.first_run(id, self.data.submissions);
        Attempt {
            upload_id: id,
            submission: seen,
            lab: self.data.lab,
            without_selection: None,
            snapshot_serials: self.data.snapshots.list_serials(id, self.data.submissions),
            lazy_contents: self.data.contents[id].clone(),
            file: submission.display_path(self.data.folder),
            claim: claim.clone(),
            possible_author_names: names.collect(),
            assigned_on_line: self.ownership.assignment(id).map(|one| one.line),
            verdict: verdict.cloned(),
            corrected_days_late: None,
            late_finding: LatenessFinding::new(Lateness::Unknown, ""),
            max_days_late: None,
            extension_days: 0,
            granted_days: 0,
            days_before_unusable_extension: None,
            is_unsubmitted: *submission.system == lms::MOODLE
                && status.is_some_and(|one| !one.is_submitted()),
            decision: match verdict {
                Some(verdict) if !verdict.counts => Decision::Discarded,
                _ if submission.is_inactive => Decision::Inactive,
                _ if self.staff.has_authored(submission) => Decision::StaffCommit,
                _ if submission.is_on_other_branch() => Decision::OtherBranch,
                _ => Decision::Undecided,
            },
        }
    }

    /// If the instructor assigned an account to the student in place of all others, rules out the
    /// student's attempts from those other accounts. Returns the last line that does this, if
    /// there is one.
    fn apply_account_override(&self, student: usize, attempts: &mut [Attempt]) -> Option<usize> {
        let find_covered = |line: &OwnerAssignment| {
            let is_covered = |one: &&Attempt| {
                one.is_undecided() && self.ownership.assignment_applies_to(line, one.upload_id)
            };
            let account = &attempts.iter().find(is_covered)?.submission.account;
            Some(account.clone())
        };
        let (line, account) = (self.corrections.assignments.iter().rev())
            .filter(|line| line.overrides_other_accounts && line.students.contains(&student))
            .find_map(|line| Some((line, find_covered(line)?)))?;
        for attempt in attempts.iter_mut().filter(|attempt| attempt.is_undecided()) {
            if !attempt.is_assigned_by_instructor() || attempt.submission.account != account {
                attempt.decision = Decision::OtherAccountAssigned;
            }
        }
        Some(line.line)
    }

    fn list_unowned(&self) -> Vec<UnownedSubmission> {
        let folder = self.data.folder;
        let mut unowned = Vec::new();
        let mut reported_accounts = HashSet::new();
        for (id, submission) in self.data.submissions.iter().enumerate() {
            if !self.claims[id].is_empty() || self.data.snapshots.contains(id) {
                continue;
            }
            let verdict = self.list_verdicts(id).next();
            let verdict_line = verdict.filter(|one| !one.counts).map(|one| one.line);
            let discarding_line = verdict_line.or(self.ownership.assignment(id).map(|a| a.line));
            let source = match discarding_line {
                Some(line) => describe_correction_line(line),
                None if submission.authors.is_empty() => "the export names no author".to_string(),
                None if self.data.claims[id].is_empty() => {
                    "it matches no student on the roster".to_string()
                }
                None => "the students with this name have other submissions".to_string(),
            };
            let is_by_hand = *submission.system == lms::COLLECTED_BY_HAND;
            let entry = is_by_hand.then(|| submission.containing_entry());
            let is_reported = discarding_line.is_none()
                && !submission.is_missing()
                && reported_accounts.insert((submission.system.name, &submission.account, entry));
            unowned.push(UnownedSubmission {
                submission: submission.clone(),
                file: submission.display_path(folder),
                is_reported,
                source,
                is_discarded: discarding_line.is_some(),
            });
        }
        unowned
    }

    /// Returns warnings for the instructor about `corrections.csv`, including those about
    /// values that have no effect on any grade.
    fn list_notices(&self, records: &[StudentRecord]) -> Vec<String> {
        let mut notices = self.corrections.notices.clone();
        let mut add_notice = |line: usize, text: &str| notices.insert((line, text.to_string()));
        let lateness_matters = self.data.policy.rule != LateRule::Off
            || self.options.rule == Some(AttemptRule::OnTime);
        if !lateness_matters {
            for line in &self.corrections.days_late {
                add_notice(
                    line.days.line,
                    "its \"days late\" costs nothing with --no-late-rule",
                );
            }
        }
        for record in records {
            let corrections = &record.corrections;
            if let Some(extension) = corrections.extension.as_ref().filter(|_| !lateness_matters) {
                add_notice(
                    extension.line,
                    "its \"extension\" changes nothing with --no-late-rule",
                );
            }
            let Some(source) = &record.excused_by else {
                continue;
            };
            let text = format!("it is ignored, because {source} excuses {}", record.name);
            let not_excused = corrections.excused.as_ref().filter(|one| !one.value);
            let adjustment_line = corrections.adjustment.as_ref().map(|one| one.line);
            for line in adjustment_line
                .into_iter()
                .chain(not_excused.map(|e| e.line))
            {
                add_notice(line, &text);
            }
        }
        let describe = |(line, text)| format!("{}: {text}.", describe_correction_line(line));
        notices.into_iter().map(describe).collect()
    }
}

/// Returns the index of the attempt that the instructor most recently chose to grade. The choice
/// takes precedence over earlier reasons to skip that attempt, so its decision is reset to
/// undecided.
fn find_instructors_choice(
    attempts: &mut [Attempt],
    override_line: Option<usize>,
) -> Option<usize> {
    let choice_line = |attempt: &Attempt| {
        let line = attempt.verdict.as_ref().filter(|one| one.counts)?.line;
        let is_replaced = attempt.decision == Decision::OtherAccountAssigned
            && override_line.is_some_and(|overriding| overriding > line);
        (!is_replaced).then_some(line)
    };
    let choices = attempts.iter().enumerate();
    let choices = choices.filter_map(|(index, attempt)| Some((choice_line(attempt)?, index)));
    let (_, index) = choices.max()?;
    attempts[index].decision = Decision::Undecided;
    Some(index)
}
