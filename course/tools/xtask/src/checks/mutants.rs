//! A test or the hunt must catch each mutant, with the expected diagnosis and a working replay.

use crate::case::{ListedTest, Solution};
use crate::context::Context;
use crate::failure::{Failure, STRATEGIES, find_failure, run_replay_command};
use crate::lab_tools::{compile_tests, failed_tests, with_simulation};
use anyhow::{Result, bail};
use std::time::Duration;
use xshell::{Cmd, cmd};

const REAL_TIME_ROUNDS: usize = 3;
const REAL_TIME_TIMEOUT: Duration = Duration::from_secs(300);

pub fn check(context: &Context<'_>, mutant: &Solution) -> Result<()> {
    let Some(failure) = find_failure(context, mutant)? else {
        bail!("the mutant was not caught");
    };
    let catcher = failure.test.as_deref().unwrap_or("the hunt");
    println!("  caught in simulation by {catcher}: {}", failure.headline);
    assert_diagnosis(mutant, &failure)?;
    run_replay_command(context, &failure.message)?.assert_contains(&failure.headline)?;

    if mutant.hunt_package.is_some() {
        return Ok(());
    }
    for test in &mutant.tests {
        compile_tests(context, &test.cargo_options())?;
    }
    match context.settings.seed_count {
        Some(seed_count) => count_failing_seeds(context, mutant, seed_count),
        None if context.settings.is_full && failure.test.is_some() => Ok(()),
        None => catch_in_real_time(context, mutant),
    }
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
