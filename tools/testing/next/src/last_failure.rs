//! Remembers the test that failed last, so that a slow run in real time can start with it.

use anyhow::Result;
use std::fs;
use std::path::PathBuf;

/// A file that holds the name of a test. It only saves time, so errors are ignored.
pub struct LastFailure {
    path: PathBuf,
}

impl LastFailure {
    /// Uses a file next to this program, where `cargo clean` removes it.
    pub fn new() -> Result<LastFailure> {
        let path = std::env::current_exe()?.with_file_name("next-last-failure");
        Ok(LastFailure { path })
    }

    pub fn read(&self) -> Option<String> {
        fs::read_to_string(&self.path).ok()
    }

    pub fn write(&self, test: &str) {
        let _ = fs::write(&self.path, test);
    }

    pub fn clear(&self) {
        let _ = fs::remove_file(&self.path);
    }
}
