//! Writes Gradescope's `results.json`. On Gradescope, students see only this file and none of the
//! grader's other output.

use super::gradescope_metadata::Metadata;
use super::reproduce::find_repeat_command;
use super::table::{
    describe_extra_credit, describe_provisional_score, format_score_table,
    format_score_table_without_total,
};
use crate::hidden_tests::{HiddenFeedback, is_hidden_problem};
use crate::options::{Options, parse_percentage};
use crate::results::{GradingResult, points_to_json};
use crate::sanitize::{quote_output, truncate_output};
use anyhow::Result;
use clap::Args;
use lab::{LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

/// The options of `grade handin` for a job on Gradescope.
#[derive(Args, Default)]
pub struct GradescopeOptions {
    /// Also write the scores to this file, in the format of Gradescope's results.json.
    #[arg(long = "gradescope", id = "gradescope", value_name = "FILE")]
    pub results_file: Option<PathBuf>,
    #[arg(help = format!(
        "On Gradescope, deduct this percentage for each day late. \
         Default: {LATE_PENALTY_PERCENT_PER_DAY} with --late-days"
    ))]
    #[arg(long, value_name = "PERCENT", value_parser = parse_percentage, requires = "gradescope")]
    late_percent: Option<f64>,
    #[arg(help = format!(
        "On Gradescope, give no points after this many days late. \
         Default: {MAX_LATE_DAYS} with --late-percent"
    ))]
    #[arg(long, value_name = "DAYS", requires = "gradescope")]
    late_days: Option<u32>,
}

/// How a result becomes Gradescope's score and feedback.
pub(super) struct Presentation {
    /// How many Gradescope points one of the lab's points is worth.
    pub scale: f64,
    pub late_penalty: Option<LatePenalty>,
    /// Whether students see the hidden tests' results only after the due date.
    pub delays_hidden_results: bool,
    /// The note about the copies of the lab that were not graded, which starts the feedback.
    pub other_copies_note: Option<String>,
    /// The sentence that says what full marks are, if some points are extra credit.
    pub extra_credit_note: Option<String>,
}

#[derive(Debug, PartialEq)]
pub(super) struct LatePenalty {
    pub days: u32,
    pub percent: f64,
}

impl GradescopeOptions {
    /// Returns `None` if there is no late policy, or if the submission is on time.
    fn late_penalty(&self, metadata: &Metadata) -> Result<Option<LatePenalty>> {
        if self.late_percent.is_none() && self.late_days.is_none() {
            return Ok(None);
        }
        let days = metadata.days_late()?;
        let percent_per_day = self.late_percent.unwrap_or(LATE_PENALTY_PERCENT_PER_DAY);
        let percent = if days > self.late_days.unwrap_or(MAX_LATE_DAYS) {
            100.0
        } else {
            (percent_per_day * f64::from(days)).min(100.0)
        };
        Ok((days > 0).then_some(LatePenalty { days, percent }))
    }
}

/// Writes `result` to `path`, with the points scaled to the assignment's total on Gradescope.
pub fn write_results_file(
    path: &Path,
    result: &GradingResult,
    options: &Options,
    gradescope: &GradescopeOptions,
    other_copies_note: Option<&str>,
) -> Result<()> {
    let metadata = Metadata::read(path);
    let scale = gradescope_points_per_lab_point(&metadata, result, options);
    let needs_all_points = scale == 1.0 && metadata.total_points() == Some(result.max_points());
    let mut result = result.clone();
    let late_penalty = match gradescope.late_penalty(&metadata) {
        Ok(penalty) => penalty,
        // A job without results would score 0.
        Err(error) => {
            let note = format!("no late penalty was applied, because {error}");
            result.review_notes.push(note);
            None
        }
    };
    let presentation = Presentation {
        scale,
        extra_credit_note: describe_extra_credit(options).filter(|_| !needs_all_points),
        late_penalty,
        delays_hidden_results: options.hidden_feedback() == HiddenFeedback::AfterDueDate,
        other_copies_note: other_copies_note.map(String::from),
    };
    Ok(fs::write(
        path,
        format_results_json(&result, options, &presentation),
    )?)
}

/// Returns how many Gradescope points one of the lab's points is worth.
fn gradescope_points_per_lab_point(
    metadata: &Metadata,
    result: &GradingResult,
    options: &Options,
) -> f64 {
    let max_points = result.max_points();
    let regular_points = options.max_regular_points().unwrap_or(max_points);
    // If the assignment's total equals the sum of all tests, the instructor does not want any of
    // them to be extra credit, so nothing is scaled.
    let gradescope_total = options
        .gradescope_points
        .or_else(|| metadata.total_points().filter(|total| *total != max_points));
    match gradescope_total {
        Some(total) if total > 0.0 && regular_points > 0.0 => total / regular_points,
        _ => 1.0,
    }
}

/// Returns the contents of `results.json`.
pub(super) fn format_results_json(
    result: &GradingResult,
    options: &Options,
    presentation: &Presentation,
) -> String {
    let scale = presentation.scale;
    let is_delayed = |name: &str| presentation.delays_hidden_results && is_hidden_problem(name);
    let scaled = |points: f64| points_to_json((points * scale * 100.0).round() / 100.0);
    let status = |has_passed| if has_passed { "passed" } else { "failed" };

    let mut tests = Vec::new();
    for test in &result.tests {
        // Gate tests have no score, and appear only in the table.
        let Some(score) = test.score else {
            continue;
        };
        let mut output = match &test.reason {
            Some(note) if test.has_passed => note.single_line_text(),
            Some(failure) => truncate_output(&failure.output),
            None => (result.find_open_cause(&test.name))
                .map(|cause| format!("This test is still open: {cause}"))
                .unwrap_or_default(),
        };
        if let Some(command) = find_repeat_command(test, options) {
            output += &format!("\n\nTo repeat this test, run:\n  {command}");
        }
        tests.push(json!({
            "name": test.name,
            "score": scaled(score),
            "max_score": scaled(test.worth),
            "status": status(test.has_passed),
            "output": output,
            "visibility": if is_delayed(&test.name) { "after_due_date" } else { "visible" },
        }));
    }
    if let Some(hunt) = result.completed_hunt() {
        let bug = hunt.bug.as_ref().map_or("", |bug| &bug.output);
        tests.push(json!({
            "name": "hunt",
            "status": status(hunt.bug.is_none()),
            "output": format!("{}\n{bug}", hunt.summary).trim_end(),
            "visibility": "visible",
        }));
    }

    let mut shown = result.clone();
    shown.tests.retain(|test| !is_delayed(&test.name));
    shown.open_tests.retain(|test| !is_delayed(&test.name));
    let is_secret = |note: &String| {
        result
            .tests
            .iter()
            .any(|test| is_delayed(&test.name) && note.contains(&test.name))
    };
    shown.review_notes.retain(|note| !is_secret(note));
    let mut output = match &result.build {
        Some(failure) => quote_output(&failure.output),
        None if presentation.delays_hidden_results => {
            format_score_table_without_total(&shown)
                + "The hidden tests and the total are shown after the due date.\n"
        }
        // Gradescope shows the score itself, and a second total would contradict it.
        None if scale != 1.0 || presentation.late_penalty.is_some() => {
            format_score_table_without_total(result)
        }
        None => format_score_table(result),
    };
    if let Some(note) = &presentation.other_copies_note {
        output = format!("{}\n\n{output}", harness::wrap_message(note));
    }
    if let Some(notice) = describe_provisional_score(&shown) {
        output = format!("{notice}\n{output}");
    }
    if let Some(note) = presentation.extra_credit_note.as_ref() {
        output += &format!("{note}\n");
    }
    if scale != 1.0 {
        let points = scaled(1.0);
        output += &format!("Each of these points is worth {points} points on Gradescope.\n");
    }
    let mut points = result.total_points();
    if let Some(LatePenalty { days, percent }) = presentation.late_penalty {
        points *= 1.0 - percent / 100.0;
        let unit = if days == 1 { "day" } else { "days" };
        let percent = points_to_json(percent);
        output += &format!("This submission is {days} {unit} late, which costs {percent}%.\n");
    }
    let results = json!({
        // Gradescope needs an explicit total, because the hunt's entry has no score.
        "score": scaled(points),
        "output": output,
        // The default format is HTML, which would hide any text between `<` and `>`.
        "output_format": "text",
        "tests": tests,
    });
    format!("{results:#}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn either_late_option_turns_the_penalty_on() {
        let two_days_late = Metadata(json!({
            "created_at": "2026-12-03T10:00:00Z",
            "assignment": {"due_date": "2026-12-01T23:59:00Z"},
        }));
        for (late_percent, late_days, percent) in [
            (None, None, None),
            (Some(20.0), None, Some(40.0)),
            (Some(60.0), None, Some(100.0)),
            (None, Some(2), Some(2.0 * LATE_PENALTY_PERCENT_PER_DAY)),
            (None, Some(1), Some(100.0)),
        ] {
            let options = GradescopeOptions {
                results_file: None,
                late_percent,
                late_days,
            };
            let expected = percent.map(|percent| LatePenalty { days: 2, percent });
            assert_eq!(options.late_penalty(&two_days_late).unwrap(), expected);
        }
    }
}
