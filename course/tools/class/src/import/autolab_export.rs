//! Reads Autolab's grade export ("Bulk export grades"), which serves as a roster.
//!
//! Its columns are `Submission Time`, `Email`, `Total`, one for each problem, `First name`,
//! `Last name`, `Section` and `Lecture`. The time is that of the student's latest submission.

use crate::import::autolab_table::find_time_and_total_columns;
use crate::import::roster::Roster;
use crate::model::identifier::{Kind, normalize_id, normalize_name};
use crate::model::lateness::parse_time_with_offset;
use crate::model::lms::{self, find_column};
use crate::model::score::is_same_score;
use crate::model::submission::Submission;
use crate::tables::reader::{cell, parse_number};
use jiff::{Timestamp, ZonedDateTime};
use std::collections::BTreeSet;

/// The normalized headers of the columns that are not problems.
const FIXED_HEADERS: &str = "submissiontime email total firstname lastname section lecture";

/// A view of a roster that was downloaded from Autolab with "Bulk export grades".
#[derive(Clone, Copy)]
pub struct AutolabGradeExport<'a> {
    roster: &'a Roster,
    header: &'a [String],
    time_column: usize,
    total_column: usize,
}

impl<'a> AutolabGradeExport<'a> {
    /// Returns `None` if the roster is another kind of table.
    pub fn from_roster(roster: &'a Roster) -> Option<AutolabGradeExport<'a>> {
        let header = &roster.table.rows[roster.layout.header_row?];
        let (time_column, total_column) = find_time_and_total_columns(header)?;
        Some(AutolabGradeExport {
            roster,
            header,
            time_column,
            total_column,
        })
    }

    /// Returns the names of the assessment's problems (Autolab's term for scored items), in the
    /// order in which Autolab imports them. They are the columns between `Total` and `First name`,
    /// so this returns `None` if the instructor moved or deleted those columns.
    pub fn problems(&self) -> Option<Vec<String>> {
        let end = find_column(self.header, "firstname")?;
        let names = self.header.get(self.total_column + 1..end)?;
        let is_in_place = self.time_column < self.total_column
            && !names.is_empty()
            && names.iter().all(|name| is_problem_header(name));
        is_in_place.then(|| names.iter().map(|name| name.trim().to_string()).collect())
    }

    pub fn has_submission(&self, student: usize) -> bool {
        !self.cell(student, self.time_column).is_empty()
    }

    pub fn is_excused(&self, student: usize) -> bool {
        normalize_name(self.cell(student, self.total_column)) == "excused"
    }

    /// Returns whether the student is marked as "zeroed" in Autolab, which makes the total zero
    /// regardless of the scores.
    pub fn is_zeroed(&self, student: usize) -> bool {
        normalize_name(self.cell(student, self.total_column)) == "zeroed"
    }

    /// Returns the student's score for a `problem`, if the export has one.
    pub fn score(&self, student: usize, problem: &str) -> Option<f64> {
        let is_problem = |name: &String| name.trim().eq_ignore_ascii_case(problem);
        parse_number(self.cell(student, self.header.iter().position(is_problem)?))
    }

    /// Returns the sum of the student's scores. If columns were moved, every column that Autolab
    /// does not always have is taken for a problem.
    pub fn sum_of_scores(&self, student: usize) -> f64 {
        let names = self.problems().unwrap_or_else(|| self.header.to_vec());
        let problems = names.iter().filter(|name| is_problem_header(name));
        let scores = problems.filter_map(|name| self.score(student, name.trim()));
        scores.fold(0.0, |sum, score| sum + score)
    }

    /// Returns the student's total if it is not the sum of the scores. The export does not say
    /// whether a late penalty or a tweak is the cause.
    pub fn find_other_total(&self, student: usize) -> Option<f64> {
        let total = self.total(student)?;
        (!is_same_score(total, self.sum_of_scores(student))).then_some(total)
    }

    /// Returns a remark for staff if the student's total is not the sum of the scores.
    pub fn describe_other_total(&self, student: usize) -> Option<String> {
        let should_have_total =
            self.has_submission(student) && !self.is_excused(student) && !self.is_zeroed(student);
        if should_have_total && self.total(student).is_none() {
            return Some(
                "Autolab's total is unreadable, so check its tweak and late penalty".into(),
            );
        }
        let to_hundredths = |points: f64| (points * 100.0).round() / 100.0;
        let total = to_hundredths(self.find_other_total(student)?);
        let sum = to_hundredths(self.sum_of_scores(student));
        Some(format!(
            "Autolab's total is {total} for scores of {sum}, so check its tweak and late penalty"
        ))
    }

    pub fn total(&self, student: usize) -> Option<f64> {
        parse_number(self.cell(student, self.total_column))
    }

    /// Returns the time of the student's latest submission, if there is one.
    pub fn submission_time(&self, student: usize) -> Option<Timestamp> {
        parse_time_with_offset(self.cell(student, self.time_column))
    }

    fn cell(&self, student: usize, column: usize) -> &'a str {
        cell(self.roster.row(student), column)
    }
}

fn is_problem_header(header: &str) -> bool {
    let name = normalize_name(header);
    !name.is_empty() && FIXED_HEADERS.split(' ').all(|fixed| fixed != name)
}

/// Removes from a grade export the empty submissions that our own import created. `imported` are
/// the names of the students who had no submission when a run wrote a row for them.
///
/// Autolab dates such a submission to its due time, from which its form drops the seconds.
pub fn remove_submissions_created_by_import(
    roster: &mut Roster,
    imported: &BTreeSet<String>,
    deadline: &ZonedDateTime,
) {
    let Some(export) = AutolabGradeExport::from_roster(roster) else {
        return;
    };
    let due_second = deadline.timestamp().as_second();
    let due_times = [due_second, due_second - i64::from(deadline.second())];
    let mut rows = Vec::new();
    for (index, student) in roster.students.iter().enumerate() {
        let time = export.submission_time(index);
        if imported.contains(&student.name)
            && time.is_some_and(|time| due_times.contains(&time.as_second()))
        {
            rows.push(student.row);
        }
    }
    let time_column = export.time_column;
    for row in rows {
        roster.table.rows[row][time_column].clear();
    }
}

/// Returns the index in `submissions` of the highest version that the account `email` submitted to
/// Autolab.
pub fn find_latest_autolab_submission(submissions: &[Submission], email: &str) -> Option<usize> {
    let email = normalize_id(email);
    (0..submissions.len())
        .filter(|&id| autolab_account_email(&submissions[id]).as_ref() == Some(&email))
        .max_by_key(|&id| submissions[id].sequence)
}

/// Returns the normalized email address of the Autolab account that made a submission. Returns
/// `None` if the submission is not from Autolab.
pub fn autolab_account_email(submission: &Submission) -> Option<String> {
    let email = submission.authors.first()?.get(Kind::Email)?;
    (*submission.system == lms::AUTOLAB).then(|| normalize_id(email))
}
