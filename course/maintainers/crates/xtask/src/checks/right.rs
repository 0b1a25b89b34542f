//! Neither a test nor the hunt may blame a correct solution.

use crate::case::Solution;
use crate::context::Context;
use crate::lab_tools::{build_hunt, compile_tests, failed_tests, run_hunt, with_simulation};
use crate::output::Output;
use anyhow::Result;
use xshell::cmd;

const TEST_OPTIONS: [&str; 6] = ["-p", "raft", "-p", "kvraft", "--test", "test_test"];
/// The length of each hunt in the full check.
const SHORT_HUNT_RUNS: u64 = 100;
/// The length of each hunt for a solution with a `Lacks` header, which is about the hunt's output.
const LONG_HUNT_RUNS: u64 = 400;
/// A hunt that counts its runs fails the check if it needs longer than this.
const COUNTED_HUNT_TIMEOUT_SECONDS: u64 = 1800;

pub fn check(context: &Context<'_>, solution: &Solution) -> Result<()> {
    let passed_tests = assert_tests_pass(context, solution)?;
    let settings = context.settings;
    let needs_hunt = !solution.forbidden_texts.is_empty();
    let wants_hunt = settings.hunt_seconds.map_or(settings.is_full, |s| s > 0);
    if !needs_hunt && !wants_hunt {
        return Ok(());
    }
    let run_count = if needs_hunt {
        LONG_HUNT_RUNS
    } else {
        SHORT_HUNT_RUNS
    };
    for package in ["raft", "kvraft"] {
        assert_hunt_passes(context, solution, package, run_count)?;
    }
    if passed_tests.iter().any(|test| test.ends_with("_2d")) {
        hunt_with_options(context, solution, "raft", run_count, &["--snapshots"])?;
    }
    Ok(())
}

/// Simulates the tests of both labs, except those in the `Skip` header. Returns the names of those
/// that ran.
fn assert_tests_pass(context: &Context<'_>, solution: &Solution) -> Result<Vec<String>> {
    compile_tests(context, &TEST_OPTIONS)?;
    let seed_count = context.settings.seed_count.unwrap_or(1);
    let skips = solution.skipped_tests.iter().map(|w| format!("--skip={w}"));
    let command = cmd!(
        context.shell,
        "cargo test -q {TEST_OPTIONS...} --no-fail-fast -- --format json {skips...}"
    );
    let command = with_simulation(command, context.settings.first_seed, seed_count);
    let output = context.capture(command.env("LAB_KEEP_GOING", "1"))?;

    let events = output.json_lines();
    let passed_count: u64 = events.iter().filter_map(|e| e["passed"].as_u64()).sum();
    let failures = failed_tests(&output);
    let failed_count = failures.len();
    println!("  tests: {passed_count} pass, {failed_count} fail (seeds: {seed_count})");
    if output.is_success() {
        output.ensure(passed_count > 0, "no test ran")?;
        let passes = events.iter().filter(|e| e["event"] == "ok");
        let names = passes.filter_map(|e| e["name"].as_str());
        return Ok(names.map(String::from).collect());
    }
    let mut report = String::new();
    for test in &failures {
        report += &format!("{}: {}\n", test.name, test.message);
    }
    let shown = if failures.is_empty() {
        output
    } else {
        Output::from_text(report)
    };
    Err(shown.error(format!(
        "not all tests passed. Before you replay one, run: course/maintainers/survey change {}",
        solution.name
    )))
}

/// Hunts for `run_count` runs, or else for the time that the settings ask for.
pub fn assert_hunt_passes(
    context: &Context<'_>,
    solution: &Solution,
    package: &str,
    run_count: u64,
) -> Result<Output> {
    let mut options = Vec::new();
    if package == "kvraft" && solution.supports_snapshots() {
        options.push("--snapshots");
    }
    hunt_with_options(context, solution, package, run_count, &options)
}

fn hunt_with_options(
    context: &Context<'_>,
    solution: &Solution,
    package: &str,
    run_count: u64,
    options: &[&str],
) -> Result<Output> {
    let binary = build_hunt(context, package)?;
    let first_seed = format!("--first-seed={}", context.settings.first_seed);
    let max_runs = format!("--runs={run_count}");
    let mut all_options = [options, &[&first_seed]].concat();
    let (seconds, expected_runs) = match context.settings.hunt_seconds {
        Some(seconds @ 1..) => (seconds, "[1-9][0-9]*".to_string()),
        _ => {
            all_options.push(&max_runs);
            (COUNTED_HUNT_TIMEOUT_SECONDS, run_count.to_string())
        }
    };
    let output = run_hunt(context, &binary, seconds, &all_options)?;
    output.ensure(output.is_success(), format!("the {package} hunt failed"))?;
    let summary = output.assert_matches(&format!("^hunt: {expected_runs} runs? in "))?;
    solution.assert_texts(&output)?;
    println!("  {}, {summary}", [&[package], options].concat().join(" "));
    Ok(output)
}
