//! Writes the grades in the roster's format, for the instructor to import into the course system.
//!
//! The roster's other grades may be out of date, and importing them would undo later changes. The
//! file therefore has only our column, and those that the system needs to identify a student.

use crate::import::autolab_export::AutolabGradeExport;
use crate::import::moodle;
use crate::import::roster::{Roster, is_points_possible_row};
use crate::model::identifier::{Kind, normalize_name};
use crate::model::indexes_where;
use crate::model::lateness::{LatePolicy, StatedLateness, parse_time};
use crate::model::lms::{RosterColumn, find_column};
use crate::tables::reader::{Table, cell, parse_number};
use crate::tables::writer::to_csv;
use anyhow::{Result, bail, ensure};
use regex_lite::Regex;
use std::sync::LazyLock;

/// The words with which grade books mark an excused student, in the form that [`normalize_name`]
/// returns.
const EXCUSED_MARKS: [&str; 4] = ["ex", "excused", "exempt", "exempted"];

/// The characters that grade books show instead of a missing grade.
const DASHES: [char; 3] = ['-', '–', '—'];

/// Blackboard's placeholder for an attempt that was not submitted, in the same form as the words.
const IN_PROGRESS_MARK: &str = "inprogress";

/// The placeholders for an attempt that has no grade yet, in the same form.
const NEEDS_GRADING_MARKS: [&str; 2] = ["needsgrading", "needsmarking"];

/// Matches what Canvas, Blackboard or Brightspace puts after an assignment's title in a header.
static TITLE_SUFFIX: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?i)^( \(\d+\)| \[[^\]]*\] ?\|\d+| \[Total.*| Points Grade.*)?$";
    Regex::new(pattern).expect("the pattern is valid")
});

/// The normalized headers of the columns that Canvas expects between a student's name and the
/// grades, apart from those with identifiers.
const CANVAS_STUDENT_HEADERS: [&str; 3] = ["integrationid", "rootaccount", "section"];

/// The existing contents of a student's cell in the grade book.
#[derive(Clone, Debug, PartialEq)]
pub enum ExistingGrade {
    Empty,
    Number(f64),
    Excused,
    /// Text that is neither a number nor a known mark. It could be a grade, or mean "excused".
    Unrecognized(String),
}

/// A roster, and the column that receives the grades.
pub struct GradeBook<'a> {
    pub roster: &'a Roster,
    /// The index of the column that receives the grades, or `None` if a new column has to be added.
    column: Option<usize>,
}

impl<'a> GradeBook<'a> {
    /// Selects the column whose header is `name` or starts with it. The default is Moodle's grade
    /// column, or the one for the assignment's `title`, or else a new column.
    pub fn new(roster: &'a Roster, name: Option<&str>, title: &str) -> Result<GradeBook<'a>> {
        let header = header(roster);
        let Some(name) = name else {
            let mut matches = (0..header.len()).filter(|&index| has_title(&header[index], title));
            let in_moodle = roster.layout.moodle_max_grade_column.map(|index| index - 1);
            let column = in_moodle.or_else(|| matches.next());
            ensure!(
                in_moodle.is_some() || matches.next().is_none(),
                "The roster has several columns for {title}. Pass --column with one's full name."
            );
            return Ok(GradeBook { roster, column });
        };
        let find = |fold: fn(&str) -> String| -> Vec<usize> {
            indexes_where(header, |text| fold(text.trim()).starts_with(&fold(name)))
        };
        let mut matches = find(str::to_string);
        if matches.is_empty() {
            matches = find(str::to_lowercase);
        }
        if matches.iter().any(|&index| has_title(&header[index], name)) {
            matches.retain(|&index| has_title(&header[index], name));
        }
        let exact = matches.iter().find(|&&index| cell(header, index) == name);
        let column = match (exact, &matches[..]) {
            (Some(&index), _) | (None, &[index]) => Some(index),
            (None, []) if name.eq_ignore_ascii_case(title) => None,
            (None, []) => bail!("--column {name}: no column of the roster starts with this name"),
            _ => bail!("--column {name}: several columns of the roster start with this name"),
        };
        Ok(GradeBook { roster, column })
    }

    /// Fails if the column would misread the grades, or if they go to a new column although another
    /// one names the `lab`, such as "2", or its `part`, such as "2A". `is_named` says whether the
    /// instructor passed `--column`.
    pub fn check_column(&self, lab: &str, part: &str, is_named: bool) -> Result<()> {
        let header = header(self.roster);
        if let Some(column) = self.column {
            ensure!(
                !cell(header, column).to_lowercase().contains(" percentage]"),
                "Blackboard's column shows percentages, but the grades are points. Change its \
                 display to Score, and download the roster again."
            );
            return Ok(());
        }
        let pattern = Regex::new(&format!(r"(?i)\blab\W*0?({lab}|{part})\b"))?;
        if let Some(name) = header
            .iter()
            .find(|name| !is_named && pattern.is_match(name))
        {
            bail!(
                "The roster has the column {name:?}. Pass --column with its name, or with \
                 \"Lab {part}\" for a new column."
            );
        }
        Ok(())
    }

    /// Returns the assignment's maximum grade, if the grade book states it.
    pub fn max_grade(&self) -> Option<f64> {
        let column = self.column?;
        let rows = &self.roster.table.rows;
        // Brightspace writes "<Numeric MaxPoints:60>", and Blackboard "[Total Pts: 60 Score]".
        let pattern = Regex::new(r"(?:maxpoints:|\[[^\]]*: )\D*(\d+(\.\d+)?)").ok()?;
        let name = cell(header(self.roster), column).to_lowercase();
        let is_from_system = name.contains(['<', '|']) || name.contains("[total");
        if let Some(groups) = pattern.captures(&name).filter(|_| is_from_system) {
            return parse_number(&groups[1]);
        }
        if self.rejects_grades_above_maximum() {
            return parse_number(cell(self.roster.row(0), column + 1));
        }
        let canvas_row = rows.iter().find(|row| is_points_possible_row(row))?;
        parse_number(cell(canvas_row, column))
    }

    /// Returns whether the grades go into Moodle's grade column. Moodle rejects any grade above the
    /// assignment's maximum, such as one with extra credit.
    pub fn rejects_grades_above_maximum(&self) -> bool {
        let max_grade_column = self.roster.layout.moodle_max_grade_column;
        self.column.is_some_and(|c| max_grade_column == Some(c + 1))
    }

    /// Returns whether the grades go to Brightspace, which by default caps them at the maximum.
    pub fn caps_grades_at_maximum(&self) -> bool {
        self.brightspace_end_column().is_some()
    }

    /// Returns whether Moodle refuses to change the student's grade.
    pub fn is_locked(&self, student: usize) -> bool {
        let column = self.roster.layout.moodle_max_grade_column;
        column.is_some_and(|column| moodle::is_grade_locked(self.roster.row(student), column))
    }

    /// Returns the existing contents of a student's cell.
    pub fn existing_grade(&self, student: usize) -> ExistingGrade {
        if AutolabGradeExport::from_roster(self.roster)
            .is_some_and(|export| export.is_excused(student))
        {
            return ExistingGrade::Excused;
        }
        let text = self.cell_text(student);
        let word = normalize_mark(text);
        if let Some(number) = parse_number(text) {
            ExistingGrade::Number(number)
        } else if EXCUSED_MARKS.contains(&word.as_str()) {
            ExistingGrade::Excused
        } else if text.trim_matches(DASHES).is_empty()
            || word == IN_PROGRESS_MARK
            || self.needs_grading(student)
        {
            ExistingGrade::Empty
        } else {
            ExistingGrade::Unrecognized(text.to_string())
        }
    }

    /// Returns the number in a student's cell, which may follow a placeholder, as in Blackboard's
    /// "Needs Grading(7.00)".
    pub fn existing_score(&self, student: usize) -> Option<f64> {
        let text = self.cell_text(student);
        let in_parentheses = || parse_number(text.strip_suffix(')')?.rsplit_once('(')?.1);
        parse_number(text).or_else(in_parentheses)
    }

    /// Returns whether a student's cell shows an attempt that has no grade yet.
    pub fn needs_grading(&self, student: usize) -> bool {
        NEEDS_GRADING_MARKS.contains(&normalize_mark(self.cell_text(student)).as_str())
    }

    /// Reads a student's lateness from Moodle's worksheet or from Gradescope's grades.
    pub fn stated_lateness(&self, student: usize, policy: &LatePolicy) -> Option<StatedLateness> {
        if let Some(status) = &self.roster.students[student].moodle_status {
            return status.stated_lateness(policy);
        }
        let row = self.roster.row(student);
        let read = |name| Some(cell(row, find_column(header(self.roster), name)?));
        let add_unit = |sum: i64, part: &str| Some(60 * sum + i64::from(part.parse::<u16>().ok()?));
        let seconds = read("latenesshms")?.splitn(3, ':').try_fold(0, add_unit)?;
        Some(StatedLateness {
            days: policy.days_for_delay(seconds),
            time: parse_time(read("submissiontime")?, &policy.zone),
            has_extension: false,
        })
    }

    fn cell_text(&self, student: usize) -> &str {
        let row = self.roster.row(student);
        self.column.map_or("", |column| cell(row, column))
    }

    /// Returns the file with a row for every student. If a student's grade is `None`, the existing
    /// cell is kept. If a new column is needed, `title` is its name and `max_grade` is its maximum.
    pub fn to_csv(&self, title: &str, max_grade: f64, grades: &[Option<f64>]) -> Result<Vec<u8>> {
        to_csv(&self.fill(title, max_grade, grades))
    }

    /// Like [`GradeBook::to_csv`], but leaves out every student whose grade is `None`.
    pub fn to_partial_csv(
        &self,
        title: &str,
        max_grade: f64,
        grades: &[Option<f64>],
    ) -> Result<Vec<u8>> {
        let mut table = self.fill(title, max_grade, grades);
        let mut kept_rows = Vec::from_iter(self.roster.layout.header_row);
        // Canvas would set an existing assignment's maximum to this row's old value.
        if self.column.is_none() {
            kept_rows.extend(
                table
                    .rows
                    .iter()
                    .position(|row| is_points_possible_row(row)),
            );
        }
        for (student, grade) in self.roster.students.iter().zip(grades) {
            kept_rows.extend(grade.map(|_| student.row));
        }
        table.rows = kept_rows.iter().map(|&i| table.rows[i].clone()).collect();
        to_csv(&table)
    }

    fn fill(&self, title: &str, max_grade: f64, grades: &[Option<f64>]) -> Table {
        let mut table = self.roster.table.clone();
        let column = match self.column {
            Some(column) => column,
            None => self.add_column(&mut table, title, max_grade),
        };
        for (student, grade) in self.roster.students.iter().zip(grades) {
            if let Some(grade) = grade {
                let row = &mut table.rows[student.row];
                row.resize(row.len().max(column + 1), String::new());
                row[column] = grade.to_string();
            }
        }

        let mut columns = self.find_required_columns();
        if self.column.is_none() {
            for shifted in columns.iter_mut().filter(|other| **other >= column) {
                *shifted += 1;
            }
        }
        columns.push(column);
        columns.sort();
        columns.dedup();
        for row in &mut table.rows {
            let copy_cell = |&column: &usize| row.get(column).cloned().unwrap_or_default();
            *row = columns.iter().map(copy_cell).collect();
        }
        table
    }

    /// Returns the roster's columns that an import needs besides the grades.
    fn find_required_columns(&self) -> Vec<usize> {
        let layout = &self.roster.layout;
        let header = header(self.roster);
        let end_column = self.brightspace_end_column();
        let is_required = |&column: &usize| match layout.columns[column] {
            Some(RosterColumn::Identifier(Kind::Id | Kind::Login)) => true,
            // Brightspace's manual says not to import names or email addresses.
            _ if end_column.is_some() => end_column == Some(column),
            Some(RosterColumn::Group | RosterColumn::Status) => false,
            Some(_) => true,
            None => CANVAS_STUDENT_HEADERS.contains(&normalize_name(cell(header, column)).as_str()),
        };
        let mut columns: Vec<usize> = (0..layout.columns.len()).filter(is_required).collect();
        if layout.moodle_max_grade_column.is_some() {
            let time_columns = moodle::find_grade_time_columns(header, &self.roster.table.rows);
            columns.extend(time_columns);
        }
        columns
    }

    /// Returns a phrase that tells the instructor which column receives the grades. `title` is the
    /// name that a new column would get.
    pub fn describe_column(&self, title: &str) -> String {
        match self.column {
            Some(column) => format!(
                "the existing column {:?}",
                cell(header(self.roster), column)
            ),
            None if self.roster.layout.header_row.is_none() => "a new last column".to_string(),
            None => format!(
                "a new column, {:?} (to fill an existing one, pass --column)",
                self.new_header(title)
            ),
        }
    }

    fn new_header(&self, title: &str) -> String {
        match self.brightspace_end_column() {
            Some(_) => format!("{title} Points Grade"),
            None => title.to_string(),
        }
    }

    /// Returns the index of Brightspace's "End-of-Line Indicator" column, which must remain the
    /// last one.
    fn brightspace_end_column(&self) -> Option<usize> {
        find_column(header(self.roster), "endoflineindicator")
    }

    /// Adds a column to `table`, and returns its index.
    fn add_column(&self, table: &mut Table, title: &str, max_grade: f64) -> usize {
        let width = table.rows.iter().map(Vec::len).max().unwrap_or_default();
        let column = self.brightspace_end_column().unwrap_or(width);
        for (index, row) in table.rows.iter_mut().enumerate() {
            let is_header = self.roster.layout.header_row == Some(index);
            let text = if is_header {
                self.new_header(title)
            } else if is_points_possible_row(row) {
                max_grade.to_string()
            } else {
                String::new()
            };
            row.resize(row.len().max(column), String::new());
            row.insert(column, text);
        }
        column
    }
}

/// Returns whether a column's `header` names the assignment called `title`, in any letter case.
fn has_title(header: &str, title: &str) -> bool {
    let header = header.trim().to_lowercase();
    let suffix = header.strip_prefix(&title.to_lowercase());
    suffix.is_some_and(|suffix| TITLE_SUFFIX.is_match(suffix))
}

/// Blackboard adds the previous grade to its placeholders, as in "Needs Grading(7.00)", so this
/// removes any digits at the end.
fn normalize_mark(text: &str) -> String {
    let word = normalize_name(text);
    word.trim_end_matches(|c: char| c.is_ascii_digit()).into()
}

fn header(roster: &Roster) -> &[String] {
    let index = roster.layout.header_row;
    index.map_or(&[], |index| &roster.table.rows[index])
}
