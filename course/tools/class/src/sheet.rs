//! Reads tables as people and systems save them: CSV with any separator, text of spreadsheets, and workbooks (xlsx).

use anyhow::{Context, Result, bail};
use serde::Deserialize;
use std::fs;
use std::io::{Cursor, Read};
use std::path::Path;
use zip::ZipArchive;

/// A table: rows of cells.
pub type Rows = Vec<Vec<String>>;

/// How many columns a sheet can have.
const LARGEST: usize = 16384;

/// Files that spreadsheets open and this program does not, by their first bytes.
const OTHERS: [(&[u8], &str); 3] = [
    (b"\xd0\xcf\x11\xe0", "an old workbook (.xls)"),
    (b"%PDF", "a PDF"),
    (b"{\\rtf", "a document"),
];

/// Reads a table, and with which separator it is best written. Of a workbook's sheets, and of the tables that a CSV file is with each
/// separator, it is the one that `fits` counts most in.
pub fn read(path: &Path, fits: impl Fn(&Rows) -> usize) -> Result<(Rows, u8)> {
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let tables = || -> Result<Vec<(Rows, u8)>> {
        if let Some((_, kind)) = OTHERS.iter().find(|(magic, _)| bytes.starts_with(magic)) {
            bail!("it is {kind}: save it as CSV (UTF-8) or as .xlsx");
        }
        if bytes.starts_with(b"PK") {
            return Ok(workbook(&bytes)?
                .into_iter()
                .map(|rows| (rows, b','))
                .collect());
        }
        let text = decode(&bytes)?;
        // Blackboard takes tabs only in files whose names end with .xls.
        let separators = [(b',', b','), (b';', b';'), (b'\t', b','), (b'|', b'|')];
        Ok(separators
            .map(|(own, best)| (separated(&text, own), best))
            .into())
    };
    let tables = tables().with_context(|| format!("cannot read {} as a table", path.display()))?;
    // Of equals, the first.
    Ok(tables
        .into_iter()
        .rev()
        .max_by_key(|(rows, _)| fits(rows))
        .unwrap_or_default())
}

/// The text of a file in UTF-8 or UTF-16.
fn decode(bytes: &[u8]) -> Result<String> {
    let units = |unit: fn([u8; 2]) -> u16| -> Vec<u16> {
        bytes
            .chunks_exact(2)
            .map(|pair| unit([pair[0], pair[1]]))
            .collect()
    };
    // Without a mark, every other byte of plain text is 0.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => String::from_utf16(&units(u16::from_le_bytes)).ok(),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => String::from_utf16(&units(u16::from_be_bytes)).ok(),
        _ => String::from_utf8(bytes.to_vec()).ok(),
    };
    let Some(text) = text else {
        let good = std::str::from_utf8(bytes).map_or_else(|e| e.valid_up_to(), str::len);
        let line = 1 + bytes[..good].iter().filter(|byte| **byte == b'\n').count();
        bail!(
            "the letters of line {line} are in an old code page, which the file does not name: save it as \"CSV UTF-8\", or as .xlsx"
        );
    };
    Ok(text.trim_start_matches('\u{feff}').to_string())
}

fn separated(text: &str, separator: u8) -> Rows {
    // Excel's own line about the separator.
    let text = text
        .split_once('\n')
        .filter(|(first, _)| first.starts_with("sep="))
        .map_or(text, |(_, rest)| rest);
    let mut reader = csv::ReaderBuilder::new();
    let mut reader = reader
        .has_headers(false)
        .flexible(true)
        .delimiter(separator)
        .from_reader(text.as_bytes());
    reader
        .records()
        .flatten()
        .map(|row| row.iter().map(str::to_string).collect())
        .collect()
}

/// An element of a workbook's parts (ECMA-376), whichever it is.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Element {
    #[serde(alias = "@Id", alias = "@r:id", alias = "@id")]
    id: String,
    #[serde(rename = "@Target")]
    target: String,
    /// The place of a cell, as B7.
    #[serde(rename = "@r")]
    place: String,
    #[serde(rename = "@t")]
    kind: String,
    #[serde(rename = "v")]
    value: String,
    #[serde(rename = "t")]
    text: String,
    #[serde(
        alias = "sheets",
        alias = "sheet",
        alias = "Relationship",
        alias = "sheetData",
        alias = "row"
    )]
    #[serde(alias = "c", alias = "is", alias = "si", alias = "r")]
    parts: Vec<Element>,
}

impl Element {
    /// Its text, whose parts may look differently.
    fn whole(&self) -> String {
        self.parts
            .iter()
            .fold(self.text.clone(), |all, part| all + &part.whole())
    }

    /// The text of a cell.
    fn cell(&self, shared: &[Element]) -> String {
        match &self.kind[..] {
            "s" => self
                .value
                .parse()
                .ok()
                .and_then(|i: usize| shared.get(i))
                .map_or_else(String::new, Element::whole),
            "inlineStr" => self.whole(),
            // A long number may stand there as 1.2345678E7.
            "" | "n" => self
                .value
                .parse::<f64>()
                .map_or(self.value.clone(), |number| number.to_string()),
            _ => self.value.clone(),
        }
    }
}

/// All sheets.
fn workbook(bytes: &[u8]) -> Result<Vec<Rows>> {
    let mut archive = ZipArchive::new(Cursor::new(bytes)).context("it is a damaged workbook")?;
    let mut part = |name: &str| -> Result<Vec<Element>> {
        let mut text = String::new();
        let no_workbook = || {
            format!(
                "it is no workbook of Excel ({name} is missing): save it as CSV (UTF-8) or as .xlsx"
            )
        };
        archive
            .by_name(name)
            .with_context(no_workbook)?
            .read_to_string(&mut text)?;
        let root: Element = quick_xml::de::from_str(&text).context("it is a damaged workbook")?;
        Ok(root.parts)
    };
    let (book, links) = (
        part("xl/workbook.xml")?,
        part("xl/_rels/workbook.xml.rels")?,
    );
    let shared = part("xl/sharedStrings.xml").unwrap_or_default();
    let mut sheets = Vec::new();
    for sheet in book.iter().flat_map(|sheets| &sheets.parts) {
        let link = links
            .iter()
            .find(|link| link.id == sheet.id)
            .context("a sheet of it is missing")?;
        let target = link
            .target
            .strip_prefix('/')
            .map_or_else(|| format!("xl/{}", link.target), str::to_string);
        let mut rows = Rows::new();
        for row in part(&target)?.iter().flat_map(|data| &data.parts) {
            let mut cells: Vec<String> = Vec::new();
            for cell in &row.parts {
                // Empty cells may be left out.
                let letters = cell.place.bytes().take_while(u8::is_ascii_uppercase);
                let column =
                    letters.fold(0, |all, letter| 26 * all + usize::from(letter - b'A') + 1);
                cells.resize(
                    cells.len().max(column.saturating_sub(1)).min(LARGEST),
                    String::new(),
                );
                cells.push(cell.cell(&shared));
            }
            rows.push(cells);
        }
        sheets.push(rows);
    }
    Ok(sheets)
}
