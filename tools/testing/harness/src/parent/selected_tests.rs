//! Runs the tests that the command line selects, each in real time or in simulation.

use super::arguments::Arguments;
use super::libtest::{self, FinishedCase, TestCase};
use super::outcome::TestOutcome;
use super::outcome_log::OutcomeLog;
use super::real_time_runner::{RealTimeRunner, RealTimeTests};
use super::run_options::RunOptions;
use super::seed_runner::SeedRunner;
use super::{job_limit, skipped};
use crate::environment::Environment;
use crate::terminal::write_test_output;
use anyhow::Result;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// The tests of a binary, and those of them that are to run.
#[derive(Clone, Copy)]
pub(super) struct Selection<'a> {
    pub(super) names: &'a [&'static str],
    /// How many of the `names` run in real time. They precede the simulated ones.
    pub(super) real_time_count: usize,
    pub(super) selected: &'a [&'static str],
}

pub(super) struct RunResults {
    pub(super) has_failed: bool,
    pub(super) real_time_outcomes: Vec<TestOutcome>,
    pub(super) simulated_outcomes: Vec<TestOutcome>,
}

/// Runs the selected tests, and prints their output and their results.
pub(super) fn run_selected(
    arguments: &Arguments,
    environment: Environment,
    selection: Selection<'_>,
    default_limit: Duration,
) -> Result<RunResults> {
    let selected = selection.selected;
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
        selected.len(),
        max_simulations,
    )?;

    let outcome_log = match &arguments.outcomes_file {
        Some(path) => Some(Arc::new(OutcomeLog::create(
            path,
            arguments.is_after_failure,
        )?)),
        None => None,
    };
    let (real_time_names, simulated_names) = selection.names.split_at(selection.real_time_count);
    let is_executed = |name: &&str| {
        selected.contains(name) && arguments.libtest.executes(skipped::is_skipped(name))
    };
    let real_time_runner = Arc::new(RealTimeRunner::start(RealTimeTests {
        names: real_time_names
            .iter()
            .copied()
            .filter(is_executed)
            .collect(),
        binary: None,
        options: RunOptions::default(),
        environment,
        default_limit,
    })?);
    let real_time_outcomes = Arc::new(Mutex::new(Vec::new()));
    let mut cases = Vec::new();
    for name in real_time_names {
        cases.push(real_time_case(
            name,
            real_time_runner.clone(),
            real_time_outcomes.clone(),
        ));
    }
    let mut simulated_names = simulated_names.to_vec();
    simulated_names.sort_by_key(|name| !arguments.first_seeds.contains_key(*name));
    for name in simulated_names {
        cases.push(seed_runner.test_case(name, outcome_log.clone()));
    }
    skipped::mark_ignored(&mut cases);

    let run_cases = || libtest::run(&arguments.libtest, cases, selected, workers);
    let has_failed = seed_runner.progress.show_while(is_simulated, run_cases);
    let real_time_outcomes = std::mem::take(&mut *real_time_outcomes.lock());
    Ok(RunResults {
        has_failed,
        real_time_outcomes,
        simulated_outcomes: seed_runner.take_outcomes(),
    })
}

/// Returns a case that waits for the next test of `runner`, and adds its outcome to `outcomes`.
fn real_time_case(
    name: &'static str,
    runner: Arc<RealTimeRunner>,
    outcomes: Arc<Mutex<Vec<TestOutcome>>>,
) -> TestCase {
    TestCase::new(name, move || {
        // This sets the test apart from the last one, or ends the line that names it.
        write_test_output(b"\n");
        let outcome = runner.finish_next_test();
        assert_eq!(
            outcome.test, name,
            "the cases must run in the runner's order"
        );
        let case = FinishedCase::new(&outcome, outcome.duration);
        outcomes.lock().push(outcome);
        case
    })
}
