//! Formats the results as a table.

use crate::runner::{Outcome, Verdict};

/// The headings of the detailed formats. Scripts read these columns from the CSV.
const DETAIL_HEADINGS: [&str; 11] = [
    "title",
    "side",
    "seconds",
    "peers",
    "RPCs",
    "operations",
    "CPU s",
    "peak MB",
    "operations/s",
    "RPCs/operation",
    "CPU ms/operation",
];

const SUMMARY_HEADINGS: [&str; 9] = [
    "test", "Go", "seconds", "RPCs", "ops", "Rust", "seconds", "RPCs", "ops",
];

/// The cell for a figure that is not known or not defined.
const NO_FIGURE: &str = "-";

/// The figures of one side, in the order of [`DETAIL_HEADINGS`].
type Details = [Option<f64>; 9];

#[derive(Clone, Copy, PartialEq)]
pub enum Format {
    /// One row per test.
    Summary,
    /// Three rows per test: Go's figures, ours, and ours divided by Go's.
    Details,
    /// The details as CSV.
    Csv,
    /// The details as Markdown.
    Markdown,
}

/// The results of one test.
pub struct Row {
    pub test: String,
    pub go: Outcome,
    pub rust: Outcome,
}

pub fn format_table(rows: &[Row], format: Format) -> String {
    let cells = match format {
        Format::Summary => summary_cells(rows),
        _ => detail_cells(rows),
    };
    let mut lines: Vec<String> = match format {
        Format::Summary => align(&cells, &[0, 1, 5], "  "),
        Format::Details => align(&cells, &[0, 1], "  "),
        Format::Csv => cells.iter().map(|row| row.join(",")).collect(),
        Format::Markdown => align(&cells, &[0, 1], " | ")
            .iter()
            .map(|line| format!("| {line} |"))
            .collect(),
    };
    if format == Format::Markdown {
        let figure_columns = " ---: |".repeat(DETAIL_HEADINGS.len() - 2);
        lines.insert(1, format!("| --- | --- |{figure_columns}"));
    }
    lines.join("\n") + "\n"
}

fn summary_cells(rows: &[Row]) -> Vec<Vec<String>> {
    let mut cells = vec![SUMMARY_HEADINGS.map(String::from).to_vec()];
    for row in rows {
        let mut line = vec![row.test.clone()];
        for outcome in [&row.go, &row.rust] {
            line.push(outcome.verdict.word().to_string());
            line.push(format!("{:.1}", outcome.seconds()));
            line.extend(match &outcome.verdict {
                Verdict::Passed(figures) => {
                    [figures.rpcs, figures.operations].map(|n| n.to_string())
                }
                _ => [NO_FIGURE; 2].map(String::from),
            });
        }
        cells.push(line);
    }
    cells
}

fn detail_cells(rows: &[Row]) -> Vec<Vec<String>> {
    let mut cells = vec![DETAIL_HEADINGS.map(String::from).to_vec()];
    for row in rows {
        let go = details(&row.go);
        let ours = details(&row.rust);
        let ratios: Details = std::array::from_fn(|i| {
            let numerator = ours?[i].filter(|figure| *figure != 0.0)?;
            divide(numerator, go?[i]?)
        });
        for (side, figures) in [("Go", go), ("ours", ours), ("ratio", Some(ratios))] {
            let mut line = vec![row.test.clone(), side.to_string()];
            line.extend(figures.unwrap_or_default().map(format_figure));
            if figures.is_none() {
                line[2] = "failed".to_string();
            }
            cells.push(line);
        }
    }
    cells
}

/// Returns the figures of a test, or `None` if it did not pass.
fn details(outcome: &Outcome) -> Option<Details> {
    let Verdict::Passed(figures) = &outcome.verdict else {
        return None;
    };
    let rpcs = figures.rpcs as f64;
    let operations = figures.operations as f64;
    let cpu_seconds = outcome.resources.map(|used| used.cpu_seconds);
    Some([
        Some(figures.seconds),
        Some(figures.peers as f64),
        Some(rpcs),
        Some(operations),
        cpu_seconds,
        outcome.resources.map(|used| used.peak_megabytes),
        divide(operations, figures.seconds),
        divide(rpcs, operations),
        cpu_seconds.and_then(|seconds| divide(seconds * 1000.0, operations)),
    ])
}

fn divide(numerator: f64, denominator: f64) -> Option<f64> {
    (denominator != 0.0).then(|| numerator / denominator)
}

/// Formats a figure with at least three significant digits.
fn format_figure(figure: Option<f64>) -> String {
    match figure {
        None => NO_FIGURE.to_string(),
        Some(value) if value.fract() == 0.0 || value >= 1000.0 => format!("{value:.0}"),
        Some(value) if value >= 100.0 => format!("{value:.1}"),
        Some(value) if value >= 1.0 => format!("{value:.2}"),
        Some(value) => format!("{value:.3}"),
    }
}

/// Pads the cells into columns. Text columns are aligned left, and all others right.
fn align(cells: &[Vec<String>], text_columns: &[usize], separator: &str) -> Vec<String> {
    let pad = |(column, cell): (usize, &String)| {
        let width = cells.iter().map(|row| row[column].len()).max().unwrap_or(0);
        if text_columns.contains(&column) {
            format!("{cell:<width$}")
        } else {
            format!("{cell:>width$}")
        }
    };
    let format_row = |row: &Vec<String>| Vec::from_iter(row.iter().enumerate().map(pad));
    cells
        .iter()
        .map(|row| format_row(row).join(separator))
        .collect()
}
