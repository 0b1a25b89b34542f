//! What a results folder fixes when it first grades: the rubric and the first seed.

use crate::grader_args::parse_options;
use crate::grading::test_results::{Stage, TestPlan, TestVersion};
use crate::grading::test_runs::{
    DOUBTFUL_LOG_EXTENSION, LEGACY_LOG_EXTENSION, LegacyResults, StoredTestResults,
    read_scored_log, stored_path,
};
use crate::model::stable_hash;
use crate::model::submission::{file_name, list_folder, read_solution};
use crate::results::folder::{
    LEGACY_RESULTS_FILE, OPTIONS_FILE, RUBRIC_FILE, ResultsFolder, SOURCES_DIR, TEST_RUNS_DIR,
    feedback_file_name,
};
use anyhow::Result;
use grade::{GradingResult, Options, Rubric};
use handin::write_atomically;
use std::ffi::OsString;
use std::fs;
use std::path::PathBuf;

/// How a results folder tests its class.
pub struct TestSetup {
    pub rubric: Rubric,
    /// `None` until the first run that grades.
    pub first_seed: Option<u64>,
    legacy: Option<LegacyResults>,
    /// The graders' outputs that an early release kept only in the feedback, and where to store
    /// each.
    unstored_logs: Vec<(PathBuf, String)>,
}

impl TestSetup {
    /// Returns the setup of a class that has never been graded.
    pub fn new() -> TestSetup {
        TestSetup {
            rubric: crate::course::rubric(),
            first_seed: None,
            legacy: None,
            unstored_logs: Vec::new(),
        }
    }

    /// Reads the setup, or infers it if an earlier release graded the class. This writes nothing.
    pub fn read(results: &ResultsFolder) -> Result<TestSetup> {
        let mut setup = TestSetup::new();
        let rubric = results.read_json(RUBRIC_FILE, "Restore it, or delete it")?;
        let options_text = results.read(OPTIONS_FILE)?.unwrap_or_default();
        let options_text = String::from_utf8_lossy(&options_text);
        let stored_args = results.read_grader_args().unwrap_or_default();
        let stored_options = stored_args.and_then(|args| parse_options(&args).ok());
        setup.first_seed = options_text.lines().last().and_then(|s| s.parse().ok());
        setup.legacy = results.read_json(LEGACY_RESULTS_FILE, "Restore it, or delete it")?;

        if let Some((options, first_seed)) = stored_options.zip(setup.first_seed)
            && rubric.is_none()
            && setup.legacy.is_none()
        {
            let conditions = describe_conditions(&options, first_seed);
            setup.adopt_legacy_results(results, &options, &options_text, &conditions)?;
        }
        if let Some(rubric) = rubric {
            setup.rubric = rubric;
        }
        Ok(setup)
    }

    /// Describes the results that an earlier release stored under `key` with these `options`, and
    /// makes the rubric agree with them.
    fn adopt_legacy_results(
        &mut self,
        results: &ResultsFolder,
        options: &Options,
        key: &str,
        conditions: &str,
    ) -> Result<()> {
        let runs_dir = results.path.join(TEST_RUNS_DIR);
        let mut test_names = Vec::new();
        for sources in list_folder(&results.path.join(SOURCES_DIR)).unwrap_or_default() {
            let feedback = results.path.join(feedback_file_name(&file_name(&sources)));
            let Some(solution) = read_solution(&[sources], options.part.lab()) else {
                continue;
            };
            let [log_path, doubtful_path] = [LEGACY_LOG_EXTENSION, DOUBTFUL_LOG_EXTENSION]
                .map(|extension| stored_path(&runs_dir, key, &solution, extension));
            let mut log = read_scored_log(&log_path).or_else(|| read_scored_log(&doubtful_path));
            if log.is_none() {
                log = read_scored_log(&feedback);
                let unstored = log.clone().map(|log| (doubtful_path, log));
                self.unstored_logs.extend(unstored);
            }
            if let Some(result) = log.as_deref().and_then(GradingResult::parse) {
                test_names = result.tests.into_iter().map(|test| test.name).collect();
            }
        }
        if !test_names.is_empty() {
            let selected = options.selected_tests()?;
            let selected: Vec<_> = selected.into_iter().map(|(test, _)| test).collect();
            self.rubric.match_earlier_release(&selected, &test_names);
        }

        let options = options.with_rubric(self.rubric.clone());
        self.legacy = Some(LegacyResults {
            key: key.to_string(),
            conditions: conditions.to_string(),
            stages: Stage::list(&options)?,
            policy: options.scoring_policy()?,
            used_work_dir: options.work.is_some(),
        });
        Ok(())
    }

    /// Saves the setup, together with the grader's `args`. The class keeps `first_seed` unless it
    /// already has one.
    pub fn save(&self, results: &ResultsFolder, args: &[OsString], first_seed: u64) -> Result<()> {
        for (path, log) in &self.unstored_logs {
            write_atomically(path, log)?;
        }
        // The old options are the key to an earlier release's results, so they are replaced last.
        if let Some(legacy) = &self.legacy {
            results.write_state(LEGACY_RESULTS_FILE, serde_json::to_string(legacy)?)?;
        }
        results.write_state(RUBRIC_FILE, serde_json::to_string(&self.rubric)?)?;
        let first_seed = self.first_seed.unwrap_or(first_seed);
        results.write_state(OPTIONS_FILE, format!("{args:?}\n{first_seed}\n"))?;
        Ok(fs::create_dir_all(results.path.join(TEST_RUNS_DIR))?)
    }

    /// Opens the test results that are stored for these `options` and this seed.
    pub fn open_stored_results(
        &self,
        results: &ResultsFolder,
        options: &Options,
        first_seed: u64,
        requires_current_version: bool,
    ) -> Result<StoredTestResults> {
        let hidden = options.hidden_tests();
        Ok(StoredTestResults {
            dir: results.path.join(TEST_RUNS_DIR),
            conditions: describe_conditions(options, first_seed),
            plan: TestPlan::new(options)?,
            version: TestVersion {
                release: options.release(),
                sources_hash: stable_hash::hash_test_sources(&options.workspace, hidden),
                limits: options.describe_limits(),
            },
            requires_current_version,
            legacy: self.legacy.clone(),
        })
    }
}

fn describe_conditions(options: &Options, first_seed: u64) -> String {
    let conditions = options.describe_test_conditions();
    format!("{conditions} --first-seed {first_seed}")
}
