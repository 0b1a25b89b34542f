//! Writes the file for Autolab's "Bulk import grades", which has each test's raw points.
//!
//! The file has no header. A row has an email address, a score for each problem, and optionally a
//! grade type. Autolab gives the scores to the student's latest submission, and applies that
//! submission's late penalty and tweak to their sum. For a student without a submission, it creates
//! one that is on time. There is no cell for an adjustment, an extension or a comment, so
//! [`checks`] lists the students whom staff have to look at in Autolab.

mod checks;

pub use checks::AutolabCheck;

use crate::grading::grades::{Grade, Status};
use crate::import::autolab_export::{AutolabGradeExport, autolab_account_email};
use crate::import::autolab_problems::AutolabProblems;
use crate::ledger::corrections::ClassData;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::view::abbreviate_names;
use crate::tables::reader::{Row, parse_number};
use crate::tables::writer::escape_formula;
use anyhow::Result;
use grade::Options;
use std::path::Path;

/// The largest difference between two totals that is only a rounding error.
const MAX_ROUNDING_ERROR: f64 = 1e-4;

/// Converts a class's grades into the file that Autolab imports.
pub struct AutolabImport<'a> {
    data: &'a ClassData<'a>,
    export: Option<AutolabGradeExport<'a>>,
    problems: AutolabProblems,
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
        let students = ledger.records.iter().zip(grades);
        students
            .map(|(record, grade)| self.build_row(record, grade))
            .collect()
    }

    /// Returns whether the assessment has no problem for some graded test.
    pub fn lacks_problems(&self) -> bool {
        !self.problems.missing_from_assessment().is_empty()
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

    /// Returns the lines that tell the instructor where the whole class's file is (`path`).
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
        if self.rows(ledger, grades).iter().all(Option::is_none) {
            return vec!["There is no file for Autolab, because it would be empty.".into()];
        }
        let mut lines = vec![
            format!(
                "The whole class, for \"Bulk import grades\": {}",
                path.display()
            ),
            "  It has the tests' raw points, to which Autolab applies its late penalty.".into(),
        ];
        lines.extend(
            self.problems
                .describe()
                .iter()
                .map(|note| format!("  {note}")),
        );
        lines
    }

    /// Returns a student's row of the import file, or `None` if there is nothing to import for that
    /// student.
    fn build_row(&self, record: &StudentRecord, grade: &Grade) -> Option<Row> {
        // Without a correction, the student keeps any grade type that was set in Autolab.
        let grade_type = match &record.corrections.excused {
            Some(excused) if excused.value => Some("excused"),
            Some(_) if grade.status != Status::Excused => Some("normal"),
            _ => None,
        };
        let mut scores = None;
        if grade.overridden_points.is_some() {
            scores = self.complete_exported_scores(record.student, grade);
        } else if grade.status == Status::Graded {
            scores = self.test_scores(grade);
        }
        if scores.is_none() && grade_type.is_none() {
            return None;
        }
        let mut row = vec![find_email(record)?];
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
