//! Builds the test binaries of the labs with cargo.

use anyhow::{Context, Result};
use harness::TestBinary;
use lab::Lab;
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The name of the cargo target that contains a lab's tests.
const TEST_TARGET: &str = "test_test";

/// Builds test binaries in a workspace.
pub struct Builder {
    workspace: PathBuf,
    /// Whether to enable the `races` feature, which selects the instrumented build.
    has_races: bool,
    /// Held while cargo is running.
    build_lock: Mutex<()>,
}

impl Builder {
    pub fn new(workspace: &Path) -> Builder {
        Builder {
            workspace: workspace.to_path_buf(),
            has_races: false,
            build_lock: Mutex::new(()),
        }
    }

    /// Selects the build of `make sim-races`. The Makefile sets the compiler wrapper for it.
    pub fn with_races(self) -> Builder {
        Builder {
            has_races: true,
            ..self
        }
    }

    /// Builds the tests of `labs`, and returns their binaries in the same order. Returns `None` if
    /// the build fails, in which case cargo has printed the errors.
    pub fn build(&self, labs: &[Lab]) -> Result<Option<Vec<TestBinary>>> {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        cargo
            .args(["test", "--quiet", "--no-run", "--test", TEST_TARGET])
            .arg("--message-format=json-render-diagnostics")
            .current_dir(&self.workspace)
            .stderr(Stdio::inherit());
        for lab in labs {
            cargo.args(["--package", lab.package()]);
        }
        if self.has_races {
            cargo.args(["--features", "races"]);
        }

        let _building = self.build_lock.lock();
        let output = cargo.output().context("cannot start cargo")?;
        if !output.status.success() {
            return Ok(None);
        }
        let mut binaries = Vec::new();
        for lab in labs {
            let binary = find_binary(&output.stdout, lab.package())
                .with_context(|| format!("cargo built no tests for {}", lab.package()))?;
            binaries.push(binary);
        }
        Ok(Some(binaries))
    }

    /// Waits for the current build, if any. No other build starts until the guard is dropped.
    pub fn pause(&self) -> MutexGuard<'_, ()> {
        self.build_lock.lock()
    }
}

/// Finds the test binary of `package` in cargo's JSON messages.
fn find_binary(cargo_stdout: &[u8], package: &str) -> Option<TestBinary> {
    cargo_stdout
        .split(|byte| *byte == b'\n')
        .filter_map(|line| serde_json::from_slice::<Value>(line).ok())
        .filter(|message| message["target"]["name"] == TEST_TARGET)
        .find_map(|message| {
            let executable = message["executable"].as_str()?;
            let package_dir = Path::new(message["manifest_path"].as_str()?).parent()?;
            package_dir.ends_with(package).then(|| TestBinary {
                executable: executable.into(),
                package: package.to_string(),
                package_dir: package_dir.to_path_buf(),
                target: TEST_TARGET.to_string(),
            })
        })
}
