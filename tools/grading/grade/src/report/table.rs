//! Formats the score table that ends the grader's human-readable output.

use super::reproduce::list_repeat_commands;
use crate::console::wrap;
use crate::options::Options;
use crate::results::{GradingResult, HuntResult, TestScore, points_to_json, round_points};

/// The start of a line about the submission's efficiency.
const COST_PREFIX: &str = "cost (not graded): ";

/// One line of the score table.
#[derive(Default)]
struct TableRow {
    name: String,
    status: String,
    seconds: String,
    rpcs: String,
    operations: String,
    points: String,
    /// Text to print, indented, below the row.
    details: String,
}

impl TableRow {
    fn header() -> TableRow {
        TableRow {
            name: "test".into(),
            status: "result".into(),
            seconds: "seconds".into(),
            rpcs: "RPCs".into(),
            operations: "operations".into(),
            points: "points".into(),
            details: String::new(),
        }
    }

    fn from_test(test: &TestScore) -> TableRow {
        let mut row = TableRow {
            name: test.name.clone(),
            status: format_status(test),
            points: match test.score {
                Some(_) => points_to_json(test.earned).to_string(),
                None => "gate".into(),
            },
            ..TableRow::default()
        };
        if let Some(stats) = test.figures {
            row.seconds = format!("{:.1}", stats.seconds);
            row.rpcs = stats.rpcs.to_string();
            row.operations = stats.operations.to_string();
        }
        // If the build failed, tests have no reason. That failure is printed once, above the table.
        if let Some(reason) = &test.reason {
            row.details = reason.text.clone();
        }
        row
    }

    fn from_hunt(hunt: &HuntResult) -> TableRow {
        let status = match (hunt.seconds, &hunt.bug) {
            (None, _) => "-",
            (Some(_), Some(_)) => "FAIL",
            (Some(_), None) => "pass",
        };
        let seconds = hunt.seconds.map(|seconds| format!("{seconds:.1}"));
        let bug = hunt.bug.as_ref().map_or("", |bug| &bug.text);
        TableRow {
            name: "hunt".into(),
            status: status.into(),
            seconds: seconds.unwrap_or_default(),
            points: points_to_json(-hunt.taken).to_string(),
            details: format!("{}\n{bug}", hunt.summary),
            ..TableRow::default()
        }
    }

    fn render(&self) -> String {
        let mut text = format!(
            "{:<33} {:<6} {:>7} {:>8} {:>10} {:>6}\n",
            self.name, self.status, self.seconds, self.rpcs, self.operations, self.points
        );
        for line in self.details.lines() {
            text += &format!("    {line}\n");
        }
        text
    }
}

/// Returns a table with a row for each test and for the hunt.
pub fn format_score_table_without_total(result: &GradingResult) -> String {
    let mut text = TableRow::header().render();
    for test in &result.tests {
        text += &TableRow::from_test(test).render();
    }
    if let Some(hunt) = &result.hunt {
        text += &TableRow::from_hunt(hunt).render();
    }
    for note in &result.review_notes {
        text += &format!("needs review: {note}\n");
    }
    if let Some(gate) = result.tests.iter().find(|test| is_failed_gate(test)) {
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
    let Some((progress, table)) = output.rsplit_once(&TableRow::header().render()) else {
        return output;
    };
    let costs = table.find(COST_PREFIX).map_or("", |start| &table[start..]);
    format!("{progress}{costs}")
}

fn is_failed_gate(test: &TestScore) -> bool {
    let [total_runs, _] = test.runs;
    let is_gate_test = test.score.is_none();
    is_gate_test && total_runs > 0 && !test.has_passed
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
