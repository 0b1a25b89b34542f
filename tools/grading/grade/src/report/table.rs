//! Formats the score table that ends the grader's human-readable output.

use super::reproduce::list_repeat_commands;
use crate::console::wrap;
use crate::options::{HUNT_STAGE, Options};
use crate::results::{GradingResult, HuntResult, TestScore, points_to_json, round_points};

/// The start of a line about the submission's efficiency.
const COST_PREFIX: &str = "cost (not graded): ";

/// The table's entry for a test without a result.
const OPEN_STATUS: &str = "open";

const COLUMN_TITLES: [&str; 6] = ["test", "result", "seconds", "RPCs", "operations", "points"];

/// Returns a line with one cell for each of the [`COLUMN_TITLES`], and the `details` below it.
fn format_row(cells: [&str; 6], details: &str) -> String {
    let [name, status, seconds, rpcs, operations, points] = cells;
    let mut text =
        format!("{name:<33} {status:<6} {seconds:>7} {rpcs:>8} {operations:>10} {points:>6}\n");
    for line in details.lines() {
        text += &format!("    {line}\n");
    }
    text
}

/// `open_cause` says why the test has no result, if it has none.
fn format_test_row(test: &TestScore, open_cause: Option<&str>) -> String {
    let status = match open_cause {
        Some(_) => OPEN_STATUS.to_string(),
        None => format_status(test),
    };
    let [seconds, rpcs, operations] = match test.figures {
        Some(stats) => [
            format!("{:.1}", stats.seconds),
            stats.rpcs.to_string(),
            stats.operations.to_string(),
        ],
        None => Default::default(),
    };
    let points = match test.score {
        Some(_) => points_to_json(test.earned).to_string(),
        None => "gate".into(),
    };
    // If the build failed, tests have no reason. That failure is printed once, above the table.
    let reason = test.reason.as_ref().map_or("", |reason| &reason.text);
    let details = open_cause.unwrap_or(reason);
    let cells = [&*test.name, &status, &seconds, &rpcs, &operations, &points];
    format_row(cells, details)
}

fn format_hunt_row(hunt: &HuntResult, is_open: bool) -> String {
    let (status, seconds) = match (hunt.seconds, &hunt.bug) {
        _ if is_open => (OPEN_STATUS, String::new()),
        (None, _) => ("-", String::new()),
        (Some(seconds), Some(_)) => ("FAIL", format!("{seconds:.1}")),
        (Some(seconds), None) => ("pass", format!("{seconds:.1}")),
    };
    let points = points_to_json(-hunt.taken).to_string();
    let bug = hunt.bug.as_ref().map_or("", |bug| &bug.text);
    let details = format!("{}\n{bug}", hunt.summary);
    format_row([HUNT_STAGE, status, &seconds, "", "", &points], &details)
}

/// Returns a table with a row for each test and for the hunt.
pub fn format_score_table_without_total(result: &GradingResult) -> String {
    let mut text = format_row(COLUMN_TITLES, "");
    for test in &result.tests {
        text += &format_test_row(test, result.find_open_cause(&test.name));
    }
    if let Some(hunt) = &result.hunt {
        text += &format_hunt_row(hunt, result.find_open_cause(HUNT_STAGE).is_some());
    }
    for note in &result.review_notes {
        text += &format!("needs review: {note}\n");
    }
    if let Some(gate) = result.tests.iter().find(|test| test.is_failed_gate()) {
        text += &format!(
            "The score is zero because the extra test {:?} failed.\n",
            gate.name
        );
    }
    if let Some(hunt) = &result.hunt
        && hunt.taken > 0.0
    {
        text += &format!(
            "The hunt found a bug, so {} points were deducted from the last tests that earned \
             any.\n",
            points_to_json(hunt.taken)
        );
    }
    for inefficiency in &result.wastes {
        text += &format!("{COST_PREFIX}{inefficiency}\n");
    }
    wrap(&text)
}

/// Returns a table with a row for each test and for the hunt, followed by the total score.
pub fn format_score_table(result: &GradingResult) -> String {
    // Scripts parse the last line.
    format!(
        "{}{} of {} points\n",
        format_score_table_without_total(result),
        points_to_json(result.total_points()),
        points_to_json(result.max_points())
    )
}

/// Returns the score table, the total, and the commands that repeat the failed tests.
pub fn format_feedback(result: &GradingResult, options: &Options) -> String {
    let mut text = format_score_table(result);
    if let Some(sentence) = describe_extra_credit(options) {
        text += &format!("{sentence}\n");
    }
    text + &list_repeat_commands(result, options)
}

/// Returns the paragraph that precedes the table if some tests have no result.
///
/// It does not suggest a new submission, because that may be late.
pub fn describe_provisional_score(result: &GradingResult) -> Option<String> {
    if result.open_tests.is_empty() {
        return None;
    }
    let mut text = "This score is provisional, because these tests are still open:\n".to_string();
    for test in &result.open_tests {
        text += &format!("  {}\n", test.name);
    }
    text += "An open test has no result, so it has neither earned nor lost its points. The table \
             of\ntests gives the cause. Ask the course staff to regrade this submission.\n";
    Some(text)
}

/// Returns a sentence that says how many of the tests' points are extra credit, if any are.
pub fn describe_extra_credit(options: &Options) -> Option<String> {
    let full_marks = options.max_regular_points().ok()?;
    let tests = options.selected_tests().ok()?;
    let max_points: f64 = tests.iter().map(|(_, points)| points).sum();
    let extra_credit = round_points(max_points - full_marks);
    (extra_credit > 0.0).then(|| {
        format!(
            "Full marks are {} points. The other {} are extra credit.",
            points_to_json(full_marks),
            points_to_json(extra_credit)
        )
    })
}

/// Returns a grader's `output`, which any release may have written, without the total and the
/// lines after it. A submission cannot imitate the total, because its own output is quoted.
pub fn remove_total(output: &str) -> String {
    let is_total = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
        [points, "of", _, "points"] => points.parse::<f64>().is_ok(),
        _ => false,
    };
    let lines = output.split_inclusive('\n');
    let lines = lines.take_while(|line| !is_total(line.trim_end()) && !line.starts_with("{\""));
    lines.collect()
}

/// Like [`remove_total`], but also removes the table with the points of each test. The costs,
/// which end the table, stay.
pub fn remove_score_table(output: &str) -> String {
    let output = remove_total(output);
    let Some((progress, table)) = output.rsplit_once(&format_row(COLUMN_TITLES, "")) else {
        return output;
    };
    let costs = table.find(COST_PREFIX).map_or("", |start| &table[start..]);
    format!("{progress}{costs}")
}

/// Returns "pass", "FAIL", or "-" if the test did not run. If it ran more than once, adds how many
/// runs passed, as in "pass 2/3".
fn format_status(test: &TestScore) -> String {
    let [total_runs, passed_runs] = test.runs;
    let status = if test.has_passed {
        "pass"
    } else if total_runs == 0 {
        "-"
    } else {
        "FAIL"
    };
    if total_runs > 1 {
        format!("{status} {passed_runs}/{total_runs}")
    } else {
        status.to_string()
    }
}
