//! Runs a binary that was built from the submission, one test at a time, in the sandbox.

use crate::console::{print_line, with_elapsed_time};
use crate::hunt_stage::TrialChecks;
use crate::machine_failure::{self, LowSystemLimits, is_crash};
use crate::options::{Clock, Options};
use crate::procfs;
use crate::results::{PassedRun, REVIEW_MARKER, Reason};
use crate::sanitize::OutputBuffer;
use crate::time_budget;
use crate::work_dir::WorkDir;
use anyhow::{Context, Result, bail};
use harness::{
    FailureKind, FinishedTest, GradingOptions, LeakPolicy, PassedLine, SimulatedRun, TestFailure,
    TestPass, TestRun, TrustLevel,
};
use hunt::{FinishedTrial, Trial};
use lab::{Lab, LabPart};
use rustix::process::getuid;
use sandbox::reaper;
use sandbox::{ProcessKind, SandboxPolicy, TcpAccess};
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;
use tempfile::TempDir;

/// The lowest thread limit under which tests are run in real time. It leaves room for a correct
/// solution that starts a thread for each RPC.
pub const MIN_REAL_TIME_THREAD_LIMIT: u64 = 300;

/// The result of one test process, and the text that it printed.
pub struct TestOutput {
    pub test: FinishedTest,
    /// The process's output. If it was very long, the middle is missing.
    pub output: String,
    /// The part of `output` before the failure that the test reported, or else all of it.
    pub earlier_output: String,
}

impl TestOutput {
    /// Returns whether the test reported a failure of this `kind`.
    pub fn has_failure(&self, kind: FailureKind) -> bool {
        self.test.failure().is_some_and(|one| one.kind == kind)
    }

    /// Returns the exit status if the process crashed before it had reported a result.
    fn crash_status(&self) -> Option<ExitStatus> {
        match self.test.result {
            Err(TestFailure::Ended { status }) => status.filter(|status| is_crash(*status)),
            _ => None,
        }
    }
}

/// Runs the tests in one binary in the sandbox.
pub struct TestRunner<'a> {
    pub options: &'a Options,
    /// Has the workspace copy in which the submission was built, and each test's scratch folder.
    pub work_dir: &'a WorkDir,
    pub binary: &'a Path,
    /// The user to run tests as, or `None` for the grader's own user.
    pub user: Option<u32>,
    /// What the tests share if they run side by side, or `None` if each runs alone.
    pub shared_limits: Option<SharedLimits>,
}

/// The limits on tests that run side by side, besides those on each test.
#[derive(Clone, Copy)]
pub struct SharedLimits {
    pub memory_mib: u64,
    /// The user's threads before the first test started. All tests share the further ones that
    /// `--processes` allows, because Linux counts threads by user.
    pub existing_threads: u64,
}

impl TestRunner<'_> {
    /// Checks whether the machine may have caused `failure`, in a process that printed `output`. If
    /// so, returns a phrase that completes "it failed while ...".
    pub fn describe_machine_cause(
        &self,
        failure: &TestFailure,
        output: &str,
        clock: Clock,
    ) -> Option<String> {
        // Simulated threads do not count toward the system's limit.
        let thread_headroom = procfs::process_headroom(self.uid_that_runs_tests())
            .filter(|headroom| clock == Clock::Real && *headroom < MIN_REAL_TIME_THREAD_LIMIT);
        let limits = LowSystemLimits {
            // Unused stack counts toward such a limit, so no value is known to be enough.
            memory: sandbox::describe_lower_memory_limit(u64::MAX),
            threads: thread_headroom
                .map(|headroom| format!("the system allowed only {headroom} more threads")),
        };
        machine_failure::describe_machine_cause(failure, output, limits)
    }

    /// Runs the test `function`. It is simulated if there is a `seed`. If its process crashes, the
    /// test runs once more, because a submission cannot cause that.
    ///
    /// # Errors
    /// Fails if the process could not be started, or if it crashed both times.
    pub fn run_test(
        &self,
        function: &str,
        timeout: Duration,
        seed: Option<u64>,
    ) -> Result<TestOutput> {
        let run_once = || {
            let simulation = seed.map(|seed| SimulatedRun {
                seed,
                ..SimulatedRun::default()
            });
            let finished = with_elapsed_time(|| {
                self.run_sandboxed(function, timeout, simulation, LeakPolicy::Warn)
            });
            reaper::kill_descendants();
            finished
        };
        let finished = run_once()?;
        let Some(status) = finished.crash_status() else {
            return Ok(finished);
        };
        print_line(&format!("crashed ({status}), so it runs once more"));
        let finished = run_once()?;
        if let Some(status) = finished.crash_status() {
            bail!(
                "the process of {function} crashed twice ({status}). Safe Rust cannot cause that, \
                 so the lab or the machine is at fault. Regrade, if possible on another machine."
            );
        }
        Ok(finished)
    }

    /// Runs the test `function` once in real time. Several threads may call this at once, so it is
    /// up to the caller to kill leftover processes.
    ///
    /// # Errors
    /// Fails if the process could not be started.
    pub fn run_beside_others(&self, function: &str, timeout: Duration) -> Result<TestOutput> {
        self.run_sandboxed(function, timeout, None, LeakPolicy::Warn)
    }

    /// Measures the submission's efficiency, and returns one sentence for each metric that is far
    /// worse than in correct solutions. The runner's binary must be the one that was built for
    /// `--cost`.
    pub fn find_inefficiencies(&self, timeout: Duration) -> Vec<String> {
        let part = self.options.part;
        let package = part.lab().package();
        let function = format!("cost_{package}");
        let measure = |simulation| match self.run_sandboxed(
            &function,
            timeout,
            Some(simulation),
            LeakPolicy::Ignore,
        ) {
            Ok(finished) => finished.test.result.map_err(|failure| failure.to_string()),
            Err(error) => Err(error.to_string()),
        };
        // Lab 2's workload takes no snapshots.
        let snapshots = part.lab() == Lab::Three && part_uses_snapshots(part);
        let inefficiencies = cost::find_inefficiencies(package, snapshots, 1, measure);
        reaper::kill_descendants();
        inefficiencies.unwrap_or_else(|error| vec![format!("the measurement failed: {error}")])
    }

    /// Runs one trial of the hunt. The runner's binary must be the one that was built for `--hunt`.
    ///
    /// Several threads may call this at once, so it is up to the caller to kill leftover processes.
    ///
    /// # Errors
    /// Fails if the trial could not start, or if the machine may have made it fail.
    pub fn run_hunt_trial(
        &self,
        trial: &Trial,
        checks: TrialChecks,
        timeout: Duration,
    ) -> Result<FinishedTrial> {
        let simulation = SimulatedRun {
            judged: checks == TrialChecks::WithAudit,
            seed: trial.seed,
            strategy: trial.scenario.strategy,
            scenario: Some(trial.scenario.to_string()),
            ..SimulatedRun::default()
        };
        let function = &format!("hunt_{}", self.options.part.lab().package());
        let TestOutput { test, output, .. } =
            self.run_sandboxed(function, timeout, Some(simulation), LeakPolicy::Ignore)?;
        if let Err(failure) = &test.result
            && let Some(cause) = self.describe_machine_cause(failure, &output, Clock::Simulated)
        {
            bail!("a run failed while {cause}. Fix that, and regrade.");
        }
        // Neither of these proves anything about the submission.
        if let Err(failure) = &test.result
            && (test.is_simulator_limit || matches!(failure, TestFailure::Hung(_)))
        {
            return Ok(FinishedTrial::from_warning(failure.to_string()));
        }
        Ok(FinishedTrial::from_test(test, output.as_bytes()))
    }

    pub fn uid_that_runs_tests(&self) -> u32 {
        self.user.unwrap_or_else(|| getuid().as_raw())
    }

    /// Creates an empty folder in which a test may write files.
    fn create_scratch_dir(&self) -> std::io::Result<TempDir> {
        let dir = TempDir::with_prefix_in("scratch-", self.work_dir.root())?;
        std::os::unix::fs::chown(dir.path(), self.user, self.user)?;
        Ok(dir)
    }

    /// Runs the test `function` in a sandboxed process, which can write only in a scratch folder.
    ///
    /// # Errors
    /// Fails if the process could not be started, which is not the submission's fault.
    fn run_sandboxed(
        &self,
        function: &str,
        timeout: Duration,
        simulation: Option<SimulatedRun>,
        leak_policy: LeakPolicy,
    ) -> Result<TestOutput> {
        let existing_threads = match self.shared_limits {
            Some(limits) => limits.existing_threads,
            None => harness::user_thread_count(self.uid_that_runs_tests()),
        };
        let scratch_dir = self
            .create_scratch_dir()
            .context("cannot create a scratch folder for the test")?;
        let scratch = scratch_dir.path();
        let workspace = self.work_dir.workspace_dir();
        let mut command = sandbox::sandboxed_command(&SandboxPolicy {
            kind: ProcessKind::Test,
            // The harness limits the memory that a test really uses.
            max_data_bytes: None,
            max_processes: existing_threads + self.options.processes,
            readable: vec![self.binary.into(), workspace.clone()],
            writable: vec![scratch.into()],
            tcp: TcpAccess::None,
            user: self.user,
            command_line: vec![self.binary.into()],
        });
        command.env_clear().current_dir(scratch);
        command.env("HOME", scratch).env("TMPDIR", scratch);
        let run = TestRun {
            launch: command.into(),
            test: function,
            limit: timeout,
            trust: TrustLevel::Foreign,
            workspace: Some(&workspace),
            simulation,
            left_threads: leak_policy,
            grading: Some(GradingOptions {
                requires_failover: self.options.require_failover,
                is_minimal: self.options.is_minimal(),
                memory_limit_mib: self.options.memory,
                memory_budget_mib: self.shared_limits.map(|limits| limits.memory_mib),
                time_limit: time_budget::time_limit_within(timeout),
            }),
        };
        let mut buffer = OutputBuffer::default();
        let test = harness::run_test(run, &mut |bytes| buffer.push(bytes));
        let output = buffer.text();
        let earlier_output = match test.result {
            Err(TestFailure::Failed { offset, .. }) => buffer.text_before(offset),
            _ => output.clone(),
        };
        match test.result {
            Err(failure @ TestFailure::NotStarted(_)) => match output.lines().next() {
                Some(line) => bail!("{failure}. It printed {line:?}"),
                None => Err(failure.into()),
            },
            _ => Ok(TestOutput {
                test,
                output,
                earlier_output,
            }),
        }
    }
}

/// Returns whether servers must take snapshots in this part of the lab.
pub fn part_uses_snapshots(part: LabPart) -> bool {
    matches!(part, LabPart::Lab2D | LabPart::Lab3 | LabPart::Lab3B)
}

/// Converts the harness's result for a passed test to a [`PassedRun`]. If the test sent
/// suspiciously few RPCs, the first note in the result asks an instructor to review the code.
pub fn passed_run_with_notes(lab: Lab, pass: TestPass) -> PassedRun {
    let mut notes = Vec::new();
    if pass.line.is_some_and(|stats| has_too_few_rpcs(lab, &stats)) {
        let message = format!("fewer RPCs than operations: {REVIEW_MARKER}");
        notes.push(Reason::needing_review(&message));
    }
    for warning in &pass.remarks {
        notes.push(Reason::from_test_message(warning));
    }
    PassedRun {
        stats: pass.line,
        notes,
    }
}

/// Returns whether a test sent fewer RPCs than any real implementation needs for its operations.
fn has_too_few_rpcs(lab: Lab, stats: &PassedLine) -> bool {
    let min_rpcs = match lab {
        // A leader may batch all commands, but must still reach enough followers for a majority.
        Lab::Two => stats.operations.min(stats.servers / 2),
        // A client sends at least one request for each operation.
        Lab::Three => stats.operations,
    };
    stats.rpcs < min_rpcs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn too_few_rpcs_request_a_review_but_lab_2_may_batch() {
        let needs_review = |lab, rpcs| {
            let stats = PassedLine {
                seconds: 0.6,
                servers: 5,
                rpcs,
                rpc_width: 5,
                operations: 50,
            };
            let pass = TestPass {
                line: Some(stats),
                remarks: vec!["odd".to_string()],
                figures: None,
            };
            passed_run_with_notes(lab, pass).notes[0].look
        };
        assert!(needs_review(Lab::Two, 1));
        assert!(!needs_review(Lab::Two, 2));
        assert!(!needs_review(Lab::Two, 49));
        assert!(needs_review(Lab::Three, 1));
        assert!(needs_review(Lab::Three, 49));
        assert!(!needs_review(Lab::Three, 50));
    }
}
