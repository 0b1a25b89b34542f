//! The grader must give each test the verdict that it gets in the student's own `cargo test`.

use crate::context::Context;
use crate::lab_tools::{has_failing_test, with_simulation};
use crate::output::Output;
use anyhow::{Context as _, Result};
use lab::LabPart;
use std::collections::BTreeMap;
use xshell::cmd;

/// Runs the tests that have a score in `graded` as a student would, with the grader's seed, and
/// compares the verdicts. `part` is the grader's `--part`, or empty for its default.
pub fn check(context: &Context<'_>, part: &str, graded: &Output) -> Result<()> {
    let part = match part {
        "" => LabPart::Lab3A,
        name => name.parse().map_err(anyhow::Error::msg)?,
    };
    let mut results = graded.json_lines().pop().unwrap_or_default();
    let scores: BTreeMap<String, f64> = serde_json::from_value(results["scores"].take())
        .map_err(|_| graded.error("the grader printed no scores"))?;

    let mut differences = Vec::new();
    let mut passed_count = 0;
    for (problem, points) in &scores {
        // The grader has the released rubric, whose numbers can differ from this program's.
        let name = problem.trim_start_matches(char::is_numeric);
        let mut tests = part.tests().iter();
        let test = tests.find(|test| test.problem.trim_start_matches(char::is_numeric) == name);
        let test = test.with_context(|| format!("{part} has no problem {problem:?}"))?;
        let has_passed = passes_for_student(context, part.lab().package(), test.function)?;
        passed_count += usize::from(has_passed);
        if has_passed != (*points > 0.0) {
            let verdict = if has_passed { "passes" } else { "fails" };
            differences.push(format!(
                "{problem} {verdict} for the student, and got {points} points"
            ));
        }
    }
    graded.ensure(differences.is_empty(), differences.join("\n"))?;
    graded.ensure(passed_count > 0, "no test passes, so this proves nothing")?;
    println!("  {passed_count} of {} tests pass both ways", scores.len());
    Ok(())
}

fn passes_for_student(context: &Context<'_>, package: &str, test: &str) -> Result<bool> {
    let command = cmd!(
        context.shell,
        "cargo test -q -p {package} --test test_test -- --format json --exact {test}"
    );
    let command = with_simulation(command, context.settings.first_seed, 1);
    Ok(!has_failing_test(context, command)?)
}
