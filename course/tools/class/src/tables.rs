//! The scores of a class as tables: for programs (CSV), for spreadsheets (xlsx), and for Autolab.

use crate::report::Row;
use anyhow::Result;
use grade::escape_html;
use std::fmt::Write as _;
use std::io::{Cursor, Write as _};
use zip::write::{SimpleFileOptions, ZipWriter};

/// What a workbook has beside its sheet (ECMA-376).
const WORKBOOK: [(&str, &str); 5] = [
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

enum Cell<'a> {
    Text(&'a str),
    Points(f64),
    Empty,
}

/// The names of the columns, and a line for each hand-in: the student, the sum of the points, the points of each problem, and why there are
/// not more.
fn lines(rows: &[(String, Row)]) -> (Vec<&str>, Vec<Vec<Cell<'_>>>) {
    let problems = rows
        .iter()
        .find_map(|(_, row)| row.scores())
        .unwrap_or_default();
    let names = problems.iter().map(|(name, _)| *name);
    let head = ["hand-in", "points"]
        .into_iter()
        .chain(names)
        .chain(["reason"])
        .collect();
    let lines = rows.iter().map(|(student, row)| {
        let mut line = vec![
            Cell::Text(student),
            row.points().map_or(Cell::Empty, Cell::Points),
        ];
        match row.scores() {
            Some(scores) => line.extend(scores.into_iter().map(|(_, score)| Cell::Points(score))),
            None => line.extend(problems.iter().map(|_| Cell::Empty)),
        }
        line.push(Cell::Text(&row.reason));
        line
    });
    (head, lines.collect())
}

/// Without a byte-order mark: programs would take it for a part of the first column's name. Excel garbles letters without the mark, and
/// has [`workbook`].
pub fn csv(rows: &[(String, Row)]) -> String {
    let (head, lines) = lines(rows);
    let mut text = head.join(",") + "\n";
    for line in lines {
        let cells = line.into_iter().map(|cell| match cell {
            Cell::Text(text) => {
                // A spreadsheet would take it for a formula.
                let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
                format!(
                    "\"{}{}\"",
                    if is_formula { "'" } else { "" },
                    text.replace('"', "\"\"")
                )
            }
            Cell::Points(points) => points.to_string(),
            Cell::Empty => String::new(),
        });
        text += &(cells.collect::<Vec<_>>().join(",") + "\n");
    }
    text
}

/// The same table for people. In a workbook, letters, numbers and names are what they are, whatever the language of the spreadsheet.
pub fn workbook(rows: &[(String, Row)], title: &str) -> Result<Vec<u8>> {
    let (head, lines) = lines(rows);
    let reason = head.len();
    // The styles are those of styles.xml. The names of tests stand upright, and reasons are as wide as 110 letters.
    let cell = |style: usize, text: &str| {
        format!(
            "<c s=\"{style}\" t=\"inlineStr\"><is><t>{}</t></is></c>",
            escape_html(text)
        )
    };
    let row = |height: usize, cells: String| {
        format!("<row ht=\"{height}\" customHeight=\"1\">{cells}</row>")
    };
    let longest = head.iter().map(|name| name.len()).max().unwrap_or_default();
    let names = head
        .iter()
        .enumerate()
        .map(|(i, name)| cell(if (2..reason - 1).contains(&i) { 3 } else { 2 }, name));
    let mut text = row(7 * longest, names.collect());
    for (line, (_, row_of)) in lines.iter().zip(rows) {
        let cells = line.iter().map(|one| match one {
            Cell::Text(text) => cell(1, text),
            Cell::Points(points) => format!("<c s=\"4\"><v>{points}</v></c>"),
            Cell::Empty => "<c/>".to_string(),
        });
        text += &row(
            15 * (1 + row_of.reason.chars().count() / 110),
            cells.collect(),
        );
    }
    let sheet = include_str!("workbook/sheet.xml").replace("@LAST@", &(reason - 1).to_string());
    let sheet = sheet
        .replace("@REASON@", &reason.to_string())
        .replace("@TITLE@", title)
        .replace("@ROWS@", &text);
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in WORKBOOK.into_iter().chain([("xl/sheet.xml", &sheet[..])]) {
        zip.start_file(name, SimpleFileOptions::default())?;
        zip.write_all(content.as_bytes())?;
    }
    Ok(zip.finish()?.into_inner())
}

/// The scores as Autolab imports them: a line for each e-mail address, with the points of each problem.
pub fn autolab(rows: &[(String, Row)]) -> String {
    let mut text = String::new();
    for (_, row) in rows {
        let Some(scores) = row.scores() else { continue };
        for address in &row.addresses {
            text += address;
            scores
                .iter()
                .for_each(|(_, score)| _ = write!(text, ",{score}"));
            text += "\n";
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::verdict;
    use std::io::Read;

    #[test]
    fn the_tables_have_a_line_for_each_and_names_stay_text() {
        let row = |scores: Option<[f64; 2]>, reason: &str| Row {
            verdict: scores.map(|[a, b]| verdict(&[("01 one", a), ("10 two", b)])),
            reason: reason.to_string(),
            ..Row::default()
        };
        let rows = [
            ("=b \"x\"", row(Some([5.0, 2.5]), "")),
            (
                "a@example.edu b@example.edu",
                row(Some([5.0, 0.0]), "10 two: <it> hung\u{ffff}"),
            ),
            ("@Xe_7", row(Some([0.0, 0.0]), "")),
            ("Zoë", row(None, "the grader failed")),
        ];
        let mut rows = rows.map(|(student, row)| (student.to_string(), row));
        rows[1].1.addresses = ["a@example.edu", "b@example.edu"]
            .map(str::to_string)
            .into();
        assert_eq!(
            csv(&rows),
            "hand-in,points,01 one,10 two,reason\n\"'=b \"\"x\"\"\",7.5,5,2.5,\"\"\n\"a@example.edu b@example.edu\",5,5,0,\"10 two: <it> hung\u{ffff}\"\n\
             \"'@Xe_7\",0,0,0,\"\"\n\"Zoë\",,,,\"the grader failed\"\n"
        );
        assert_eq!(autolab(&rows), "a@example.edu,5,0\nb@example.edu,5,0\n");
        let mut workbook =
            zip::ZipArchive::new(Cursor::new(workbook(&rows, "Lab 3A").unwrap())).unwrap();
        let mut sheet = String::new();
        workbook
            .by_name("xl/sheet.xml")
            .unwrap()
            .read_to_string(&mut sheet)
            .unwrap();
        for part in [
            "<t>=b \"x\"</t></is></c><c s=\"4\"><v>7.5</v></c><c s=\"4\"><v>5</v></c><c s=\"4\"><v>2.5</v></c>",
            "<t>Zoë</t></is></c><c/><c/><c/><c s=\"1\" t=\"inlineStr\">",
            "<t>10 two: &lt;it> hung </t>",
        ] {
            assert!(sheet.contains(part), "{part}\n{sheet}");
        }
    }
}
