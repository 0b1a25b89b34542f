//! Grades the same submissions with the newest release and with the working tree, in simulation
//! and with the grader's default limits.

mod usage;

use crate::context::Context;
use crate::lab_tools::pack_submission;
use crate::{release, workspace};
use anyhow::{Result, ensure};
use std::collections::BTreeMap;
use std::path::Path;
use usage::Usage;
use xshell::cmd;

/// A ratio of CPU time or memory above this is marked. It does not fail the check.
const MAX_UNMARKED_RATIO: f64 = 2.0;

struct Submission {
    solution: &'static str,
    part: &'static str,
    /// The grader's `--tests`. A mutant fails these tests with every seed.
    tests: &'static str,
}

const fn submission(solution: &'static str, part: &'static str, tests: &'static str) -> Submission {
    Submission {
        solution,
        part,
        tests,
    }
}

/// The correct solutions run the tests with the most crashes.
const SUBMISSIONS: [Submission; 9] = [
    submission("grader/empty-kill", "2C", "figure8_2c,persist2"),
    submission("grader/empty-kill", "3A", "linearizable"),
    submission("grader/retries-forever", "2C", "figure8_2c,persist2"),
    submission("grader/polls-after-kill", "2C", "figure8_2c,persist2"),
    submission("grader/go-habits", "2C", "figure8_2c,persist2"),
    submission("grader/go-habits", "3A", "linearizable"),
    submission("mutants/append-not-persisted", "2C", "persist1"),
    submission("mutants/no-consistency-check", "2C", "figure8_unreliable"),
    submission("mutants/no-duplicate-table", "3A", "unreliable_one_key"),
];

/// The points for each test. It is empty if the grader gave no score.
type Scores = BTreeMap<String, f64>;

struct Grade {
    scores: Scores,
    usage: Usage,
}

pub fn check(context: &Context<'_>) -> Result<()> {
    let release = release::read_newest(context)?;
    let checkout = release::check_out(context, &release)?;
    for lab in [&checkout, context.root] {
        prepare_grader(context, lab)?;
    }
    let archive = context.scratch.join("handin.tar");
    let mut problems = Vec::new();
    for submission in &SUBMISSIONS {
        workspace::enter_copy_of(context, submission.solution)?;
        pack_submission(context, &archive, submission.part)?;
        let released = grade(context, &checkout, &archive, submission)?;
        let current = grade(context, context.root, &archive, submission)?;
        let name = format!("{} ({})", submission.solution, submission.part);
        println!(
            "  {name}: {} then, {} now; CPU time {}, memory {}",
            format_total(&released.scores),
            format_total(&current.scores),
            format_ratio(current.usage.cpu_ticks, released.usage.cpu_ticks),
            format_ratio(current.usage.peak_kib, released.usage.peak_kib),
        );
        let is_mutant = submission.solution.starts_with("mutants/");
        if is_mutant && released.scores.values().all(|points| *points > 0.0) {
            problems.push(format!("{name} failed no test then, so it proves nothing"));
        }
        for change in list_wrong_changes(&released.scores, &current.scores, is_mutant) {
            problems.push(format!("{name}: {change}"));
        }
    }
    ensure!(
        problems.is_empty(),
        "the comparison with {release} failed:\n{}",
        problems.join("\n")
    );
    Ok(())
}

/// Builds the grader of the workspace `lab`, and its cache. On a busy machine, that takes longer
/// than [`grade`] waits for the tests to start.
fn prepare_grader(context: &Context<'_>, lab: &Path) -> Result<()> {
    let _in_lab = context.shell.push_dir(lab);
    let command = cmd!(
        context.shell,
        "cargo run -q -p grade --bin grade -- prepare --cache {lab}/target/gallery"
    );
    context.run(command.env("CARGO_TARGET_DIR", lab.join("target")))?;
    Ok(())
}

/// Grades `archive` with the grader and the tests of the workspace `lab`.
fn grade(
    context: &Context<'_>,
    lab: &Path,
    archive: &Path,
    submission: &Submission,
) -> Result<Grade> {
    let shell = &context.shell;
    let _in_lab = shell.push_dir(lab);
    let Submission { part, tests, .. } = submission;
    let first_seed = context.settings.first_seed.to_string();
    let seeds = context
        .settings
        .seed_count
        .map(|count| format!("--seeds={count}"));
    let command = cmd!(
        shell,
        "cargo run -q -p grade --bin grade -- handin {archive} --cache {lab}/target/gallery
         --time simulated --part {part} --tests {tests} --first-seed {first_seed} {seeds...}"
    );
    let mut process = context.start(command.env("CARGO_TARGET_DIR", lab.join("target")))?;
    // This also fails if the submission is rejected, because equal zeros would prove nothing.
    process.wait_for_line("simulating the tests")?;
    let usage = usage::measure_until_exit(&mut process)?;
    let scores = match process.output()?.json_lines().pop() {
        Some(mut results) => serde_json::from_value(results["scores"].take())?,
        None => Scores::new(),
    };
    Ok(Grade { scores, usage })
}

fn list_wrong_changes(released: &Scores, current: &Scores, is_mutant: bool) -> Vec<String> {
    let mut changes = Vec::new();
    for (test, before) in released {
        match current.get(test) {
            None => changes.push(format!("{test} has no score")),
            Some(after) if (is_mutant && after > before) || (!is_mutant && after < before) => {
                changes.push(format!("{test} went from {before} to {after} points"));
            }
            Some(_) => {}
        }
    }
    changes
}

fn format_total(scores: &Scores) -> String {
    if scores.is_empty() {
        return "no score".to_string();
    }
    format!("{} points", scores.values().sum::<f64>())
}

fn format_ratio(current: u64, released: u64) -> String {
    if current == 0 || released == 0 {
        return "not measured".to_string();
    }
    let ratio = current as f64 / released as f64;
    let mark = if ratio > MAX_UNMARKED_RATIO {
        " (HIGH)"
    } else {
        ""
    };
    format!("{ratio:.2}x{mark}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gain_in_one_test_does_not_offset_a_loss_in_another() {
        let scores = |a, b| Scores::from([("a".to_string(), a), ("b".to_string(), b)]);
        let released = scores(5.0, 0.0);
        let current = scores(0.0, 5.0);
        let of_correct_solution = list_wrong_changes(&released, &current, false);
        assert_eq!(of_correct_solution, ["a went from 5 to 0 points"]);
        let of_mutant = list_wrong_changes(&released, &current, true);
        assert_eq!(of_mutant, ["b went from 0 to 5 points"]);
        let without_score = list_wrong_changes(&released, &Scores::new(), false);
        assert_eq!(without_score, ["a has no score", "b has no score"]);
    }
}
