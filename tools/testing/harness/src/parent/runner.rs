//! Runs one test in a child process and determines its result.
//!
//! The code under test runs in the child, where it can print anything, exit, start processes or
//! hang. A test therefore passes only if the child reports a pass with a secret token that only
//! the harness knows. The token travels over a Unix socket, which unlike a pipe cannot be reopened
//! through `/proc`. It never appears in the environment, the arguments or a file.

use super::child_process::ChildProcess;
use super::child_results::{ChildResults, ReportedResult};
use super::interrupt::{InterruptWatch, exit_if_interrupted, format_missing_analysis};
use super::launcher::Launcher;
use super::leak_warning::LeakWarningLimit;
use super::output_limit::OutputUse;
use super::printed_output::PrintedOutput;
use super::test_result::{FinishedTest, TestFailure, TestPass};
use crate::environment::warns_of_inferred_findings;
use crate::protocol::{
    LeakPolicy, OvertimePolicy, ReportPolicy, RunRequest, TestOptions, TrustLevel, format_warning,
};
use crate::terminal::format_failure;
use report::{Artifacts, SimulatedRun};
use std::path::Path;
use std::time::{Duration, Instant};

/// The extra time that a child gets to notice that its test's time limit has passed. If it has not
/// reported a failure by then, the parent kills it.
pub(super) const HANG_REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a child may take to exit after sending its final result, before it is killed. Coverage
/// tools need this time, because they write their files at exit.
const CHILD_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a child may take to explain its failure and write the failure report. The child limits
/// its own CPU time for that, so this matters only if it is blocked or the machine is overloaded.
const REPORT_WRITE_TIMEOUT: Duration = Duration::from_secs(120);

/// How often to check whether a run has been canceled.
const CANCEL_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The note to print if a failed simulation is rerun to record its events, but does not fail again.
const REPLAY_DIVERGED_NOTE: &str = "  No event history: replaying this seed gave a \
    different run.\n  See \"Why a replay may differ\" in docs/simulation.md.";

/// The arguments of [`run_test`].
pub struct TestRun<'a> {
    /// How to start the child process.
    pub launch: Launcher,
    /// The name of the test function.
    pub test: &'a str,
    /// How long to wait for a result before killing the child. This should be longer than the
    /// test's own time limit ([`lab::GradedTest::limit`]), so that the child has time to explain a
    /// hang.
    pub limit: Duration,
    /// How far the code under test is trusted.
    pub trust: TrustLevel,
    /// The workspace in which the test binary was built, or `None` to let the child find it with
    /// [`lab::workspace_root`]. Source lines in failure messages are relative to it.
    pub workspace: Option<&'a Path>,
    /// The simulation's settings, or `None` to run the test in real time.
    pub simulation: Option<SimulatedRun>,
    /// How to handle leaked threads.
    pub left_threads: LeakPolicy,
    /// The grader's settings, or `None` for any other caller.
    pub grading: Option<GradingOptions>,
}

/// The grader's settings for a test.
pub struct GradingOptions {
    /// The value of [`requires_failover`](crate::requires_failover) in the test.
    pub requires_failover: bool,
    /// Whether to leave out what could fail a test that passes in the minimal handout: the final
    /// check, the polling of `get_state`, and the early search for deadlocks.
    pub is_minimal: bool,
    /// How much physical memory the test may use.
    pub memory_limit_mib: u64,
    /// How much physical memory the tests may use together, if they run side by side.
    pub memory_budget_mib: Option<u64>,
    /// When a test in real time fails, if that is sooner than its own time limit.
    pub time_limit: Duration,
}

/// Runs one test in a new process group, passes its output to `on_output`, and finally kills every
/// process in the group. Once the child has reported a pass, nothing can change the result.
///
/// Recording is slow, so a simulation normally runs without it first. If the test fails, it runs
/// again with recording, which does not affect the run.
pub fn run_test(run: TestRun<'_>, on_output: &mut dyn FnMut(&[u8])) -> FinishedTest {
    let mut launcher = run.launch;
    let simulation = run.simulation;
    let report_policy = match &simulation {
        None => ReportPolicy::OnFailure,
        Some(simulation) if !simulation.is_shown => ReportPolicy::Never,
        Some(simulation) if simulation.folder.is_some() => ReportPolicy::Always,
        Some(_) => ReportPolicy::OnFailure,
    };
    let mut options = TestOptions {
        report_policy,
        // A grade must not depend on the grader's environment.
        warns_of_inferred: run.trust != TrustLevel::Foreign
            && warns_of_inferred_findings().unwrap_or(false),
        ..TestOptions::default()
    };
    if let Some(grading) = &run.grading {
        options.requires_failover = grading.requires_failover;
        options.is_minimal = grading.is_minimal;
        options.memory_limit_mib = Some(grading.memory_limit_mib);
    }
    // Only the hunt's trials have overtime. A debugger must see just one run.
    let may_replay_overtime = simulation
        .as_ref()
        .is_some_and(|run| run.scenario.is_some() && run.stop.is_none());
    let request = RunRequest {
        overtime: if may_replay_overtime {
            OvertimePolicy::AskForReplay
        } else {
            OvertimePolicy::Explain
        },
        lists_late_panic: simulation.as_ref().is_some_and(|run| run.hunted.is_some()),
        is_side_by_side: simulation
            .as_ref()
            .is_some_and(|run| run.hunted.is_some() && !run.is_shown),
        memory_budget_mib: run.grading.as_ref().and_then(|all| all.memory_budget_mib),
        time_limit: run.grading.as_ref().map(|all| all.time_limit),
        trust: run.trust,
        workspace: run.workspace.map(Path::to_path_buf),
        simulation: simulation.map(|simulation| SimulatedRun {
            on_kernel_threads: simulation.stop.is_some(),
            ..simulation
        }),
        leak_policy: run.left_threads,
        ..RunRequest::new(run.test, options)
    };
    if report_policy == ReportPolicy::Never || may_replay_overtime {
        simulate_and_record_failure(&mut launcher, request, run.limit, on_output)
    } else {
        run_once(&mut launcher, request, run.limit, on_output)
    }
}

/// Runs a simulation. If it fails without a recording or after overtime, runs it again to explain
/// the failure, and returns the output and result of the second run instead.
fn simulate_and_record_failure(
    launcher: &mut Launcher,
    mut request: RunRequest,
    limit: Duration,
    on_output: &mut dyn FnMut(&[u8]),
) -> FinishedTest {
    let started = Instant::now();
    // The checkers and the report need a recording, so such a run is recorded the first time.
    let is_recorded = request
        .simulation
        .as_ref()
        .is_some_and(|run| run.judged || run.is_shown);
    let first_request = RunRequest {
        is_recorded,
        ..request.clone()
    };
    let mut output = Vec::new();
    let buffer = &mut |bytes: &[u8]| output.extend_from_slice(bytes);
    let mut finished = run_once(launcher, first_request, limit, buffer);

    // The grader needs its time to repeat such a test in real time.
    let is_left_to_grader = finished.is_simulator_limit && request.is_untrusted();
    let failure = finished.failure();
    let lacks_recording = !is_recorded && failure.is_some();
    let missed_deadline = failure.and_then(|failure| failure.missed_deadline);
    if (lacks_recording && !is_left_to_grader) || missed_deadline.is_some() {
        request.overtime = missed_deadline.map_or(OvertimePolicy::Explain, OvertimePolicy::FailAt);
        if let Some(failure) = failure {
            request.skipped_overtime = failure.overtime;
        }
        let remaining = limit.saturating_sub(started.elapsed());
        if let Some(recorded) = rerun_with_recording(launcher, request, remaining, &mut output) {
            finished.result = recorded.result;
        }
    }
    on_output(&output);
    finished
}

/// Reruns a simulation that failed without recording. `output` holds the output of that first run.
///
/// If the test fails again, this returns the more detailed failure and replaces `output`. If not,
/// the first failure still counts, and this appends a note to `output`.
pub(super) fn rerun_with_recording(
    launcher: &mut Launcher,
    mut request: RunRequest,
    limit: Duration,
    output: &mut Vec<u8>,
) -> Option<FinishedTest> {
    request.is_recorded = true;
    request.first_run_output = Some(String::from_utf8_lossy(output).into_owned());
    let mut recorded_output = Vec::new();
    let finished = run_once(launcher, request, limit, &mut |bytes| {
        recorded_output.extend_from_slice(bytes);
    });
    if finished.failure().is_none() {
        output.extend_from_slice(format!("{REPLAY_DIVERGED_NOTE}\n").as_bytes());
        return None;
    }
    *output = recorded_output;
    Some(finished)
}

/// Like [`run_test`], but never reruns the test.
fn run_once(
    launcher: &mut Launcher,
    request: RunRequest,
    limit: Duration,
    on_output: &mut dyn FnMut(&[u8]),
) -> FinishedTest {
    let mut finished = run_child(launcher, request, limit, &|| false, on_output);
    LeakWarningLimit::default().show_first(&mut finished, on_output);
    finished
}

/// Runs a test in one child process, which is killed early if `is_canceled` returns true. This
/// function generates the secret token with which the child reports a pass.
pub(super) fn run_child(
    launcher: &mut Launcher,
    mut request: RunRequest,
    limit: Duration,
    is_canceled: &dyn Fn() -> bool,
    on_output: &mut dyn FnMut(&[u8]),
) -> FinishedTest {
    exit_if_interrupted();
    let started = Instant::now();
    // The code under test could find the token in its own process's memory, but nowhere else.
    request.token = format!("{:032x}", rand::random::<u128>());
    if !request.is_recorded {
        request.options.report_policy = ReportPolicy::Never;
    }
    if let Launcher::Program(command) = launcher {
        if request.simulation.is_some() {
            // A preloaded library, such as another allocator, would bypass the simulator.
            command.env_remove("LD_PRELOAD");
        } else {
            labrpc::set_default_stack_size(command);
        }
    }

    let mut child = match ChildProcess::spawn(launcher, &request) {
        Ok(child) => child,
        Err(error) => return TestFailure::NotStarted(error).into(),
    };
    let output_use = if request.is_side_by_side {
        OutputUse::KeptBesideOthers
    } else if request.inherits_stderr() && request.simulation.is_none() {
        OutputUse::Printed
    } else {
        OutputUse::Kept
    };
    let mut printed = PrintedOutput::new(request.wants_report(), output_use);
    let forward = &mut |line: &[u8]| printed.handle_line(line, on_output);
    let mut interrupt = InterruptWatch::new(&request);
    let deadline = started + limit;
    let has_exited = supervise(
        &mut child,
        &request,
        &mut interrupt,
        deadline,
        is_canceled,
        forward,
    );
    let status = child.kill_and_drain(forward);
    interrupt.finish(&child.results);

    let mut results = child.results;
    let result_offset = printed.flush(on_output);
    if request.wants_report()
        && let Some(Artifacts::Drawn { log, .. }) = &results.artifacts
        && let Err(error) = printed.append_to_log(Path::new(log), &results.title_lines)
    {
        on_output(format!("warning: cannot add the test's output to {log}: {error}\n").as_bytes());
    }
    // A simulation that runs out of real time is inconclusive anyway.
    let is_slow_simulation =
        request.simulation.is_some() && !has_exited && !results.has_final_result();
    let memory_failure = child.memory_failure;
    let is_simulator_limit = results.is_simulator_limit;
    if request.is_untrusted() && !results.has_started && !is_slow_simulation && !is_simulator_limit
    {
        let status = status.map_or("status unknown".to_string(), |status| status.to_string());
        let error = std::io::Error::other(format!("it ended before the test began ({status})"));
        return TestFailure::NotStarted(error).into();
    }
    let analysis_fate = match &results.exceeded_budget {
        Some(limit) => format!("exceeded {limit}"),
        None => "did not finish".to_string(),
    };
    let lacks_report =
        results.has_failed() && request.wants_report() && results.artifacts.is_none();
    let result = if let Some(result) = results.final_result.take() {
        if lacks_report && !has_exited {
            on_output(format!("{}\n", format_missing_analysis(true, &analysis_fate)).as_bytes());
        }
        result
    } else if let Some(mut result) = results.provisional_result.take() {
        // The child prints its result only with the final message, so print it on its behalf.
        match &mut result {
            ReportedResult::Passed(line) => {
                if let Some(line) = line {
                    on_output(format!("{line}\n").as_bytes());
                }
                let fate = match status {
                    Some(status) if has_exited => format!("ended ({status})"),
                    _ => "had to be killed".to_string(),
                };
                let warning = format!("the test passed, but its process {fate} afterward");
                print_and_store_warning(&mut results, warning, on_output);
            }
            ReportedResult::Failed { failure, .. } => {
                failure.appendix.clear();
                failure.add_note(&format_missing_analysis(false, &analysis_fate));
                on_output(format_failure(failure, "").as_bytes());
            }
        }
        result
    } else {
        let mut finished = FinishedTest::from(match memory_failure {
            Some(failure) => failure,
            None if has_exited => TestFailure::Ended { status },
            None => TestFailure::Hung(limit),
        });
        finished.has_suspended_threads = results.has_suspended_threads;
        finished.is_simulator_limit = results.has_suspended_threads;
        return finished;
    };
    build_finished_test(result, result_offset, results, &request, started.elapsed())
}

/// Supervises a child until it exits, runs out of time, memory or budget, or is canceled or
/// interrupted. Returns whether it has exited.
fn supervise(
    child: &mut ChildProcess,
    request: &RunRequest,
    interrupt: &mut InterruptWatch<'_>,
    mut deadline: Instant,
    is_canceled: &dyn Fn() -> bool,
    on_output: &mut dyn FnMut(&[u8]),
) -> bool {
    let mut is_explaining = false;
    loop {
        if interrupt.poll(child) {
            return false;
        }
        let next_poll = deadline.min(Instant::now() + CANCEL_POLL_INTERVAL);
        if child.supervise_until(next_poll, ChildResults::is_over_budget, on_output) {
            return true;
        }
        let results = &child.results;
        if results.has_final_result() && (request.is_untrusted() || !results.has_failed()) {
            return wait_for_exit(child, on_output);
        }
        if results.has_failed() && !request.is_untrusted() && !is_explaining {
            is_explaining = true;
            deadline = Instant::now() + REPORT_WRITE_TIMEOUT;
        }
        // A failure report that is being written is worth finishing.
        let is_abandoned = is_canceled() && !results.has_final_result();
        let has_reached_limit = results.is_over_budget() || child.memory_failure.is_some();
        if has_reached_limit || next_poll == deadline || is_abandoned {
            return false;
        }
    }
}

/// Gives a child that has nothing left to do some time to exit, and returns whether it did.
fn wait_for_exit(child: &mut ChildProcess, on_output: &mut dyn FnMut(&[u8])) -> bool {
    let deadline = Instant::now() + CHILD_EXIT_TIMEOUT;
    let has_exited = child.supervise_until(deadline, |_| false, on_output);
    if !has_exited && !child.results.has_failed() {
        let seconds = CHILD_EXIT_TIMEOUT.as_secs();
        let warning = format!(
            "the test passed, but its process did not exit within {seconds} s and was killed"
        );
        print_and_store_warning(&mut child.results, warning, on_output);
    }
    has_exited
}

/// Appends a warning from the parent to both the test's output and its results.
fn print_and_store_warning(
    results: &mut ChildResults,
    warning: String,
    on_output: &mut dyn FnMut(&[u8]),
) {
    on_output(format_warning(&warning).as_bytes());
    results.warnings.push(warning);
}

/// Combines the child's pass or failure with its other messages, such as warnings and metrics.
/// `result_offset` is where the result begins in the output.
fn build_finished_test(
    result: ReportedResult,
    result_offset: usize,
    results: ChildResults,
    request: &RunRequest,
    real_time: Duration,
) -> FinishedTest {
    let result = match result {
        ReportedResult::Passed(line) => {
            let mut warnings = results.warnings;
            if request.lists_late_panic {
                warnings.extend(results.late_panic);
            }
            Ok(TestPass {
                line,
                remarks: warnings,
                figures: results.metrics,
            })
        }
        ReportedResult::Failed {
            mut failure,
            out_of_threads,
        } => {
            failure.warnings = results.warnings;
            // An untrusted child writes no report, so any paths from it are forged.
            failure.files = results.artifacts.filter(|_| !request.is_untrusted());
            Err(TestFailure::Failed {
                failure,
                offset: result_offset,
                actions: results.actions,
                lacks_threads: out_of_threads,
            })
        }
    };
    let has_suspended_threads = results.has_suspended_threads;
    FinishedTest {
        is_simulator_limit: results.is_simulator_limit
            || (has_suspended_threads && result.is_err()),
        result,
        has_suspended_threads,
        has_leak_warning: false,
        leak_warning: results.leak_warning,
        unchecked_rule: results.unchecked_rule,
        is_inconclusive: results.is_inconclusive,
        cpu_time: results.cpu_time.unwrap_or(real_time),
    }
}
