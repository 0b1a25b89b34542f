//! Works out how late each of a student's uploads is.

use crate::ledger::attempt::{Attempt, Decision, find_newest};
use crate::ledger::correction_values::Extension;
use crate::ledger::corrections::{
    ClassData, Corrected, DaysLateCorrection, DaysLateTarget, MatchingUploads,
};
use crate::ledger::journal::{CorrectionLineRecord, Journal, RosterTimeRecord};
use crate::ledger::roster_uploads::OUTDATED_ROSTER_MESSAGE;
use crate::model::indexes_where;
use crate::model::lateness::{Lateness, LatenessFinding, StatedLateness, days_late, format_time};
use crate::model::lms;
use crate::model::submission::{Submission, SubmissionTime};
use jiff::{Span, ZonedDateTime};

/// Works out the lateness of one student's uploads.
pub struct LatenessFinder<'a> {
    pub data: &'a ClassData<'a>,
    pub extension: Option<&'a Corrected<Extension>>,
    /// The `days late` corrections about the student or the student's uploads, in order.
    pub days_late: Vec<&'a DaysLateCorrection>,
    pub student: usize,
    /// How late the course system counts the student's last upload.
    pub stated: Option<StatedLateness>,
    /// The index of the attempt that the instructor chose to grade, if any.
    pub instructors_choice: Option<usize>,
}

impl LatenessFinder<'_> {
    /// Determines how late each of the `attempts` is, and stores the result in it.
    ///
    /// This also records in the `journal` which uploads each `days late` correction applies to, so
    /// that later runs do not apply the correction to newer uploads.
    pub fn set_lateness(&self, attempts: &mut [Attempt], journal: &mut Journal) {
        for line in &self.days_late {
            let targets = match &line.subject {
                DaysLateTarget::File(file) => {
                    self.find_attempts_for_file_correction(attempts, file)
                }
                DaysLateTarget::Student { key, .. } => {
                    let seen = journal.lines.entry(key.clone()).or_default();
                    self.find_attempts_for_student_correction(attempts, line, seen)
                }
            };
            for index in targets {
                attempts[index].corrected_days_late = Some(line.days.clone());
            }
        }

        for index in 0..attempts.len() {
            attempts[index].extension_days = self
                .extension
                .map_or(0, |one| self.length_in_days(&one.value));
            attempts[index].late_finding = if let Some(days) = &attempts[index].corrected_days_late
            {
                LatenessFinding::new(Lateness::Days(days.value), days.source())
            } else {
                self.lateness_from_export(attempts, index, journal)
            };
            let attempt = &mut attempts[index];
            attempt.max_days_late = self
                .data
                .policy
                .days_after_due(attempt.submission.timestamp());
            if attempt.lateness() == Lateness::Unknown
                && let Some(status) = journal.shared_moodle_statuses.get(&attempt.serial())
            {
                self.apply_stated_lateness(attempt, status.stated_lateness(self.data.policy));
            }
            let stated = self.stated_lateness_for(attempt, journal);
            self.apply_stated_lateness(attempt, stated);
            if let Some(extension) = self.extension {
                self.apply_extension(attempt, extension, stated);
            }
        }
        for replaced in attempts
            .iter_mut()
            .filter(|one| one.submission.is_missing())
        {
            if let Some(status) = journal.moodle_statuses.get(&replaced.serial()) {
                replaced.is_unsubmitted = !status.is_submitted();
            }
        }
        infer_lateness_from_order(attempts);
    }

    /// Returns the indexes of the attempts to which a `days late` correction for `file` applies.
    /// They are the newest upload with that name, and any files that were submitted together with
    /// it.
    fn find_attempts_for_file_correction(
        &self,
        attempts: &[Attempt],
        file: &MatchingUploads,
    ) -> Vec<usize> {
        let named = indexes_where(attempts, |attempt| {
            file.existing_when_written.contains(&attempt.upload_id)
        });
        let newest = find_newest(attempts, &named);
        let came_with = |attempt: &Attempt, target: &Attempt| {
            let upload = &attempt.submission;
            upload.commit.is_none()
                && upload.time.is_some()
                && upload.timestamp() == target.submission.timestamp()
                && upload.has_same_account(&target.submission)
                && upload.identity.first_run <= file.written_after_run
        };
        indexes_where(attempts, |attempt| {
            let mut targets = newest.iter().map(|&index| &attempts[index]);
            targets
                .any(|target| target.upload_id == attempt.upload_id || came_with(attempt, target))
        })
    }

    /// Returns the indexes of the attempts to which a `days late` correction applies if it names
    /// only the student. They are the student's newest uploads at the time when the `line` was
    /// written. The result is saved in `seen` for later runs.
    fn find_attempts_for_student_correction(
        &self,
        attempts: &[Attempt],
        line: &DaysLateCorrection,
        seen: &mut CorrectionLineRecord,
    ) -> Vec<usize> {
        let name = &self.data.class.members[self.student].name;
        if let Some(serials) = seen.targets.get(name) {
            return indexes_where(attempts, |attempt| {
                let mut own = attempt.snapshot_serials.iter();
                serials.contains(&attempt.serial()) || own.any(|serial| serials.contains(serial))
            });
        }
        let written_after_run = seen.written_after_run(attempts.iter().map(|one| &one.submission));
        let known = indexes_where(attempts, |attempt| {
            let is_discarded_later = attempt.decision == Decision::Discarded
                && attempt
                    .verdict
                    .as_ref()
                    .is_some_and(|v| v.line > line.days.line);
            attempt.submission.identity.first_run <= written_after_run
                && (matches!(
                    attempt.decision,
                    Decision::Undecided | Decision::NoSolution | Decision::Unreadable
                ) || is_discarded_later)
        });
        let mut targets = find_newest(attempts, &known);
        if let Some(instructors_choice) = self
            .instructors_choice
            .filter(|instructors_choice| targets.contains(instructors_choice))
        {
            targets = vec![instructors_choice];
        } else if targets.len() > 1 {
            let mut solutions = targets.iter().map(|&index| &attempts[index]);
            let first = solutions.find(|attempt| attempt.has_solution());
            let differs = |other: &Attempt| {
                other.has_solution() && first.is_some_and(|first| !first.has_same_code(other))
            };
            // The instructor will be asked which of them to grade. Until then, the line applies to
            // none.
            if solutions.any(differs) {
                targets.clear();
            }
        }
        if !targets.is_empty() {
            let serials = targets.iter().map(|&index| attempts[index].serial());
            seen.targets.insert(name.clone(), serials.collect());
        }
        targets
    }

    /// Returns how late an attempt is, ignoring extensions and corrections. It compares the
    /// upload's time with the deadline if both are known. Otherwise it relies on the course
    /// system's late mark or status.
    fn lateness_from_export(
        &self,
        attempts: &[Attempt],
        index: usize,
        journal: &mut Journal,
    ) -> LatenessFinding {
        let submission = &attempts[index].submission;
        if let Some(time) = submission.time
            && let Some(deadline) = &self.data.policy.deadline
        {
            return self.compare_with_deadline(submission, time, deadline);
        }
        let status = self.read_moodle_status(attempts, index, journal);
        let mark = submission.late_mark.clone();
        let best = if status.as_ref().is_some_and(|one| one.lateness.is_late()) {
            status
        } else {
            mark.or(status)
        };
        best.unwrap_or_else(|| {
            if let Some(error) = &submission.history_error {
                let source = format!("the repository's history is unreadable: {error}");
                return LatenessFinding::new(Lateness::Unknown, source);
            }
            let source = match submission.time {
                Some(_) => "no deadline was given with --due",
                None if submission.is_missing() => "the upload is missing",
                None if *submission.system == lms::MOODLE => {
                    "the roster has no status from Moodle's worksheet"
                }
                None if *submission.system == lms::AUTOLAB => {
                    "Autolab's grade export has the time of the latest version only"
                }
                None if submission.version.is_some() => "the changes were not committed",
                None => "the export has no time",
            };
            LatenessFinding::new(Lateness::Unknown, source)
        })
    }

    /// Returns how late an `upload` with this `time` is. The solution in a commit can be older than
    /// the commit.
    fn compare_with_deadline(
        &self,
        upload: &Submission,
        time: SubmissionTime,
        deadline: &ZonedDateTime,
    ) -> LatenessFinding {
        let policy = self.data.policy;
        let days = policy.days_late(time.timestamp, deadline);
        if days > 0 && upload.is_missing() && upload.may_predate_time {
            let source = "in an earlier download, the solution may have been older than its commit";
            return LatenessFinding::new(Lateness::Unknown, source);
        }
        if let Some(commit) = upload.commit.as_ref().filter(|_| days > 0) {
            if commit.is_shallow_boundary {
                let source = "the clone is shallow, so the solution may be older than this commit";
                return LatenessFinding::new(Lateness::Unknown, source);
            }
            let author_days = policy.days_late(commit.author_time, deadline);
            if author_days < days && !policy.is_too_late(Lateness::Days(author_days)) {
                let lateness = match author_days {
                    0 => Lateness::Unknown,
                    _ => Lateness::LateByUnknownDays,
                };
                let source = format!(
                    "it was committed {}, and rebased or amended {}",
                    Lateness::Days(author_days),
                    Lateness::Days(days)
                );
                return LatenessFinding::new(lateness, source);
            }
        }
        LatenessFinding::new(Lateness::Days(days), time.source)
    }

    /// Returns the lateness that Moodle's worksheet implies for an attempt. The worksheet describes
    /// only the student's last upload, so the `journal` keeps what it said about earlier ones.
    fn read_moodle_status(
        &self,
        attempts: &[Attempt],
        index: usize,
        journal: &mut Journal,
    ) -> Option<LatenessFinding> {
        let student = &self.data.class.roster?.students[self.student];
        let row = student.moodle_status.as_ref()?;
        let attempt = &attempts[index];
        let serial = attempt.submission.identity.serial;
        if let Some(earlier_row) = journal.moodle_statuses.get(&serial)
            && (earlier_row.time != row.time || attempt.submission.is_missing())
        {
            let mut status = earlier_row.lateness(self.data.policy);
            status.source += " in an earlier download";
            if status.lateness.is_late() && !row.keeps_deadline_of(earlier_row, self.data.policy) {
                status.lateness = Lateness::Unknown;
                status.source += ", but the deadline may have moved";
            }
            return Some(status);
        }
        let status = row.lateness(self.data.policy);
        let is_from_moodle =
            |one: &Attempt| *one.submission.system == lms::MOODLE && !one.submission.is_missing();
        // The status says nothing about a file that came in another way.
        if !is_from_moodle(attempt) {
            return None;
        }
        if attempt.submission.identity.first_run > self.data.roster_current_until_runs[self.student]
        {
            return Some(LatenessFinding::new(
                Lateness::Unknown,
                OUTDATED_ROSTER_MESSAGE,
            ));
        }
        let is_other_file = |other: &Attempt| {
            other.upload_id != attempt.upload_id
                && is_from_moodle(other)
                && !attempt.has_same_code(other)
        };
        let time_record = journal.roster_times.get(&student.name);
        let has_other_file = time_record.is_some_and(RosterTimeRecord::has_attachments)
            || attempts.iter().any(is_other_file);
        if status.lateness.is_late() && has_other_file {
            let shared = journal.shared_moodle_statuses.entry(serial);
            shared.or_insert_with(|| row.clone());
            let source = format!(
                "{} is for the last of several files, which may not be the code",
                status.source
            );
            return Some(LatenessFinding::new(Lateness::Unknown, source));
        }
        if row.time.is_some() {
            journal.moodle_statuses.insert(serial, row.clone());
        }
        Some(status)
    }

    /// Returns what the course system says about the student's deadline, if that covers `attempt`.
    /// Otherwise returns what Moodle's worksheet said about it in an earlier download, if anything.
    fn stated_lateness_for(&self, attempt: &Attempt, journal: &Journal) -> Option<StatedLateness> {
        if attempt.corrected_days_late.is_some() {
            return None;
        }
        let upload = &attempt.submission;
        let is_covered = if *upload.system == lms::MOODLE {
            upload.identity.first_run <= self.data.roster_current_until_runs[self.student]
        } else {
            *upload.system == lms::GRADESCOPE
        };
        if is_covered && self.stated.is_some() {
            return self.stated;
        }
        let earlier_status = journal.moodle_statuses.get(&attempt.serial())?;
        earlier_status.stated_lateness(self.data.policy)
    }

    /// Allows for a later deadline that the course system has for this student.
    fn apply_stated_lateness(&self, attempt: &mut Attempt, stated: Option<StatedLateness>) {
        let Some(stated) = stated else {
            return;
        };
        attempt.granted_days = match self.data.policy.days_after_due(stated.time) {
            Some(by_due) => by_due.saturating_sub(stated.days),
            None if stated.has_extension => attempt.extension_days,
            None => 0,
        };
        let system = attempt.submission.system;
        let finding = &mut attempt.late_finding;
        if *system == lms::MOODLE {
            // Moodle's status already counts from the student's own deadline.
            let days = stated.days + attempt.granted_days.min(attempt.extension_days);
            attempt.max_days_late = Some(attempt.max_days_late.map_or(days, |max| max.min(days)));
        } else if let Lateness::Days(days @ 1..) = finding.lateness
            && attempt.granted_days > 0
        {
            finding.lateness = Lateness::Days(days.saturating_sub(attempt.granted_days));
            finding.source += &format!(", and the student's own deadline in {}", system.name);
        }
    }

    fn length_in_days(&self, extension: &Extension) -> u32 {
        match (extension, &self.data.policy.deadline) {
            (Extension::Days(days), _) => *days,
            (Extension::Until(until), Some(deadline)) => days_late(until.timestamp(), deadline),
            (Extension::Until(_), None) => 0,
        }
    }

    /// Subtracts the part of `extension` that the course system has not already granted.
    fn apply_extension(
        &self,
        attempt: &mut Attempt,
        extension: &Corrected<Extension>,
        stated: Option<StatedLateness>,
    ) {
        let before = attempt.lateness();
        let gives_no_time = match &extension.value {
            Extension::Days(days) => *days == 0,
            Extension::Until(until) => Some(until) < self.data.policy.deadline.as_ref(),
        };
        let is_granted = (1..=attempt.granted_days).contains(&attempt.extension_days);
        if before == Lateness::ON_TIME || gives_no_time || is_granted {
            return;
        }
        // If the instructor set the days late, ignore the upload's time, which may be wrong.
        let is_corrected = attempt.corrected_days_late.is_some();
        let time = attempt.submission.time.filter(|_| !is_corrected);
        let stated_time = stated.and_then(|stated| stated.time);
        let counts_from_due = is_corrected || stated_time.is_some();
        let (extra_days, length) = match &extension.value {
            Extension::Days(1) => (Some(1), "of 1 day".to_string()),
            Extension::Days(days) => (Some(*days), format!("of {days} days")),
            Extension::Until(until) => (
                self.extension_in_whole_days(until)
                    .filter(|_| counts_from_due),
                format!("to {}", format_time(until)),
            ),
        };
        // A commit's two times can fall on different days, so the deadline itself has to move.
        let extended_deadline = match (&extension.value, &self.data.policy.deadline) {
            (Extension::Until(until), _) => Some(until.clone()),
            (Extension::Days(days), Some(deadline)) if attempt.submission.commit.is_some() => {
                let span = Span::new().try_days(*days);
                span.and_then(|span| deadline.checked_add(span)).ok()
            }
            (Extension::Days(_), _) => None,
        };
        attempt.late_finding.lateness = match (&extended_deadline, time, before, extra_days) {
            (Some(deadline), Some(time), ..) => {
                let finding = self.compare_with_deadline(&attempt.submission, time, deadline);
                finding.lateness
            }
            (_, _, Lateness::Days(days), Some(extra)) => Lateness::Days(
                (days + attempt.granted_days)
                    .saturating_sub(extra)
                    .min(days),
            ),
            (_, _, Lateness::Days(days), None) => {
                attempt.days_before_unusable_extension = Some(days);
                Lateness::Unknown
            }
            _ => Lateness::Unknown,
        };
        attempt.late_finding.source += &format!(", extension {length} in {}", extension.source());
    }

    /// Returns the length in days of an extension that ends at `until`. Returns `None` if there is
    /// no deadline, or if the length is not a whole number of days.
    fn extension_in_whole_days(&self, until: &ZonedDateTime) -> Option<u32> {
        let deadline = self.data.policy.deadline.as_ref()?;
        (until.time() == deadline.time()).then(|| days_late(until.timestamp(), deadline))
    }
}

/// Marks an upload of unknown lateness as on time if the same account made a later one on time.
/// Otherwise, the later uploads limit how late it can be.
fn infer_lateness_from_order(attempts: &mut [Attempt]) {
    for index in indexes_where(attempts, |one| one.lateness() == Lateness::Unknown) {
        let attempt = &attempts[index];
        let is_later_and_on_time = |other: &Attempt| {
            other.lateness() == Lateness::ON_TIME
                && other.corrected_days_late.is_none()
                && other.submission.has_same_account(&attempt.submission)
                && other.is_newer_than(attempt)
        };
        if !attempt.submission.is_missing() && attempts.iter().any(is_later_and_on_time) {
            let source = "a later upload was on time";
            attempts[index].late_finding = LatenessFinding::new(Lateness::ON_TIME, source);
        } else if attempt.max_days_late.is_none() {
            // A commit can be older than an upload that an earlier download had, so it is no limit.
            let later = attempts.iter().filter(|other| {
                other.submission.has_same_account(&attempt.submission)
                    && other.submission.commit.is_none()
                    && other.is_newer_than(attempt)
            });
            attempts[index].max_days_late = later.filter_map(|other| other.max_days_late).min();
        }
    }
}
