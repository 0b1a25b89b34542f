//! The stored test results: the grader's output for every solution that got a score.

use crate::grading::legacy_results;
use crate::model::stable_hash;
use anyhow::{Context, Result};
use grade::GradingResult;
use handin::{Solution, write_atomically};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The file extension for a stored grader's output. Only output that ends with scores is stored.
const LOG_EXTENSION: &str = "log";

/// The file extension with which earlier releases stored a grader's output, even if the grader had
/// failed.
const LEGACY_LOG_EXTENSION: &str = "txt";

/// The stored test results for one set of options, tests and seeds.
pub struct StoredTestResults {
    pub dir: PathBuf,
    /// The grader's arguments, the hash of the tests and the first seed, as text. A stored result
    /// is reused only if this text is the same.
    pub configuration: String,
    pub first_seed: u64,
    /// If the results of the previous run cannot be reused, a clause that says what has changed.
    pub invalidation_reason: Option<String>,
    /// Whether the grader's options include `--work`. In earlier releases, parallel jobs shared
    /// that folder, so a result that they stored could belong to another student.
    pub uses_work_dir: bool,
}

impl StoredTestResults {
    /// Returns the stored output of the grader for `solution`. Returns `None` if there is none, or
    /// if its score cannot be trusted.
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

    /// Stores a grader's output from an earlier release, which kept it in the student's feedback
    /// file.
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

/// Reads a stored grader's output. Returns `None` unless its last line holds the scores, so a
/// truncated file is never used.
fn read_scored_log(path: &Path) -> Option<String> {
    let log = String::from_utf8_lossy(&fs::read(path).ok()?).into_owned();
    GradingResult::parse(&log).map(|_| log)
}
