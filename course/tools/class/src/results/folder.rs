//! The results folder, which holds the settings, the corrections and the stored test results.

use crate::grading::test_runs::StoredTestResults;
use crate::ledger::corrections_table::{CORRECTIONS_FILE, CorrectionsTable};
use crate::ledger::journal::{JOURNAL_FILE, Journal};
use crate::model::stable_hash;
use crate::model::submission::{file_name, read_solution};
use crate::results::edits;
use crate::results::grade_history::{GradeHistory, HISTORY_FILE};
use crate::settings::Settings;
use anyhow::{Context, Result, bail, ensure};
use grade::lab::Lab;
use grade::{GradingResult, Options};
use handin::{Solution, write_atomically};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

pub const LEDGER_FILE: &str = "ledger.csv";
pub const SCORES_FILE: &str = "scores.csv";
pub const WORKBOOK_FILE: &str = "scores.xlsx";
pub const GRADE_BOOK_FILE: &str = "grades.csv";
pub const AUTOLAB_FILE: &str = "autolab.csv";
pub const REPORT_FILE: &str = "report.html";
pub const MOODLE_FEEDBACK_FILE: &str = "moodle-feedback.zip";
const SETTINGS_FILE: &str = "grading-settings.json";

/// The file that records how the stored test results were produced. Its three lines hold the
/// grader's arguments, a hash of the tests, and the first seed. Early releases did not write the
/// hash.
const OPTIONS_FILE: &str = "options";

/// The file in which earlier releases stored each `--is FILE=STUDENT` option. These now go into
/// `corrections.csv`.
const LEGACY_ASSIGNMENTS_FILE: &str = "is";

/// The folder with each student's source files, for plagiarism checks.
const SOURCES_DIR: &str = "sources";

/// The folder with the grader's output for every solution that was tested.
const TEST_RUNS_DIR: &str = "test-runs";

pub struct ResultsFolder {
    pub path: PathBuf,
}

impl ResultsFolder {
    /// Returns whether the folder was last graded by a release that did not store its settings.
    pub fn has_grades_without_settings(&self) -> bool {
        self.file_starts_with(OPTIONS_FILE, "[") && !self.path.join(TEST_RUNS_DIR).exists()
    }

    /// Returns whether this folder was used by an earlier release, and has no journal yet.
    pub fn is_legacy_without_journal(&self) -> bool {
        let is_used =
            self.file_starts_with(OPTIONS_FILE, "[") || self.path.join(SETTINGS_FILE).exists();
        is_used && !self.path.join(JOURNAL_FILE).exists()
    }

    pub fn read_journal(&self) -> Result<Journal> {
        let is_ours = self.path.join(SETTINGS_FILE).exists();
        match self.read(JOURNAL_FILE)?.map(|b| serde_json::from_slice(&b)) {
            Some(Ok(journal)) => Ok(journal),
            Some(Err(error)) if is_ours => Err(error).with_context(|| {
                let path = self.path.join(JOURNAL_FILE);
                format!(
                    "{} is damaged. Delete it, and check the corrections against the ledger",
                    path.display()
                )
            }),
            Some(Err(_)) => bail!(self.describe_file_conflict(JOURNAL_FILE)),
            None => Ok(Journal::default()),
        }
    }

    pub fn save_journal(&self, journal: &Journal) -> Result<()> {
        self.write_state(JOURNAL_FILE, serde_json::to_string(journal)?)
    }

    pub fn read_settings(&self) -> Result<Option<Settings>> {
        let Some(bytes) = self.read(SETTINGS_FILE)? else {
            return Ok(None);
        };
        serde_json::from_slice(&bytes).map(Some).with_context(|| {
            let path = self.path.join(SETTINGS_FILE);
            format!(
                "{} is damaged. Delete it and repeat all options",
                path.display()
            )
        })
    }

    pub fn save_settings(&self, settings: &Settings) -> Result<()> {
        self.write_state(SETTINGS_FILE, serde_json::to_string_pretty(settings)?)
    }

    /// Returns the options after `--` of the last run that graded anything.
    pub fn read_grader_args(&self) -> Result<Option<Vec<OsString>>> {
        if !self.file_starts_with(OPTIONS_FILE, "[") {
            return Ok(None);
        }
        let text = fs::read_to_string(self.path.join(OPTIONS_FILE))?;
        // The line is Rust's debug output, which is JSON unless an option has unusual characters.
        let args: Vec<String> = serde_json::from_str(text.lines().next().unwrap_or_default())
            .context("The stored options cannot be read. Repeat the options after `--`")?;
        Ok(Some(args.into_iter().map(OsString::from).collect()))
    }

    /// Returns the grades of the last complete run, if there was one.
    pub fn read_history(&self) -> Option<GradeHistory> {
        if self.path.join(TEST_RUNS_DIR).exists() {
            GradeHistory::read(&self.path)
        } else {
            GradeHistory::from_score_table(&self.path.join(SCORES_FILE))
        }
    }

    pub fn read_corrections(&self) -> Result<CorrectionsTable> {
        let bytes = self.read(CORRECTIONS_FILE)?.unwrap_or_default();
        let path = self.path.join(CORRECTIONS_FILE);
        CorrectionsTable::parse(&bytes).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Returns the `FILE=STUDENT` assignments that an earlier release stored for `--is`. It skips
    /// those whose file is no longer in the `submissions` folder.
    pub fn read_legacy_assignments(&self, submissions: &Path) -> Result<Vec<String>> {
        if !self.file_starts_with(OPTIONS_FILE, "[") {
            return Ok(Vec::new());
        }
        let bytes = self.read(LEGACY_ASSIGNMENTS_FILE)?.unwrap_or_default();
        let file_exists = |line: &&str| {
            let assignment = line.rsplit_once('=');
            assignment.is_some_and(|(file, _)| submissions.join(file).exists())
        };
        let text = String::from_utf8_lossy(&bytes);
        Ok(text.lines().filter(file_exists).map(String::from).collect())
    }

    /// Saves `table` as `corrections.csv`. It also deletes the file in which earlier releases
    /// stored `--is` assignments, so the caller must have added those to `table`.
    pub fn save_corrections(&self, table: &CorrectionsTable) -> Result<()> {
        self.write_state(CORRECTIONS_FILE, table.to_csv()?)?;
        if self.file_starts_with(OPTIONS_FILE, "[") {
            self.remove(LEGACY_ASSIGNMENTS_FILE)?;
        }
        Ok(())
    }

    /// Fails if writing results would delete or replace files that the grader did not create.
    pub fn check_no_user_files_are_replaced(
        &self,
        submissions: &Path,
        students: &[&str],
    ) -> Result<()> {
        let sources = self.path.join(SOURCES_DIR);
        if let Ok(real_sources) = sources.canonicalize() {
            ensure!(
                !submissions.canonicalize()?.starts_with(real_sources),
                "--out {}: the grader replaces the contents of {}, which holds the submissions. \
                 Name another folder for the results.",
                self.path.display(),
                sources.display()
            );
        }
        let mut replaced = Vec::new();
        if !self.path.join(SETTINGS_FILE).exists() {
            let names = [
                LEDGER_FILE,
                MOODLE_FEEDBACK_FILE,
                HISTORY_FILE,
                JOURNAL_FILE,
                TEST_RUNS_DIR,
            ];
            replaced.extend(names.map(String::from));
        }
        if !self.file_starts_with(OPTIONS_FILE, "[") {
            replaced.extend([SOURCES_DIR, OPTIONS_FILE].map(String::from));
            // The first release wrote only scores.csv and the students' feedback.
            if !self.file_starts_with(SCORES_FILE, "hand-in,") {
                let tables = [SCORES_FILE, AUTOLAB_FILE, GRADE_BOOK_FILE, WORKBOOK_FILE];
                replaced.extend(tables.into_iter().chain([REPORT_FILE]).map(String::from));
                replaced.extend(students.iter().map(|name| feedback_file_name(name)));
            }
        }
        if let Some(name) = replaced.iter().find(|name| self.path.join(name).exists()) {
            bail!(self.describe_file_conflict(name));
        }
        Ok(())
    }

    fn describe_file_conflict(&self, name: &str) -> String {
        format!(
            "--out {}: the grader would replace {name}, which it did not create. Move that file, \
             or name a new folder.",
            self.path.display()
        )
    }

    /// Opens the stored test results that match the grader's `args`. It also saves those arguments
    /// in the results folder for later runs.
    ///
    /// The whole class is tested with the same first seed. Unless the instructor sets that seed, it
    /// is derived from all `solutions`, so machines that each grade a part of the class agree on
    /// it.
    pub fn open_stored_results(
        &self,
        args: &[OsString],
        options: &Options,
        solutions: &[Option<Solution>],
    ) -> Result<StoredTestResults> {
        let tests = options.selected_tests()?;
        let tests_hash = stable_hash::hash_graded_tests(&options.workspace, &tests);
        let tests_line = format!("lab {tests_hash}\n");
        let args_line = format!("{args:?}\n");
        let old = fs::read_to_string(self.path.join(OPTIONS_FILE)).unwrap_or_default();
        let after_args = old.strip_prefix(&args_line);
        let stored_seed = after_args.and_then(|rest| rest.lines().last()?.parse().ok());
        let invalidation_reason = match after_args {
            None => old.lines().next().map(|old_args| {
                format!("the options after `--` changed from {old_args} to {args:?}")
            }),
            Some(rest) if rest.starts_with("lab ") && !rest.starts_with(&tests_line) => {
                Some("the lab's tests or points changed".to_string())
            }
            Some(_) => None,
        };
        let is_seed_arg = |arg: &OsString| arg.to_string_lossy().starts_with("--first-seed");
        let first_seed = match stored_seed {
            Some(seed) => seed,
            None if args.iter().any(is_seed_arg) => options.first_seed,
            None => stable_hash::derive_first_seed(solutions),
        };
        let runs = StoredTestResults {
            dir: self.path.join(TEST_RUNS_DIR),
            configuration: format!("{args_line}{tests_line}{first_seed}\n"),
            first_seed,
            invalidation_reason,
            uses_work_dir: options.work.is_some(),
        };
        if stored_seed.is_some() && runs.invalidation_reason.is_none() {
            self.import_legacy_runs(&runs, options.part.lab())?;
        }
        // Otherwise a later run could mistake outdated results for those of the new options.
        if runs.invalidation_reason.is_some() {
            self.remove(SOURCES_DIR)?;
        }
        self.write_state(OPTIONS_FILE, &runs.configuration)?;
        fs::create_dir_all(&runs.dir)?;
        Ok(runs)
    }

    /// Copies the test results of an earlier release into `runs`. Those releases stored the
    /// grader's output only in each student's feedback file.
    fn import_legacy_runs(&self, runs: &StoredTestResults, lab: Lab) -> Result<()> {
        let entries = fs::read_dir(self.path.join(SOURCES_DIR));
        for sources in entries.into_iter().flatten().flatten() {
            let feedback_name = feedback_file_name(&file_name(&sources.path()));
            if let Ok(log) = fs::read_to_string(self.path.join(feedback_name))
                && GradingResult::parse(&log).is_some()
                && let Some(solution) = read_solution(&[sources.path()], lab)
            {
                runs.save_legacy_log(&solution, &log)?;
            }
        }
        Ok(())
    }

    pub fn sources_dir(&self, student: &str) -> PathBuf {
        self.path.join(SOURCES_DIR).join(student)
    }

    /// Replaces a student's source files.
    pub fn save_sources(&self, student: &str, solution: Option<&Solution>) -> Result<()> {
        self.remove(&format!("{SOURCES_DIR}/{student}"))?;
        for (file, text) in solution.iter().flat_map(|solution| &solution.files) {
            write_atomically(&self.sources_dir(student).join(file.name), text)?;
        }
        Ok(())
    }

    /// Writes a generated file, such as a score table. If the instructor has edited the previous
    /// version, that version is backed up first.
    pub fn write_output(&self, name: &str, content: impl AsRef<[u8]>) -> Result<()> {
        edits::back_up_if_edited(&self.path, name)?;
        self.write_state(name, &content)?;
        edits::save_checksum(&self.path, name, content.as_ref())
    }

    pub fn list_discarded_edits(&self) -> Vec<String> {
        edits::list_notices(&self.path)
    }

    /// Writes a file without backing up the previous version. This is for files that later runs
    /// read, such as the settings.
    fn write_state(&self, name: &str, content: impl AsRef<[u8]>) -> Result<()> {
        write_atomically(&self.path.join(name), content)
    }

    /// Writes a file, or removes an outdated one if there is no `content`.
    pub fn write_or_remove(&self, name: &str, content: Option<impl AsRef<[u8]>>) -> Result<()> {
        match content {
            Some(content) => self.write_output(name, content),
            None => self.remove(name),
        }
    }

    /// Removes a file or a folder, if it exists.
    pub fn remove(&self, name: &str) -> Result<()> {
        edits::back_up_if_edited(&self.path, name)?;
        remove_if_present(&self.path.join(name))
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let path = self.path.join(name);
        match fs::read(&path) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    fn file_starts_with(&self, name: &str, prefix: &str) -> bool {
        fs::read(self.path.join(name)).is_ok_and(|bytes| bytes.starts_with(prefix.as_bytes()))
    }
}

pub fn feedback_file_name(student: &str) -> String {
    format!("{student}.txt")
}

fn remove_if_present(path: &Path) -> Result<()> {
    let result = match path.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    };
    result.with_context(|| format!("cannot remove {}", path.display()))
}
