//! Builds a submission in the sandbox.
//!
//! The build has two steps. The first builds the lab's own crates, which contain no student code
//! and can therefore be cached. The second builds the submission and checks it for forbidden code.

mod cache;
mod cargo_home;
mod cargo_messages;
mod rule_checks;
mod sandboxed_cargo;
mod supervise;
mod toolchain;

use crate::options::{Clock, Options};
use crate::reaper;
use crate::results::Reason;
use crate::work_dir::WorkDir;
use crate::workspace;
use anyhow::{Context, Result, bail};
use cache::BuildCache;
use handin::handout;
use rustix::process::getuid;
use sandboxed_cargo::SandboxedCargo;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use supervise::{BuildStatus, run_build};
use toolchain::Toolchain;

/// The name of the test target that holds the graded tests, in both `raft` and `kvraft`.
pub const GRADED_TEST_TARGET: &str = "test_test";

/// The lab's own packages, which are built with their dependencies before the submission is. None
/// of them depends on student code, so their build can be cached.
const LAB_PACKAGES: [&str; 7] = [
    "harness",
    "labrpc",
    "labgob",
    "linearizability",
    "history",
    "hunt",
    "cost",
];

/// A `RUSTC_WRAPPER` script that avoids compiling a crate if the original workspace's `target`
/// directory already has it. The script copies the compiled files instead. It also keeps paths
/// inside the work directory out of cargo's fingerprints, so that the cached build stays valid.
const REUSE_ARTIFACTS_RUSTC_WRAPPER: &str = include_str!("rustc-reuse-artifacts.sh");

/// The `RUSTC_WRAPPER` script for the submission. It forbids unsafe code and saves macro
/// expansions.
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
    /// The binary that runs hunt trials, if `--hunt` was given.
    pub hunt: Option<PathBuf>,
    /// The binary that measures efficiency, if `--cost` was given.
    pub cost: Option<PathBuf>,
}

/// Builds the lab's own crates and then the submission, in one work directory.
pub struct Builder<'a> {
    options: &'a Options,
    work_dir: &'a WorkDir,
    cargo: SandboxedCargo<'a>,
    cache: Option<BuildCache<'a>>,
}

impl<'a> Builder<'a> {
    /// Finds the toolchain, and copies the workspace into the work directory.
    pub fn new(options: &'a Options, work_dir: &'a WorkDir) -> Result<Builder<'a>> {
        let toolchain = Toolchain::detect()?;
        let cache = options.cache.as_deref().map(BuildCache::open).transpose()?;
        workspace::copy(&options.workspace, &work_dir.workspace_dir())?;
        let vendor_dir = options.workspace.join("vendor").canonicalize().ok();
        // Cargo reaches downloaded sources through its home, and a cached build is valid only while
        // their paths stay the same. So the home lives in the cache, unless sources are vendored.
        let cargo_home = match (&cache, &vendor_dir) {
            (Some(cache), None) => std::path::absolute(cache.cargo_home())?,
            _ => work_dir.home_dir().join("cargo"),
        };
        Ok(Builder {
            options,
            work_dir,
            cargo: SandboxedCargo {
                work_dir,
                toolchain,
                cargo_home,
                vendor_dir,
            },
            cache,
        })
    }

    /// Builds the lab's own crates. If the cache is up to date, the build is restored from it.
    /// Otherwise, the new build is stored in the cache.
    pub fn build_lab_crates(&self, timeout: Duration) -> Result<()> {
        let workspace_dir = self.work_dir.workspace_dir();
        let target_dir = self.work_dir.target_dir();
        if cfg!(target_os = "linux") {
            self.cargo.compile_rename_shim()?;
        }
        // Compute the key first, because cargo prunes unused entries from Cargo.lock.
        let cache_key = self.cache_key()?;
        if let Some(vendor_dir) = &self.cargo.vendor_dir {
            workspace::use_vendored_sources(&workspace_dir, vendor_dir)?;
        }
        let is_cache_hit = match &self.cache {
            Some(cache) => cache.restore(&cache_key, &target_dir),
            None => false,
        };
        workspace::write_empty_student_files(&workspace_dir)?;

        let reusable_build = if is_cache_hit {
            None
        } else {
            self.build_in_original_workspace()
        };
        let mut status = self.run_lab_build(reusable_build.as_deref(), timeout)?;
        if reusable_build.is_some() && matches!(status, BuildStatus::Failed { .. }) {
            // The copied artifacts may be the cause, so try again from scratch.
            fs::remove_dir_all(&target_dir).context("cannot remove a failed build")?;
            status = self.run_lab_build(None, timeout)?;
        }
        match status {
            BuildStatus::Success { .. } => {}
            BuildStatus::Failed { stderr, .. } if getuid().is_root() => bail!(
                "the lab's own crates failed to build.\n\
                 When the grader runs as root, the compiler can read only files that are owned by \
                 root or\nworld-readable. Check the permissions if the errors mention them:\n\
                 {stderr}"
            ),
            BuildStatus::Failed { stderr, .. } => {
                bail!("the lab's own crates failed to build:\n{stderr}")
            }
            BuildStatus::TimedOut { .. } | BuildStatus::CpuLimitExceeded => bail!(
                "the lab's own crates did not build within {} s. Fill the cache with `grade \
                 prepare`, or use a longer --deadline.",
                timeout.as_secs()
            ),
        }

        if !is_cache_hit && let Some(cache) = &self.cache {
            // If this fails, the next job merely has to build the crates again.
            let _ = cache.store(&cache_key, &target_dir);
        }
        Ok(())
    }

    /// Runs cargo on the lab's own crates, copying artifacts from `reusable_build` where possible.
    ///
    /// This uses the same sandbox as the submission's build. If the sandbox blocks something that
    /// the compiler needs, the grader therefore fails here instead of blaming the student later.
    fn run_lab_build(
        &self,
        reusable_build: Option<&Path>,
        timeout: Duration,
    ) -> Result<BuildStatus> {
        let mut command = self.cargo.command(reusable_build)?;
        add_lab_build_args(&mut command);
        let wrapper =
            self.write_script("rustc-reuse-artifacts.sh", REUSE_ARTIFACTS_RUSTC_WRAPPER)?;
        command.env("RUSTC_WRAPPER", wrapper);
        if let Some(build_dir) = reusable_build {
            command.env("GRADE_REUSABLE_BUILD", build_dir);
        }
        run_build(command, timeout, None)
    }

    /// Builds the lab's own crates in the original workspace and returns that build's directory.
    ///
    /// This is usually quick, because most of these crates were built together with the grader.
    /// Reusing them is safe, because cargo's file names include a hash of the version, features,
    /// profile, flags and compiler. An artifact that was built differently has a different name.
    ///
    /// Returns `None` if the workspace was never built, differs from the handout or fails to build.
    fn build_in_original_workspace(&self) -> Option<PathBuf> {
        let workspace = &self.options.workspace;
        if !workspace.join("target").exists() {
            return None;
        }
        let modified_files = handout::modified_files(workspace).ok()?;
        if !modified_files.is_empty() {
            return None;
        }
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        add_lab_build_args(&mut cargo);
        let output = cargo
            .args(["--message-format", "json"])
            .current_dir(workspace)
            .stdin(Stdio::null())
            .stderr(Stdio::null())
            .output()
            .ok()?;
        if !output.status.success() {
            return None;
        }
        cargo_messages::find_build_dir(&String::from_utf8_lossy(&output.stdout))
    }

    /// Returns a text that identifies the inputs to the build of the lab's own crates.
    ///
    /// Cargo alone cannot tell whether a cached build is current. It compares only modification
    /// times, so it would miss a changed file that is older than the build.
    fn cache_key(&self) -> Result<String> {
        let workspace_dir = self.work_dir.workspace_dir();
        let sources_hash = workspace::fingerprint(&workspace_dir)
            .with_context(|| format!("cannot read {}", workspace_dir.display()))?;
        // With vendored sources, cargo's home is different for each job and does not matter.
        let cargo_home = match self.cargo.vendor_dir {
            Some(_) => Path::new(""),
            None => &self.cargo.cargo_home,
        };
        Ok(format!(
            "{}\n{}\n{sources_hash:016x}",
            self.cargo.toolchain.version,
            cargo_home.display()
        ))
    }

    /// Builds the submission, which must already be in the workspace copy, and checks it for
    /// forbidden code. The inner error explains a failure that is the submission's fault.
    ///
    /// `--build-limit` limits CPU time, which does not depend on the machine's load. On systems
    /// that do not report CPU time, it limits elapsed time instead.
    ///
    /// # Errors
    /// The outer error means that the grader failed, or that the machine was too busy to finish the
    /// build within `time_left`.
    pub fn build_submission(
        &self,
        time_left: Duration,
    ) -> Result<Result<SubmissionBinaries, Reason>> {
        let lab = self.options.part.lab();
        let package = lab.package();
        // Each of these packages has one binary, which has the same name.
        let wants_hunt = self.options.hunt_duration().is_some();
        let hunt_package = wants_hunt.then(|| format!("hunt-{package}"));
        let cost_package = self.options.cost.then(|| format!("cost-{package}"));

        let mut command = self.cargo.command(None)?;
        command.args(["build", "--offline", "-p", package]).args([
            "--test",
            GRADED_TEST_TARGET,
            "--message-format",
            "json",
        ]);
        for name in hunt_package.iter().chain(&cost_package) {
            command.args(["-p", name, "--bin", name]);
        }
        if let Some(name) = &hunt_package {
            // The hunt's binary requires this feature.
            command.args(["--features", &format!("{name}/races")]);
        }
        self.use_submission_wrapper(&mut command)?;

        let messages = match self.run_submission_build(command, time_left)? {
            Ok(messages) => messages,
            Err(reason) => return Ok(Err(reason)),
        };
        if let Some(violation) =
            rule_checks::find_forbidden_compile_time_read(&self.work_dir.target_dir())?
        {
            return Ok(Err(violation));
        }
        let toolchain = &self.cargo.toolchain;
        if let Some(violation) =
            rule_checks::find_violation_in_expansions(lab, &self.macro_expansions_dir(), toolchain)
        {
            return Ok(Err(violation));
        }

        let find_binary = |target: &str| {
            cargo_messages::find_executable(&messages, target)
                .with_context(|| format!("cargo did not report a binary for {target}"))
        };
        Ok(Ok(SubmissionBinaries {
            tests: find_binary(GRADED_TEST_TARGET)?,
            hunt: hunt_package.as_deref().map(find_binary).transpose()?,
            cost: cost_package.as_deref().map(find_binary).transpose()?,
        }))
    }

    /// Runs the cargo `command` that builds the submission, within `--build-limit`, and returns
    /// cargo's JSON messages.
    ///
    /// The inner error means that the submission did not compile. The outer error means that the
    /// grader failed, or that the machine was too busy to finish within `time_left`.
    fn run_submission_build(
        &self,
        command: Command,
        time_left: Duration,
    ) -> Result<Result<String, Reason>> {
        let build_limit = Duration::from_secs(self.options.build_limit);
        let timeout = if cfg!(target_os = "linux") {
            time_left
        } else {
            build_limit.min(time_left)
        };
        let status = run_build(command, timeout, Some(build_limit))?;
        // The compiler evaluated the student's macros and constants, which may have left processes.
        reaper::kill_descendants();
        let reason = match status {
            BuildStatus::Success { stdout } => return Ok(Ok(stdout)),
            BuildStatus::Failed { stdout, stderr } => {
                cargo_messages::describe_compile_errors(&stdout, &stderr)
            }
            BuildStatus::CpuLimitExceeded => Reason::from(format!(
                "It did not compile within {} s of CPU time.",
                build_limit.as_secs()
            )),
            BuildStatus::TimedOut { cpu_time: None } => Reason::from(format!(
                "It did not compile within {} s.",
                timeout.as_secs()
            )),
            BuildStatus::TimedOut {
                cpu_time: Some(cpu_time),
            } => bail!(
                "the build got only {} s of CPU time in {} s and did not finish. Regrade on a less \
                 busy machine, or use a longer --deadline.",
                cpu_time.as_secs(),
                timeout.as_secs()
            ),
        };
        Ok(Err(reason))
    }

    /// Makes `command` run rustc through [`SUBMISSION_RUSTC_WRAPPER`].
    ///
    /// Cargo does not see the flags that the wrapper adds. It therefore considers the lab's own
    /// crates up to date, and the flags affect only the crates that contain student code.
    fn use_submission_wrapper(&self, command: &mut Command) -> Result<()> {
        let wrapper = self.write_script("rustc-submission.sh", SUBMISSION_RUSTC_WRAPPER)?;
        let expansions_dir = self.macro_expansions_dir();
        fs::create_dir_all(&expansions_dir)
            .with_context(|| format!("cannot create {}", expansions_dir.display()))?;
        command
            .env("RUSTC_WRAPPER", wrapper)
            .env("GRADE_EXPANSIONS_DIR", expansions_dir);
        // For real time, the code is built without extra flags, just as students build it.
        if self.options.time == Clock::Simulated {
            command
                .env("GRADE_SUBMISSION_FLAGS", SIMULATED_SUBMISSION_RUSTC_FLAGS)
                .env("GRADE_TEST_FLAGS", SIMULATED_TEST_RUSTC_FLAGS);
        }
        Ok(())
    }

    /// Returns the directory where the rustc wrapper saves each student crate's macro expansion.
    fn macro_expansions_dir(&self) -> PathBuf {
        self.work_dir.root().join("expanded")
    }

    /// Writes an executable script into the work directory and returns its path.
    fn write_script(&self, file_name: &str, text: &str) -> Result<PathBuf> {
        let path = self.work_dir.root().join(file_name);
        handin::write_atomically(&path, text)?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))
            .with_context(|| format!("cannot make {} executable", path.display()))?;
        Ok(path)
    }
}

/// Adds the arguments that make `cargo` build [`LAB_PACKAGES`].
fn add_lab_build_args(cargo: &mut Command) {
    cargo.args(["build", "--offline", "--lib"]);
    for package in LAB_PACKAGES {
        cargo.args(["-p", package]);
    }
}
