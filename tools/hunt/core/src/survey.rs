//! Survey mode, which maintainers use to measure how often the hunt finds a known bug.

use crate::batch::{TrialBatch, default_worker_count};
use crate::runner::TrialRunner;
use crate::trial::Trial;
use std::ops::Range;
use std::time::Instant;

/// Runs one trial for each seed, without stopping at failures, and prints one line for each.
/// What the passing trials checked goes to stderr.
pub(crate) fn run_survey(
    runner: &TrialRunner<'_>,
    seeds: Range<u64>,
    trial_for_seed: &(dyn Fn(u64) -> Trial + Sync),
) {
    let batch = TrialBatch {
        workers: default_worker_count(),
        max_trials: seeds.end - seeds.start,
        has_time_left: &|| true,
    };
    let run_trial = |trial: &Trial| {
        run_and_print_trial(runner, trial);
        None
    };
    batch.run_until_failure(
        &|number| trial_for_seed(seeds.start + number),
        &run_trial,
        &|_| (),
    );
    // A single trial is too few to show which checks rarely run.
    if batch.max_trials > 1 {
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
