//! Writes the score table for scripts (CSV), for spreadsheets (xlsx) and for Autolab.

use crate::grades::Grade;
use crate::table_writer::escape_formula;
use anyhow::Result;
use grade::escape_html;
use std::io::{Cursor, Write};
use zip::write::{SimpleFileOptions, ZipWriter};

/// The parts of a workbook (ECMA-376) other than its sheet.
const WORKBOOK_PARTS: [(&str, &str); 5] = [
    (
        "[Content_Types].xml",
        include_str!("workbook/content_types.xml"),
    ),
    ("_rels/.rels", include_str!("workbook/rels.xml")),
    ("xl/workbook.xml", include_str!("workbook/workbook.xml")),
    (
        "xl/_rels/workbook.xml.rels",
        include_str!("workbook/workbook_rels.xml"),
    ),
    ("xl/styles.xml", include_str!("workbook/styles.xml")),
];

// The indexes of the cell styles in styles.xml.
const TEXT_STYLE: usize = 1;
const HEADER_STYLE: usize = 2;
const VERTICAL_HEADER_STYLE: usize = 3;
const POINTS_STYLE: usize = 4;

/// The width of the reason column in sheet.xml.
const REASON_WIDTH_CHARS: usize = 110;

/// The height of a line of text, in typographic points.
const LINE_HEIGHT: usize = 15;

/// The height of one character in a vertical header, in typographic points.
const VERTICAL_CHAR_HEIGHT: usize = 7;

enum Cell<'a> {
    Text(&'a str),
    Points(f64),
    Empty,
}

/// The columns are the student, the total, the points for each test, and the reason for any loss.
struct ScoreTable<'a> {
    header: Vec<&'a str>,
    rows: Vec<Vec<Cell<'a>>>,
}

impl ScoreTable<'_> {
    fn new(grades: &[Grade]) -> ScoreTable<'_> {
        let tests = grades.iter().find_map(Grade::test_scores);
        let tests = tests.unwrap_or_default();
        let mut header = vec!["hand-in", "points"];
        header.extend(tests.iter().map(|(name, _)| name));
        header.push("reason");
        let mut rows = Vec::new();
        for grade in grades {
            let total = grade.points.map_or(Cell::Empty, Cell::Points);
            let mut row = vec![Cell::Text(&grade.student), total];
            match grade.test_scores() {
                Some(scores) => row.extend(scores.iter().map(|(_, score)| Cell::Points(*score))),
                None => row.extend(tests.iter().map(|_| Cell::Empty)),
            }
            row.push(Cell::Text(&grade.reason));
            rows.push(row);
        }
        ScoreTable { header, rows }
    }
}

/// Returns the table for scripts. It has no byte-order mark, which they would treat as part of the
/// first column's name.
pub fn to_csv(grades: &[Grade]) -> String {
    let table = ScoreTable::new(grades);
    let format_cell = |cell: &Cell<'_>| match cell {
        Cell::Text(text) => format!("\"{}\"", escape_formula(text).replace('"', "\"\"")),
        Cell::Points(points) => points.to_string(),
        Cell::Empty => String::new(),
    };
    let mut csv = table.header.join(",") + "\n";
    for row in &table.rows {
        let cells: Vec<String> = row.iter().map(format_cell).collect();
        csv += &(cells.join(",") + "\n");
    }
    csv
}

/// Returns the table as a workbook, which opens correctly in a spreadsheet with any locale.
pub fn to_workbook(grades: &[Grade], title: &str) -> Result<Vec<u8>> {
    let sheet = sheet_xml(grades, title);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, xml) in WORKBOOK_PARTS
        .into_iter()
        .chain([("xl/sheet.xml", &*sheet)])
    {
        zip.start_file(name, SimpleFileOptions::default())?;
        zip.write_all(xml.as_bytes())?;
    }
    Ok(zip.finish()?.into_inner())
}

fn sheet_xml(grades: &[Grade], title: &str) -> String {
    let table = ScoreTable::new(grades);
    let column_count = table.header.len();
    let text_cell = |style: usize, text: &str| {
        let text = escape_html(text);
        format!("<c s=\"{style}\" t=\"inlineStr\"><is><t>{text}</t></is></c>")
    };
    let row_xml = |height: usize, cells: String| {
        format!("<row ht=\"{height}\" customHeight=\"1\">{cells}</row>")
    };
    let header_cells = table.header.iter().enumerate().map(|(column, name)| {
        if (2..column_count - 1).contains(&column) {
            text_cell(VERTICAL_HEADER_STYLE, name)
        } else {
            text_cell(HEADER_STYLE, name)
        }
    });
    let longest_name = table.header.iter().map(|name| name.len()).max();
    let header_height = VERTICAL_CHAR_HEIGHT * longest_name.unwrap_or_default();
    let mut rows = row_xml(header_height, header_cells.collect());
    for (row, grade) in table.rows.iter().zip(grades) {
        let cells = row.iter().map(|cell| match cell {
            Cell::Text(text) => text_cell(TEXT_STYLE, text),
            Cell::Points(points) => format!("<c s=\"{POINTS_STYLE}\"><v>{points}</v></c>"),
            Cell::Empty => "<c/>".to_string(),
        });
        let line_count = 1 + grade.reason.chars().count() / REASON_WIDTH_CHARS;
        rows += &row_xml(LINE_HEIGHT * line_count, cells.collect());
    }
    include_str!("workbook/sheet.xml")
        .replace("@LAST@", &(column_count - 1).to_string())
        .replace("@REASON@", &column_count.to_string())
        .replace("@TITLE@", title)
        .replace("@ROWS@", &rows)
}

/// Returns the points for each test by email address, as Autolab imports them. Returns `None` if no
/// student with a grade has an address.
pub fn to_autolab_csv(grades: &[Grade]) -> Option<String> {
    let mut csv = String::new();
    for grade in grades.iter().filter(|grade| grade.points.is_some()) {
        let Some(scores) = grade.test_scores() else {
            continue;
        };
        let scores: Vec<String> = scores.iter().map(|(_, score)| score.to_string()).collect();
        for email in &grade.emails {
            csv += &format!("{email},{}\n", scores.join(","));
        }
    }
    (!csv.is_empty()).then_some(csv)
}
