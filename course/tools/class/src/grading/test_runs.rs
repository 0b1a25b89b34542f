//! The stored test results.
//!
//! An outcome belongs to a solution, a test, and the conditions of the run, such as the seeds.
//! Nothing else is part of its key. So other students, the points and the lab's release cannot
//! cause a solution to be tested again.

use crate::grading::legacy_results;
use crate::grading::test_results::{Stage, TestPlan, TestResults, TestRun, TestVersion};
use crate::model::stable_hash;
use anyhow::{Context, Result};
use grade::{GradingResult, ScoringPolicy};
use handin::{Solution, write_atomically};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The extension of the file with a solution's runs.
const RUNS_EXTENSION: &str = "json";

/// The extension with which release 2466f7ce stored a grader's output.
pub const LEGACY_LOG_EXTENSION: &str = "log";

/// The extension with which releases before 2466f7ce stored a grader's output, even if the grader
/// had failed.
pub const DOUBTFUL_LOG_EXTENSION: &str = "txt";

/// Describes the results that a release up to 2466f7ce left in the folder. Those releases stored
/// only the grader's output, under a key that included all options.
#[derive(Clone, Serialize, Deserialize)]
pub struct LegacyResults {
    /// The text that was hashed with a solution to name its file.
    pub key: String,
    pub conditions: String,
    pub stages: Vec<Stage>,
    pub policy: ScoringPolicy,
    /// Whether the grader's options included `--work`. Before 2466f7ce, parallel jobs shared that
    /// folder, so a result that they stored could belong to another student.
    pub used_work_dir: bool,
}

/// The stored test results for one set of conditions.
pub struct StoredTestResults {
    pub dir: PathBuf,
    /// The options that decide how a test is run, including the first seed.
    pub conditions: String,
    pub plan: TestPlan,
    /// The tests that would run now.
    pub version: TestVersion,
    /// Whether runs with any other version of the tests are ignored (`--retest`).
    pub requires_current_version: bool,
    pub legacy: Option<LegacyResults>,
}

impl StoredTestResults {
    /// Returns the results for `solution`, or `None` if it needs another run.
    pub fn read(&self, solution: &Solution) -> Option<TestResults> {
        self.plan.combine(&self.read_runs(solution))
    }

    /// Returns the stages for the next run on `solution`.
    pub fn next_stages(&self, solution: &Solution) -> Vec<Stage> {
        self.plan.next_stages(&self.read_runs(solution))
    }

    /// Stores the grader's `output` for these `stages` if it has scores for a `solution`. Otherwise
    /// returns the results, which then last only for this run.
    pub fn record_run(
        &self,
        solution: Option<&Solution>,
        stages: &[Stage],
        output: String,
    ) -> Result<Option<TestResults>> {
        let mut results = self.plan.read_output(&output);
        if let Some((solution, scores)) = solution.zip(results.scores.as_ref()) {
            // The stored runs show that the solution built, so this failure is not the student's.
            if scores.build.is_some() && !self.read_runs(solution).is_empty() {
                let text = "it built for its stored results, but not for the added tests. To test \
                            it afresh, use --again.";
                return Ok(Some(TestResults::from_failure(text.to_string())));
            }
            self.add_run(solution, stages, output)?;
            return Ok(None);
        }
        if stages.iter().any(|stage| stage.is_hidden) {
            results = self.plan.withhold_hidden_output(results);
        }
        Ok(Some(results))
    }

    /// Stores the `output` of a run of these `stages`, which must end with scores.
    pub fn add_run(&self, solution: &Solution, stages: &[Stage], output: String) -> Result<()> {
        let mut runs = self.read_runs(solution);
        runs.push(TestRun {
            version: Some(self.version.clone()),
            stages: stages.to_vec(),
            policy: self.plan.policy.clone(),
            output,
        });
        write_atomically(&self.runs_path(solution), serde_json::to_string(&runs)?)
    }

    pub fn discard(&self, solution: &Solution) -> Result<()> {
        let extensions = [LEGACY_LOG_EXTENSION, DOUBTFUL_LOG_EXTENSION].into_iter();
        let legacy_paths = extensions.filter_map(|one| self.legacy_path(solution, one));
        for path in legacy_paths.chain([self.runs_path(solution)]) {
            match fs::remove_file(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                result => result.with_context(|| format!("cannot remove {}", path.display()))?,
            }
        }
        Ok(())
    }

    /// Returns the runs on `solution`, oldest first. A truncated file counts as none.
    fn read_runs(&self, solution: &Solution) -> Vec<TestRun> {
        let mut runs = match fs::read(self.runs_path(solution)) {
            Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_default(),
            Err(_) => Vec::from_iter(self.read_legacy_run(solution)),
        };
        if self.requires_current_version {
            runs.retain(|run| run.version.as_ref() == Some(&self.version));
        }
        runs
    }

    fn read_legacy_run(&self, solution: &Solution) -> Option<TestRun> {
        let legacy = self.legacy.as_ref()?;
        let read_log = |extension| read_scored_log(&self.legacy_path(solution, extension)?);
        let output = read_log(LEGACY_LOG_EXTENSION).or_else(|| {
            let log = read_log(DOUBTFUL_LOG_EXTENSION)?;
            (!legacy.used_work_dir && legacy_results::is_trustworthy(&log)).then_some(log)
        })?;
        Some(TestRun {
            version: None,
            stages: legacy.stages.clone(),
            policy: legacy.policy.clone(),
            output,
        })
    }

    fn runs_path(&self, solution: &Solution) -> PathBuf {
        stored_path(&self.dir, &self.conditions, solution, RUNS_EXTENSION)
    }

    fn legacy_path(&self, solution: &Solution, extension: &str) -> Option<PathBuf> {
        let legacy = self.legacy.as_ref()?;
        (legacy.conditions == self.conditions)
            .then(|| stored_path(&self.dir, &legacy.key, solution, extension))
    }
}

/// Returns the path of the file in `dir` that belongs to `solution` and `key`.
pub fn stored_path(dir: &Path, key: &str, solution: &Solution, extension: &str) -> PathBuf {
    let hash = stable_hash::hash_test_run(key, solution);
    dir.join(format!("{hash:016x}.{extension}"))
}

/// Reads a stored grader's output. Returns `None` unless its last line holds the scores, so a
/// truncated file is never used.
pub fn read_scored_log(path: &Path) -> Option<String> {
    let log = String::from_utf8_lossy(&fs::read(path).ok()?).into_owned();
    GradingResult::parse(&log).map(|_| log)
}
