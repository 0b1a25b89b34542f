//! Runs each trial in a process of its own, which is either forked or newly started.

use crate::coverage::{Coverage, CoverageTotals};
use crate::fork_server::{ForkServer, TrialOptions, TrialResponse, serve_requests};
use crate::trial::{FinishedTrial, Trial};
use harness::{
    DebuggerStop, Launcher, LeakPolicy, SimulatedRun, Test, TestFailure, TestRun, TrustLevel,
};
use parking_lot::Mutex;
use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The real-time limit of a trial. Trials take milliseconds, and the simulator detects hangs by
/// itself, so this is generous enough for a session in a debugger.
const TRIAL_REAL_TIME_LIMIT: Duration = Duration::from_secs(3600);

/// The test that a hunt binary runs, and the `make` arguments that select it.
pub struct HuntTarget {
    /// The test function that performs one trial.
    pub test: Test,
    /// The argument that selects this target in `make hunt`, such as "LAB=2".
    pub lab: &'static str,
    /// The `make hunt` argument that selects this target with snapshots enabled, such as "LAB=3B".
    /// It is `None` if the target does not support snapshots.
    pub lab_with_snapshots: Option<&'static str>,
}

/// The settings that are the same for all trials of one invocation.
pub(crate) struct RunnerConfig {
    pub(crate) target: &'static HuntTarget,
    /// The path of the running hunt binary.
    pub(crate) binary: PathBuf,
    pub(crate) snapshots: bool,
    /// Whether trials on a fork server diagnose their failures. A search does not need that,
    /// because it runs the failing trial again to show it.
    pub(crate) explains_every_failure: bool,
    /// The point at which to stop in a debugger.
    pub(crate) breakpoint: Option<DebuggerStop>,
    /// The file that lists the preemption points that the run reaches, from the `--sites` option.
    pub(crate) sites_file: Option<PathBuf>,
}

/// Runs trials in child processes. Several threads may use it at once.
pub(crate) struct TrialRunner {
    config: RunnerConfig,
    idle_fork_servers: Mutex<Vec<ForkServer>>,
    /// How often each check ran in the trials that passed on a fork server.
    coverage: Mutex<CoverageTotals>,
    /// Whether any trial has leaked threads. Once one has, later trials skip that check, because
    /// only the first such warning is shown, and locating leaked threads takes as long as the trial
    /// itself.
    has_leaked: AtomicBool,
}

impl TrialRunner {
    pub(crate) fn new(config: RunnerConfig) -> TrialRunner {
        TrialRunner {
            config,
            idle_fork_servers: Mutex::default(),
            coverage: Mutex::default(),
            has_leaked: AtomicBool::new(false),
        }
    }

    /// Describes what the trials so far have checked, and what they could not.
    pub(crate) fn describe_coverage(&self) -> Vec<String> {
        self.coverage.lock().describe()
    }

    /// Checks for leaked threads again, because the warnings so far were not shown.
    pub(crate) fn reset_leak_check(&self) {
        self.has_leaked.store(false, Ordering::Relaxed);
    }

    /// Runs a trial on a fork server, or in a new process if the fork server fails.
    pub(crate) fn run_trial(&self, trial: &Trial) -> FinishedTrial {
        self.run_on_fork_server(trial)
            .unwrap_or_else(|_| self.run_in_new_process(trial))
    }

    /// Runs a trial on an idle fork server, starting a new one if all are busy.
    fn run_on_fork_server(&self, trial: &Trial) -> io::Result<FinishedTrial> {
        let idle_server = self.idle_fork_servers.lock().pop();
        let mut server = match idle_server {
            Some(server) => server,
            None => ForkServer::spawn(&self.config.binary)?,
        };
        let options = TrialOptions {
            checks_leaks: !self.has_leaked.load(Ordering::Relaxed),
            explains_failure: self.config.explains_every_failure,
        };
        let TrialResponse {
            outcome,
            coverage,
            has_leaked,
        } = server.run_trial(trial, options)?;
        if let Some(coverage) = coverage {
            self.coverage.lock().add(coverage);
        }
        if has_leaked {
            self.has_leaked.store(true, Ordering::Relaxed);
        }
        self.idle_fork_servers.lock().push(server);
        Ok(outcome)
    }

    /// Runs a trial in a newly started process, without writing a failure report.
    pub(crate) fn run_in_new_process(&self, trial: &Trial) -> FinishedTrial {
        let simulation = self.simulated_run(trial);
        self.launch(self.new_process(), simulation, LeakPolicy::Warn)
            .outcome
    }

    /// Runs a trial in a newly started process. If it fails, writes a failure report.
    pub(crate) fn run_with_report(&self, trial: &Trial) -> FinishedTrial {
        let simulation = SimulatedRun {
            is_shown: true,
            ..self.simulated_run(trial)
        };
        self.launch(self.new_process(), simulation, LeakPolicy::Warn)
            .outcome
    }

    /// Makes this process a fork server for the process that started it.
    pub(crate) fn act_as_fork_server(&self) -> io::Result<()> {
        serve_requests(|trial, options| {
            harness::set_brief_failures(!options.explains_failure);
            let fork = Launcher::Copy(std::slice::from_ref(&self.config.target.test));
            let leak_policy = if options.checks_leaks {
                LeakPolicy::Warn
            } else {
                LeakPolicy::Ignore
            };
            self.launch(fork, self.simulated_run(trial), leak_policy)
        })
    }

    /// Returns the harness's settings for a trial of this runner's target.
    pub(crate) fn simulated_run(&self, trial: &Trial) -> SimulatedRun {
        trial.to_simulated_run(self.lab_argument())
    }

    /// Returns the argument of `make hunt` that selects this runner's part, such as "LAB=3B".
    pub(crate) fn lab_argument(&self) -> &'static str {
        let target = self.config.target;
        match target.lab_with_snapshots {
            Some(argument) if self.config.snapshots => argument,
            _ => target.lab,
        }
    }

    fn new_process(&self) -> Launcher {
        Command::new(&self.config.binary).into()
    }

    /// Starts a trial's process and waits for it. Exits the program if the process cannot be
    /// started.
    fn launch(
        &self,
        launcher: Launcher,
        simulation: SimulatedRun,
        leak_policy: LeakPolicy,
    ) -> TrialResponse {
        let run = TestRun {
            launch: launcher,
            test: self.config.target.test.0,
            limit: TRIAL_REAL_TIME_LIMIT,
            trust: match self.config.breakpoint {
                Some(_) => TrustLevel::Own,
                None => TrustLevel::OneOfMany,
            },
            workspace: None,
            simulation: Some(SimulatedRun {
                stop: self.config.breakpoint,
                sites: self.config.sites_file.clone(),
                ..simulation
            }),
            left_threads: leak_policy,
            grading: None,
        };
        let mut output = Vec::new();
        let test = harness::run_test(run, &mut |text| output.extend_from_slice(text));
        if let Err(failure @ TestFailure::NotStarted(_)) = &test.result {
            eprintln!(
                "\nhunt: {failure}.\nIf {} was rebuilt during the hunt, start the hunt again.",
                self.config.binary.display()
            );
            std::process::exit(2);
        }
        let coverage = test
            .result
            .as_ref()
            .ok()
            .and_then(Coverage::from_passed_test);
        let has_leaked = test.has_leak_warning;
        let outcome = FinishedTrial::from_test(test, &output);
        TrialResponse {
            outcome,
            coverage,
            has_leaked,
        }
    }
}
