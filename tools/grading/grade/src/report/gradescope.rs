//! Writes Gradescope's `results.json`. On Gradescope, students see only this file and none of the
//! grader's other output.

use super::table::format_score_table;
use crate::options::Options;
use crate::results::{GradingResult, points_to_json};
use crate::sanitize::{quote_output, truncate_output};
use serde_json::{Value, json};
use std::path::Path;
use std::{fs, io};

/// Writes `result` to `path`, with the points scaled to the assignment's total on Gradescope.
pub fn write_results_file(
    path: &Path,
    result: &GradingResult,
    options: &Options,
) -> io::Result<()> {
    let scale = gradescope_points_per_lab_point(path, result, options);
    fs::write(path, format_results_json(result, scale))
}

/// Returns how many Gradescope points one of the lab's points is worth.
fn gradescope_points_per_lab_point(
    results_file: &Path,
    result: &GradingResult,
    options: &Options,
) -> f64 {
    let max_points = result.max_points();
    let regular_points = options.max_regular_points().unwrap_or(max_points);
    // If the assignment's total equals the sum of all tests, the instructor does not want any of
    // them to be extra credit, so nothing is scaled.
    let gradescope_total = options
        .gradescope_points
        .or_else(|| read_assignment_total(results_file).filter(|total| *total != max_points));
    match gradescope_total {
        Some(total) if total > 0.0 && regular_points > 0.0 => total / regular_points,
        _ => 1.0,
    }
}

/// Reads the assignment's total points from Gradescope's metadata. In a Gradescope job, the results
/// file is `<root>/results/results.json` and the metadata is `<root>/submission_metadata.json`.
fn read_assignment_total(results_file: &Path) -> Option<f64> {
    let root = results_file.parent()?.parent()?;
    let text = fs::read_to_string(root.join("submission_metadata.json")).ok()?;
    let metadata: Value = serde_json::from_str(&text).ok()?;
    let total = metadata["assignment"]["total_points"].as_str()?;
    total.parse().ok()
}

/// Returns the contents of `results.json`, with all points multiplied by `scale`.
pub(super) fn format_results_json(result: &GradingResult, scale: f64) -> String {
    let scaled = |points: f64| points_to_json((points * scale * 100.0).round() / 100.0);
    let status = |has_passed| if has_passed { "passed" } else { "failed" };

    let mut tests = Vec::new();
    for test in &result.tests {
        // Gate tests have no score, and appear only in the table.
        let Some(score) = test.score else {
            continue;
        };
        let output = match &test.reason {
            Some(note) if test.has_passed => note.single_line_text(),
            Some(failure) => truncate_output(&failure.output),
            None => String::new(),
        };
        tests.push(json!({
            "name": test.name,
            "score": scaled(score),
            "max_score": scaled(test.worth),
            "status": status(test.has_passed),
            "output": output,
            "visibility": "visible",
        }));
    }
    if let Some(hunt) = result.completed_hunt() {
        tests.push(json!({
            "name": "hunt",
            "status": status(hunt.bug.is_none()),
            "output": hunt.summary,
            "visibility": "visible",
        }));
    }

    let mut output = match &result.build {
        Some(failure) => quote_output(&failure.output),
        None => format_score_table(result),
    };
    if scale != 1.0 {
        let points = scaled(1.0);
        output += &format!("Each of these points is worth {points} points on Gradescope.\n");
    }
    let results = json!({
        // Gradescope needs an explicit total, because the hunt's entry has no score.
        "score": scaled(result.total_points()),
        "output": output,
        // The default format is HTML, which would hide any text between `<` and `>`.
        "output_format": "text",
        "tests": tests,
    });
    format!("{results:#}\n")
}
