//! Reads tables as people and course systems save them: CSV with any common separator, in UTF-8 or
//! UTF-16, and Excel workbooks.

use anyhow::{Context, Result, bail, ensure};
use calamine::{Data, Reader, SheetType, Xlsx, XlsxError};
use encoding_rs::{Encoding, UTF_8};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Cursor;

/// The largest number of columns in an Excel sheet.
const MAX_COLUMNS: usize = 16384;

/// The first bytes of formats that this module cannot read.
const UNSUPPORTED_FORMATS: [(&[u8], &str); 3] = [
    (b"\xd0\xcf\x11\xe0", "an old workbook (.xls)"),
    (b"%PDF", "a PDF"),
    (b"{\\rtf", "a text document"),
];

pub type Row = Vec<String>;

/// A table, with the details that are needed to save it in the same style.
#[derive(Clone, Default)]
pub struct Table {
    pub rows: Vec<Row>,
    /// The line of the file on which each row starts, counting from 1.
    pub line_numbers: Vec<usize>,
    /// The separator to use when the table is written.
    pub separator: u8,
    pub has_byte_order_mark: bool,
}

/// Parses a workbook or a CSV file.
///
/// A file can be read in several ways, because a workbook has several sheets and the separator of a
/// CSV file is unknown. This tries each way, and returns the table to which `score` gives the
/// highest value. In a tie, the first one wins.
pub fn parse_table(bytes: &[u8], score: impl Fn(&[Row]) -> usize) -> Result<Table> {
    for (magic, format) in UNSUPPORTED_FORMATS {
        if bytes.starts_with(magic) {
            bail!("it is {format}. Save it as \"CSV UTF-8\".");
        }
    }
    let candidates = if bytes.starts_with(b"PK") {
        parse_workbook(bytes)?
    } else {
        let text = decode(bytes)?;
        let separators = *b",;\t|";
        separators.map(|one| parse_csv(&text, one)).into()
    };
    let last_first = candidates.into_iter().rev();
    let best = last_first.max_by_key(|table| score(&table.rows));
    Ok(best.unwrap_or_default())
}

/// The decimal separators other than the point, including those of Arabic and Urdu.
const DECIMAL_SEPARATORS: [char; 3] = [',', '\u{66b}', '\u{6d4}'];

/// Parses a number with any decimal separator.
pub fn parse_number(cell: &str) -> Option<f64> {
    let text = cell
        .trim()
        .replace(DECIMAL_SEPARATORS, ".")
        .replace(['−', '–'], "-");
    text.parse().ok().filter(|number: &f64| number.is_finite())
}

/// Returns the trimmed text of a cell, which is empty if the row is too short.
pub fn cell(row: &[String], column: usize) -> &str {
    row.get(column).map_or("", |cell| cell.trim())
}

/// Decodes UTF-8, or UTF-16 that starts with a byte-order mark. The result keeps the mark.
fn decode(bytes: &[u8]) -> Result<Cow<'_, str>> {
    let encoding = Encoding::for_bom(bytes).map_or(UTF_8, |(encoding, _)| encoding);
    let text = encoding.decode_without_bom_handling_and_without_replacement(bytes);
    text.with_context(|| {
        let valid_length = str::from_utf8(bytes).map_or_else(|e| e.valid_up_to(), str::len);
        let line = 1 + count_bytes(&bytes[..valid_length], find_newline(bytes));
        format!("line {line} is not UTF-8. Save the file as \"CSV UTF-8\".")
    })
}

/// Returns the byte that ends a line in `text`.
fn find_newline(text: &[u8]) -> u8 {
    if text.contains(&b'\n') { b'\n' } else { b'\r' }
}

fn count_bytes(text: &[u8], wanted: u8) -> usize {
    text.iter().filter(|&&byte| byte == wanted).count()
}

fn parse_csv(text: &str, separator: u8) -> Table {
    let mut table = Table {
        // Blackboard exports tabs, but accepts them only in files whose names end in .xls.
        separator: if separator == b'\t' { b',' } else { separator },
        has_byte_order_mark: text.starts_with('\u{feff}'),
        ..Table::default()
    };
    let bytes = text.trim_start_matches('\u{feff}').as_bytes();
    let mut reader = csv::ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(bytes);
    let newline = find_newline(bytes);
    let mut line_number = 1;
    let mut previous_start = 0;
    for record in reader.records().flatten() {
        // A record's position includes the line breaks before it.
        let offset = record.position().map_or(0, |at| at.byte() as usize);
        let breaks = bytes[offset..].iter().take_while(|b| b"\r\n".contains(b));
        let start = offset + breaks.count();
        line_number += count_bytes(&bytes[previous_start..start], newline);
        previous_start = start;
        // Excel can name the separator in a line of its own.
        if line_number == 1 && bytes.starts_with(b"sep=") {
            continue;
        }
        table.rows.push(record.iter().map(str::to_string).collect());
        table.line_numbers.push(line_number);
    }
    table
}

/// Returns a table for each sheet.
fn parse_workbook(bytes: &[u8]) -> Result<Vec<Table>> {
    const UNREADABLE: &str = "it is damaged or is not an Excel workbook. Save it as \"CSV UTF-8\"";
    let mut workbook = Xlsx::new(Cursor::new(bytes)).context(UNREADABLE)?;
    let mut tables = Vec::new();
    for sheet in workbook.sheets_metadata().to_vec() {
        if sheet.typ == SheetType::WorkSheet {
            tables.push(parse_sheet(&mut workbook, &sheet.name).context(UNREADABLE)?);
        }
    }
    ensure!(!tables.is_empty(), UNREADABLE);
    Ok(tables)
}

/// Reads a sheet cell by cell. `worksheet_range` would allocate the whole rectangle around the
/// cells, so one stray cell in a far corner could exhaust the memory.
fn parse_sheet(workbook: &mut Xlsx<Cursor<&[u8]>>, name: &str) -> Result<Table, XlsxError> {
    let mut rows: BTreeMap<usize, Row> = BTreeMap::new();
    let mut reader = workbook.worksheet_cells_reader(name)?;
    while let Some(cell) = reader.next_cell()? {
        let (row_index, column) = cell.get_position();
        let row = rows.entry(row_index as usize + 1).or_default();
        // A workbook omits empty cells.
        let column = (column as usize).min(MAX_COLUMNS - 1);
        row.resize(row.len().max(column), String::new());
        row.push(Data::from(cell.get_value().clone()).to_string());
    }
    Ok(Table {
        line_numbers: rows.keys().copied().collect(),
        rows: rows.into_values().collect(),
        separator: b',',
        has_byte_order_mark: false,
    })
}
