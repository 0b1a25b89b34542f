//! Builds the submission, and decides whether a failed build is the submission's fault.
//!
//! A failure counts against the submission only if three conditions hold. The compiler's output
//! blames the submitted code (see the `failure` module), the starter code builds successfully in
//! its place, and the submission fails again when it is rebuilt.

use super::failure::BuildFailure;
use super::supervise::{BuildStatus, run_build};
use super::{Builder, GRADED_TEST_TARGET, rule_checks};
use crate::console::{print_line, print_text};
use crate::hidden_tests::{HiddenFeedback, HiddenTests};
use crate::options::Clock;
use crate::results::Reason;
use crate::sanitize::quote_output;
use crate::starter;
use anyhow::{Context, Result, anyhow, bail};
use handin::Solution;
use sandbox::reaper;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// The `RUSTC_WRAPPER` script for the submission. It forbids unsafe code, and saves the evidence
/// for [`rule_checks`].
const SUBMISSION_RUSTC_WRAPPER: &str = include_str!("rustc-submission.sh");

/// The rustc flags for the test binary with `--time simulated`. They turn optimization off, because
/// the tests do so little work themselves that optimizing them costs more time than it saves.
const SIMULATED_TEST_RUSTC_FLAGS: &str = "-Copt-level=0";

/// The rustc flags for the student's crates with `--time simulated`.
///
/// With one codegen unit, level 2 compiles almost as fast as a lower level. At a lower level, a
/// solution that encodes its whole log whenever it persists takes six times as long to simulate.
const SIMULATED_SUBMISSION_RUSTC_FLAGS: &str = "-Copt-level=2 -Ccodegen-units=1 -Clto=off";

/// The paths of the binaries that were built from a submission.
pub struct SubmissionBinaries {
    /// The binary with the graded tests.
    pub tests: PathBuf,
    /// The binary with the hidden tests, once [`Builder::build_hidden_tests`] has built it.
    pub hidden_tests: Option<PathBuf>,
    /// The binary that runs hunt trials, if `--hunt` was given.
    pub hunt: Option<PathBuf>,
    /// The binary that measures efficiency, if `--cost` was given.
    pub cost: Option<PathBuf>,
    /// The forbidden code that the build revealed, unless the full handout's rules apply.
    pub excused_violation: Option<Reason>,
}

/// The outcome of building a solution once.
enum BuildOutcome {
    Built(SubmissionBinaries),
    /// It compiled, but contains forbidden code.
    ForbiddenCode(Reason),
    Failed(BuildFailure),
}

impl Builder<'_> {
    /// Builds `solution` and checks it for forbidden code. The inner error explains a failure that
    /// is the submission's fault.
    ///
    /// # Errors
    /// The outer error means that the grader or the machine failed, or that the machine was too
    /// busy to finish within `time_left`.
    pub fn build_submission(
        &self,
        solution: &Solution,
        time_left: Duration,
    ) -> Result<Result<SubmissionBinaries, Reason>> {
        let deadline = Instant::now() + time_left;
        match self.attempt_build(solution, deadline)? {
            BuildOutcome::Built(binaries) => Ok(Ok(binaries)),
            BuildOutcome::ForbiddenCode(violation) => Ok(Err(violation)),
            BuildOutcome::Failed(BuildFailure::Source(reason)) => {
                self.ensure_starter_builds(deadline)?;
                self.ensure_failure_repeats(solution, &reason, deadline)?;
                Ok(Err(reason))
            }
            // A second attempt would use up the time limit again.
            BuildOutcome::Failed(BuildFailure::ExceededTimeLimit(reason)) => {
                self.ensure_starter_builds(deadline)?;
                Ok(Err(reason))
            }
            BuildOutcome::Failed(failure) => {
                Err(report_machine_build_failure("the build failed", failure))
            }
        }
    }

    /// Builds the `hidden` tests against the submission from which `binaries` were just built.
    ///
    /// Their source enters the workspace copy only now, when the submission has been compiled, so
    /// it cannot include them. It is removed before any of the submission's code runs.
    ///
    /// # Errors
    /// No failure counts against the submission, because students cannot compile these tests
    /// themselves. After the inner error, the other tests can still run. After the outer one, the
    /// source may not have been removed.
    pub fn build_hidden_tests(
        &self,
        hidden: &HiddenTests,
        binaries: &mut SubmissionBinaries,
        time_left: Duration,
    ) -> Result<Result<()>> {
        // The new binary will get the same path as the one with the lab's tests.
        let hidden_binary = binaries.tests.clone();
        binaries.tests.set_extension("lab");
        fs::rename(&hidden_binary, &binaries.tests).context("cannot rename the test binary")?;

        let part = self.options.part;
        let workspace = self.work_dir.workspace_dir();
        let sources_dir = hidden.install(part, GRADED_TEST_TARGET, &workspace)?;
        let deadline = Instant::now() + time_left;
        let build = || self.run_within_build_limit(self.submission_build_command()?, deadline);
        let mut result = build();
        // The summary is all that there is for some errors, such as a missing module.
        let errors_of = |reason: &Reason| format!("{}\n{}", reason.text, reason.output);
        let mut earlier_errors = String::new();
        while let Ok(Err(BuildFailure::Source(reason))) = &result
            && hidden.leave_out_rejected_file(part, &sources_dir, &errors_of(reason))?
        {
            earlier_errors += &quote_output(&errors_of(reason));
            result = build();
        }
        fs::remove_dir_all(sources_dir).context("cannot remove the hidden tests")?;
        let may_quote_source = self.options.hidden_feedback() == HiddenFeedback::Full;
        Ok(result.and_then(|result| match result {
            Ok(_) => {
                binaries.hidden_tests = Some(hidden_binary);
                Ok(())
            }
            Err(BuildFailure::Source(reason) | BuildFailure::ExceededTimeLimit(reason)) => {
                if may_quote_source {
                    print_text(&earlier_errors);
                    print_text(&quote_output(&errors_of(&reason)));
                    bail!("the hidden tests do not compile with it (see above). Fix them.");
                }
                bail!(
                    "the hidden tests do not compile with it. To see why, grade it with \
                     --hidden-feedback full."
                )
            }
            Err(BuildFailure::Machine { cause, .. }) => {
                bail!("the hidden tests failed to build, because {cause}. Fix that, and regrade.")
            }
        }))
    }

    /// Checks that the starter code builds, which shows that the machine and the toolchain work.
    /// Does nothing if the workspace has no starter code.
    fn ensure_starter_builds(&self, deadline: Instant) -> Result<()> {
        let lab = self.options.part.lab();
        let Some(starter) = starter::read_starter(lab, &self.work_dir.workspace_dir())? else {
            return Ok(());
        };
        print_line("the build failed, so building the starter code to rule out the machine");
        let failure = match self.attempt_build(&starter, deadline)? {
            BuildOutcome::Built(_) | BuildOutcome::ForbiddenCode(_) => return Ok(()),
            BuildOutcome::Failed(failure) => failure,
        };
        Err(report_machine_build_failure(
            "even the starter code failed to build",
            failure,
        ))
    }

    /// Rebuilds `solution` to confirm an earlier build failure, which had this `reason`. Returns an
    /// error unless the submission's code makes the build fail again.
    fn ensure_failure_repeats(
        &self,
        solution: &Solution,
        reason: &Reason,
        deadline: Instant,
    ) -> Result<()> {
        match self.attempt_build(solution, deadline)? {
            BuildOutcome::Failed(BuildFailure::Source(_) | BuildFailure::ExceededTimeLimit(_)) => {
                Ok(())
            }
            BuildOutcome::Failed(failure) => {
                Err(report_machine_build_failure("the build failed", failure))
            }
            BuildOutcome::Built(_) | BuildOutcome::ForbiddenCode(_) => {
                print_text(&quote_output(&reason.output));
                bail!("the build failed once (see above), but not when it was repeated. Regrade.")
            }
        }
    }

    /// Writes `solution` into the workspace copy, builds it, and checks it for forbidden code.
    fn attempt_build(&self, solution: &Solution, deadline: Instant) -> Result<BuildOutcome> {
        solution.write_to(&self.work_dir.workspace_dir())?;
        let command = self.submission_build_command()?;
        let messages = match self.run_within_build_limit(command, deadline)? {
            Ok(messages) => messages,
            Err(failure) => return Ok(BuildOutcome::Failed(failure)),
        };
        let evidence_dir = self.evidence_dir();
        let lab = solution.lab;
        let toolchain = &self.cargo.toolchain;
        let finding = match rule_checks::find_forbidden_compile_time_read(lab, &evidence_dir)? {
            Some(violation) => Ok(Some(violation)),
            None => rule_checks::find_violation_in_expansions(lab, &evidence_dir, toolchain),
        };
        let excused_violation = match finding {
            Ok(None) => None,
            Ok(Some(reason)) | Err(BuildFailure::Source(reason))
                if !self.options.is_full_handout() =>
            {
                Some(reason)
            }
            Ok(Some(violation)) => return Ok(BuildOutcome::ForbiddenCode(violation)),
            Err(failure) => return Ok(BuildOutcome::Failed(failure)),
        };

        let messages = lab::CargoMessages::parse(&messages);
        let find_binary = |target: &str| {
            messages
                .executable_path(target)
                .with_context(|| format!("cargo did not report a binary for {target}"))
        };
        let find_optional = |target: Option<String>| target.as_deref().map(find_binary).transpose();
        Ok(BuildOutcome::Built(SubmissionBinaries {
            tests: find_binary(GRADED_TEST_TARGET)?,
            hidden_tests: None,
            hunt: find_optional(self.hunt_package())?,
            cost: find_optional(self.cost_package())?,
            excused_violation,
        }))
    }

    /// Returns the cargo command that builds every binary which the options call for.
    fn submission_build_command(&self) -> Result<Command> {
        let package = self.options.part.lab().package();
        let mut command = self.cargo.command(None)?;
        command.args(["build", "--offline", "-p", package]).args([
            "--test",
            GRADED_TEST_TARGET,
            "--message-format",
            "json",
        ]);
        // Each of these packages has one binary, which has the same name.
        for name in self.hunt_package().iter().chain(&self.cost_package()) {
            command.args(["-p", name, "--bin", name]);
        }
        if let Some(name) = self.hunt_package() {
            // The hunt's binary requires this feature.
            command.args(["--features", &format!("{name}/races")]);
        }
        self.use_submission_wrapper(&mut command)?;
        Ok(command)
    }

    fn hunt_package(&self) -> Option<String> {
        let package = self.options.part.lab().package();
        let wants_hunt = self.options.hunt_duration().is_some();
        wants_hunt.then(|| format!("hunt-{package}"))
    }

    fn cost_package(&self) -> Option<String> {
        let package = self.options.part.lab().package();
        self.options.cost.then(|| format!("cost-{package}"))
    }

    /// Runs the cargo `command` within `--build-limit`, and returns cargo's JSON messages.
    ///
    /// `--build-limit` limits CPU time, which does not depend on the machine's load. Elapsed time
    /// never counts against the submission, even on a system that does not report CPU time.
    ///
    /// # Errors
    /// The outer error means that cargo could not start, or did not finish before `deadline`.
    fn run_within_build_limit(
        &self,
        command: Command,
        deadline: Instant,
    ) -> Result<Result<String, BuildFailure>> {
        let limit_seconds = self.options.build_limit;
        let build_limit = Duration::from_secs(limit_seconds);
        let timeout = deadline.saturating_duration_since(Instant::now());
        let shows_progress = self.options.is_started_by_hand();
        let status = run_build(command, timeout, Some(build_limit), shows_progress)?;
        // The compiler evaluated the student's macros and constants, which may have left processes.
        reaper::kill_descendants();
        let failure = match status {
            BuildStatus::Success { stdout } => return Ok(Ok(stdout)),
            BuildStatus::Failed { stdout, stderr } => {
                BuildFailure::from_cargo_output(&stdout, &stderr)
            }
            BuildStatus::CpuLimitExceeded => BuildFailure::ExceededTimeLimit(
                format!("It did not compile within {limit_seconds} s of CPU time.").into(),
            ),
            BuildStatus::TimedOut { cpu_time: None } => bail!(
                "the build did not finish in {} s. Only on Linux can the grader tell whether the \
                 submission or a busy machine is the cause. Regrade there, or use a longer \
                 --deadline.",
                timeout.as_secs()
            ),
            BuildStatus::TimedOut {
                cpu_time: Some(cpu_time),
            } => bail!(
                "the build got only {} s of CPU time in {} s and did not finish. Regrade on a less \
                 busy machine, or use a longer --deadline.",
                cpu_time.as_secs(),
                timeout.as_secs()
            ),
        };
        Ok(Err(failure))
    }

    /// Makes `command` run rustc through [`SUBMISSION_RUSTC_WRAPPER`].
    ///
    /// Cargo does not see the flags that the wrapper adds. It therefore considers the lab's own
    /// crates up to date, and the flags affect only the crates that contain student code.
    fn use_submission_wrapper(&self, command: &mut Command) -> Result<()> {
        let wrapper = self.write_script("rustc-submission.sh", SUBMISSION_RUSTC_WRAPPER)?;
        let evidence_dir = self.evidence_dir();
        // An earlier attempt's evidence must not pass for that of this one.
        if evidence_dir.exists() {
            fs::remove_dir_all(&evidence_dir)
                .with_context(|| format!("cannot remove {}", evidence_dir.display()))?;
        }
        fs::create_dir_all(&evidence_dir)
            .with_context(|| format!("cannot create {}", evidence_dir.display()))?;
        command
            .env("RUSTC_WRAPPER", wrapper)
            .env("GRADE_EVIDENCE_DIR", evidence_dir);
        // For real time, the code is built without extra flags, just as students build it.
        if self.options.time == Clock::Simulated {
            command
                .env("GRADE_SUBMISSION_FLAGS", SIMULATED_SUBMISSION_RUSTC_FLAGS)
                .env("GRADE_TEST_FLAGS", SIMULATED_TEST_RUSTC_FLAGS);
        }
        Ok(())
    }

    /// Returns the directory where the rustc wrapper saves each student crate's macro expansion
    /// and dep-info file.
    fn evidence_dir(&self) -> PathBuf {
        self.work_dir.root().join("evidence")
    }
}

/// Prints the output of a build whose `failure` is not the submission's fault, and returns a
/// one-line error that starts with `summary`.
fn report_machine_build_failure(summary: &str, failure: BuildFailure) -> anyhow::Error {
    match failure {
        BuildFailure::Machine { cause, output } => {
            print_text(&quote_output(&output));
            anyhow!("{summary}, because {cause}. Fix that, and regrade.")
        }
        BuildFailure::Source(reason) => {
            print_text(&quote_output(&reason.output));
            anyhow!("{summary} (see above). Check the toolchain and the cache, and regrade.")
        }
        BuildFailure::ExceededTimeLimit(_) => {
            anyhow!("{summary} within --build-limit. Raise that limit, and regrade.")
        }
    }
}
