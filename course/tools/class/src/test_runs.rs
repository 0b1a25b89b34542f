//! The stored test results: the grader's output for every solution that got a score.

use crate::legacy_results;
use crate::stable_hash;
use anyhow::{Context, Result};
use grade::GradingResult;
use handin::{Solution, write_atomically};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The extension of the output of a grader that succeeded.
const LOG_EXTENSION: &str = "log";

/// The extension under which earlier releases stored any output.
const LEGACY_LOG_EXTENSION: &str = "txt";

/// The stored test results for one set of options, tests and seeds.
pub struct TestRuns {
    pub dir: PathBuf,
    /// The contents of the options file.
    pub configuration: String,
    pub first_seed: u64,
    /// Why the results of the last run no longer apply, if they do not.
    pub invalidated_by: Option<String>,
    /// Whether the options include `--work`. Earlier releases let parallel jobs share that folder,
    /// so any of their results may be another student's.
    pub uses_work_dir: bool,
}

impl TestRuns {
    /// Returns the grader's output for `solution`, if a run ended with a score that can be trusted.
    pub fn read_log(&self, solution: &Solution) -> Option<String> {
        let log = read_scored_log(&self.path(solution, LOG_EXTENSION));
        log.or_else(|| {
            let log = self.read_legacy_log(solution)?;
            (!self.uses_work_dir && legacy_results::is_trustworthy(&log)).then_some(log)
        })
    }

    /// Returns whether the only stored score for `solution` is from an earlier release and may be
    /// wrong.
    pub fn has_only_untrusted_log(&self, solution: &Solution) -> bool {
        self.read_legacy_log(solution).is_some() && self.read_log(solution).is_none()
    }

    /// Stores the grader's output for `solution`, unless it has no score.
    pub fn save_log(&self, solution: &Solution, log: &str) -> Result<()> {
        if GradingResult::parse(log).is_none() {
            return Ok(());
        }
        write_atomically(&self.path(solution, LOG_EXTENSION), log)?;
        self.remove(solution, LEGACY_LOG_EXTENSION)
    }

    /// Stores output that an earlier release kept elsewhere.
    pub fn save_legacy_log(&self, solution: &Solution, log: &str) -> Result<()> {
        write_atomically(&self.path(solution, LEGACY_LOG_EXTENSION), log)
    }

    pub fn discard(&self, solution: &Solution) -> Result<()> {
        self.remove(solution, LEGACY_LOG_EXTENSION)?;
        self.remove(solution, LOG_EXTENSION)
    }

    fn read_legacy_log(&self, solution: &Solution) -> Option<String> {
        read_scored_log(&self.path(solution, LEGACY_LOG_EXTENSION))
    }

    fn remove(&self, solution: &Solution, extension: &str) -> Result<()> {
        let path = self.path(solution, extension);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result.with_context(|| format!("cannot remove {}", path.display())),
        }
    }

    fn path(&self, solution: &Solution, extension: &str) -> PathBuf {
        let hash = stable_hash::hash_test_run(&self.configuration, solution);
        self.dir.join(format!("{hash:016x}.{extension}"))
    }
}

/// Reads a log that ends with scores. They are its last line, so a truncated log has none.
fn read_scored_log(path: &Path) -> Option<String> {
    let log = String::from_utf8_lossy(&fs::read(path).ok()?).into_owned();
    GradingResult::parse(&log).map(|_| log)
}
