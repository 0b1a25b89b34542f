//! Tells a student how to reproduce a failure locally.

use crate::build::GRADED_TEST_TARGET;
use crate::console::wrap;
use crate::hidden_tests::is_hidden_test;
use crate::options::Options;
use crate::results::{GradingResult, Reason, TestScore};
use hunt::{Finding, Trial};
use lab::LabPart;

const SEED_PORTABILITY_NOTE: &str =
    "A seed repeats a run only in the same binary, and yours may be different.";

/// Returns a paragraph with a command for each failed test that students have. It is empty if there
/// is no such test.
pub fn list_repeat_commands(result: &GradingResult, options: &Options) -> String {
    let mut commands = String::new();
    for test in &result.tests {
        if let Some(command) = find_repeat_command(test, options) {
            commands += &format!("  {command}\n");
        }
    }
    if commands.is_empty() {
        return commands;
    }
    format!("\nTo repeat a failed test, run its command in your copy of the lab:\n{commands}")
}

/// Returns the command that repeats a test, if it failed and students have it.
pub fn find_repeat_command(score: &TestScore, options: &Options) -> Option<String> {
    let failure = score.reason.as_ref().filter(|_| !score.has_passed)?;
    let mut tests = options.selected_tests().ok()?.into_iter();
    let (test, _) = tests.find(|(test, _)| test.problem == score.name && !is_hidden_test(test))?;
    Some(repeat_command(options, test.function, find_seed(failure)))
}

/// Returns the seed of a simulated `failure`. Stored results have it only in their text.
pub fn find_seed(failure: &Reason) -> Option<u64> {
    let rest = failure.text.strip_prefix("simulated with seed ")?;
    rest.split_once(':')?.0.parse().ok()
}

/// Returns the command that runs the test `function` as the grader did. The minimal handout can
/// only run it in real time.
fn repeat_command(options: &Options, function: &str, seed: Option<u64>) -> String {
    let package = options.part.lab().package();
    let command = match seed.filter(|_| !options.is_minimal()) {
        Some(seed) => harness::replay_command(package, GRADED_TEST_TARGET, function, seed),
        None => {
            format!("cargo test -p {package} --test {GRADED_TEST_TARGET} -- --exact {function}")
        }
    };
    if options.is_minimal() {
        command
    } else if options.require_failover {
        format!("LAB_GRADED=failover {command}")
    } else {
        format!("LAB_GRADED=1 {command}")
    }
}

/// Returns indented instructions for rerunning the test `function` with the `seed` that failed.
pub fn failed_seed_instructions(options: &Options, function: &str, seed: u64) -> String {
    let command = repeat_command(options, function, Some(seed));
    if options.is_minimal() {
        return indent_lines(&format!(
            "This run was simulated, so its times are virtual. The failure may be rare, so repeat \
             this command to see it in real time:\n  {command}"
        ));
    }
    indent_lines(&format!(
        "This run was simulated (see docs/simulation.md), so its times are virtual.\n\
         To replay this seed on your own Linux machine, run:\n  {command}\n\
         {SEED_PORTABILITY_NOTE}\n\
         If the test passes, put LAB_RUNS=100 in front of the command to try 100 seeds."
    ))
}

/// Returns indented instructions for reproducing the bug that the hunt found.
pub fn hunt_failure_instructions(part: LabPart, finding: &Finding) -> String {
    let describe = |label: &str, trial: &Trial| {
        format!("{label}, with seed {}:\n  {}\n", trial.seed, trial.scenario)
    };
    let smallest = &finding.smallest;
    let mut text = describe("The first run that failed", &finding.first);
    if smallest.scenario != finding.first.scenario {
        text += &describe("The smallest run that failed in the same way", smallest);
    }

    let lab_arg = format!("LAB={part}");
    let hunt_command = smallest.scenario.hunt_command(&lab_arg);
    let replay_command = smallest
        .to_simulated_run(&lab_arg)
        .hunt_make_command("hunt")
        .unwrap_or_default();
    text += &format!(
        "See docs/hunt.md for how to read a scenario.\n\
         To try this scenario with many seeds on your own Linux machine, run:\n  {hunt_command}\n\
         To replay only this run, use:\n  {replay_command}\n\
         {SEED_PORTABILITY_NOTE}\n\
         If neither command fails, try all scenarios with: make hunt {lab_arg}"
    );
    indent_lines(&text)
}

fn indent_lines(text: &str) -> String {
    let mut indented = String::new();
    for line in text.lines() {
        indented += &format!("    {line}\n");
    }
    wrap(&indented)
}
