//! Finds a roster's header row, and works out the meaning of each column.

use crate::import::moodle;
use crate::model::identifier::{Kind, is_email, normalize_name};
use crate::model::lms::{RosterColumn, column_with_header, find_column};
use crate::tables::reader::{Row, cell};
use std::collections::HashSet;

/// How many rows at the top of a table are searched for the header.
const MAX_ROWS_SEARCHED_FOR_HEADER: usize = 20;

/// Where a roster's header row is, and what each of its columns contains.
pub struct RosterLayout {
    /// The index of the header row. Autolab's roster has none.
    pub header_row: Option<usize>,
    /// The meaning of each column, or `None` for a column that was not recognized.
    pub columns: Vec<Option<RosterColumn>>,
    /// If the roster is Moodle's grading worksheet, the index of its "Maximum grade" column.
    pub moodle_max_grade_column: Option<usize>,
    /// If the roster is Moodle's grading worksheet, the index of the column with the time of each
    /// student's last upload. It is `None` if the column's header is not in English.
    pub moodle_time_column: Option<usize>,
}

impl RosterLayout {
    pub fn detect(rows: &[Row]) -> RosterLayout {
        let top_rows = &rows[..rows.len().min(MAX_ROWS_SEARCHED_FOR_HEADER)];
        let score = |row: &Row| count_identifying_columns(&recognize_headers(row));
        let by_headers = (0..top_rows.len())
            .rev()
            .max_by_key(|&index| score(&rows[index]))
            .filter(|&index| score(&rows[index]) > 0);
        let is_participant = |row: &Row| moodle::participant_number(cell(row, 0)).is_some();
        let above_participants = || top_rows.iter().position(is_participant)?.checked_sub(1);
        if let Some(index) = by_headers.or_else(above_participants) {
            return RosterLayout::with_header(rows, Some(index));
        }
        let without_header = RosterLayout::with_header(rows, None);
        if without_header.identifies_students() || rows.is_empty() {
            without_header
        } else {
            RosterLayout::with_header(rows, Some(0))
        }
    }

    fn with_header(rows: &[Row], header_row: Option<usize>) -> RosterLayout {
        let header = header_row.map_or(&[][..], |index| &rows[index]);
        let body = &rows[header_row.map_or(0, |index| index + 1)..];
        let mut columns = recognize_headers(header);
        if header_row.is_none() {
            columns.resize(rows.iter().map(Vec::len).max().unwrap_or_default(), None);
        }

        let email = Some(RosterColumn::Identifier(Kind::Email));
        if !columns.contains(&email)
            && let Some(index) = (0..columns.len())
                .find(|&index| columns[index].is_none() && has_unique_values(body, index, is_email))
        {
            columns[index] = email;
        }
        let moodle_max_grade_column = moodle::find_max_grade_column(header, body);
        let is_participant = |cell: &str| moodle::participant_number(cell).is_some();
        if let Some(max_grade_column) = moodle_max_grade_column {
            moodle::identify_columns(&mut columns, max_grade_column, body);
        } else if columns.len() > 1
            && columns[0].is_none()
            && has_unique_values(body, 0, is_participant)
        {
            // A worksheet that uses a scale instead of points has no maximum.
            columns[0] = Some(RosterColumn::Identifier(Kind::Id));
            columns[1] = columns[1].or(Some(RosterColumn::Identifier(Kind::Name)));
        }
        RosterLayout {
            header_row,
            columns,
            moodle_max_grade_column,
            moodle_time_column: find_column(header, "lastmodifiedsubmission"),
        }
    }

    pub fn identifies_students(&self) -> bool {
        count_identifying_columns(&self.columns) > 0
    }

    pub fn recognized_column_count(&self) -> usize {
        self.columns.iter().flatten().count()
    }

    pub fn position(&self, column: RosterColumn) -> Option<usize> {
        self.columns.iter().position(|c| *c == Some(column))
    }
}

fn recognize_headers(row: &[String]) -> Vec<Option<RosterColumn>> {
    let recognize = |header: &String| column_with_header(&normalize_name(header));
    row.iter().map(recognize).collect()
}

/// Counts the columns that help to identify a student.
fn count_identifying_columns(columns: &[Option<RosterColumn>]) -> usize {
    let identifies =
        |column: &&RosterColumn| !matches!(column, RosterColumn::Status | RosterColumn::Group);
    columns.iter().flatten().filter(identifies).count()
}

/// Returns whether the non-empty cells of a column are all distinct and all satisfy `is_valid`.
/// Returns false if every cell is empty.
fn has_unique_values(rows: &[Row], column: usize, is_valid: fn(&str) -> bool) -> bool {
    let mut seen = HashSet::new();
    let cells = rows.iter().map(|row| cell(row, column));
    let mut values = cells.filter(|cell| !cell.is_empty());
    values.all(|value| is_valid(value) && seen.insert(value)) && !seen.is_empty()
}
