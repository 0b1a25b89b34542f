//! The optional hunt after the tests (`--hunt`).
//!
//! The hunt runs many short simulated trials, each with different faults, until one fails or time
//! runs out. See docs/hunt.md. Only a reproducible wrong result or lack of progress costs points.
//! If the hunt finds neither, a few trials are repeated with stricter checks. This is called the
//! audit, and its findings are shown to the student but cost no points.

use crate::time_budget::MAX_SHRINK_TIME;
use anyhow::Result;
use harness::{Failure, FailureKind};
use hunt::{Finding, FinishedSearch, FinishedTrial, Search, Trial};
use parking_lot::Mutex;
use sandbox::reaper;
use std::time::{Duration, Instant};

/// The maximum number of trials that run in parallel. An autograder job has two cores, and other
/// jobs may share the machine.
const MAX_PARALLEL_TRIALS: usize = 2;

/// The shortest timeout that a trial of the hunt can get. It applies to a trial that starts just
/// before the hunt's deadline. A typical trial takes a few milliseconds.
const MIN_TRIAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest time that the audit may take. The audit repeats a few passed trials with stricter
/// checks.
const MAX_AUDIT_TIME: Duration = Duration::from_secs(2);

/// Which checks are applied to a trial, which is one simulated run of the hunt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrialChecks {
    /// Check only that the servers give correct results and make progress. A failure may cost
    /// points.
    Graded,
    /// Also check what the servers persist, and check their RPCs against Raft's safety rules. These
    /// checks have to interpret the submission's RPCs, so a failure costs no points.
    WithAudit,
}

/// A function that runs one trial with the given checks and timeout.
type TrialRunner<'a> = dyn Fn(&Trial, TrialChecks, Duration) -> Result<FinishedTrial> + Sync + 'a;

/// Configures a hunt that searches for bugs for the `requested` time, and ends within `time_left`.
///
/// After it finds a failure, the hunt needs further time to shrink the failing scenario to a
/// minimal one. If `time_left` is too short for both, the time for shrinking is cut first.
pub fn plan_search(
    requested: Duration,
    time_left: Duration,
    first_seed: u64,
    snapshots: bool,
) -> Search {
    let search_time = requested.min(time_left);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Search {
        first_seed,
        time: search_time,
        shrinking: MAX_SHRINK_TIME.min(time_left - search_time),
        workers: cores.min(MAX_PARALLEL_TRIALS),
        snapshots,
        scenario: None,
    }
}

/// Runs the hunt. A trial counts as failed only if it fails in the same way a second time.
///
/// # Errors
/// Fails if the grader could not run a trial, which is not the submission's fault.
pub fn run_search(run_trial: &TrialRunner<'_>, search: &Search) -> Result<FinishedSearch> {
    let deadline = Instant::now() + search.time + search.shrinking;
    let first_error = Mutex::new(None);
    let run_once = |trial: &Trial| {
        let time_left = deadline.saturating_duration_since(Instant::now());
        match run_trial(trial, TrialChecks::Graded, time_left.max(MIN_TRIAL_TIMEOUT)) {
            Ok(outcome) => outcome,
            Err(error) => {
                first_error.lock().get_or_insert(error);
                // Report a failure, because that stops the search.
                FinishedTrial::from_failure(Failure::new(
                    FailureKind::Unreported,
                    "the grader failed",
                ))
            }
        }
    };
    let run_confirmed = |trial: &Trial| run_and_confirm_failure(&|| run_once(trial));
    let search_result = search.find_for_grading(&run_confirmed);
    reaper::kill_descendants();
    match first_error.into_inner() {
        Some(error) => Err(error),
        None => Ok(search_result),
    }
}

/// Repeats the first trials of a hunt that found no bug, this time with stricter checks
/// ([`TrialChecks::WithAudit`]), and returns the first failure.
///
/// This takes no extra time, because it uses the time that was reserved for shrinking a failure.
pub fn run_audit(run_trial: &TrialRunner<'_>, search: &Search) -> Option<Finding> {
    let audit = Search {
        time: MAX_AUDIT_TIME.min(search.shrinking.saturating_sub(MIN_TRIAL_TIMEOUT)),
        shrinking: Duration::ZERO,
        ..search.clone()
    };
    // The audit cannot change the score, so a trial that the grader fails to run is just skipped.
    let run_audited = |trial: &Trial| {
        run_trial(trial, TrialChecks::WithAudit, MIN_TRIAL_TIMEOUT).unwrap_or_default()
    };
    let result = audit.find_for_grading(&run_audited);
    reaper::kill_descendants();
    result.finding
}

/// Runs a trial, and reruns it if it fails. A failure that does not recur becomes a warning.
fn run_and_confirm_failure(run_trial: &dyn Fn() -> FinishedTrial) -> FinishedTrial {
    let first_outcome = run_trial();
    let Some(failure) = &first_outcome.failure else {
        return first_outcome;
    };
    match run_trial().failure {
        Some(repeated) if repeated.headline == failure.headline => first_outcome,
        _ => FinishedTrial::from_warning(format!(
            "a run failed once but not when repeated, so it costs no points: {}",
            failure.headline
        )),
    }
}

/// Summarizes a finished hunt in one line, and notes if it was shorter than `requested`.
pub fn summarize_search(result: &FinishedSearch, requested: Duration) -> String {
    let trials = result.runs;
    let seconds = result.took.as_secs_f64();
    if result.finding.is_some() {
        return format!("run {} failed after {seconds:.1} s", trials + 1);
    }
    let mut summary = format!("no failures in {trials} runs ({seconds:.1} s)");
    if result.took < requested {
        let requested = requested.as_secs();
        summary += &format!("; there was no time for the full {requested} s");
    }
    summary
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn shrinking_time_is_cut_before_search_time() {
        let seconds = Duration::from_secs;
        for (time_left, search_time, shrink_time) in [
            (100, 20, 30),
            (50, 20, 30),
            (35, 20, 15),
            (20, 20, 0),
            (8, 8, 0),
        ] {
            let search = plan_search(seconds(20), seconds(time_left), 1, true);
            assert_eq!(search.time, seconds(search_time), "{time_left}");
            assert_eq!(search.shrinking, seconds(shrink_time), "{time_left}");
        }
    }

    /// Calls [`run_and_confirm_failure`] on a fake trial. `failures` holds the failure messages of
    /// the trial's first and second run, where `None` means that the run passes.
    fn run_fake_trial(failures: [Option<&str>; 2]) -> FinishedTrial {
        let runs = Cell::new(0);
        run_and_confirm_failure(&|| {
            let failure = failures[runs.get()];
            runs.set(runs.get() + 1);
            failure
                .map(Failure::from_message)
                .map(FinishedTrial::from_failure)
                .unwrap_or_default()
        })
    }

    #[test]
    fn a_failure_counts_only_if_it_recurs() {
        let recurring = run_fake_trial([Some("Order: a\nfirst"), Some("Order: a\nsecond")]);
        assert_eq!(recurring.failure.unwrap().to_string(), "Order: a\nfirst");
        assert!(recurring.warnings.is_empty());

        for second_failure in [None, Some("Liveness: b")] {
            let flaky = run_fake_trial([Some("Order: a"), second_failure]);
            assert_eq!(flaky.failure, None);
            assert!(flaky.warnings[0].contains("costs no points: Order: a"));
        }
        assert_eq!(run_fake_trial([None, Some("Order: a")]).failure, None);
    }
}
