//! Writes tables as CSV and as aligned text.

use crate::tables::reader::{Row, Table};
use anyhow::{Context, Result};
use grade::replace_control_chars;

/// The characters that make a spreadsheet treat a cell as a formula.
const FORMULA_STARTS: [char; 6] = ['=', '+', '-', '@', '\t', '\r'];

/// Adds an apostrophe if a spreadsheet would treat `text` as a formula.
pub fn escape_formula(text: &str) -> String {
    if text.starts_with(FORMULA_STARTS) {
        format!("'{text}")
    } else {
        text.to_string()
    }
}

/// Reverses [`escape_formula`].
pub fn unescape_formula(text: &str) -> &str {
    let rest = text.strip_prefix('\'');
    rest.filter(|rest| rest.starts_with(FORMULA_STARTS))
        .unwrap_or(text)
}

/// Returns a table for people to open in a spreadsheet. Excel needs the byte-order mark to
/// recognize UTF-8.
pub fn spreadsheet_table(rows: &[Row]) -> Table {
    let escape_row = |row: &Row| row.iter().map(|cell| escape_formula(cell)).collect();
    Table {
        rows: rows.iter().map(escape_row).collect(),
        line_numbers: (1..=rows.len()).collect(),
        separator: b',',
        has_byte_order_mark: true,
    }
}

/// Encodes a table as CSV in UTF-8.
pub fn to_csv(table: &Table) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if table.has_byte_order_mark {
        bytes.extend("\u{feff}".bytes());
    }
    let mut writer = csv::WriterBuilder::new()
        .flexible(true)
        .delimiter(table.separator)
        .from_writer(bytes);
    for row in &table.rows {
        writer.write_record(row)?;
    }
    writer.into_inner().context("cannot write the table")
}

/// Encodes `rows` as CSV without a byte-order mark.
pub fn rows_to_csv(rows: Vec<Row>, separator: u8) -> Result<Vec<u8>> {
    to_csv(&Table {
        rows,
        separator,
        ..Table::default()
    })
}

/// Formats rows of equal length as indented, aligned text that is safe to print in a terminal.
pub fn to_aligned_text(rows: &[Row]) -> String {
    let column_count = rows.first().map_or(0, Vec::len);
    let column_width = |column: usize| {
        let widths = rows.iter().map(|row| row[column].chars().count());
        widths.max().unwrap_or_default()
    };
    let widths: Vec<usize> = (0..column_count).map(column_width).collect();
    let mut text = String::new();
    for row in rows {
        let mut line = String::new();
        for (cell, width) in row.iter().zip(&widths) {
            line += &format!("  {:<width$}", replace_control_chars(cell));
        }
        text += line.trim_end();
        text.push('\n');
    }
    text
}
