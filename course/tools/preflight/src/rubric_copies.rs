//! The files that repeat the rubric's numbers, because they cannot use the `lab` crate.
//!
//! Each file has a function that finds the numbers by the text around them, and rewrites them.

use crate::RUBRIC_PATH;
use anyhow::{Context, Result, bail, ensure};
use lab::{DEFAULT_TIME_LIMIT, GradedTest, LATE_PENALTY_PERCENT_PER_DAY, LabPart, MAX_LATE_DAYS};
use std::fs;
use std::path::Path;

const LIMIT_SECONDS: u64 = DEFAULT_TIME_LIMIT.as_secs();

/// How long `grade-with-cargo` waits beyond the time limit, so that a test can report why it hangs.
const GRACE_SECONDS: u64 = 10;

/// The start of the line that states the late policy in an assignment.
const LATE_POLICY_START: &str = "**Late work** ";

/// A file that repeats some of the rubric's numbers.
pub struct RubricCopy {
    /// The file's path from the repository's root.
    pub path: &'static str,
    update: fn(&mut String) -> Result<()>,
}

/// The files that `make rubric` updates.
pub const RUBRIC_COPIES: [RubricCopy; 8] = [
    RubricCopy::new("README.md", |text| {
        update_readme(text, LabPart::Lab3A.tests().len())
    }),
    RubricCopy::new("course/grade-with-cargo", update_script),
    RubricCopy::new("course/README.md", update_table_of_parts),
    RubricCopy::new("course/minimal/README.md", |text| {
        replace_between(text, "line, or after ", " seconds", LIMIT_SECONDS)
    }),
    RubricCopy::new("course/minimal/raft/tests/support/harness.rs", |text| {
        let start = "TEST_TIME_LIMIT: Duration = Duration::from_secs(";
        replace_between(text, start, ")", LIMIT_SECONDS)
    }),
    RubricCopy::new("docs/lab2.md", |text| {
        let tests = [LabPart::Lab2.tests(), LabPart::Lab2D.tests()].concat();
        update_assignment(text, &tests)
    }),
    RubricCopy::new("docs/lab3.md", |text| {
        update_assignment(text, LabPart::Lab3.tests())
    }),
    RubricCopy::new("docs/tests.md", update_time_limits),
];

impl RubricCopy {
    const fn new(path: &'static str, update: fn(&mut String) -> Result<()>) -> RubricCopy {
        RubricCopy { path, update }
    }

    /// Returns the text that the file should have, or `None` if it is up to date.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or has lost the text around a number.
    pub fn updated_text(&self, root: &Path) -> Result<Option<String>> {
        let original = fs::read_to_string(root.join(self.path))?.replace("\r\n", "\n");
        let mut text = original.clone();
        (self.update)(&mut text)?;
        Ok((text != original).then_some(text))
    }
}

/// Fails if a row of the rubric would not work with every grader.
pub fn validate_rubric() -> Result<()> {
    for test in all_tests() {
        validate_row(test).with_context(|| format!("{RUBRIC_PATH}: {}", test.function))?;
    }
    Ok(())
}

/// Returns a warning if a time limit is too short for the slowest known correct design.
pub fn check_time_limits() -> Option<String> {
    describe_short_limits(all_tests())
}

fn describe_short_limits<'a>(tests: impl Iterator<Item = &'a GradedTest>) -> Option<String> {
    let mut list = String::new();
    for test in tests {
        let limit = test.limit.as_secs_f64();
        if let Some(needed) = test.measured_seconds.filter(|needed| *needed > limit) {
            list += &format!(
                "  {} can take {needed} s, but its limit is {limit} s\n",
                test.function
            );
        }
    }
    (!list.is_empty()).then(|| {
        format!(
            "warning: a slow but correct solution will fail these tests\n{list}  \
             help: raise DEFAULT_TIME_LIMIT in {RUBRIC_PATH}, or tell students about the limit"
        )
    })
}

fn validate_row(test: &GradedTest) -> Result<()> {
    let suffix = format!("_{}", test.part).to_lowercase();
    ensure!(
        test.is_extra() || test.function.ends_with(&suffix),
        "its row is in part {}, so its name must end with {suffix}",
        test.part
    );
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || " _-".contains(c);
    ensure!(
        test.problem.chars().all(is_allowed),
        "Autolab allows only ASCII letters, digits, spaces, _ and - in its description"
    );
    ensure!(test.points >= 0.0, "its points must be 0 or more");
    ensure!(
        test.seconds < test.limit.as_secs_f64(),
        "it typically takes {} s, so its time limit must be longer",
        test.seconds
    );
    Ok(())
}

fn all_tests() -> impl Iterator<Item = &'static GradedTest> {
    let parts = [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3].into_iter();
    parts.flat_map(|part| part.tests().iter().chain(part.extra_tests()))
}

fn update_readme(page: &mut String, test_count_of_3a: usize) -> Result<()> {
    let start = "**Lab 3A has ";
    // A course may have written a README of its own.
    if !page.contains(start) {
        return Ok(());
    }
    let tests = match test_count_of_3a {
        15 => "the Go lab's fifteen tests".to_string(),
        count => format!("{count} tests, based on the Go lab's fifteen"),
    };
    replace_between(page, start, "**", tests)
}

fn update_script(script: &mut String) -> Result<()> {
    let mut rows = Vec::new();
    let mut bonus_names = Vec::new();
    let mut max_limit = 0;
    for test in LabPart::Lab2.tests().iter().chain(LabPart::Lab3.tests()) {
        let limit = test.limit.as_secs();
        // The reserve has a margin of a tenth, and three seconds to start the test.
        let reserve = (1.1 * test.slowest_seconds()).ceil().min(limit as f64) + 3.0;
        rows.push(format!(
            "{:<3} {reserve:>3} {:<49} {}",
            test.points, test.function, test.problem
        ));
        if test.is_extra_credit {
            bonus_names.push(test.function.trim_start_matches("test_"));
        }
        max_limit = max_limit.max(limit);
    }
    let bonus_pattern = match bonus_names[..] {
        [] => String::new(),
        _ => format!("^test_(\\\n{})\\$", bonus_names.join("|\\\n")),
    };
    replace_between(script, "\nTESTS=\"\\\n", "\"", rows.join("\n"))?;
    replace_between(script, "\nBONUS_TESTS=\"", "\"", bonus_pattern)?;
    replace_between(
        script,
        "\nMAX_TEST_SECONDS=",
        "\n",
        max_limit + GRACE_SECONDS,
    )
}

fn update_table_of_parts(page: &mut String) -> Result<()> {
    replace_rows(page, "| Part | Topic | Weeks | Tests | Points |", |rows| {
        rows.lines().map(update_row_of_part).collect()
    })
}

fn update_row_of_part(row: &str) -> Result<String> {
    let cells = Vec::from_iter(row.split(" | "));
    let [name, topic, weeks, _, _, submission] = cells[..] else {
        bail!("this row needs six cells: {row}");
    };
    let part: LabPart = name.trim_matches(['|', ' ', '`']).parse()?;
    let count = part.tests().len();
    let mut points = total_points(part.tests()).to_string();
    let is_bonus = |test: &GradedTest| test.is_extra_credit && test.part == part;
    if part.tests().iter().any(is_bonus) {
        let required = part.tests().iter().filter(|test| !is_bonus(test));
        points += &format!(" ({} is full marks)", total_points(required));
    }
    Ok(format!(
        "{name} | {topic} | {weeks} | {count} | {points} | {submission}\n"
    ))
}

/// Returns the sentence that states a late policy to students, as Markdown.
pub fn describe_late_policy(percent_per_day: f64, max_days: u32) -> String {
    if max_days == 0 {
        return format!("{LATE_POLICY_START}is not accepted.");
    }
    let penalty = match percent_per_day {
        0.0 => "no points, but".to_string(),
        _ => format!("{percent_per_day}% for each day or part of a day, and"),
    };
    let unit = if max_days == 1 { "day" } else { "days" };
    format!("{LATE_POLICY_START}loses {penalty} is not accepted after {max_days} {unit}.")
}

fn update_time_limits(page: &mut String) -> Result<()> {
    let mut text = format!("{LIMIT_SECONDS} seconds\nfails.");
    for test in all_tests().filter(|test| test.limit != DEFAULT_TIME_LIMIT) {
        let seconds = test.limit.as_secs();
        text += &format!("\n`{}` may take {seconds} seconds.", test.function);
    }
    replace_between(
        page,
        "a test that takes longer than ",
        " `cargo test`",
        text,
    )
}

fn update_assignment(page: &mut String, tests: &[GradedTest]) -> Result<()> {
    replace_rows(page, "| Number | Test | Description |", |_| {
        Ok(tests.iter().map(format_test_row).collect())
    })?;
    let policy = describe_late_policy(LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS);
    replace_between(
        page,
        LATE_POLICY_START,
        "\n",
        &policy[LATE_POLICY_START.len()..],
    )?;
    let groups = tests.chunk_by(|a, b| {
        a.part == b.part && a.points == b.points && a.is_extra_credit == b.is_extra_credit
    });
    replace_rows(page, "| Tests | Each | Total |", |_| {
        Ok(groups.map(format_points_row).collect())
    })
}

fn format_test_row(test: &GradedTest) -> String {
    let (number, description) = split_problem(test);
    let name = test.function.trim_start_matches("test_");
    format!(
        "| {number}{} | `{name}` | {description} |\n",
        row_mark(test)
    )
}

/// Formats the row for consecutive tests that are each worth the same number of points.
fn format_points_row(group: &[GradedTest]) -> String {
    let first = &group[0];
    let mut label = format!("{}: {}", first.part, split_problem(first).0);
    if let [_, .., last] = group {
        label += &format!(" to {}", split_problem(last).0);
    }
    if first.is_extra_credit {
        label += ", bonus tests";
    }
    let total = total_points(group);
    format!(
        "| {label}{} | {} | {total} |\n",
        row_mark(first),
        first.points
    )
}

/// Returns the mark that keeps a row out of the minimal handout, if that handout lacks `test`.
fn row_mark(test: &GradedTest) -> &'static str {
    match test.part {
        LabPart::Lab2D => " <!-- full row -->",
        _ => "",
    }
}

/// Splits a problem such as "01 initial election" into "1" and "initial election".
fn split_problem(test: &GradedTest) -> (&'static str, &'static str) {
    let problem = test.problem.trim_start_matches('0');
    problem.split_once(' ').expect("a number and a name")
}

/// Adds up points, without the rounding errors of fractions such as 0.1.
fn total_points<'a>(tests: impl IntoIterator<Item = &'a GradedTest>) -> f64 {
    let total = tests.into_iter().fold(0.0, |sum, test| sum + test.points);
    (total * 1e6).round() / 1e6
}

/// Replaces what is between the first `start` and the next `end`.
fn replace_between(text: &mut String, start: &str, end: &str, new: impl ToString) -> Result<()> {
    let from = find_end_of(text, start)?;
    let to = from + find_end_of(&text[from..], end)? - end.len();
    text.replace_range(from..to, &new.to_string());
    Ok(())
}

/// Replaces the rows of the Markdown table that starts with `header`. `update` gets the old rows.
fn replace_rows(
    page: &mut String,
    header: &str,
    update: impl FnOnce(&str) -> Result<String>,
) -> Result<()> {
    let mut from = find_end_of(page, header)?;
    let mut lines = page[from..].split_inclusive('\n');
    // Skip the rest of the header, and the line of dashes.
    from += lines.by_ref().take(2).map(str::len).sum::<usize>();
    let old_rows = String::from_iter(lines.take_while(|line| line.starts_with('|')));
    page.replace_range(from..from + old_rows.len(), &update(&old_rows)?);
    Ok(())
}

fn find_end_of(text: &str, phrase: &str) -> Result<usize> {
    let start = text.find(phrase);
    Ok(start.with_context(|| format!("cannot find {phrase:?}"))? + phrase.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_copy_is_up_to_date() {
        let root = lab::workspace_root().unwrap();
        validate_rubric().unwrap();
        for copy in &RUBRIC_COPIES {
            let text = copy.updated_text(&root).context(copy.path).unwrap();
            assert!(text.is_none(), "{} is stale. Run: make rubric", copy.path);
        }
    }

    #[test]
    fn the_readme_counts_an_added_test() {
        let path = lab::workspace_root().unwrap().join("README.md");
        let mut page = fs::read_to_string(path).unwrap();
        update_readme(&mut page, 16).unwrap();
        assert!(page.contains("**Lab 3A has 16 tests, based on the Go lab's fifteen**"));
    }

    #[test]
    fn the_late_policy_reads_well_for_any_numbers() {
        for (percent, days, ending) in [
            (
                12.5,
                1,
                "loses 12.5% for each day or part of a day, and is not accepted after 1 day.",
            ),
            (0.0, 2, "loses no points, but is not accepted after 2 days."),
            (10.0, 0, "** is not accepted."),
        ] {
            let policy = describe_late_policy(percent, days);
            assert!(policy.ends_with(ending), "{policy}");
        }
    }

    #[test]
    fn a_limit_that_a_correct_design_exceeds_causes_a_warning() {
        let with_limit = |seconds| GradedTest {
            measured_seconds: Some(120.0),
            limit: std::time::Duration::from_secs(seconds),
            ..LabPart::Lab2A.tests()[0]
        };
        assert_eq!(describe_short_limits([with_limit(120)].iter()), None);
        let warning = describe_short_limits([with_limit(60)].iter()).unwrap();
        assert!(
            warning.contains("take 120 s, but its limit is 60 s"),
            "{warning}"
        );
    }

    #[test]
    fn a_row_that_a_grader_would_mishandle_is_rejected() {
        let valid = LabPart::Lab2A.tests()[0];
        let (function, problem) = ("test_a_2b", "01 \"$(a)\"");
        for (row, expected) in [
            (GradedTest { function, ..valid }, "must end with _2a"),
            (GradedTest { problem, ..valid }, "Autolab allows only"),
            (
                GradedTest {
                    points: -1.0,
                    ..valid
                },
                "0 or more",
            ),
            (
                GradedTest {
                    seconds: 1e9,
                    ..valid
                },
                "must be longer",
            ),
        ] {
            let error = validate_row(&row).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
