//! Finds a roster's header row, and works out the meaning of each column.

use crate::identifier::{Kind, is_email, normalize_name};
use crate::lms::{Column, column_with_header};
use crate::moodle;
use crate::table_reader::{Row, cell};
use std::collections::HashSet;

/// How many rows at the top of a table are searched for the header.
const MAX_HEADER_ROWS: usize = 20;

/// The structure of a roster.
pub struct Layout {
    /// The index of the header row. Autolab's roster has none.
    pub header_row: Option<usize>,
    pub columns: Vec<Option<Column>>,
    /// The column with the maximum grade, if the roster is Moodle's grading worksheet.
    pub moodle_maximum_column: Option<usize>,
    /// The worksheet's column with the time of the last upload, if its header is known.
    pub moodle_time_column: Option<usize>,
}

impl Layout {
    pub fn detect(rows: &[Row]) -> Layout {
        let top_rows = &rows[..rows.len().min(MAX_HEADER_ROWS)];
        let score = |row: &Row| count_identifying(&recognize_headers(row));
        let by_headers = (0..top_rows.len())
            .rev()
            .max_by_key(|&index| score(&rows[index]))
            .filter(|&index| score(&rows[index]) > 0);
        let is_participant = |row: &Row| moodle::participant_number(cell(row, 0)).is_some();
        let above_participants = || top_rows.iter().position(is_participant)?.checked_sub(1);
        if let Some(index) = by_headers.or_else(above_participants) {
            return Layout::with_header(rows, Some(index));
        }
        let without_header = Layout::with_header(rows, None);
        if without_header.identifies_students() || rows.is_empty() {
            without_header
        } else {
            Layout::with_header(rows, Some(0))
        }
    }

    fn with_header(rows: &[Row], header_row: Option<usize>) -> Layout {
        let header = header_row.map_or(&[][..], |index| &rows[index]);
        let body = &rows[header_row.map_or(0, |index| index + 1)..];
        let mut columns = recognize_headers(header);
        if header_row.is_none() {
            columns.resize(rows.iter().map(Vec::len).max().unwrap_or_default(), None);
        }

        let email = Some(Column::Identifier(Kind::Email));
        if !columns.contains(&email)
            && let Some(index) = (0..columns.len())
                .find(|&index| columns[index].is_none() && has_unique_values(body, index, is_email))
        {
            columns[index] = email;
        }
        let moodle_maximum_column = moodle::find_maximum_column(header, body);
        let is_participant = |cell: &str| moodle::participant_number(cell).is_some();
        if let Some(maximum_column) = moodle_maximum_column {
            moodle::identify_columns(&mut columns, maximum_column, body);
        } else if columns.len() > 1
            && columns[0].is_none()
            && has_unique_values(body, 0, is_participant)
        {
            // A worksheet that uses a scale instead of points has no maximum.
            columns[0] = Some(Column::Identifier(Kind::Id));
            columns[1] = columns[1].or(Some(Column::Identifier(Kind::Name)));
        }
        Layout {
            header_row,
            columns,
            moodle_maximum_column,
            moodle_time_column: moodle::find_time_column(header),
        }
    }

    pub fn identifies_students(&self) -> bool {
        count_identifying(&self.columns) > 0
    }

    pub fn recognized_count(&self) -> usize {
        self.columns.iter().flatten().count()
    }

    pub fn position(&self, column: Column) -> Option<usize> {
        self.columns.iter().position(|c| *c == Some(column))
    }
}

fn recognize_headers(row: &[String]) -> Vec<Option<Column>> {
    let recognize = |header: &String| column_with_header(&normalize_name(header));
    row.iter().map(recognize).collect()
}

/// Counts the columns that help to identify a student.
fn count_identifying(columns: &[Option<Column>]) -> usize {
    let identifies = |column: &&Column| !matches!(column, Column::Status | Column::Group);
    columns.iter().flatten().filter(identifies).count()
}

/// Returns whether a column has values, and they are all different and all valid.
fn has_unique_values(rows: &[Row], column: usize, is_valid: fn(&str) -> bool) -> bool {
    let mut seen = HashSet::new();
    let cells = rows.iter().map(|row| cell(row, column));
    let mut values = cells.filter(|cell| !cell.is_empty());
    values.all(|value| is_valid(value) && seen.insert(value)) && !seen.is_empty()
}
