//! A test or the hunt must catch each mutant, with the expected diagnosis and a working replay.

use crate::case::{ListedTest, Solution};
use crate::context::Context;
use crate::failure::{Failure, STRATEGIES, find_and_save_failure, run_replay_command};
use crate::lab_tools::{
    QUICK_BUILD, compile_tests, failed_tests, has_failing_test, with_simulation,
};
use anyhow::{Context as _, Result, bail};
use std::time::Duration;
use xshell::{Cmd, cmd};

const EXTRA_SUFFIX: &str = "_extra";
const REAL_TIME_ROUNDS: usize = 3;
const REAL_TIME_TIMEOUT: Duration = Duration::from_secs(300);

pub fn check(context: &Context<'_>, mutant: &Solution) -> Result<()> {
    let Some(failure) = find_and_save_failure(context, mutant, mutant.short_name())? else {
        bail!("the mutant was not caught");
    };
    let catcher = failure.test.as_deref().unwrap_or("the hunt");
    println!("  caught in simulation by {catcher}: {}", failure.headline);
    assert_diagnosis(mutant, &failure)?;
    run_replay_command(context, &failure.message)?.assert_contains(&failure.headline)?;

    if context.settings.is_full {
        let catcher = find_simplest_catcher(context, mutant, &failure)?;
        println!("  enough to catch it: {catcher}");
    }
    if mutant.hunt_package.is_some() {
        return Ok(());
    }
    match context.settings.seed_count {
        Some(seed_count) => count_failing_seeds(context, mutant, seed_count),
        None if context.settings.is_full && failure.test.is_some() => Ok(()),
        None => catch_in_real_time(context, mutant),
    }
}

/// Says how much a course has to run to catch the mutant, for the table in `mutants.md`.
fn find_simplest_catcher(
    context: &Context<'_>,
    mutant: &Solution,
    failure: &Failure,
) -> Result<&'static str> {
    let package = mutant
        .package()
        .context("the mutant names no test of the lab")?;
    let options = &[QUICK_BUILD, ["-p", package], ["--test", "test_test"]].concat();
    let fails = |filter: &[&str]| -> Result<bool> {
        let command = cmd!(
            context.shell,
            "cargo test -q {options...} -- --format json {filter...}"
        );
        // A leaked thread costs no points.
        let command = command.env("LAB_STRICT", "");
        has_failing_test(
            context,
            with_simulation(command, context.settings.first_seed, 1),
        )
    };
    let graded_test = failure
        .test
        .as_deref()
        .filter(|name| !name.ends_with(EXTRA_SUFFIX));
    // One test is much quicker than all of them.
    if let Some(name) = graded_test
        && fails(&["--exact", name])?
    {
        return Ok("the graded tests");
    }
    Ok(if fails(&["--skip", EXTRA_SUFFIX])? {
        "the graded tests"
    } else if fails(&[EXTRA_SUFFIX])? {
        "the extra tests"
    } else if failure.test.is_some() {
        "more seeds or LAB_STRICT"
    } else {
        "the hunt"
    })
}

fn assert_diagnosis(mutant: &Solution, failure: &Failure) -> Result<()> {
    let verdict = failure.judge(mutant)?;
    if verdict.is_expected_for(mutant) {
        return Ok(());
    }
    let expected = match &mutant.diagnosis {
        Some(pattern) => format!("a diagnosis that matches \"{pattern}\", in a file of the diff"),
        None => "no diagnosis, because the mutant has no Why header".to_string(),
    };
    let found = failure.diagnosis().unwrap_or("none");
    let message = format!("expected {expected}\nThe diagnosis was: {found}");
    Err(failure.message.error(message))
}

fn test_command<'a>(context: &'a Context<'_>, test: &ListedTest) -> Cmd<'a> {
    let options = test.cargo_options();
    let name = &test.name;
    cmd!(
        context.shell,
        "cargo test -q {options...} -- --format json --exact {name}"
    )
}

/// Runs the listed tests in real time for a few rounds, until one fails.
fn catch_in_real_time(context: &Context<'_>, mutant: &Solution) -> Result<()> {
    for round in 1..=REAL_TIME_ROUNDS {
        for test in &mutant.tests {
            compile_tests(context, &test.cargo_options())?;
            let mut process = context.start(test_command(context, test))?;
            let has_exited = process.wait(REAL_TIME_TIMEOUT)?;
            let output = process.output()?;
            if output.is_success() {
                continue;
            }
            let failures = failed_tests(&output);
            let message = match failures.first() {
                Some(failure) => failure.message.lines().next().unwrap_or_default(),
                None if !has_exited => "it timed out",
                None => return Err(output.error(format!("{} could not run", test.name))),
            };
            println!("  caught in round {round} by {}: {message}", test.name);
            return Ok(());
        }
    }
    bail!("no listed test caught the mutant in real time")
}

/// Simulates all seeds of the listed tests with each scheduling strategy, until a test fails.
fn count_failing_seeds(context: &Context<'_>, mutant: &Solution, seed_count: u64) -> Result<()> {
    for strategy in STRATEGIES {
        for test in &mutant.tests {
            let command = test_command(context, test)
                .env("LAB_STRATEGY", strategy)
                .env("LAB_KEEP_GOING", "1");
            let command = with_simulation(command, context.settings.first_seed, seed_count);
            let output = context.capture(command)?;
            if output.is_success() {
                continue;
            }
            let failures = failed_tests(&output);
            let seeds: Vec<_> = failures.iter().flat_map(|f| f.failed_seeds()).collect();
            let Some((seed, message)) = seeds.first() else {
                return Err(output.error(format!("{} could not run", test.name)));
            };
            println!(
                "  caught in round {strategy} by {} with {} of {seed_count} seeds: \
                 seed {seed}: {message}",
                test.name,
                seeds.len()
            );
            return Ok(());
        }
    }
    bail!("no listed test caught the mutant with {seed_count} seeds")
}
