//! Runs each trial in a process of its own, which is either forked or newly started.

use crate::arguments::Arguments;
use crate::coverage::CoverageTotals;
use crate::fork_server::{ForkServer, TrialOptions, serve_requests};
use crate::trial::{FinishedTrial, Trial};
use harness::{Launcher, LeakPolicy, SimulatedRun, Test, TestFailure, TestRun, TrustLevel};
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
    pub lab_with_snapshots: &'static str,
}

/// Runs trials in child processes. Several threads may use it at once.
pub(crate) struct TrialRunner<'a> {
    target: &'static HuntTarget,
    arguments: &'a Arguments,
    /// The path of the running hunt binary.
    binary: PathBuf,
    idle_fork_servers: Mutex<Vec<ForkServer>>,
    /// How often each check ran in the trials that passed on a fork server.
    coverage: Mutex<CoverageTotals>,
    /// Whether any trial has leaked threads. Once one has, later trials skip that check, because
    /// only the first such warning is shown, and locating leaked threads takes as long as the trial
    /// itself.
    has_leaked: AtomicBool,
}

impl<'a> TrialRunner<'a> {
    pub(crate) fn new(
        target: &'static HuntTarget,
        arguments: &'a Arguments,
        binary: PathBuf,
    ) -> Self {
        TrialRunner {
            target,
            arguments,
            binary,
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
            None => ForkServer::spawn(&self.binary)?,
        };
        let options = TrialOptions {
            checks_leaks: !self.has_leaked.load(Ordering::Relaxed),
            // A search needs no diagnosis here, because it runs the failing trial again to show it.
            explains_failure: self.arguments.survey.is_some() && !self.arguments.no_diagnoses,
        };
        let mut outcome = server.run_trial(trial, options)?;
        if let Some(coverage) = outcome.coverage.take() {
            self.coverage.lock().add(coverage);
        }
        if outcome.has_leaked {
            self.has_leaked.store(true, Ordering::Relaxed);
        }
        self.idle_fork_servers.lock().push(server);
        Ok(outcome)
    }

    /// Runs a trial in a newly started process, without writing a failure report.
    pub(crate) fn run_in_new_process(&self, trial: &Trial) -> FinishedTrial {
        let simulation = self.simulated_run(trial);
        self.launch(self.new_process(), simulation, LeakPolicy::Warn)
    }

    /// Runs a trial in a newly started process. If it fails, writes a failure report.
    pub(crate) fn run_with_report(&self, trial: &Trial) -> FinishedTrial {
        let simulation = SimulatedRun {
            is_shown: true,
            ..self.simulated_run(trial)
        };
        self.launch(self.new_process(), simulation, LeakPolicy::Warn)
    }

    /// Makes this process a fork server for the process that started it.
    pub(crate) fn act_as_fork_server(&self) -> io::Result<()> {
        serve_requests(|trial, options| {
            harness::set_brief_failures(!options.explains_failure);
            let fork = Launcher::Copy(std::slice::from_ref(&self.target.test));
            let leak_policy = if options.checks_leaks {
                LeakPolicy::Warn
            } else {
                LeakPolicy::Ignore
            };
            self.launch(fork, self.simulated_run(trial), leak_policy)
        })
    }

    /// Returns the command that replays `trial` with the `make` target "hunt" or "play".
    pub(crate) fn replay_command(&self, make_target: &str, trial: &Trial) -> String {
        let command = self.simulated_run(trial).hunt_make_command(make_target);
        command.unwrap_or_default()
    }

    /// Returns the harness's settings for a trial of this runner's target.
    fn simulated_run(&self, trial: &Trial) -> SimulatedRun {
        trial.to_simulated_run(self.lab_argument())
    }

    /// Returns the argument of `make hunt` that selects this runner's part, such as "LAB=3B".
    pub(crate) fn lab_argument(&self) -> &'static str {
        if self.arguments.snapshots {
            self.target.lab_with_snapshots
        } else {
            self.target.lab
        }
    }

    fn new_process(&self) -> Launcher {
        Command::new(&self.binary).into()
    }

    /// Starts a trial's process and waits for it. Exits the program if the process cannot be
    /// started.
    fn launch(
        &self,
        launcher: Launcher,
        simulation: SimulatedRun,
        leak_policy: LeakPolicy,
    ) -> FinishedTrial {
        let run = TestRun {
            launch: launcher,
            test: self.target.test.0,
            limit: TRIAL_REAL_TIME_LIMIT,
            trust: match self.arguments.stop {
                Some(_) => TrustLevel::Own,
                None => TrustLevel::OneOfMany,
            },
            workspace: None,
            simulation: Some(SimulatedRun {
                stop: self.arguments.stop,
                sites: self.arguments.sites.clone(),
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
                self.binary.display()
            );
            std::process::exit(2);
        }
        FinishedTrial::from_test(test, &output)
    }
}
