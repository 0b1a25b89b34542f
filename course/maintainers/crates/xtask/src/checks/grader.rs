//! The grader must give each submission the expected score and feedback.

mod same_verdicts;

use crate::case::{Points, Solution};
use crate::context::Context;
use crate::lab_tools::{pack_submission, total_points, workspace_tool};
use crate::output::Output;
use anyhow::{Context as _, Result};
use serde_json::Value;

pub fn check(context: &Context<'_>, solution: &Solution) -> Result<()> {
    let options = &solution.grader_options;
    let mut after_part = options.iter().skip_while(|option| *option != "--part");
    let part = after_part.nth(1).map_or("", String::as_str);
    let archive = context.scratch.join("handin.tar");
    pack_submission(context, &archive, part)?;

    let results_path = context.scratch.join("results.json");
    let mut command = workspace_tool(context, "grade")
        .arg("handin")
        .arg(&archive)
        .arg("--cache")
        .arg(context.root.join("target/gallery"))
        .arg("--gradescope")
        .arg(&results_path)
        .arg(format!("--first-seed={}", context.settings.first_seed))
        .args(options);
    if !options.iter().any(|option| option == "--minimal") {
        command = command.arg("--full-handout");
    }
    let expected = solution.points.as_ref().context("Points is missing")?;
    if let Points::AsInCargoTest = expected {
        let output = context.run(command.args(["--time=simulated", "--seeds=1"]))?;
        same_verdicts::check(context, part, &output)?;
        return solution.assert_texts(&join_wrapped_lines(output));
    }
    if let Some(time) = &context.settings.grading_time {
        command = command.args(["--time", time]);
    }
    if let Some(seed_count) = context.settings.seed_count {
        command = command.args(["--seeds", &seed_count.to_string()]);
    }
    let output = context.run(command)?;

    let results: Value = serde_json::from_str(&context.shell.read_file(&results_path)?)?;
    let Some(points) = total_points(&output) else {
        return Err(output.error("the grader printed no scores"));
    };
    output.ensure(
        is_expected_score(expected, &results),
        format!("got {points} points, which does not agree with the Points header"),
    )?;
    solution.assert_texts(&join_wrapped_lines(output))?;
    println!("  {points} points");
    Ok(())
}

/// Undoes the wrapping of quoted messages, so that a header can name any part of a sentence.
fn join_wrapped_lines(mut output: Output) -> Output {
    output.text += &output.text.replace("\n    |   ", " ");
    output
}

/// Compares a `Points` header with the file that the grader's option `--gradescope` writes.
fn is_expected_score(expected: &Points, results: &Value) -> bool {
    let Some(score) = results["score"].as_f64() else {
        return false;
    };
    let all_tests = results["tests"].as_array().into_iter().flatten();
    let tests: Vec<&Value> = all_tests.filter(|t| t["score"].is_number()).collect();
    let max_score: f64 = tests.iter().filter_map(|t| t["max_score"].as_f64()).sum();
    let has_points = |test: &Value| test["score"].as_f64() > Some(0.0);
    match expected {
        Points::Zero => score == 0.0,
        Points::All => score > 0.0 && score == max_score && tests.iter().all(|t| has_points(t)),
        Points::AllBut(lost_points) => score > 0.0 && score == max_score - lost_points,
        Points::ForTests(text) => {
            let is_named = |test: &Value| test["name"].as_str().is_some_and(|n| n.contains(text));
            score > 0.0 && tests.iter().all(|test| has_points(test) == is_named(test))
        }
        Points::AsInCargoTest => unreachable!("same_verdicts checks this header"),
    }
}
