//! Runs simulated tests with one or more seeds, one simulation per core, and prints the commands
//! that replay the failures.

mod progress;
mod traces;

use super::launcher::TrustLevel;
use super::libtest::{FailureMessage, TestCase};
use super::runner::{self, REPLAY_DIVERGED_NOTE};
use super::test_result::TestFailure;
use crate::environment::{Environment, SimulationSettings};
use crate::protocol::{LeakPolicy, ReportPolicy, RunRequest};
use crate::terminal::format_for_terminal;
use anyhow::Result;
use crossbeam_channel::{Receiver, Sender, bounded};
use parking_lot::Mutex;
use progress::{Progress, ProgressUnit};
use report::SimulatedRun;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a simulation may take in real time. The simulator detects hangs itself, so this limit
/// is generous: neither a debugging session nor a slow machine should make a test fail.
const WALL_CLOCK_TIMEOUT: Duration = Duration::from_secs(3600);

/// The largest seed that is chosen at random, which keeps seeds short enough to type.
const MAX_RANDOM_SEED: u64 = 1_000_000_000;

/// Returns a random seed for a simulation. It is never 0.
pub fn random_seed() -> u64 {
    rand::random_range(1..=MAX_RANDOM_SEED)
}

/// A counting semaphore. Its channel holds one message for each permit that is in use.
struct Semaphore {
    sender: Sender<()>,
    receiver: Receiver<()>,
}

/// A permit from a [`Semaphore`], which is released when it is dropped.
struct Permit<'a>(&'a Semaphore);

impl Semaphore {
    fn new(permits: usize) -> Semaphore {
        let (sender, receiver) = bounded(permits);
        Semaphore { sender, receiver }
    }

    /// Blocks until a permit is available.
    fn acquire(&self) -> Permit<'_> {
        let _ = self.sender.send(());
        Permit(self)
    }
}

impl Drop for Permit<'_> {
    fn drop(&mut self) {
        let _ = self.0.receiver.recv();
    }
}

/// A test's failure with one seed.
struct SeedFailure {
    seed: u64,
    summary: String,
    /// Whether the child reported the failure, so that a recorded rerun can explain it.
    was_reported_by_child: bool,
    output: Vec<u8>,
}

/// The results of running one test with its seeds.
#[derive(Default)]
struct SeedResults {
    seeds_run: u64,
    failures: Vec<SeedFailure>,
    /// The output of the most recent seed that passed.
    last_pass_output: Vec<u8>,
}

impl SeedResults {
    /// Adds a failure. The output of all failed seeds except the lowest is discarded, because it is
    /// never printed.
    fn add_failure(&mut self, mut failure: SeedFailure) {
        match self.failures.iter_mut().min_by_key(|failure| failure.seed) {
            Some(lowest) if lowest.seed < failure.seed => failure.output = Vec::new(),
            Some(lowest) => lowest.output = Vec::new(),
            None => {}
        }
        self.failures.push(failure);
    }
}

/// Runs the simulations of all tests in a test binary.
pub(super) struct SeedRunner {
    environment: Environment,
    settings: SimulationSettings,
    first_seed: u64,
    /// Limits the number of simultaneous simulations across all tests.
    permits: Semaphore,
    pub(super) progress: Progress,
    /// The instructions for replaying each failed test, which are printed at the very end.
    replay_commands: Mutex<Vec<String>>,
}

impl SeedRunner {
    /// Creates a runner for `test_count` tests that runs up to `max_simulations` at a time.
    ///
    /// # Errors
    /// Fails if traces are requested but their folder is not writable.
    pub(super) fn new(
        environment: Environment,
        settings: SimulationSettings,
        test_count: usize,
        max_simulations: usize,
    ) -> Result<Arc<SeedRunner>> {
        traces::prepare_trace_dir(&settings)?;
        let seeds_per_test = settings.seeds_per_test;
        let max_first_seed = u64::MAX - (seeds_per_test - 1);
        let total_seeds = seeds_per_test.saturating_mul(test_count as u64);
        let unit = if seeds_per_test > 1 {
            ProgressUnit::Seeds
        } else {
            ProgressUnit::Tests
        };
        Ok(Arc::new(SeedRunner {
            first_seed: settings
                .first_seed
                .unwrap_or_else(|| random_seed().min(max_first_seed)),
            permits: Semaphore::new(max_simulations),
            progress: Progress::new(total_seeds, unit, environment.prints_log),
            replay_commands: Mutex::default(),
            environment,
            settings,
        }))
    }

    /// Returns a test case that simulates the test `name`. The case is marked as ignored on systems
    /// that the simulator does not support.
    pub(super) fn test_case(self: &Arc<SeedRunner>, name: &'static str) -> TestCase {
        let runner = self.clone();
        let run = move || {
            if !sim::SUPPORTED {
                return Err(format!(
                    "{name} is always simulated: {}",
                    lab::SIMULATION_NEEDS_LINUX
                ));
            }
            runner.run_test(name)
        };
        TestCase::new(name, run).with_ignored_flag(!sim::SUPPORTED)
    }

    /// Prints how to replay each test that failed.
    pub(super) fn print_replay_commands(&self) {
        for command in self.replay_commands.lock().iter() {
            println!("{command}");
        }
    }

    /// Runs a test with its seeds and prints its output.
    fn run_test(&self, name: &'static str) -> Result<(), FailureMessage> {
        self.progress.start_test(name);
        let started = Instant::now();
        let SeedResults {
            seeds_run,
            mut failures,
            last_pass_output,
        } = self.run_seeds(name);
        failures.sort_by_key(|failure| failure.seed);

        let output = match failures.first_mut() {
            Some(failure) => {
                if failure.was_reported_by_child && !self.should_record_first_run() {
                    self.rerun_with_recording(name, failure);
                }
                [b"\n", &failure.output[..]].concat()
            }
            None if self.settings.seeds_per_test > 1 => {
                let first_seed = self.first_seed;
                let seconds = started.elapsed().as_secs_f64();
                format!("  {name}: {seeds_run} seeds starting at {first_seed}, {seconds:.1} s\n")
                    .into_bytes()
            }
            None => [b"\n", &last_pass_output[..]].concat(),
        };
        let skipped_seeds = self.settings.seeds_per_test - seeds_run;
        self.progress.finish_test(name, skipped_seeds, &output);

        let Some(first_failure) = failures.first() else {
            return Ok(());
        };
        self.add_replay_command(name, first_failure.seed);
        Err(format_seed_failures(&failures, seeds_run))
    }

    /// Runs a test's seeds in parallel. Unless `LAB_KEEP_GOING` is set, no more seeds are started
    /// once one has failed.
    fn run_seeds(&self, name: &str) -> SeedResults {
        let results = Mutex::new(SeedResults::default());
        std::thread::scope(|scope| {
            for offset in 0..self.settings.seeds_per_test {
                let permit = self.permits.acquire();
                if !self.settings.keep_going && !results.lock().failures.is_empty() {
                    break;
                }
                results.lock().seeds_run += 1;
                let seed = self.first_seed + offset;
                let results = &results;
                scope.spawn(move || {
                    let result = self.run_seed(name, seed, self.should_record_first_run());
                    self.progress.finish_seed(result.is_err());
                    match result {
                        Ok(output) => results.lock().last_pass_output = output,
                        Err(failure) => results.lock().add_failure(failure),
                    }
                    // Release the permit last, so that the loop sees a failure before it continues.
                    drop(permit);
                });
            }
        });
        results.into_inner()
    }

    /// Returns whether to record a simulation's RPCs and log lines during its first run. If not,
    /// the seed is run again with recording if it fails.
    ///
    /// A user who asks for a report, a log, a trace or a debugger wants to see the first run. With
    /// many seeds, however, recording all of them would be slow and could fill the disk.
    fn should_record_first_run(&self) -> bool {
        let settings = &self.settings;
        let is_inspected = settings.trace_dir.is_some()
            || settings.checks_determinism
            || settings.template.on_kernel_threads
            || self.environment.prints_log
            || self.environment.options.report_policy == ReportPolicy::Always;
        settings.seeds_per_test == 1 && is_inspected
    }

    /// Reruns a failed seed with recording, and replaces `failure` with the more detailed one.
    fn rerun_with_recording(&self, name: &str, failure: &mut SeedFailure) {
        let _permit = self.permits.acquire();
        match self.run_seed(name, failure.seed, true) {
            Err(recorded) if recorded.was_reported_by_child => *failure = recorded,
            _ => failure.summary += &format!("\n{REPLAY_DIVERGED_NOTE}"),
        }
    }

    /// Runs a test with one seed, and returns its output. If `LAB_TWICE` is set, the seed is run
    /// twice to check that the run is deterministic.
    fn run_seed(&self, name: &str, seed: u64, is_recorded: bool) -> Result<Vec<u8>, SeedFailure> {
        let request = self.build_run_request(name, seed, is_recorded);
        let trace_name = format!("{name}-{seed}");
        let mut output = Vec::new();
        let result = if self.settings.checks_determinism {
            self.check_determinism(request, &trace_name, &mut output)
        } else {
            let trace = self
                .settings
                .trace_dir
                .as_ref()
                .map(|dir| dir.join(trace_name));
            self.simulate(request, trace, &mut output)
        };
        let Err(error) = result else {
            return Ok(output);
        };
        let test_failure = error.downcast_ref::<TestFailure>();
        Err(SeedFailure {
            seed,
            summary: test_failure.map_or(error.to_string(), TestFailure::summary),
            was_reported_by_child: test_failure.is_some_and(TestFailure::was_reported_by_child),
            output,
        })
    }

    /// Runs one seed twice and fails if the traces differ. The two runs use different methods of
    /// switching threads. Only the first run is recorded.
    fn check_determinism(
        &self,
        request: RunRequest,
        trace_name: &str,
        output: &mut Vec<u8>,
    ) -> Result<()> {
        let temp_dir = tempfile::tempdir()?;
        let trace_dir = self
            .settings
            .trace_dir
            .as_deref()
            .unwrap_or(temp_dir.path());
        let first_trace = trace_dir.join(trace_name);
        let second_trace = trace_dir.join(format!("{trace_name}-again"));

        let first_request = RunRequest {
            is_recorded: true,
            ..request.clone()
        };
        let mut second_request = RunRequest {
            is_recorded: false,
            ..request
        };
        if let Some(simulation) = &mut second_request.simulation {
            simulation.on_kernel_threads = !simulation.on_kernel_threads;
        }
        self.simulate(first_request, Some(first_trace.clone()), output)?;
        self.simulate(second_request, Some(second_trace.clone()), &mut Vec::new())?;

        let comparison = traces::ensure_identical(&first_trace, &second_trace);
        if comparison.is_err() {
            // The error message refers to the traces, so do not delete them.
            let _ = temp_dir.keep();
        }
        comparison
    }

    fn build_run_request(&self, name: &str, seed: u64, is_recorded: bool) -> RunRequest {
        let mut request = RunRequest::new(name, self.environment.options.clone());
        request.is_recorded = is_recorded;
        request.simulation = Some(SimulatedRun {
            seed,
            is_shown: true,
            ..self.settings.template.clone()
        });
        if !is_recorded {
            request.options.report_policy = ReportPolicy::Never;
        }
        if request.leak_policy == LeakPolicy::Warn && self.settings.seeds_per_test > 1 {
            // With many seeds, the output of those that pass is discarded, warnings included.
            request.leak_policy = LeakPolicy::Ignore;
        }
        request
    }

    /// Runs one simulation in a child process, and appends its output to `output`.
    fn simulate(
        &self,
        mut request: RunRequest,
        trace: Option<PathBuf>,
        output: &mut Vec<u8>,
    ) -> Result<()> {
        if let Some(simulation) = &mut request.simulation {
            simulation.trace = trace;
        }
        // Capture standard error, so that the lines of parallel tests do not mix, unless the user
        // asked for log output there with `RUST_LOG`.
        let trust = if self.environment.prints_log {
            TrustLevel::Own
        } else {
            TrustLevel::OneOfMany
        };
        let binary = std::env::current_exe().map_err(TestFailure::NotStarted)?;
        let mut launcher = Command::new(binary).into();
        runner::run_once(
            &mut launcher,
            trust,
            request,
            WALL_CLOCK_TIMEOUT,
            &mut |bytes| {
                output.extend_from_slice(bytes);
            },
        )?;
        Ok(())
    }

    fn add_replay_command(&self, name: &str, seed: u64) {
        let run = SimulatedRun {
            seed,
            ..self.settings.template.clone()
        };
        let replay = run.replay_command(name);
        let mut text = format!("{name} failed with seed {seed}. To replay it, run:\n  {replay}");
        if let Some(play) = run.play_command(name) {
            text += &format!(
                "\nTo open it in a browser, where you can crash servers and drop messages, run:\n  \
                 {play}"
            );
        }
        self.replay_commands.lock().push(text);
    }
}

/// Describes a test's failures, which must be sorted by seed and must not be empty.
fn format_seed_failures(failures: &[SeedFailure], seeds_run: u64) -> FailureMessage {
    let mut text = failures[0].summary.trim_end().to_string();
    if seeds_run > 1 {
        text += &format!("\n{} of {seeds_run} seeds failed:", failures.len());
        for failure in failures {
            let first_line = failure.summary.lines().next().unwrap_or_default();
            text += &format!("\n  {}: {first_line}", failure.seed);
        }
    }
    format_for_terminal(&text, std::io::stdout())
}
