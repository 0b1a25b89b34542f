//! Runs a test in real time, and decides whether its failure counts against the submission.

use super::feedback::{explain_failure, explain_pass, print_notes_of_passed_run};
use crate::console::print_line;
use crate::options::{AMPLE_THREAD_LIMIT, Clock, Options};
use crate::plan::{Inconclusive, Obstacle, RunResult};
use crate::procfs::{self, CpuMeter};
use crate::reached_limit::ReachedLimit;
use crate::runner::{MIN_REAL_TIME_THREAD_LIMIT, TestOutput, TestRunner};
use crate::time_budget::time_limit_within;
use anyhow::Result;
use harness::{CAN_SIMULATE, FailureKind, TestFailure};
use lab::GradedTest;
use std::time::Duration;

/// Runs `test` alone, and prints and returns the result.
pub(super) fn run_alone(
    runner: &TestRunner<'_>,
    test: &GradedTest,
    timeout: Duration,
) -> Result<RunResult> {
    // With so little time, even a correct solution could fail.
    if time_limit_within(timeout).as_secs_f64() < test.seconds {
        print_line("skipped, because there is not enough time");
        return Ok(RunResult::out_of_time(0));
    }
    let cpu = CpuMeter::start();
    let finished = runner.run_test(test.function, timeout, None)?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let could_be_starved = cpu.had_less_than_half_of(cores);
    let result = match judge_run(runner, test, timeout, &finished, could_be_starved) {
        // Only a simulation could overturn this failure.
        RunResult::Inconclusive(Inconclusive::PossibleMachineFailure {
            failure,
            obstacle: Obstacle::PolicyLimit,
            ..
        }) if !CAN_SIMULATE => RunResult::Failed(failure),
        result => result,
    };
    print_result(&result);
    Ok(result)
}

/// Completes the line that names a run.
pub(super) fn print_result(result: &RunResult) {
    match result {
        RunResult::Passed(pass) => {
            let seconds = pass.stats.map_or(0.0, |stats| stats.seconds);
            print_line(&format!("passed in {seconds:.1} s"));
            print_notes_of_passed_run(pass);
        }
        RunResult::Inconclusive(Inconclusive::OutOfTime { .. }) => {
            print_line("stopped, because there is not enough time");
        }
        _ => print_line("FAILED"),
    }
}

/// Judges a run that had this `timeout`. A failure is inconclusive if the machine may have caused
/// it, which includes a machine so fast that the test reaches a limit.
///
/// `could_be_starved` matters only if the process was killed before it reported anything.
pub(super) fn judge_run(
    runner: &TestRunner<'_>,
    test: &GradedTest,
    timeout: Duration,
    finished: &TestOutput,
    could_be_starved: bool,
) -> RunResult {
    let options = runner.options;
    let failure = match &finished.test.result {
        Ok(pass) => return RunResult::Passed(explain_pass(options, test, pass.clone())),
        Err(failure) => failure,
    };
    if finished.has_failure(FailureKind::WrongResult) {
        return RunResult::Failed(explain_failure(options, test, failure, finished, None));
    }
    let is_silent = matches!(failure, TestFailure::Hung(_));
    let has_timed_out = is_silent || finished.has_failure(FailureKind::Timeout);
    if has_timed_out && time_limit_within(timeout).as_secs_f64() < test.slowest_seconds() {
        return RunResult::out_of_time(0);
    }

    let machine_cause = runner.describe_machine_cause(failure, &finished.output, Clock::Real);
    let reached = ReachedLimit::find(failure, &finished.output, options);
    let limit = reached.filter(|_| machine_cause.is_none());
    let reason = explain_failure(options, test, failure, finished, limit);

    // Under a limit that never allows real time, no other job is to blame for a lack of threads.
    let is_expected = matches!(reached, Some(ReachedLimit::Threads { .. }))
        && describe_low_thread_limit(options).is_some();
    // Beside other tests, it is not certain whose threads caused a delay.
    let is_beside_others = runner.shared_limits.is_some();
    let lateness = finished.test.failure().and_then(|one| one.lateness);
    let lateness = lateness.filter(|late| is_beside_others || !late.is_self_inflicted);

    // A limit outranks lateness, because code that runs away stalls the machine by itself.
    let (obstacle, cause) = if let Some(cause) = machine_cause.filter(|_| !is_expected) {
        (Obstacle::Machine, cause)
    } else if let Some(limit) = reached {
        describe_limit(limit, procfs::process_limit())
    } else if let Some(lateness) = lateness {
        let millis = lateness.longest_delay.as_millis();
        let cause = format!("RPCs and timers were up to {millis} ms late");
        (Obstacle::Machine, cause)
    } else if is_silent && could_be_starved {
        let cause = "its process was too slow even to report a failure".to_string();
        (Obstacle::Machine, cause)
    } else {
        return RunResult::Failed(reason);
    };
    RunResult::Inconclusive(Inconclusive::PossibleMachineFailure {
        failure: reason,
        cause,
        obstacle,
    })
}

/// If the limit on threads never allows real time, returns a phrase that states it. The threads
/// that other jobs have at the moment make no difference, so every submission is treated alike.
pub(super) fn describe_low_thread_limit(options: &Options) -> Option<String> {
    // The system's limit also counts the grader's own threads, so it has to be above the minimum.
    let system_limit = procfs::process_limit().filter(|&limit| limit <= MIN_REAL_TIME_THREAD_LIMIT);
    let limit = options.processes.min(system_limit.unwrap_or(u64::MAX));
    (system_limit.is_some() || limit < MIN_REAL_TIME_THREAD_LIMIT)
        .then(|| format!("a test may use only {limit} processes and threads here"))
}

/// Returns whether a `limit` that a test reached is high enough to count against it, and a phrase
/// that completes "it failed while ...". `system_limit` is the system's limit on threads.
fn describe_limit(limit: ReachedLimit, system_limit: Option<u64>) -> (Obstacle, String) {
    match (limit, system_limit) {
        (ReachedLimit::Threads { count }, Some(lower)) if lower < count => {
            let cause = format!("it was at the system's limit of {lower} threads");
            (Obstacle::LowThreadLimit, cause)
        }
        (ReachedLimit::Threads { count }, _) if count < AMPLE_THREAD_LIMIT => {
            (Obstacle::LowThreadLimit, format!("it was at {limit}"))
        }
        _ => (Obstacle::PolicyLimit, format!("it was at {limit}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;

    #[test]
    fn a_limit_below_300_threads_never_allows_real_time() {
        let describe = |args| describe_low_thread_limit(&parse_test_command_line(args));
        let message = describe("--processes 10").unwrap();
        assert!(message.starts_with("a test may use only 10 processes"));
        assert!(describe("--processes 299").is_some());
        // 300 are enough, unless this machine has a low limit of its own.
        let is_machine_limited = procfs::process_limit().is_some_and(|limit| limit <= 300);
        assert_eq!(describe("--processes 300").is_some(), is_machine_limited);
    }

    #[test]
    fn only_an_ample_limit_on_threads_counts_against_a_submission() {
        use Obstacle::{LowThreadLimit, PolicyLimit};
        let default = parse_test_command_line("").processes;
        for (count, system_limit, expected) in [
            (default, None, PolicyLimit),
            (default, Some(10_000), PolicyLimit),
            (default, Some(500), LowThreadLimit),
            (2000, None, LowThreadLimit),
            (100, None, LowThreadLimit),
        ] {
            let (obstacle, _) = describe_limit(ReachedLimit::Threads { count }, system_limit);
            assert_eq!(obstacle, expected, "{count} of {system_limit:?}");
        }
    }
}
