//! Writes the file for Autolab's "Bulk import grades", and says what that file cannot express.
//!
//! The file has no header. A row has an email address, a score for each problem, and optionally a
//! grade type. Autolab gives the scores to the student's latest submission, and applies that
//! submission's late penalty to their sum. For a student without a submission, it creates one that
//! is on time. There is no cell for an adjustment, an extension or a comment.

use crate::attempt::Attempt;
use crate::autolab_export::{GradeExport, account_email, find_latest};
use crate::autolab_problems::Problems;
use crate::corrections::ClassData;
use crate::grades::{Grade, Status, round};
use crate::lateness::{Lateness, days_late};
use crate::ledger::{Ledger, StudentRecord};
use crate::ledger_view::abbreviate;
use crate::table_reader::{Row, Table};
use crate::table_writer::{escape_formula, to_csv};
use anyhow::Result;
use grade::{LATE_PENALTY_PERCENT_PER_DAY, Options};
use jiff::SignedDuration;
use std::collections::BTreeMap;
use std::path::Path;

/// The largest difference between two totals that is only a rounding error.
const MAX_ROUNDING_ERROR: f64 = 1e-4;

/// Something about one student that the instructor has to know before the import.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Caveat {
    NoGrade,
    NoAddress,
    SubmissionNotDownloaded,
    PenaltyCannotBeOffset,
    Adjusted,
    PenaltyOffset,
    AdjustmentPenalized,
    OtherVersion,
    LatenessCorrected,
    InLastMinute,
    Zeroed,
}

impl Caveat {
    fn describe(self) -> &'static str {
        match self {
            Caveat::NoGrade => "No scores, because there is no grade yet",
            Caveat::NoAddress => "Left out for lack of a usable email address; grade them by hand",
            Caveat::SubmissionNotDownloaded => "Autolab has a submission that the folder lacks",
            Caveat::PenaltyCannotBeOffset => {
                "No scores, because Autolab's penalty is unknown or total; grade them by hand"
            }
            Caveat::Adjusted => "The scores of the last problems include an adjustment",
            Caveat::PenaltyOffset => {
                "The scores were changed so that the total is right after Autolab's late penalty"
            }
            Caveat::AdjustmentPenalized => "A late penalty in Autolab also scales the adjustment",
            Caveat::OtherVersion => {
                "Autolab gives the scores to its latest submission, which is not the graded one"
            }
            Caveat::LatenessCorrected => {
                "Extensions and days late cannot be imported; make Autolab agree with the ledger"
            }
            Caveat::InLastMinute => {
                "Submitted in the deadline's last minute; check Autolab's days late"
            }
            Caveat::Zeroed => "Zeroed in Autolab, so the scores do not count",
        }
    }
}

/// Converts a class's grades into the file that Autolab imports.
pub struct AutolabImport<'a> {
    data: &'a ClassData<'a>,
    export: Option<GradeExport<'a>>,
    problems: Problems,
}

/// The rows to import, and the students to whom each caveat applies.
#[derive(Default)]
struct ImportTable {
    rows: Vec<Row>,
    caveats: BTreeMap<Caveat, Vec<String>>,
}

/// The submission that receives a student's scores in Autolab.
enum TargetSubmission<'a> {
    /// Autolab creates an empty submission, which is on time.
    New,
    Attempt(&'a Attempt),
    /// A submission that is not among the student's attempts in the ledger.
    Unlisted,
}

impl TargetSubmission<'_> {
    fn lateness(&self) -> Lateness {
        match self {
            TargetSubmission::New => Lateness::ON_TIME,
            TargetSubmission::Attempt(attempt) => attempt.late.lateness,
            TargetSubmission::Unlisted => Lateness::Unknown,
        }
    }
}

impl<'a> AutolabImport<'a> {
    /// Returns `None` if neither the submissions nor the roster are from Autolab.
    pub fn new(
        data: &'a ClassData<'a>,
        export: Option<GradeExport<'a>>,
        options: &Options,
    ) -> Result<Option<AutolabImport<'a>>> {
        let mut emails = data.submissions.iter().filter_map(account_email);
        if export.is_none() && emails.next().is_none() {
            return Ok(None);
        }
        Ok(Some(AutolabImport {
            data,
            export,
            problems: Problems::new(options, export)?,
        }))
    }

    /// Returns the file, or `None` if there is nothing that Autolab could import.
    pub fn to_csv(&self, ledger: &Ledger, grades: &[Grade]) -> Result<Option<Vec<u8>>> {
        let table = Table {
            rows: self.build_table(ledger, grades).rows,
            separator: b',',
            ..Table::default()
        };
        if table.rows.is_empty() || !self.problems.missing().is_empty() {
            return Ok(None);
        }
        to_csv(&table).map(Some)
    }

    /// Returns lines for the instructor that give the file's `path`, and list the caveats.
    pub fn describe(&self, path: &Path, ledger: &Ledger, grades: &[Grade]) -> Vec<String> {
        let missing = self.problems.missing();
        if !missing.is_empty() {
            return vec![
                "There is no file for Autolab, because its grade export lacks graded tests.".into(),
                format!("  Missing problems: {}", abbreviate(&missing)),
                "  Grade with the assessment's --part, --tests and --extra.".into(),
            ];
        }
        let sheet = self.build_table(ledger, grades);
        let mut heading = "There is no file for Autolab, because it would be empty.".to_string();
        let mut notes = Vec::new();
        if !sheet.rows.is_empty() {
            heading = format!("For Autolab's \"Bulk import grades\": {}", path.display());
            notes = self.problems.describe();
            notes.push("It has unscaled points, to which Autolab applies its late penalty.".into());
            if self.data.policy.has_penalty {
                notes.push(format!(
                    "It assumes the same deadline there, {LATE_PENALTY_PERCENT_PER_DAY}% a day, \
                     and no grace days."
                ));
            }
        }
        // The instructor has to act on each name, so these lists are never abbreviated.
        for (caveat, names) in &sheet.caveats {
            notes.push(format!("{} ({}):", caveat.describe(), names.len()));
            notes.push(format!("  {}", names.join("; ")));
        }
        let mut lines = vec![heading];
        lines.extend(notes.iter().map(|note| format!("  {note}")));
        lines
    }

    fn build_table(&self, ledger: &Ledger, grades: &[Grade]) -> ImportTable {
        let mut sheet = ImportTable::default();
        for (student, (record, grade)) in ledger.records.iter().zip(grades).enumerate() {
            let mut caveats = Vec::new();
            let row = self.build_row(student, record, grade, &mut caveats);
            sheet.rows.extend(row);
            for caveat in caveats {
                let names = sheet.caveats.entry(caveat).or_default();
                names.push(record.name.clone());
            }
        }
        sheet
    }

    /// Returns a student's row, if it would change anything in Autolab.
    fn build_row(
        &self,
        student: usize,
        record: &StudentRecord,
        grade: &Grade,
        caveats: &mut Vec<Caveat>,
    ) -> Option<Row> {
        // Without a correction, the student keeps any grade type that was set in Autolab.
        let grade_type = match &record.corrections.excused {
            Some(excused) if excused.value => Some("excused"),
            Some(_) if grade.status != Status::Excused => Some("normal"),
            _ => None,
        };
        let email = find_email(record);
        let mut scores = None;
        match grade.status {
            Status::Graded => {
                if let Some(email) = &email {
                    let target = self.find_target(student, record, email, caveats);
                    scores = self.compute_scores(record, grade, &target, caveats);
                }
                if grade_type.is_none() && self.export.is_some_and(|e| e.is_zeroed(student)) {
                    caveats.push(Caveat::Zeroed);
                }
            }
            Status::Excused => {}
            Status::NoSubmission => {
                if self.export.is_some_and(|e| e.has_submission(student)) {
                    caveats.push(Caveat::SubmissionNotDownloaded);
                }
            }
            Status::Pending | Status::NeedsCorrection | Status::GraderFailed => {
                caveats.push(Caveat::NoGrade);
            }
        }
        let Some(email) = email else {
            if grade.status == Status::Graded || grade_type.is_some() {
                caveats.push(Caveat::NoAddress);
            }
            return None;
        };
        if scores.is_none() && grade_type.is_none() {
            return None;
        }
        let mut row = vec![email];
        row.extend(self.problems.to_cells(&scores.unwrap_or_default()));
        row.extend(grade_type.map(String::from));
        Some(row)
    }

    fn find_target<'r>(
        &self,
        student: usize,
        record: &'r StudentRecord,
        email: &str,
        caveats: &mut Vec<Caveat>,
    ) -> TargetSubmission<'r> {
        let Some(id) = find_latest(self.data.submissions, email) else {
            if self.export.is_some_and(|e| e.has_submission(student)) {
                caveats.push(Caveat::SubmissionNotDownloaded);
                return TargetSubmission::Unlisted;
            }
            return TargetSubmission::New;
        };
        if record.counted().is_none_or(|counted| counted.id != id) {
            caveats.push(Caveat::OtherVersion);
        }
        let Some(attempt) = record.attempts.iter().find(|attempt| attempt.id == id) else {
            return TargetSubmission::Unlisted;
        };
        caveats.extend(self.compare_lateness(record, attempt));
        TargetSubmission::Attempt(attempt)
    }

    /// Returns why Autolab may count the days late of `attempt` differently from the ledger.
    fn compare_lateness(&self, record: &StudentRecord, attempt: &Attempt) -> Option<Caveat> {
        let lateness = attempt.late.lateness;
        let deadline = self.data.policy.deadline.as_ref();
        let Some((time, deadline)) = attempt.submission.time.zip(deadline) else {
            let is_corrected =
                matches!(lateness, Lateness::Days(_)) || record.corrections.extension.is_some();
            return is_corrected.then_some(Caveat::LatenessCorrected);
        };
        let days = days_late(time.timestamp, deadline);
        if lateness != Lateness::Days(days) {
            return Some(Caveat::LatenessCorrected);
        }
        // Autolab's form drops the seconds of a due time, while --due lasts to the minute's end.
        let seconds = i64::from(deadline.second());
        let shifted = time
            .timestamp
            .checked_add(SignedDuration::from_secs(seconds + 1));
        (days_late(shifted.ok()?, deadline) != days).then_some(Caveat::InLastMinute)
    }

    /// Returns a score for each graded problem. With `--late-rule`, the scores are chosen so that
    /// their sum equals the grade's points after Autolab has applied its own penalty. Otherwise
    /// their sum equals the grade's points.
    fn compute_scores(
        &self,
        record: &StudentRecord,
        grade: &Grade,
        target: &TargetSubmission<'_>,
        caveats: &mut Vec<Caveat>,
    ) -> Option<Vec<f64>> {
        let Some((mut scores, points)) = self.test_scores(grade).zip(grade.points) else {
            caveats.push(Caveat::NoGrade);
            return None;
        };
        let has_penalty = self.data.policy.has_penalty;
        let total = if has_penalty {
            total_before_penalty(points, target.lateness())
        } else {
            Some(points)
        };
        let Some(total) = total else {
            caveats.push(Caveat::PenaltyCannotBeOffset);
            return None;
        };

        let test_total: f64 = scores.iter().sum();
        let adjustment = record.corrections.adjustment.as_ref().map(|one| one.value);
        if adjustment.is_some() {
            caveats.push(Caveat::Adjusted);
            if !has_penalty && target.lateness() != Lateness::ON_TIME {
                caveats.push(Caveat::AdjustmentPenalized);
            }
        }
        let adjusted_total = (test_total + adjustment.unwrap_or_default()).max(0.0);
        if (total - adjusted_total).abs() > MAX_ROUNDING_ERROR {
            caveats.push(Caveat::PenaltyOffset);
        }
        if (total - test_total).abs() > MAX_ROUNDING_ERROR {
            add_to_last_scores(&mut scores, total - test_total);
        }
        Some(scores)
    }

    /// Returns the score that the tests gave for each graded problem. All scores are zero if
    /// nothing was submitted.
    fn test_scores(&self, grade: &Grade) -> Option<Vec<f64>> {
        let graded = &self.problems.graded;
        let Some(scores) = grade.test_scores() else {
            return Some(vec![0.0; graded.len()]);
        };
        let find = |problem: &&str| Some(scores.iter().find(|(name, _)| name == problem)?.1);
        graded.iter().map(find).collect()
    }
}

/// Returns the address under which Autolab knows a student.
fn find_email(record: &StudentRecord) -> Option<String> {
    // A file that the instructor assigned may come from another student's account.
    let own_attempts = record.attempts.iter().filter(|one| !one.is_assigned());
    let mut accounts = own_attempts
        .filter(|attempt| attempt.claim.is_certain)
        .filter_map(|attempt| account_email(&attempt.submission));
    let email = accounts.next().or(record.emails.first().cloned())?;
    // Autolab needs the exact address, so one that looks like a formula cannot be escaped.
    (escape_formula(&email) == email).then_some(email)
}

/// Returns the sum of scores that Autolab's late penalty reduces to `points`, if there is one.
fn total_before_penalty(points: f64, lateness: Lateness) -> Option<f64> {
    if points == 0.0 {
        return Some(0.0);
    }
    let Lateness::Days(days) = lateness else {
        return None;
    };
    let kept_percent = 100.0 - LATE_PENALTY_PERCENT_PER_DAY * f64::from(days);
    (kept_percent > 0.0).then(|| points * 100.0 / kept_percent)
}

/// Adds `change` to the last score. If that would make it negative, the rest comes off the scores
/// before it.
fn add_to_last_scores(scores: &mut [f64], mut change: f64) {
    for score in scores.iter_mut().rev() {
        let applied = change.max(-*score);
        change -= applied;
        *score = round(*score + applied);
    }
}
