//! Runs tests in real time, once or repeatedly, and alone or side by side. The output always has
//! the order and format of tests that run one after the other.

use super::job_limit::{max_real_time_tests, measure_capacity};
use super::leak_warning::LeakWarningLimit;
use super::ordered_jobs::start_jobs;
use super::outcome::{FailureSummary, PrintedFailure, TestOutcome, TestWarning};
use super::run_options::RunOptions;
use super::runner::{self, HANG_REPORT_TIMEOUT};
use super::test_binary::{TestBinary, launcher_for};
use super::test_result::FinishedTest;
use crate::environment::Environment;
use crate::protocol::{RunRequest, TrustLevel};
use crate::status_line::StatusLine;
use crate::terminal::{format_for_terminal, wrap_message, write_test_output};
use anyhow::Result;
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};
use report::Failure;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// How long to wait for a test's output before the progress is shown.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

/// The tests to run, and how to run them.
pub(super) struct RealTimeTests {
    pub(super) names: Vec<&'static str>,
    /// The binary that contains the tests, or `None` if it is the current one.
    pub(super) binary: Option<TestBinary>,
    pub(super) options: RunOptions,
    pub(super) environment: Environment,
    /// The time limit of a test for which the rubric sets none.
    pub(super) default_limit: Duration,
}

/// Runs [`RealTimeTests`]. Dropping it stops those that are still running.
pub(super) struct RealTimeRunner {
    shared: Arc<SharedState>,
    /// The events of each job in order, or `None` if the tests run one at a time.
    jobs: Option<Receiver<Receiver<RunEvent>>>,
    started: Instant,
    status_line: StatusLine,
}

struct SharedState {
    tests: RealTimeTests,
    is_side_by_side: bool,
    /// How much memory the tests may use together, if they run side by side.
    memory_budget_mib: Option<u64>,
    /// The index of the test whose outcome comes next. Any runs of earlier tests are canceled.
    current_test: AtomicUsize,
    started_runs: AtomicU64,
    finished_runs: AtomicU64,
    leak_warning: LeakWarningLimit,
}

enum Job {
    Run {
        test: usize,
        number: u64,
    },
    /// Follows the last run of a test, and has no events.
    EndOfTest,
}

enum RunEvent {
    Output(Vec<u8>),
    Finished(Box<FinishedRun>),
}

struct FinishedRun {
    number: u64,
    test: FinishedTest,
    duration: Duration,
}

impl RealTimeRunner {
    /// Creates a runner. Tests that run side by side start at once.
    ///
    /// # Errors
    /// Fails if a thread cannot be started.
    pub(super) fn start(tests: RealTimeTests) -> Result<RealTimeRunner> {
        let runs_per_test = tests.environment.runs_per_test;
        let total_runs = runs_per_test.saturating_mul(tests.names.len() as u64);
        let workers = total_runs.min(max_real_time_tests(&tests.environment) as u64) as usize;
        let is_side_by_side = workers > 1;
        let shared = Arc::new(SharedState {
            tests,
            is_side_by_side,
            memory_budget_mib: is_side_by_side.then(|| measure_capacity().memory_budget_mib()),
            current_test: AtomicUsize::new(0),
            started_runs: AtomicU64::new(0),
            finished_runs: AtomicU64::new(0),
            leak_warning: LeakWarningLimit::default(),
        });
        let mut jobs = None;
        if shared.is_side_by_side {
            let queue = list_jobs(Arc::clone(&shared));
            let shared = Arc::clone(&shared);
            let work = move |job, events: &Sender<RunEvent>| shared.run_job(job, events);
            jobs = Some(start_jobs(queue, workers, work)?);
        }
        Ok(RealTimeRunner {
            shared,
            jobs,
            started: Instant::now(),
            status_line: StatusLine::new(false),
        })
    }

    /// Waits for the next test, and returns its outcome. Unless the options ask for a quiet run,
    /// the test's output is printed as it arrives.
    pub(super) fn finish_next_test(&self) -> TestOutcome {
        let tests = &self.shared.tests;
        let test = self.shared.current_test.load(Ordering::SeqCst);
        let name = tests.names[test];
        let mut output = Vec::new();
        let mut printed_failure = None;
        let mut warnings = Vec::new();
        let mut failures = Vec::new();
        let mut run_count = 0;
        let mut duration = Duration::ZERO;
        let mut has_unfinished_line = false;
        while run_count < tests.environment.runs_per_test
            && (failures.is_empty() || tests.environment.keep_going)
        {
            run_count += 1;
            let earlier_bytes = output.len();
            let on_output = &mut |bytes: &[u8]| {
                if tests.options.is_quiet {
                    output.extend_from_slice(bytes);
                } else {
                    write_test_output(bytes);
                    has_unfinished_line = bytes.last().is_some_and(|&byte| byte != b'\n');
                }
            };
            let mut run = self.finish_run(test, run_count, on_output);
            self.shared
                .leak_warning
                .show_first(&mut run.test, on_output);
            duration += run.duration;
            if tests.options.is_quiet && printed_failure.is_none() {
                let printed = run.test.printed_failure();
                printed_failure = printed.map(|printed| printed.preceded_by(earlier_bytes));
            }
            match run.test.result {
                Ok(pass) => warnings.extend(pass.remarks),
                Err(_) => failures.push(run),
            }
        }
        if has_unfinished_line {
            write_test_output(b"\n");
        }
        self.shared.current_test.store(test + 1, Ordering::SeqCst);
        // Skip this test's canceled runs, up to and including its `EndOfTest`.
        while self.receive_run(&mut |_| ()).is_some() {}

        let to_warning = |text| TestWarning {
            test: name.to_string(),
            text,
            replay_command: String::new(),
        };
        let mut failure = summarize_failures(&failures, run_count, printed_failure);
        let is_late = |run: &FinishedRun| run.test.failure().is_some_and(Failure::is_machine_late);
        if let Some(failure) = &mut failure
            && self.shared.is_side_by_side
            && failures.iter().all(is_late)
        {
            let cargo = tests.binary.as_ref().map(TestBinary::cargo_command);
            let command = report::real_time_command(cargo.as_deref(), name);
            failure.replay_instructions = format!("To run the test alone:\n    {command}\n");
        }
        TestOutcome {
            test: name.to_string(),
            output,
            failure,
            warnings: warnings.into_iter().map(to_warning).collect(),
            duration,
        }
    }

    /// Waits for a run in the background, or makes the run now if there are none of those.
    fn finish_run(
        &self,
        test: usize,
        number: u64,
        on_output: &mut dyn FnMut(&[u8]),
    ) -> FinishedRun {
        self.receive_run(on_output)
            .unwrap_or_else(|| self.shared.run(test, number, on_output))
    }

    /// Forwards the next job's output, and returns its run, if it has one.
    fn receive_run(&self, on_output: &mut dyn FnMut(&[u8])) -> Option<FinishedRun> {
        let events = self.jobs.as_ref()?.recv().ok()?;
        while let Some(event) = self.wait_for_event(&events) {
            match event {
                // The child wrote to a pipe, so it could not format its text for the terminal.
                RunEvent::Output(bytes) => match std::str::from_utf8(&bytes) {
                    Ok(text) if !self.shared.tests.options.is_quiet => {
                        on_output(format_for_terminal(text, std::io::stdout()).as_bytes());
                    }
                    _ => on_output(&bytes),
                },
                RunEvent::Finished(run) => return Some(*run),
            }
        }
        None
    }

    /// Returns a job's next event, if it has one, and shows the progress until then.
    fn wait_for_event(&self, events: &Receiver<RunEvent>) -> Option<RunEvent> {
        let mut event = events.recv_timeout(PROGRESS_INTERVAL);
        while matches!(event, Err(RecvTimeoutError::Timeout)) {
            if !self.shared.tests.options.is_quiet {
                self.status_line.show(|| self.format_progress());
            }
            event = events.recv_timeout(PROGRESS_INTERVAL);
        }
        self.status_line.clear();
        event.ok()
    }

    fn format_progress(&self) -> String {
        let finished = self.shared.finished_runs.load(Ordering::SeqCst);
        let running = self.shared.started_runs.load(Ordering::SeqCst) - finished;
        let seconds = self.started.elapsed().as_secs();
        format!("  [{seconds} s: {finished} finished, {running} running]")
    }
}

impl Drop for RealTimeRunner {
    fn drop(&mut self) {
        self.shared.current_test.store(usize::MAX, Ordering::SeqCst);
        // The channel is closed once every worker has stopped its test's process.
        self.jobs.iter().flatten().for_each(drop);
    }
}

/// Lists the runs of each test in turn, and leaves out those that are canceled before they start.
fn list_jobs(shared: Arc<SharedState>) -> impl Iterator<Item = Job> {
    (0..shared.tests.names.len()).flat_map(move |test| {
        let shared = Arc::clone(&shared);
        (1..=shared.tests.environment.runs_per_test)
            .take_while(move |_| !shared.is_canceled(test))
            .map(move |number| Job::Run { test, number })
            .chain([Job::EndOfTest])
    })
}

impl SharedState {
    fn is_canceled(&self, test: usize) -> bool {
        test < self.current_test.load(Ordering::SeqCst)
    }

    fn run_job(&self, job: Job, events: &Sender<RunEvent>) {
        let Job::Run { test, number } = job else {
            return;
        };
        // The receiver is gone only if the run was canceled.
        let send = |event| drop(events.send(event));
        let on_output = &mut |bytes: &[u8]| send(RunEvent::Output(bytes.to_vec()));
        let run = self.run(test, number, on_output);
        send(RunEvent::Finished(Box::new(run)));
    }

    fn run(&self, test: usize, number: u64, on_output: &mut dyn FnMut(&[u8])) -> FinishedRun {
        let tests = &self.tests;
        let name = tests.names[test];
        let trust = if self.is_side_by_side || tests.options.is_quiet {
            TrustLevel::OneOfMany
        } else {
            TrustLevel::Own
        };
        let request = RunRequest {
            trust,
            lists_late_panic: true,
            is_side_by_side: self.is_side_by_side,
            memory_budget_mib: self.memory_budget_mib,
            omits_leak_warning: self.leak_warning.has_warned(),
            run_number: (tests.environment.runs_per_test > 1).then_some(number),
            ..RunRequest::new(name, tests.environment.options.clone())
        };
        let limit = lab::time_limit(name).unwrap_or(tests.default_limit) + HANG_REPORT_TIMEOUT;

        let started = Instant::now();
        self.started_runs.fetch_add(1, Ordering::SeqCst);
        let finished = match launcher_for(tests.binary.as_ref()) {
            Ok(mut launcher) => {
                let is_canceled = &|| self.is_canceled(test);
                runner::run_child(&mut launcher, request, limit, is_canceled, on_output)
            }
            Err(failure) => failure.into(),
        };
        self.finished_runs.fetch_add(1, Ordering::SeqCst);
        FinishedRun {
            number,
            test: finished,
            duration: started.elapsed(),
        }
    }
}

/// Returns `None` if there are no `failures`.
fn summarize_failures(
    failures: &[FinishedRun],
    run_count: u64,
    printed: Option<PrintedFailure>,
) -> Option<FailureSummary> {
    let first = failures.first()?;
    let mut summary = FailureSummary {
        message: first.test.summary(),
        repeats_output: first.test.failure().is_some() && run_count == 1,
        printed,
        ..FailureSummary::default()
    };
    if run_count > 1 {
        summary.message += &format!("\n{} of {run_count} runs failed:", failures.len());
        for run in failures {
            let message = run.test.summary();
            let first_line = message.lines().next().unwrap_or_default();
            summary.message += &wrap_message(&format!("\n  run {}: {first_line}", run.number));
        }
    }
    Some(summary)
}
