//! Reads tables as people and course systems save them: CSV with any common separator, in UTF-8 or
//! UTF-16, and Excel workbooks.

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use std::io::{Cursor, Read};
use zip::ZipArchive;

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

/// Parses a table. A workbook has several sheets and a text can be split at several separators, so
/// this returns the first of the candidates to which `score` gives the highest value.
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
        let separators = [b',', b';', b'\t', b'|'];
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

/// Decodes UTF-8 or UTF-16, and keeps any byte-order mark.
fn decode(bytes: &[u8]) -> Result<String> {
    let decode_utf16 = |to_unit: fn([u8; 2]) -> u16| {
        let pairs = bytes.chunks_exact(2);
        let units: Vec<u16> = pairs.map(|pair| to_unit([pair[0], pair[1]])).collect();
        String::from_utf16(&units).ok()
    };
    // In UTF-16 without a byte-order mark, every other byte of ASCII text is zero.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => decode_utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => decode_utf16(u16::from_be_bytes),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    };
    text.with_context(|| {
        let valid_length = str::from_utf8(bytes).map_or_else(|e| e.valid_up_to(), str::len);
        let line = line_number_at(bytes, valid_length);
        format!("line {line} is not UTF-8. Save the file as \"CSV UTF-8\".")
    })
}

fn line_number_at(bytes: &[u8], offset: usize) -> usize {
    let newline = if bytes.contains(&b'\n') { b'\n' } else { b'\r' };
    1 + bytes[..offset].iter().filter(|b| **b == newline).count()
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
    for record in reader.records().flatten() {
        // A record's position includes the line breaks before it.
        let offset = record.position().map_or(0, |at| at.byte() as usize);
        let breaks = bytes[offset..].iter().take_while(|b| b"\r\n".contains(b));
        let line_number = line_number_at(bytes, offset + breaks.count());
        // Excel can name the separator in a line of its own.
        if line_number == 1 && bytes.starts_with(b"sep=") {
            continue;
        }
        table.rows.push(record.iter().map(str::to_string).collect());
        table.line_numbers.push(line_number);
    }
    table
}

/// Any XML element in a workbook (ECMA-376), with the attributes and children that matter here.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Element {
    #[serde(alias = "@Id", alias = "@r:id", alias = "@id")]
    id: String,
    #[serde(rename = "@Target")]
    target: String,
    /// The position of a cell, such as B7.
    #[serde(rename = "@r")]
    position: String,
    #[serde(rename = "@t")]
    cell_type: String,
    #[serde(rename = "v")]
    value: String,
    #[serde(rename = "t")]
    text: String,
    #[serde(alias = "sheets", alias = "sheet", alias = "Relationship")]
    #[serde(alias = "sheetData", alias = "row", alias = "c")]
    #[serde(alias = "is", alias = "si", alias = "r")]
    children: Vec<Element>,
}

impl Element {
    /// Joins the element's runs of text, each of which can have its own style.
    fn full_text(&self) -> String {
        let runs: String = self.children.iter().map(Element::full_text).collect();
        self.text.clone() + &runs
    }

    fn cell_text(&self, shared_strings: &[Element]) -> String {
        match self.cell_type.as_str() {
            "s" => {
                let index = self.value.parse::<usize>().ok();
                let string = index.and_then(|index| shared_strings.get(index));
                string.map_or_else(String::new, Element::full_text)
            }
            "inlineStr" => self.full_text(),
            // A long ID may be stored as 1.2345678E7.
            "" | "n" => match self.value.parse::<f64>() {
                Ok(number) => number.to_string(),
                Err(_) => self.value.clone(),
            },
            _ => self.value.clone(),
        }
    }

    /// Returns the number of cells to the left of this one.
    fn column_index(&self) -> usize {
        let letters = self.position.bytes().take_while(u8::is_ascii_uppercase);
        let number = letters.fold(0, |number, letter| {
            (26 * number + usize::from(letter - b'A') + 1).min(MAX_COLUMNS)
        });
        number.saturating_sub(1)
    }
}

/// Returns a table for each sheet.
fn parse_workbook(bytes: &[u8]) -> Result<Vec<Table>> {
    const DAMAGED_WORKBOOK: &str = "it is a damaged workbook";
    let mut archive = ZipArchive::new(Cursor::new(bytes)).context(DAMAGED_WORKBOOK)?;
    let mut read_part = |name: &str| -> Result<Vec<Element>> {
        let mut xml = String::new();
        let mut part = archive
            .by_name(name)
            .context("it is not an Excel workbook. Save it as \"CSV UTF-8\"")?;
        part.read_to_string(&mut xml)?;
        let root: Element = quick_xml::de::from_str(&xml).context(DAMAGED_WORKBOOK)?;
        Ok(root.children)
    };
    let workbook = read_part("xl/workbook.xml")?;
    let links = read_part("xl/_rels/workbook.xml.rels")?;
    let shared_strings = read_part("xl/sharedStrings.xml").unwrap_or_default();
    let mut tables = Vec::new();
    for sheet in workbook.iter().flat_map(|sheets| &sheets.children) {
        let link = links.iter().find(|link| link.id == sheet.id);
        let target = &link.context(DAMAGED_WORKBOOK)?.target;
        let part_name = match target.strip_prefix('/') {
            Some(absolute) => absolute.to_string(),
            None => format!("xl/{target}"),
        };
        let mut table = Table {
            separator: b',',
            ..Table::default()
        };
        let sheet_data = read_part(&part_name)?;
        for row in sheet_data.iter().flat_map(|data| &data.children) {
            let mut cells = Row::new();
            for cell in &row.children {
                // A workbook omits empty cells.
                cells.resize(cells.len().max(cell.column_index()), String::new());
                cells.push(cell.cell_text(&shared_strings));
            }
            table.rows.push(cells);
            table.line_numbers.push(table.rows.len());
        }
        tables.push(table);
    }
    Ok(tables)
}
