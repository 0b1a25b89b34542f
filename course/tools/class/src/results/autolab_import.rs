//! Writes the file for Autolab's "Bulk import grades", and says what that file cannot express.
//!
//! The file has no header. A row has an email address, a score for each problem, and optionally a
//! grade type. Autolab gives the scores to the student's latest submission, and applies that
//! submission's late penalty to their sum. For a student without a submission, it creates one that
//! is on time. There is no cell for an adjustment, an extension or a comment.

use crate::grading::grades::{Grade, Status, round};
use crate::import::autolab_export::{
    AutolabGradeExport, autolab_account_email, find_latest_autolab_submission,
};
use crate::import::autolab_problems::AutolabProblems;
use crate::import::grade_book::is_same_score;
use crate::ledger::corrections::ClassData;
use crate::ledger::recorded_lateness::AutolabFormula;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::view::abbreviate_names;
use crate::model::lateness::Lateness;
use crate::tables::reader::{Row, parse_number};
use crate::tables::writer::escape_formula;
use anyhow::Result;
use grade::Options;
use std::collections::BTreeMap;
use std::path::Path;

/// The largest difference between two totals that is only a rounding error.
const MAX_ROUNDING_ERROR: f64 = 1e-4;

/// A warning about one student's grade, which the instructor should read before importing the
/// grades into Autolab.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ImportCaveat {
    NoScores,
    ScoresIncludeAdjustment,
    ScoresCompensateForLatePenalty,
    LatePenaltyScalesAdjustment,
    GradedVersionIsNotLatest,
}

impl ImportCaveat {
    fn describe(self) -> &'static str {
        match self {
            ImportCaveat::NoScores => "The file cannot give these grades; enter them by hand",
            ImportCaveat::ScoresIncludeAdjustment => {
                "The scores of the last problems include an adjustment"
            }
            ImportCaveat::ScoresCompensateForLatePenalty => {
                "The scores were changed so that the total is right after Autolab's late penalty"
            }
            ImportCaveat::LatePenaltyScalesAdjustment => {
                "A late penalty in Autolab also scales the adjustment"
            }
            ImportCaveat::GradedVersionIsNotLatest => {
                "Autolab applies the late penalty of its latest submission, not of the graded one"
            }
        }
    }
}

/// Converts a class's grades into the file that Autolab imports.
pub struct AutolabImport<'a> {
    data: &'a ClassData<'a>,
    export: Option<AutolabGradeExport<'a>>,
    problems: AutolabProblems,
}

/// The rows of the file that Autolab imports, and the names of the students to whom each warning
/// applies.
#[derive(Default)]
struct ImportTable {
    /// Each student's row, or `None` if there is nothing to import for the student.
    rows: Vec<Option<Row>>,
    caveats: BTreeMap<ImportCaveat, Vec<String>>,
}

impl<'a> AutolabImport<'a> {
    /// Returns `None` if neither the submissions nor the roster are from Autolab.
    pub fn new(data: &'a ClassData<'a>, options: &Options) -> Result<Option<AutolabImport<'a>>> {
        let export = data.class.roster.and_then(AutolabGradeExport::from_roster);
        let mut emails = data.submissions.iter().filter_map(autolab_account_email);
        if export.is_none() && emails.next().is_none() {
            return Ok(None);
        }
        Ok(Some(AutolabImport {
            data,
            export,
            problems: AutolabProblems::new(options, export)?,
        }))
    }

    /// Returns each student's row of the file, or `None` if there is nothing that Autolab could
    /// import for the student.
    pub fn rows(&self, ledger: &Ledger, grades: &[Grade]) -> Vec<Option<Row>> {
        if self.lacks_problems() {
            return vec![None; grades.len()];
        }
        self.build_table(ledger, grades).rows
    }

    /// Returns whether the assessment has no problem for some graded test.
    pub fn lacks_problems(&self) -> bool {
        !self.problems.missing_from_assessment().is_empty()
    }

    /// Returns whether a student has no row, although Autolab's total differs from the grade.
    pub fn needs_entry_by_hand(&self, ledger: &Ledger, grades: &[Grade]) -> bool {
        let rows = self.rows(ledger, grades);
        grades.iter().enumerate().any(|(student, grade)| {
            let total = self.export.and_then(|export| export.total(student));
            let differs = |points| total.is_none_or(|total| !is_same_score(total, points));
            rows[student].is_none()
                && grade.overridden_points.is_none()
                && grade.points.is_some_and(differs)
        })
    }

    /// Returns whether the grade export shows that importing a student's `row` changes no total.
    pub fn is_in_export(&self, student: usize, record: &StudentRecord, row: &Row) -> bool {
        let Some(export) = self.export else {
            return false;
        };
        // If the export is older than an upload, its scores belong to another submission.
        let mut attempts = record.attempts.iter();
        let newest = attempts.find(|one| autolab_account_email(&one.submission).is_some());
        let is_current = newest.is_none_or(|newest| {
            let time = export.submission_time(student);
            time.is_some_and(|time| newest.submission.timestamp() == Some(time))
        });
        let mut change = 0.0;
        for (problem, cell) in self.problems.all.iter().zip(&row[1..]) {
            match (parse_number(cell), export.score(student, problem)) {
                (Some(new), Some(old)) => change += new - old,
                (Some(_), None) => return false,
                (None, _) => {}
            }
        }
        let has_same_type = match row.get(1 + self.problems.all.len()).map(String::as_str) {
            Some("excused") => export.is_excused(student),
            Some(_) => !export.is_zeroed(student),
            None => true,
        };
        is_current && has_same_type && change.abs() < MAX_ROUNDING_ERROR
    }

    /// Returns the names of the students for whom importing the `rows` creates a submission.
    pub fn find_students_without_submission(&self, rows: &[Option<Row>]) -> Vec<String> {
        let mut names = Vec::new();
        for (student, member) in self.data.class.members.iter().enumerate() {
            if rows[student].is_some() && self.export.is_some_and(|e| !e.has_submission(student)) {
                names.push(member.name.clone());
            }
        }
        names
    }

    /// Returns the lines that tell the instructor where the import file is (`path`), and which
    /// students need attention before it is imported.
    pub fn describe(&self, path: &Path, ledger: &Ledger, grades: &[Grade]) -> Vec<String> {
        let missing = self.problems.missing_from_assessment();
        if !missing.is_empty() {
            return vec![
                "There is no file for Autolab, because its grade export lacks graded tests.".into(),
                format!("  Missing problems: {}", abbreviate_names(&missing)),
                "  Add problems with these names in Autolab, and export the grades again.".into(),
                "  Or grade with the assessment's --part, --tests, --extra and --hidden.".into(),
            ];
        }
        let sheet = self.build_table(ledger, grades);
        let mut heading = "There is no file for Autolab, because it would be empty.".to_string();
        let mut notes = Vec::new();
        if sheet.rows.iter().any(Option::is_some) {
            heading = format!(
                "The whole class, for \"Bulk import grades\": {}",
                path.display()
            );
            notes = self.problems.describe();
            notes.push("It has unscaled points, to which Autolab applies its late penalty.".into());
            if self.data.policy.has_late_penalty {
                notes.push(format!(
                    "It assumes that Autolab deducts {}% a day.",
                    self.data.policy.percent_per_day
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
        for (record, grade) in ledger.records.iter().zip(grades) {
            let mut caveats = Vec::new();
            let row = self.build_row(record, grade, &mut caveats);
            sheet.rows.push(row);
            for caveat in caveats {
                let names = sheet.caveats.entry(caveat).or_default();
                names.push(record.name.clone());
            }
        }
        sheet
    }

    /// Returns a student's row of the import file, or `None` if there is nothing to import for that
    /// student. Adds any warnings about the student to `caveats`.
    fn build_row(
        &self,
        record: &StudentRecord,
        grade: &Grade,
        caveats: &mut Vec<ImportCaveat>,
    ) -> Option<Row> {
        // Without a correction, the student keeps any grade type that was set in Autolab.
        let grade_type = match &record.corrections.excused {
            Some(excused) if excused.value => Some("excused"),
            Some(_) if grade.status != Status::Excused => Some("normal"),
            _ => None,
        };
        let email = find_email(record);
        let mut scores = None;
        if grade.overridden_points.is_some() {
            scores = self.complete_exported_scores(record.student, grade);
        } else if grade.status == Status::Graded {
            if let Some(email) = &email {
                scores = self.compute_scores(record, grade, email, caveats);
            }
            if scores.is_none() {
                caveats.push(ImportCaveat::NoScores);
            }
        } else if grade_type.is_some() && email.is_none() {
            caveats.push(ImportCaveat::NoScores);
        }
        if scores.is_none() && grade_type.is_none() {
            return None;
        }
        let mut row = vec![email?];
        row.extend(self.problems.to_cells(&scores.unwrap_or_default()));
        row.extend(grade_type.map(String::from));
        Some(row)
    }

    /// Returns Autolab's own scores, and ours for the problems that have none there.
    fn complete_exported_scores(&self, student: usize, grade: &Grade) -> Option<Vec<f64>> {
        let export = self.export.filter(|export| !export.is_zeroed(student))?;
        let scores = self.problems.graded.iter().zip(self.test_scores(grade)?);
        Some(
            scores
                .map(|(problem, ours)| export.score(student, problem).unwrap_or(ours))
                .collect(),
        )
    }

    /// Returns the score to import for each graded problem.
    ///
    /// Without `--late-rule`, the scores add up to the student's points. With it, those points
    /// already include our late penalty, and Autolab will apply its own. The scores are therefore
    /// chosen so that Autolab's penalty reduces their sum to the student's points.
    fn compute_scores(
        &self,
        record: &StudentRecord,
        grade: &Grade,
        email: &str,
        caveats: &mut Vec<ImportCaveat>,
    ) -> Option<Vec<f64>> {
        let mut scores = self.test_scores(grade)?;
        let points = grade.points?;
        let latest_id = find_latest_autolab_submission(self.data.submissions, email);
        let mut attempts = record.attempts.iter();
        let latest = attempts.find(|one| Some(one.upload_id) == latest_id);
        let lateness = match (latest, latest_id) {
            (Some(latest), _) => latest.lateness(),
            (None, Some(_)) => Lateness::Unknown,
            // The import creates an empty submission that is on time.
            (None, None) => Lateness::ON_TIME,
        };
        let formula = record.autolab.unwrap_or(AutolabFormula {
            lateness,
            tweak: 0.0,
        });
        let test_total: f64 = scores.iter().sum();
        // A tweak may take all points, and the scores under it stay.
        let is_tweaked_to_zero = points == 0.0
            && formula.tweak < 0.0
            && formula.total(test_total, self.data.policy)? <= 0.0;
        let total = if is_tweaked_to_zero {
            test_total
        } else {
            formula.sum_for_total(points, self.data.policy)?
        };
        if latest.is_some() && record.graded_attempt().map(|one| one.upload_id) != latest_id {
            caveats.push(ImportCaveat::GradedVersionIsNotLatest);
        }

        let adjustment = record.adjustment();
        if adjustment.is_some() {
            caveats.push(ImportCaveat::ScoresIncludeAdjustment);
            if !self.data.policy.has_late_penalty && formula.lateness != Lateness::ON_TIME {
                caveats.push(ImportCaveat::LatePenaltyScalesAdjustment);
            }
        }
        let adjusted_total = (test_total + adjustment.unwrap_or_default()).max(0.0);
        if (total - adjusted_total).abs() > MAX_ROUNDING_ERROR {
            caveats.push(ImportCaveat::ScoresCompensateForLatePenalty);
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

/// Returns the email address that identifies a student in Autolab.
fn find_email(record: &StudentRecord) -> Option<String> {
    // A file that the instructor assigned may come from another student's account.
    let own_attempts = record
        .attempts
        .iter()
        .filter(|one| !one.is_assigned_by_instructor());
    let mut accounts = own_attempts
        .filter(|attempt| attempt.claim.is_certain)
        .filter_map(|attempt| autolab_account_email(&attempt.submission));
    let email = accounts.next().or(record.emails.first().cloned())?;
    // Escaping would change the address, so skip one that a spreadsheet would run as a formula.
    (escape_formula(&email) == email).then_some(email)
}

/// Adds `change` to the last score. If a negative `change` is larger than that score, the remainder
/// is subtracted from the preceding scores, so that no score becomes negative.
fn add_to_last_scores(scores: &mut [f64], mut change: f64) {
    for score in scores.iter_mut().rev() {
        let applied = change.max(-*score);
        change -= applied;
        *score = round(*score + applied);
    }
}
