//! Writes the score table for scripts (CSV) and for spreadsheets (xlsx).

use crate::grading::grades::Grade;
use crate::tables::writer::escape_formula;
use anyhow::Result;
use grade::replace_control_chars;
use rust_xlsxwriter::{Format, FormatAlign, Workbook, Worksheet};

/// The most characters that Excel allows in a cell.
const MAX_CELL_CHARS: usize = 32767;

// The widths of the columns, in digits.
const STUDENT_COLUMN_WIDTH: f64 = 26.0;
const POINTS_COLUMN_WIDTH: f64 = 6.5;
const REASON_COLUMN_WIDTH: f64 = 90.0;

/// The number of characters of ordinary text that fit on a line of the reason column.
const REASON_CHARS_PER_LINE: usize = 110;

/// The code with which Excel files specify the A4 paper size.
const A4_PAPER_SIZE_CODE: u8 = 9;

/// The height of a line of text, in typographic points.
const LINE_HEIGHT: usize = 15;

/// The height of one character in a vertical header, in typographic points.
const VERTICAL_CHAR_HEIGHT: usize = 7;

enum Cell {
    Text(String),
    Points(f64),
    Empty,
}

/// The contents of `scores.csv` and `scores.xlsx`. Each row has a student's name, total points,
/// points for each test, and the reason for any lost points or for a review.
struct ScoreTable<'a> {
    header: Vec<&'a str>,
    rows: Vec<Vec<Cell>>,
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
            let mut row = vec![Cell::Text(grade.student.clone()), total];
            match grade.test_scores() {
                Some(scores) => row.extend(scores.iter().map(|(_, score)| Cell::Points(*score))),
                None => row.extend(tests.iter().map(|_| Cell::Empty)),
            }
            row.push(Cell::Text(grade.reason_with_review_notes()));
            rows.push(row);
        }
        ScoreTable { header, rows }
    }
}

/// Returns the score table as CSV for scripts. It has no byte-order mark, because a script would
/// read that as part of the first column's name.
pub fn to_csv(grades: &[Grade]) -> String {
    let table = ScoreTable::new(grades);
    let format_cell = |cell: &Cell| match cell {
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
pub fn to_workbook(grades: &[Grade], title: &str, full_marks: f64) -> Result<Vec<u8>> {
    let points_header = format!("points (full marks: {full_marks})");
    let mut table = ScoreTable::new(grades);
    table.header[1] = &points_header;
    let mut workbook = Workbook::new();
    let sheet = workbook.add_worksheet().set_name("Scores")?;
    write_header(sheet, &table.header)?;
    let text_format = Format::new().set_align(FormatAlign::Top).set_text_wrap();
    let points_format = Format::new()
        .set_align(FormatAlign::Top)
        .set_align(FormatAlign::Center);
    for (row, (cells, grade)) in (1..).zip(table.rows.iter().zip(grades)) {
        for (column, cell) in (0..).zip(cells) {
            match cell {
                Cell::Text(text) => {
                    sheet.write_string_with_format(row, column, cell_text(text), &text_format)?;
                }
                Cell::Points(points) => {
                    sheet.write_number_with_format(row, column, *points, &points_format)?;
                }
                Cell::Empty => {}
            }
        }
        let line_count =
            1 + grade.reason_with_review_notes().chars().count() / REASON_CHARS_PER_LINE;
        sheet.set_row_height(row, (LINE_HEIGHT * line_count) as f64)?;
    }
    set_up_printing(sheet, title)?;
    Ok(workbook.save_to_buffer()?)
}

/// Returns as much of `text` as a cell can hold.
fn cell_text(text: &str) -> String {
    let text = replace_control_chars(text);
    text.chars().take(MAX_CELL_CHARS).collect()
}

/// Writes the first row and sets the columns' widths. The names above points are vertical.
fn write_header(sheet: &mut Worksheet, header: &[&str]) -> Result<()> {
    let horizontal = Format::new().set_bold();
    let vertical = Format::new()
        .set_bold()
        .set_align(FormatAlign::Center)
        .set_rotation(90);
    let reason_column = u16::try_from(header.len() - 1)?;
    for (column, name) in (0..).zip(header) {
        let has_points = (1..reason_column).contains(&column);
        let format = if has_points { &vertical } else { &horizontal };
        sheet.write_string_with_format(0, column, *name, format)?;
    }
    let longest_name = header.iter().map(|name| name.len()).max();
    let height = VERTICAL_CHAR_HEIGHT * longest_name.unwrap_or_default();
    sheet
        .set_row_height(0, height as f64)?
        .set_column_width(0, STUDENT_COLUMN_WIDTH)?
        .set_column_range_width(1, reason_column - 1, POINTS_COLUMN_WIDTH)?
        .set_column_width(reason_column, REASON_COLUMN_WIDTH)?
        .set_freeze_panes(1, 1)?;
    Ok(())
}

/// Fits the sheet to the width of a page, with the title, page number and first row on each page.
fn set_up_printing(sheet: &mut Worksheet, title: &str) -> Result<()> {
    sheet
        .set_paper_size(A4_PAPER_SIZE_CODE)
        .set_landscape()
        .set_margins(0.4, 0.4, 0.7, 0.4, 0.3, 0.3)
        .set_print_fit_to_pages(1, 0)
        .set_print_gridlines(true)
        .set_header(format!("&L{title}&R&P / &N"))
        .set_repeat_rows(0, 0)?;
    Ok(())
}

/// Returns CSV rows that each hold a student's email address and the points for each test. This is
/// the content of `autolab.csv` if neither the submissions nor the roster came from Autolab.
///
/// Returns `None` if no graded student has an email address.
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
