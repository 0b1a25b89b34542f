//! Remembers how the last `make next` ended, so that the next one can get to its result sooner.

use anyhow::Result;
use std::fs;
use std::path::PathBuf;

/// What the file holds after a successful run that included Lab 3.
const LAB3_PASSED: &str = "(Lab 3 passed)";

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LastRun {
    /// Nothing useful is known.
    Unknown,
    /// The test `test` failed, in a selection of tests that starts with `first_test`.
    Failed { test: String, first_test: String },
    /// All tests passed, including some of Lab 3.
    PassedLab3,
}

/// The file that holds a [`LastRun`]. It only saves time, so errors are ignored.
pub struct LastRunFile {
    path: PathBuf,
}

impl LastRunFile {
    /// Uses a file next to this program, where `cargo clean` removes it.
    pub fn new() -> Result<LastRunFile> {
        let path = std::env::current_exe()?.with_file_name("next-last-failure");
        Ok(LastRunFile { path })
    }

    pub fn read(&self) -> LastRun {
        let text = fs::read_to_string(&self.path).unwrap_or_default();
        let mut lines = text.lines();
        match lines.next() {
            None => LastRun::Unknown,
            Some(LAB3_PASSED) => LastRun::PassedLab3,
            Some(test) => LastRun::Failed {
                test: test.to_string(),
                first_test: lines.next().unwrap_or_default().to_string(),
            },
        }
    }

    pub fn write(&self, run: &LastRun) {
        let text = match run {
            LastRun::Unknown => String::new(),
            LastRun::Failed { test, first_test } => format!("{test}\n{first_test}"),
            LastRun::PassedLab3 => LAB3_PASSED.to_string(),
        };
        let _ = fs::write(&self.path, text);
    }
}
