//! Builds a submission in the sandbox.
//!
//! The build has two steps. The first builds the lab's own crates, which contain no student code
//! and can therefore be cached. The second builds the submission and checks it for forbidden code.

mod cache;
mod cargo_home;
mod compiler_errors;
mod failure;
mod rule_checks;
mod sandboxed_cargo;
mod shared_folders;
mod submission;
mod supervise;
mod toolchain;

pub use submission::SubmissionBinaries;

use crate::console::{print_line, print_text};
use crate::options::Options;
use crate::sanitize::quote_output;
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
use std::process::Command;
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

/// A `RUSTC_WRAPPER` script that saves time by copying a crate's compiled files from the original
/// workspace's build directory, if they are there.
///
/// The script also keeps the work directory's path out of cargo's fingerprints, so that the cached
/// build stays valid in another work directory.
const REUSE_ARTIFACTS_RUSTC_WRAPPER: &str = include_str!("rustc-reuse-artifacts.sh");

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
        let mut cache = options.cache.as_deref().map(BuildCache::open).transpose()?;
        workspace::copy(&options.workspace, &work_dir.workspace_dir())?;
        let vendor_dir = options.workspace.join("vendor").canonicalize().ok();
        if vendor_dir.is_none()
            && let Some(home) = cache.as_ref().map(BuildCache::cargo_home)
            && let Some(note) = shared_folders::describe_unreadable_cache(&home, &toolchain)?
        {
            print_line(&note);
            cache = None;
        }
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
        if cfg!(all(target_os = "linux", not(as_macos))) {
            self.cargo.compile_rename_shim()?;
        }
        // Compute the key first, because cargo prunes unused entries from Cargo.lock.
        let cache_key = self.cache_key()?;
        if let Some(vendor_dir) = &self.cargo.vendor_dir {
            workspace::use_vendored_sources(&workspace_dir, vendor_dir)?;
        }
        let is_cache_hit = match &self.cache {
            Some(cache) => cache.restore(&cache_key, &target_dir)?,
            None => false,
        };
        workspace::write_empty_student_files(&workspace_dir)?;

        let reusable_build = if is_cache_hit {
            None
        } else {
            self.build_in_original_workspace(timeout)
        };
        let mut status = self.run_lab_build(reusable_build.as_deref(), timeout)?;
        if reusable_build.is_some() && matches!(status, BuildStatus::Failed { .. }) {
            // The copied artifacts may be the cause, so try again from scratch.
            fs::remove_dir_all(&target_dir).context("cannot remove a failed build")?;
            status = self.run_lab_build(None, timeout)?;
        }
        match status {
            BuildStatus::Success { .. } => {}
            BuildStatus::Failed { stderr, .. } => {
                print_text(&quote_output(&stderr));
                shared_folders::ensure_readable(&self.cargo)?;
                if getuid().is_root() && stderr.contains("Permission denied") {
                    print_line(
                        "When the grader runs as root, the compiler can read only files that are \
                         owned by root or\nworld-readable.",
                    );
                }
                let cause = failure::describe_machine_failure(&stderr);
                bail!("the lab's own crates failed to build, because {cause} (see above).")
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

    /// Runs cargo on the lab's own crates. If `reusable_build` names an existing build directory,
    /// compiled crates are copied from it where possible.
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
            command.env("GRADE_CURRENT_ARTIFACTS", self.current_artifacts_file());
        }
        run_build(command, timeout, None, self.options.is_started_by_hand())
    }

    /// Builds the lab's own crates in the original workspace and returns that build's directory.
    ///
    /// This is usually quick, because most of these crates were built together with the grader.
    /// Reusing them is safe, because cargo's paths include a hash of the version, features,
    /// profile, flags and compiler. An artifact that was built differently has a different path.
    /// The directory can also hold artifacts of older sources, so this saves cargo's list of the
    /// current ones.
    ///
    /// Returns `None` if the workspace was never built, differs from the handout or fails to build.
    fn build_in_original_workspace(&self, timeout: Duration) -> Option<PathBuf> {
        let workspace = &self.options.workspace;
        let build_dir = query_build_dir(workspace).filter(|dir| dir.exists())?;
        let modified_files = handout::modified_files(workspace).ok()?;
        if !modified_files.is_empty() {
            return None;
        }
        let mut cargo = unsandboxed_cargo(workspace);
        add_lab_build_args(&mut cargo);
        cargo.args(["--message-format", "json"]);
        let status = run_build(cargo, timeout, None, self.options.is_started_by_hand());
        let Ok(BuildStatus::Success { stdout }) = status else {
            return None;
        };
        fs::write(self.current_artifacts_file(), stdout).ok()?;
        Some(build_dir)
    }

    fn current_artifacts_file(&self) -> PathBuf {
        self.work_dir.root().join("current-artifacts.json")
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

    /// Writes an executable script into the work directory and returns its path.
    fn write_script(&self, file_name: &str, text: &str) -> Result<PathBuf> {
        let path = self.work_dir.root().join(file_name);
        handin::write_atomically(&path, text)?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))
            .with_context(|| format!("cannot make {} executable", path.display()))?;
        Ok(path)
    }
}

/// Returns a command that runs cargo in `workspace`, with the user's own settings.
fn unsandboxed_cargo(workspace: &Path) -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.current_dir(workspace);
    cargo
}

/// Asks cargo where it keeps the compiled crates of `workspace`.
fn query_build_dir(workspace: &Path) -> Option<PathBuf> {
    let output = unsandboxed_cargo(workspace)
        .args(["metadata", "--format-version=1", "--no-deps", "--offline"])
        .output()
        .ok()?;
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
    // Cargo has a separate build directory only since 1.91.
    let build_dir = metadata["build_directory"].as_str();
    let target_dir = metadata["target_directory"].as_str();
    build_dir.or(target_dir).map(PathBuf::from)
}

/// Adds the arguments that make `cargo` build [`LAB_PACKAGES`].
fn add_lab_build_args(cargo: &mut Command) {
    cargo.args(["build", "--offline", "--lib"]);
    for package in LAB_PACKAGES {
        cargo.args(["-p", package]);
    }
}
