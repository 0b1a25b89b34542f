//! The instructor's corrections to the ledger, which are a CSV file in the results folder.
//!
//! Each line names a student, a file or both. A filled cell replaces the same cell of any earlier
//! line about that student or file.

use crate::identifier::normalize_name;
use crate::lateness::{LatePolicy, format_time, parse_deadline};
use crate::matching::Class;
use crate::submission::Submission;
use crate::table_reader::{Row, Table, cell, parse_number, parse_table};
use crate::table_writer::{escape_formula, spreadsheet_table, to_csv, unescape_formula};
use anyhow::{Context, Result, bail, ensure};
use jiff::ZonedDateTime;
use std::collections::HashMap;
use std::path::Path;
use unicode_normalization::UnicodeNormalization;

pub const CORRECTIONS_FILE: &str = "corrections.csv";

/// The student to name for a submission that should not be graded, such as a teaching assistant's.
pub const NO_STUDENT: &str = "nobody";

/// Separates the members of a group in the student column.
pub const GROUP_SEPARATOR: &str = " + ";

const COLUMN_NAMES: [&str; 7] = [
    "student",
    "file",
    "days late",
    "extension",
    "excused",
    "adjustment",
    "comment",
];

/// The largest number of days in a correction. A larger one is probably a spreadsheet's date code.
const MAX_DAYS: f64 = 365.0;

/// A value, and the line of the corrections file that set it.
#[derive(Clone, Debug)]
pub struct Corrected<T> {
    pub value: T,
    pub line: usize,
}

impl<T> Corrected<T> {
    /// Returns a phrase for the ledger.
    pub fn source(&self) -> String {
        format!("{CORRECTIONS_FILE} line {}", self.line)
    }
}

/// A later deadline for one student.
#[derive(Clone, Debug)]
pub enum Extension {
    Days(u32),
    Until(ZonedDateTime),
}

/// The corrections for one student.
#[derive(Clone, Debug, Default)]
pub struct StudentCorrections {
    /// How late the student's newest submission is, before any extension.
    pub days_late: Option<Corrected<u32>>,
    pub extension: Option<Corrected<Extension>>,
    pub excused: Option<Corrected<bool>>,
    /// The points to add after the late penalty and before scaling.
    pub adjustment: Option<Corrected<f64>>,
    pub comment: Option<Corrected<String>>,
}

/// The corrections in effect, keyed by the indexes of students and submissions.
#[derive(Default)]
pub struct Corrections {
    /// The students who own a submission. An empty list discards it.
    pub owners: HashMap<usize, Corrected<Vec<usize>>>,
    pub days_late: HashMap<usize, Corrected<u32>>,
    pub students: HashMap<usize, StudentCorrections>,
}

/// The data that corrections refer to.
pub struct Subjects<'a> {
    pub class: &'a Class<'a>,
    pub submissions: &'a [Submission],
    pub folder: &'a Path,
    pub policy: &'a LatePolicy,
}

/// The corrections file as the instructor saved it.
pub struct CorrectionsTable {
    table: Table,
    header_row: usize,
}

impl CorrectionsTable {
    /// Parses the file. An empty file gives a table with only the header.
    pub fn parse(bytes: &[u8]) -> Result<CorrectionsTable> {
        let count_known = |row: &Row| row.iter().filter_map(|name| known_column(name)).count();
        let best_count = |rows: &[Row]| rows.iter().map(count_known).max().unwrap_or_default();
        let mut table = parse_table(bytes, best_count)?;
        if table.rows.iter().flatten().all(|c| c.trim().is_empty()) {
            table = spreadsheet_table(&[COLUMN_NAMES.map(str::to_string).into()]);
        }
        let best = best_count(&table.rows);
        let is_header = |row: &Row| best > 1 && count_known(row) == best;
        let Some(header_row) = table.rows.iter().position(is_header) else {
            bail!("it needs the header {}", COLUMN_NAMES.join(","));
        };
        let mut seen = Vec::new();
        for name in table.rows[header_row]
            .iter()
            .filter(|n| !n.trim().is_empty())
        {
            let Some(column) = known_column(name) else {
                bail!(
                    "{name:?} is not one of the columns {}",
                    COLUMN_NAMES.join(",")
                );
            };
            ensure!(!seen.contains(&column), "it has two {column:?} columns");
            seen.push(column);
        }
        Ok(CorrectionsTable { table, header_row })
    }

    pub fn to_csv(&self) -> Result<Vec<u8>> {
        to_csv(&self.table)
    }

    /// Adds a line for each file in `assignments`, which are `FILE=STUDENT` pairs. Several students
    /// for one file form a group.
    pub fn add_assignments(&mut self, assignments: &[String]) -> Result<()> {
        let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
        for assignment in assignments {
            let pair = assignment.rsplit_once('=');
            let Some((file, student)) = pair.filter(|(f, s)| !f.is_empty() && !s.is_empty()) else {
                bail!("--is {assignment}: expected FILE=STUDENT");
            };
            let earlier = groups.iter().position(|(other, _)| *other == file);
            let mut students = earlier.map_or_else(Vec::new, |index| groups.remove(index).1);
            students
                .retain(|other| student != NO_STUDENT && ![NO_STUDENT, student].contains(other));
            students.push(student);
            groups.push((file, students));
        }
        for (file, students) in groups {
            let student_column = self.ensure_column("student");
            let file_column = self.ensure_column("file");
            let mut row = vec![String::new(); self.table.rows[self.header_row].len()];
            row[student_column] = escape_formula(&students.join(GROUP_SEPARATOR));
            row[file_column] = escape_formula(file);
            // Repeating a command should not make the file grow.
            if self.table.rows.last() != Some(&row) {
                self.table.rows.push(row);
            }
        }
        if !assignments.is_empty() {
            // Saving drops blank lines, which changes the line numbers.
            *self = CorrectionsTable::parse(&self.to_csv()?)?;
        }
        Ok(())
    }

    fn column(&self, name: &str) -> Option<usize> {
        let mut header = self.table.rows[self.header_row].iter();
        header.position(|other| known_column(other) == Some(name))
    }

    fn ensure_column(&mut self, name: &str) -> usize {
        self.column(name).unwrap_or_else(|| {
            let header = &mut self.table.rows[self.header_row];
            header.push(name.to_string());
            header.len() - 1
        })
    }

    /// Checks every line, and returns the corrections that are in effect.
    pub fn resolve(&self, subjects: &Subjects<'_>) -> Result<Corrections> {
        let mut corrections = Corrections::default();
        let lines = self.table.rows.iter().zip(&self.table.line_numbers);
        for (row, &number) in lines.skip(self.header_row + 1) {
            let line = Line {
                table: self,
                row,
                number,
            };
            line.apply(subjects, &mut corrections)
                .with_context(|| format!("{CORRECTIONS_FILE} line {number}"))?;
        }
        Ok(corrections)
    }
}

fn known_column(header: &str) -> Option<&'static str> {
    let header = normalize_name(header);
    let mut names = COLUMN_NAMES.into_iter();
    names.find(|name| normalize_name(name) == header)
}

/// One line of the corrections file.
struct Line<'a> {
    table: &'a CorrectionsTable,
    row: &'a Row,
    number: usize,
}

impl Line<'_> {
    fn get(&self, column: &str) -> Option<&str> {
        let text = cell(self.row, self.table.column(column)?);
        (!text.is_empty()).then(|| unescape_formula(text))
    }

    /// Parses a cell, unless it is empty.
    fn parse<T>(
        &self,
        column: &str,
        parse: impl Fn(&str) -> Result<T>,
    ) -> Result<Option<Corrected<T>>> {
        let Some(text) = self.get(column) else {
            return Ok(None);
        };
        Ok(Some(Corrected {
            value: parse(text).with_context(|| format!("{column} {text:?}"))?,
            line: self.number,
        }))
    }

    fn apply(&self, subjects: &Subjects<'_>, corrections: &mut Corrections) -> Result<()> {
        let header = &self.table.table.rows[self.table.header_row];
        for (index, text) in self.row.iter().enumerate() {
            ensure!(
                text.trim().is_empty() || !cell(header, index).is_empty(),
                "{text:?} is not under a header. Put quotes around cells that contain commas."
            );
        }
        let students = self.parse("student", |text| find_students(text, subjects.class))?;
        let file = self.parse("file", |text| find_submission(text, subjects))?;
        let mut new = StudentCorrections {
            days_late: self.parse("days late", parse_days)?,
            extension: self.parse("extension", |text| parse_extension(text, subjects.policy))?,
            excused: self.parse("excused", parse_yes_or_no)?,
            adjustment: self.parse("adjustment", |text| {
                parse_number(text).context("expected a number of points, such as -2.5")
            })?,
            comment: self.parse("comment", |text| Ok(text.to_string()))?,
        };
        if let Some(file) = &file {
            if let Some(students) = &students {
                corrections.owners.insert(file.value, students.clone());
            }
            if let Some(days) = new.days_late.take() {
                corrections.days_late.insert(file.value, days);
            }
        }
        let students = students.map(|one| one.value).unwrap_or_default();
        let needs_student = new.days_late.is_some()
            || new.extension.is_some()
            || new.excused.is_some()
            || new.adjustment.is_some();
        ensure!(
            !needs_student || !students.is_empty(),
            "this correction needs a name in the student column"
        );
        for student in students {
            let old = corrections.students.remove(&student).unwrap_or_default();
            let new = new.clone();
            let merged = StudentCorrections {
                days_late: new.days_late.or(old.days_late),
                extension: new.extension.or(old.extension),
                excused: new.excused.or(old.excused),
                adjustment: new.adjustment.or(old.adjustment),
                comment: new.comment.or(old.comment),
            };
            corrections.students.insert(student, merged);
        }
        Ok(())
    }
}

fn find_students(text: &str, class: &Class<'_>) -> Result<Vec<usize>> {
    if let [student] = class.find(text)[..] {
        return Ok(vec![student]);
    }
    if text.eq_ignore_ascii_case(NO_STUDENT) {
        return Ok(Vec::new());
    }
    let mut students = Vec::new();
    for name in text.split(GROUP_SEPARATOR) {
        match class.find(name.trim())[..] {
            [student] if students.contains(&student) => {}
            [student] => students.push(student),
            [] => bail!("there is no student {name:?}. Use a name from the ledger."),
            _ => bail!("several students match {name:?}. Use a name from the ledger."),
        }
    }
    Ok(students)
}

fn find_submission(file: &str, subjects: &Subjects<'_>) -> Result<usize> {
    let submissions = subjects.submissions;
    // Editors and file systems encode accents in different ways.
    let is_listed = |one: &Submission| one.display_path(subjects.folder).nfc().eq(file.nfc());
    let path = subjects.folder.join(file);
    let index = submissions.iter().position(is_listed);
    index
        .or_else(|| submissions.iter().rposition(|one| one.has_path(&path)))
        .context("there is no such submission. Use a file from the ledger, or delete the line.")
}

fn parse_days(text: &str) -> Result<u32> {
    let text = text.to_lowercase();
    let number = text.trim_end_matches("days").trim_end_matches("day");
    match parse_number(number) {
        Some(days) if days.fract() == 0.0 && (0.0..=MAX_DAYS).contains(&days) => Ok(days as u32),
        _ => bail!("expected a whole number of days, from 0 to {MAX_DAYS}"),
    }
}

fn parse_extension(text: &str, policy: &LatePolicy) -> Result<Extension> {
    if let Ok(days) = parse_days(text) {
        return Ok(Extension::Days(days));
    }
    // This rejects dates such as 12/03/2026, because the order of day and month is unknown.
    let until = parse_deadline(text, &policy.zone)
        .context("expected a whole number of days, or a date such as 2026-12-03")?;
    if let Some(deadline) = policy.deadline.as_ref().filter(|due| until < **due) {
        bail!("this is before the deadline, {}", format_time(deadline));
    }
    Ok(Extension::Until(until))
}

fn parse_yes_or_no(text: &str) -> Result<bool> {
    match text.to_lowercase().as_str() {
        "yes" | "y" | "x" | "true" | "1" | "ex" | "excused" => Ok(true),
        "no" | "n" | "false" | "0" => Ok(false),
        _ => bail!("expected yes or no"),
    }
}
