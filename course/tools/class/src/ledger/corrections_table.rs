//! The corrections file as a table: its columns and its lines.

use crate::model::identifier::normalize_name;
use crate::tables::reader::{Row, Table, cell, parse_number, parse_table};
use crate::tables::writer::{
    escape_formula, rows_to_csv, spreadsheet_table, to_csv, unescape_formula,
};
use anyhow::{Result, bail, ensure};
use std::collections::HashMap;
use unicode_normalization::UnicodeNormalization;

pub const CORRECTIONS_FILE: &str = "corrections.csv";

/// The word that the instructor writes instead of a student's name to keep a submission from being
/// graded, such as one from a teaching assistant.
pub const NO_STUDENT: &str = "nobody";

/// Separates the members of a group in a cell.
pub const GROUP_SEPARATOR: &str = " + ";

/// The columns of a new file. Scripts append lines to it, so new columns go at the end.
const COLUMN_NAMES: [&str; 12] = [
    "student",
    "file",
    "days late",
    "extension",
    "excused",
    "adjustment",
    "comment",
    "counts",
    "owner",
    "notes",
    "confirmed",
    "folder",
];

/// The columns whose cells say something about an upload. Together, those cells identify a line in
/// the journal, which records when each line was written.
const UPLOAD_COLUMNS: [&str; 5] = ["student", "file", "days late", "counts", "owner"];

/// The columns whose cells are about a student, and which the journal records one by one.
const STUDENT_COLUMNS: [&str; 5] = ["extension", "excused", "adjustment", "confirmed", "folder"];

/// The lowest number of a line that is only being tried out, and is not in the file.
pub const FIRST_TRIAL_LINE: usize = usize::MAX / 2;

/// The cells of a line to add, each with the name of its column.
pub type NewLine = Vec<(&'static str, String)>;

/// The corrections file as the instructor saved it.
#[derive(Clone)]
pub struct CorrectionsTable {
    table: Table,
    header_row: usize,
    /// The name of each column, or `None` for a column without a header.
    columns: Vec<Option<&'static str>>,
}

impl CorrectionsTable {
    /// Parses the file. An empty file gives a table with only the header.
    pub fn parse(bytes: &[u8]) -> Result<CorrectionsTable> {
        let count_known = |row: &Row| row.iter().filter_map(|name| recognize_column(name)).count();
        let best_count = |rows: &[Row]| rows.iter().map(count_known).max().unwrap_or_default();
        // A pasted answer may keep its indentation, after which a quote would not start a cell.
        let unindented = std::str::from_utf8(bytes).map(|text| {
            let lines = text.split_inclusive('\n');
            String::from_iter(lines.map(|line| line.trim_start_matches(' ')))
        });
        let bytes = unindented.as_ref().map_or(bytes, String::as_bytes);
        let mut table = parse_table(bytes, best_count)?;
        if table.rows.iter().flatten().all(|c| c.trim().is_empty()) {
            table = spreadsheet_table(&[COLUMN_NAMES.map(str::to_string).into()]);
        }
        let best = best_count(&table.rows);
        let is_header = |row: &Row| best > 1 && count_known(row) == best;
        let Some(header_row) = table.rows.iter().position(is_header) else {
            bail!("it needs the header {}", COLUMN_NAMES.join(","));
        };
        let mut columns = Vec::new();
        for name in &table.rows[header_row] {
            let column = recognize_column(name);
            ensure!(
                column.is_some() || name.trim().is_empty(),
                "{name:?} is not one of the columns {}. Call a column for yourself \"notes\".",
                COLUMN_NAMES.join(",")
            );
            if let Some(name) = column.filter(|name| *name != "notes") {
                ensure!(!columns.contains(&column), "it has two {name:?} columns");
            }
            columns.push(column);
        }
        Ok(CorrectionsTable {
            table,
            header_row,
            columns,
        })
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
        let mut rows = Vec::new();
        for (file, students) in groups {
            let names = students.join(GROUP_SEPARATOR);
            rows.push(self.build_row(&vec![("student", names), ("file", file.to_string())]));
        }
        // If the instructor just repeats a command, add nothing. A new line would also apply to
        // uploads that have arrived since, which the instructor has not seen.
        if !self.ends_with_assignments(&rows) {
            self.table.rows.extend(rows);
        }
        if !assignments.is_empty() {
            // Saving drops blank lines, which changes the line numbers.
            *self = CorrectionsTable::parse(&self.to_csv()?)?;
        }
        Ok(())
    }

    pub fn add_lines(&mut self, lines: &[NewLine]) -> Result<()> {
        // Parsing gives the new lines their numbers.
        *self = CorrectionsTable::parse(&self.with_trial_lines(lines).to_csv()?)?;
        Ok(())
    }

    /// Returns a copy of the table that ends with these `lines`.
    pub fn with_trial_lines(&self, lines: &[NewLine]) -> CorrectionsTable {
        let mut copy = self.clone();
        for (number, line) in (FIRST_TRIAL_LINE..).zip(lines) {
            let row = copy.build_row(line);
            copy.table.rows.push(row);
            copy.table.line_numbers.push(number);
        }
        copy
    }

    /// Returns `line` as text for this file. Any column that it needs is added to the header.
    pub fn format_line(&mut self, line: &NewLine) -> Result<String> {
        let row = self.build_row(line);
        self.format_row(row)
    }

    pub fn format_header(&self) -> Result<String> {
        self.format_row(self.table.rows[self.header_row].clone())
    }

    fn format_row(&self, row: Row) -> Result<String> {
        let csv = rows_to_csv(vec![row], self.table.separator)?;
        Ok(String::from_utf8(csv)?.trim_end().to_string())
    }

    fn build_row(&mut self, line: &NewLine) -> Row {
        let mut row = Row::new();
        for (name, text) in line {
            let column = self.ensure_column(name);
            row.resize(self.columns.len(), String::new());
            row[column] = match *name {
                "adjustment" => text.clone(),
                _ => escape_formula(text),
            };
        }
        row
    }

    fn column(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|other| *other == Some(name))
    }

    fn ensure_column(&mut self, name: &'static str) -> usize {
        self.column(name).unwrap_or_else(|| {
            let header = &mut self.table.rows[self.header_row];
            header.push(name.to_string());
            self.columns.push(Some(name));
            header.len() - 1
        })
    }

    /// Returns whether the table already ends with the same file assignments as the new `rows`,
    /// which come from `--is`. Lines that do not assign a file are ignored.
    fn ends_with_assignments(&self, rows: &[Row]) -> bool {
        let key = |row| self.line(row, 0).join_upload_cells();
        let mut lines = self.lines();
        lines.retain(|line| line.get("file").is_some());
        let is_assignment = |line: &&Line<'_>| {
            ["days late", "counts", "owner"].map(|column| line.get(column)) == [None; 3]
        };
        let assignments = lines.iter().filter(is_assignment);
        let old: Vec<String> = assignments.map(Line::join_upload_cells).collect();
        old.ends_with(&rows.iter().map(key).collect::<Vec<_>>())
    }

    /// Returns whether the file lacks the `counts` and `owner` columns, as it did in releases up to
    /// 1b70bc3c.
    pub fn has_legacy_header(&self) -> bool {
        self.column("counts").is_none() && self.column("owner").is_none()
    }

    /// Returns the numbers of the lines above the header that have more than one non-empty cell.
    /// Such lines are ignored, but may have been meant as corrections.
    pub fn skipped_line_numbers(&self) -> Vec<usize> {
        let is_filled = |text: &&String| !text.trim().is_empty();
        let rows = self.table.rows[..self.header_row].iter();
        let numbered = rows.zip(&self.table.line_numbers);
        let skipped = numbered.filter(|(row, _)| row.iter().filter(is_filled).count() > 1);
        skipped.map(|(_, number)| *number).collect()
    }

    /// Returns the lines below the header.
    pub fn lines(&self) -> Vec<Line<'_>> {
        let mut lines = Vec::new();
        let mut counts: HashMap<String, usize> = HashMap::new();
        let numbered = self.table.rows.iter().zip(&self.table.line_numbers);
        let mut to_unique_key = |cells: String| {
            let count = counts.entry(cells.clone()).or_default();
            *count += 1;
            format!("{cells}|{count}")
        };
        for (row, &number) in numbered.skip(self.header_row + 1) {
            let mut line = self.line(row, number);
            if line.get("file").or(line.get("days late")).is_some() {
                line.key = Some(to_unique_key(line.join_upload_cells()));
            }
            for column in STUDENT_COLUMNS {
                if line.get(column).is_some() {
                    let mut cells = line.join_cells(&["student", "owner", column]);
                    // Release c48ba3b0 recorded only adjustments, and without the column's name.
                    if column != "adjustment" {
                        cells += column;
                    }
                    line.cell_keys.insert(column, to_unique_key(cells));
                }
            }
            lines.push(line);
        }
        lines
    }

    /// Returns every [`Line::key`], and all [`Line::cell_keys`].
    pub fn keys(&self) -> Vec<String> {
        let lines = self.lines().into_iter();
        let keys = lines.flat_map(|line| line.key.into_iter().chain(line.cell_keys.into_values()));
        keys.collect()
    }

    fn line<'a>(&'a self, row: &'a Row, number: usize) -> Line<'a> {
        Line {
            table: self,
            row,
            number,
            key: None,
            cell_keys: HashMap::new(),
        }
    }
}

fn recognize_column(header: &str) -> Option<&'static str> {
    let header = normalize_name(header);
    if ["note", "remark", "remarks"].contains(&header.as_str()) {
        return Some("notes");
    }
    let mut names = COLUMN_NAMES.into_iter();
    names.find(|name| name.replace(' ', "") == header)
}

/// One line of the corrections file.
pub struct Line<'a> {
    table: &'a CorrectionsTable,
    row: &'a Row,
    pub number: usize,
    /// A text that identifies this line across runs, even if the line moves or its comment changes.
    /// It is `None` unless the line is about an upload.
    pub key: Option<String>,
    /// Like `key`, but for each of the line's cells about a student, by the column's name.
    pub cell_keys: HashMap<&'static str, String>,
}

impl Line<'_> {
    /// Returns the text of a cell, unless it is empty.
    pub fn get(&self, column: &str) -> Option<&str> {
        let text = cell(self.row, self.table.column(column)?);
        (!text.is_empty()).then(|| unescape_formula(text))
    }

    /// Fails if the line has text in a column without a header. The usual cause is a comma in an
    /// unquoted cell.
    pub fn check_cells_have_headers(&self) -> Result<()> {
        let header = &self.table.table.rows[self.table.header_row];
        for (index, text) in self.row.iter().enumerate() {
            ensure!(
                text.trim().is_empty() || !cell(header, index).is_empty(),
                "{text:?} is not under a header. Put quotes around cells that contain commas."
            );
        }
        Ok(())
    }

    fn join_upload_cells(&self) -> String {
        self.join_cells(&UPLOAD_COLUMNS)
    }

    /// Joins this line's cells in `columns` into one string. The cells are normalized, so the
    /// result stays the same if a spreadsheet program reformats them.
    fn join_cells(&self, columns: &[&str]) -> String {
        let normalize = |column: &&str| {
            let text = self.get(column).unwrap_or_default();
            match parse_number(text) {
                Some(number) => number.to_string(),
                None => text.to_lowercase().nfc().collect(),
            }
        };
        Vec::from_iter(columns.iter().map(normalize)).join("|")
    }
}
