//! Survey mode, which maintainers use to measure how often the hunt finds a known bug.

use crate::batch::default_worker_count;
use crate::runner::TrialRunner;
use crate::scenario::Scenario;
use crate::trial::Trial;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// Runs one trial for each seed, without stopping at failures, and prints one line for each.
/// What the passing trials checked goes to stderr.
pub(crate) fn run_survey(
    runner: &TrialRunner<'_>,
    seeds: Range<u64>,
    scenario_for_seed: &(dyn Fn(u64) -> Scenario + Sync),
) {
    let next_seed = AtomicU64::new(seeds.start);
    let worker = || {
        loop {
            let seed = next_seed.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds.end {
                return;
            }
            let scenario = scenario_for_seed(seed);
            run_and_print_trial(runner, &Trial { seed, scenario });
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..default_worker_count() {
            scope.spawn(worker);
        }
    });
    // A single trial is too few to show which checks rarely run.
    if seeds.end - seeds.start > 1 {
        for paragraph in runner.describe_coverage() {
            eprintln!("{paragraph}");
        }
    }
}

/// Runs a trial and prints its tab-separated line. See `--survey` for the columns.
fn run_and_print_trial(runner: &TrialRunner<'_>, trial: &Trial) {
    let started = Instant::now();
    let outcome = runner.run_trial(trial);
    let micros = started.elapsed().as_micros();
    let scenario = &trial.scenario;
    match outcome.failure {
        None => println!("passed\t{micros}\t{scenario}\t"),
        Some(failure) => {
            let summary = &failure.headline;
            let checker = failure
                .mistake
                .as_ref()
                .map_or("-", |mistake| &mistake.judge);
            println!("failed\t{micros}\t{scenario}\t{summary}\t{checker}");
        }
    }
}
