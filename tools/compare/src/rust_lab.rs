//! Builds the Rust tests.

use crate::runner::TestCommand;
use crate::suite::Suite;
use anyhow::{Context, Result, ensure};
use lab::CargoMessages;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A cargo profile.
#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Profile {
    Dev,
    Release,
}

impl Profile {
    pub fn name(self) -> &'static str {
        match self {
            Profile::Dev => "dev",
            Profile::Release => "release",
        }
    }
}

/// The compiled tests of one Rust package, or the compiled benchmarks.
pub struct RustTests {
    binary: PathBuf,
    root: PathBuf,
    is_benchmark: bool,
}

impl RustTests {
    /// Builds the workspace at `root`. `target_dir` overrides cargo's configured build folders.
    pub fn build(
        root: &Path,
        target_dir: Option<&Path>,
        suite: &Suite,
        profile: Profile,
    ) -> Result<RustTests> {
        let is_benchmark = suite.workload.is_some();
        let target = if is_benchmark { "ours" } else { "test_test" };
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        if is_benchmark {
            cargo.args(["build", "--package", "bench", "--bin", target]);
        } else {
            cargo.args([
                "test",
                "--no-run",
                "--package",
                suite.package,
                "--test",
                target,
            ]);
        }
        if let Profile::Release = profile {
            cargo.arg("--release");
        }
        if let Some(folder) = target_dir {
            cargo.env("CARGO_TARGET_DIR", folder);
            cargo.env("CARGO_BUILD_BUILD_DIR", folder);
        }
        let output = cargo
            .arg("--message-format=json-render-diagnostics")
            .current_dir(root)
            .stderr(Stdio::inherit())
            .output()
            .context("cannot run cargo")?;
        ensure!(
            output.status.success(),
            "the Rust tests do not compile (see above)"
        );
        let binary = CargoMessages::parse(&String::from_utf8_lossy(&output.stdout))
            .executable_path(target)
            .context("cargo did not say where it put the tests")?;
        Ok(RustTests {
            binary,
            root: root.to_path_buf(),
            is_benchmark,
        })
    }

    pub fn command(&self, tests: &[&str]) -> TestCommand<'_> {
        let mut arguments: Vec<String> = tests.iter().map(ToString::to_string).collect();
        if !self.is_benchmark {
            arguments.push("--exact".to_string());
        }
        TestCommand {
            program: &self.binary,
            arguments,
            folder: &self.root,
        }
    }
}
