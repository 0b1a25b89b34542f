//! Formats the score table that ends the grader's human-readable output.

use crate::console::wrap;
use crate::options::Options;
use crate::results::{GradingResult, HuntResult, TestScore, points_to_json, round_points};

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
    for inefficiency in &result.wastes {
        text += &format!("cost (not graded): {inefficiency}\n");
    }
    if let Some(gate) = result.tests.iter().find(|test| is_failed_gate(test)) {
        text += &format!(
            "The score is zero because the extra test {:?} failed.\n",
            gate.name
        );
    }
    wrap(&text)
}

/// Returns a table with a row for each test and for the hunt, followed by the total score.
pub fn format_score_table(result: &GradingResult) -> String {
    let mut text = format_score_table_without_total(result);
    // Scripts parse this line.
    text += &format!(
        "{} of {} points\n",
        points_to_json(result.total_points()),
        points_to_json(result.max_points())
    );
    if let Some(hunt) = &result.hunt
        && hunt.taken > 0.0
    {
        text += &format!(
            "The hunt found a bug, so {} points were deducted from the last tests that earned \
             any.\n",
            points_to_json(hunt.taken)
        );
    }
    text
}

/// Returns a line that says which points of the total are extra credit, if any can be.
pub fn describe_full_marks(result: &GradingResult, options: &Options) -> Option<String> {
    let full_marks = options.max_regular_points().ok()?;
    let extra_credit = round_points(result.max_points() - full_marks);
    let mut tests = options.selected_tests().ok()?;
    tests.retain(|(test, _)| options.counts_toward_full_marks(test));
    let is_regular = |score: &&TestScore| tests.iter().any(|(test, _)| test.problem == score.name);
    let regular = result.tests.iter().filter(is_regular);
    let earned: f64 = regular.filter_map(|test| test.score).sum();
    (extra_credit > 0.0).then(|| {
        format!(
            "Full marks are {} points. You earned {} of them, plus {} of {} for extra credit.\n",
            points_to_json(full_marks),
            points_to_json(earned),
            points_to_json(result.total_points() - earned),
            points_to_json(extra_credit)
        )
    })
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
