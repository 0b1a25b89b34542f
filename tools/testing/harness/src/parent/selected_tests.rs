//! Runs the tests that the command line selects, each in real time or in simulation.

use super::arguments::Arguments;
use super::libtest::{self, TestCase};
use super::outcome::{FailureSummary, TestOutcome};
use super::outcome_log::OutcomeLog;
use super::real_time_runner::{RealTimeRunner, RealTimeTests};
use super::run_options::RunOptions;
use super::seed_runner::SeedRunner;
use super::{job_limit, skipped};
use crate::environment::Environment;
use crate::terminal::write_test_output;
use anyhow::Result;
use std::time::Duration;

/// Returns the tests that the command line selects, in the order in which they start. The first
/// `ordinary_count` of the `names` are simulated only if the environment asks for that.
pub(super) fn select_cases(
    arguments: &Arguments,
    environment: &Environment,
    names: &[&'static str],
    ordinary_count: usize,
) -> Vec<TestCase> {
    let always_simulated = &names[ordinary_count..];
    let candidates = if arguments.is_only_simulated {
        always_simulated
    } else {
        names
    };
    let mut cases = Vec::new();
    for name in arguments.selected_tests(candidates) {
        let is_simulated = environment.is_simulated || always_simulated.contains(&name);
        cases.push(TestCase {
            name,
            is_simulated,
            is_ignored: skipped::is_skipped(name) || (is_simulated && !sim::SUPPORTED),
        });
    }
    cases.sort_by_key(|case| !arguments.first_seeds.contains_key(case.name));
    cases
}

/// Runs `cases`, and prints their output and their results. The binary has `total` tests.
pub(super) fn run_selected(
    arguments: &Arguments,
    environment: Environment,
    cases: &[TestCase],
    total: usize,
    default_limit: Duration,
) -> Result<Vec<TestOutcome>> {
    let is_simulated = environment.is_simulated;
    let max_simulations = job_limit::max_simulations(&environment);
    // With a single worker, `libtest` may print each test's name before the test runs, on the line
    // where the progress of simulations is shown.
    let workers = if is_simulated {
        max_simulations.max(2)
    } else {
        1
    };
    let seed_runner = SeedRunner::new(
        None,
        RunOptions {
            first_seeds: arguments.first_seeds.clone(),
            ..RunOptions::default()
        },
        environment.clone(),
        cases.len(),
        max_simulations,
    )?;
    let outcome_log = match &arguments.outcomes_file {
        Some(path) => Some(OutcomeLog::create(path, arguments.is_after_failure)?),
        None => None,
    };
    let real_time_cases = cases
        .iter()
        .filter(|case| !case.is_simulated && arguments.libtest.executes(case));
    let real_time_runner = RealTimeRunner::start(RealTimeTests {
        names: real_time_cases.map(|case| case.name).collect(),
        binary: None,
        options: RunOptions::default(),
        environment,
        default_limit,
    })?;

    let run_case = |case: &TestCase| {
        if !case.is_simulated {
            finish_in_real_time(&real_time_runner, case.name)
        } else if sim::SUPPORTED {
            seed_runner.run_and_print(case.name, outcome_log.as_ref())
        } else {
            fail_without_simulator(case.name)
        }
    };
    let run_cases = || libtest::run(&arguments.libtest, cases, total, workers, &run_case);
    Ok(seed_runner.progress.show_while(is_simulated, run_cases))
}

/// Waits for the next test of `runner`, which must be `name`.
fn finish_in_real_time(runner: &RealTimeRunner, name: &str) -> TestOutcome {
    // This sets the test apart from the last one, or ends the line that names it.
    write_test_output(b"\n");
    let outcome = runner.finish_next_test();
    assert_eq!(
        outcome.test, name,
        "the cases must run in the runner's order"
    );
    outcome
}

fn fail_without_simulator(name: &str) -> TestOutcome {
    let cause = lab::SIMULATION_NEEDS_LINUX;
    TestOutcome {
        test: name.to_string(),
        failure: Some(FailureSummary {
            message: format!("{name} is always simulated: {cause}"),
            ..FailureSummary::default()
        }),
        ..TestOutcome::default()
    }
}
