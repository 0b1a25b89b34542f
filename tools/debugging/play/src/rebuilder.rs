//! Builds the test binary that contains the student's code, and rebuilds it after an edit.

use anyhow::{Context, Result, bail, ensure};
use lab::{CargoMessages, SourceVersions};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};

/// Specifies which binary to build.
pub enum BuildTarget {
    /// An integration test, as in `cargo test --package PACKAGE --test NAME`.
    CargoTest { package: String, name: &'static str },
    /// The binary that `make hunt` uses for this lab package, which is `raft` or `kvraft`.
    Hunt { package: &'static str },
}

/// Keeps a test binary up to date with the student's source files.
pub struct Rebuilder {
    workspace_root: PathBuf,
    target: BuildTarget,
    /// The last successful build. This lock is held for the duration of a build.
    last_build: Mutex<Option<CompletedBuild>>,
}

struct CompletedBuild {
    executable: PathBuf,
    /// The source files as they were when the build began.
    sources: SourceVersions,
}

impl Rebuilder {
    /// Locates the workspace. The binary is not built until it is needed.
    pub fn new(target: BuildTarget) -> Result<Rebuilder> {
        Ok(Rebuilder {
            workspace_root: lab::workspace_root()?,
            target,
            last_build: Mutex::default(),
        })
    }

    /// Returns the name of the cargo package to show in the command that replays a run.
    pub fn package(&self) -> &str {
        match &self.target {
            BuildTarget::CargoTest { package, .. } => package,
            BuildTarget::Hunt { package } => package,
        }
    }

    /// Returns whether the binary was built from the current sources. Returns false while a build
    /// is in progress.
    pub fn is_up_to_date(&self) -> bool {
        let Ok(last_build) = self.last_build.try_lock() else {
            return false;
        };
        last_build
            .as_ref()
            .is_some_and(|build| build.sources == SourceVersions::read(&self.workspace_root))
    }

    /// Returns a text that changes whenever a source file is saved, even if it does not compile.
    pub fn source_stamp(&self) -> String {
        let mut hasher = DefaultHasher::new();
        format!("{:?}", SourceVersions::read(&self.workspace_root)).hash(&mut hasher);
        hasher.finish().to_string()
    }

    /// Builds the binary if it is out of date, and returns its path. If the build fails, the
    /// compiler's errors are either in the error, or in `compiler_output` if that is not piped.
    pub fn build(&self, compiler_output: Stdio) -> Result<PathBuf> {
        let mut last_build = self.lock_last_build();
        let sources = SourceVersions::read(&self.workspace_root);
        if let Some(build) = &*last_build
            && build.sources == sources
        {
            return Ok(build.executable.clone());
        }
        let executable = match &self.target {
            BuildTarget::CargoTest { package, name } => self.build_cargo_test(package, name)?,
            BuildTarget::Hunt { package } => self.build_hunt_binary(package, compiler_output)?,
        };
        *last_build = Some(CompletedBuild {
            executable: executable.clone(),
            sources,
        });
        Ok(executable)
    }

    fn lock_last_build(&self) -> MutexGuard<'_, Option<CompletedBuild>> {
        self.last_build.lock().unwrap_or_else(|poisoned| {
            // Otherwise `is_up_to_date` would return false forever.
            self.last_build.clear_poison();
            poisoned.into_inner()
        })
    }

    fn build_hunt_binary(&self, package: &str, compiler_output: Stdio) -> Result<PathBuf> {
        let script = self.workspace_root.join("tools/hunt/build");
        let mut child = Command::new("bash")
            .arg(&script)
            .arg(package)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(compiler_output)
            .spawn()
            .with_context(|| format!("cannot start {}", script.display()))?;
        let mut messages = String::new();
        if let Some(stderr) = child.stderr.take() {
            for line in BufReader::new(stderr).lines() {
                let line = line?;
                // The terminal shows the build too, in case cargo has to wait for another cargo.
                eprintln!("{line}");
                messages += &format!("{line}\n");
            }
        }
        let output = child.wait_with_output()?;
        ensure!(output.status.success(), "{}", messages.trim_end());
        Ok(String::from_utf8_lossy(&output.stdout).trim().into())
    }

    fn build_cargo_test(&self, package: &str, name: &str) -> Result<PathBuf> {
        // `make play QUICK=1` sets this variable.
        let config = std::env::var(harness::QUICK_CONFIG_ENV_VAR).ok();
        let output = lab::quiet_cargo(&self.workspace_root)
            .args(["test", "--no-run", "--package", package, "--test", name])
            .args(["--message-format=json-render-diagnostics", "--color=never"])
            .args(config.map(|path| format!("--config={path}")))
            .current_dir(&self.workspace_root)
            .stdin(Stdio::null())
            .output()
            .context("cannot start cargo")?;
        let messages = CargoMessages::parse(&String::from_utf8_lossy(&output.stdout));
        match messages.executable_path(name) {
            Some(executable) if output.status.success() => {
                eprint!("{}", messages.other_output());
                Ok(executable)
            }
            _ => bail!(
                "your code does not compile\n{}",
                messages.other_output().trim_end()
            ),
        }
    }
}
