//! The results folder, which holds the settings, the corrections and the stored test results.

use crate::grading::given_grades::{GivenGrade, GivenGrades};
use crate::ledger::corrections_table::{CORRECTIONS_FILE, CorrectionsTable};
use crate::ledger::journal::{JOURNAL_FILE, Journal};
use crate::results::edits;
use crate::results::grade_history::{self, HISTORY_FILE};
use crate::settings::Settings;
use crate::tables::reader::{Row, cell, parse_number, parse_table};
use crate::tables::writer::unescape_formula;
use anyhow::{Context, Result, bail, ensure};
use handin::{Solution, write_atomically};
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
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

/// The file with the grader's arguments in its first line, and the first seed in its last.
pub const OPTIONS_FILE: &str = "options";

/// The file with the names and the points that the tests had when the class was first graded.
pub const RUBRIC_FILE: &str = "rubric.json";

/// The file that describes the test results of a release up to 2466f7ce, if the folder has any.
pub const LEGACY_RESULTS_FILE: &str = "earlier-results.json";

/// The folder with the solution of every upload that a run has seen.
pub const KEPT_UPLOADS_DIR: &str = "kept-uploads";

/// The folder with the file to import into the course system.
pub const IMPORTS_DIR: &str = "imports";

/// The folder with the files that earlier runs wrote to [`IMPORTS_DIR`].
pub const REPLACED_IMPORTS_DIR: &str = "replaced-imports";

/// The file with the last grade that each student was given.
const GIVEN_GRADES_FILE: &str = "given-grades.json";

/// The file in which earlier releases stored each `--is FILE=STUDENT` option. These now go into
/// `corrections.csv`.
const LEGACY_ASSIGNMENTS_FILE: &str = "is";

/// The folder with each student's source files, for plagiarism checks.
pub const SOURCES_DIR: &str = "sources";

/// The folder with the grader's output for every solution that was tested.
pub const TEST_RUNS_DIR: &str = "test-runs";

pub struct ResultsFolder {
    pub path: PathBuf,
}

impl ResultsFolder {
    /// Returns whether the folder was last graded by a release that did not store its settings.
    pub fn has_grades_without_settings(&self) -> bool {
        self.has_graded() && !self.path.join(TEST_RUNS_DIR).exists()
    }

    /// Returns whether this folder was used by an earlier release, and has no journal yet.
    pub fn is_legacy_without_journal(&self) -> bool {
        let is_used = self.has_graded() || self.path.join(SETTINGS_FILE).exists();
        is_used && !self.path.join(JOURNAL_FILE).exists()
    }

    /// Returns whether the folder was last graded by a release up to 2466f7ce.
    pub fn has_grades_without_rubric(&self) -> bool {
        self.has_graded() && !self.path.join(RUBRIC_FILE).exists()
    }

    /// Returns whether a run without `--list` has used the folder.
    pub fn has_graded(&self) -> bool {
        self.file_starts_with(OPTIONS_FILE, "[")
    }

    /// Returns whether the stored settings include the options after `--`, as they do in releases
    /// after c48ba3b0.
    pub fn has_grader_args_in_settings(&self) -> bool {
        let bytes = fs::read(self.path.join(SETTINGS_FILE)).unwrap_or_default();
        serde_json::from_slice::<Value>(&bytes).is_ok_and(|json| json.get("grader").is_some())
    }

    pub fn read_journal(&self) -> Result<Journal> {
        let advice = "Delete it, and check the corrections against the ledger";
        let journal = self.read_json(JOURNAL_FILE, advice);
        let exists = |name| self.path.join(name).exists();
        if journal.is_err() && exists(JOURNAL_FILE) && !exists(SETTINGS_FILE) {
            bail!(self.describe_file_conflict(JOURNAL_FILE));
        }
        Ok(journal?.unwrap_or_default())
    }

    pub fn save_journal(&self, journal: &Journal) -> Result<()> {
        self.write_state(JOURNAL_FILE, serde_json::to_string(journal)?)
    }

    pub fn read_settings(&self) -> Result<Option<Settings>> {
        self.read_json(SETTINGS_FILE, "Delete it and repeat all options")
    }

    pub fn save_settings(&self, settings: &Settings) -> Result<()> {
        self.write_state(SETTINGS_FILE, serde_json::to_string_pretty(settings)?)
    }

    /// Returns the options after `--` of the last run that graded anything.
    pub fn read_grader_args(&self) -> Result<Option<Vec<OsString>>> {
        if !self.has_graded() {
            return Ok(None);
        }
        let text = fs::read_to_string(self.path.join(OPTIONS_FILE))?;
        let line = text.lines().next().unwrap_or_default();
        // Releases up to c48ba3b0 stored the options as typed, and `--tests` had a second name.
        let line = line.replace("\"--titles", "\"--tests");
        // The line is Rust's debug output, which is JSON unless an option has unusual characters.
        let args: Vec<String> = serde_json::from_str(&line)
            .context("The stored options cannot be read. Repeat the options after `--`")?;
        Ok(Some(args.into_iter().map(OsString::from).collect()))
    }

    /// Returns the rows of a table in the folder, without the header.
    pub fn read_rows(&self, name: &str) -> Vec<Row> {
        let bytes = fs::read(self.path.join(name)).unwrap_or_default();
        let width = |rows: &[Row]| rows.first().map_or(0, Vec::len);
        let table = parse_table(&bytes, width).unwrap_or_default();
        table.rows.into_iter().skip(1).collect()
    }

    /// Returns the last grade that each student was given. If an earlier release graded the class,
    /// those grades come from its tables, so this must be called before they are replaced.
    pub fn read_given_grades(&self) -> Result<BTreeMap<String, GivenGrade>> {
        if let Some(given) = self.read_json(GIVEN_GRADES_FILE, "Restore it, or delete it")? {
            return Ok(given);
        }
        let scaled = grade_history::read(&self.path).unwrap_or_default();
        let mut given = BTreeMap::new();
        for row in self.read_rows(SCORES_FILE) {
            let student = unescape_formula(cell(&row, 0)).to_string();
            let Some(points) = parse_number(cell(&row, 1)) else {
                continue;
            };
            let grade = GivenGrade::unreviewed(points, scaled.get(&student).copied());
            given.insert(student, grade);
        }
        Ok(given)
    }

    pub fn save_given_grades(&self, given: &GivenGrades<'_>) -> Result<()> {
        self.write_state(GIVEN_GRADES_FILE, serde_json::to_string(&given.students)?)
    }

    /// Reads a JSON file, or returns `None` if there is none. `advice` is for a damaged file.
    pub fn read_json<T: DeserializeOwned>(&self, name: &str, advice: &str) -> Result<Option<T>> {
        let parsed = self.read(name)?.map(|bytes| serde_json::from_slice(&bytes));
        parsed.transpose().with_context(|| {
            let path = self.path.join(name);
            format!("{} is damaged. {advice}", path.display())
        })
    }

    pub fn read_corrections(&self) -> Result<CorrectionsTable> {
        let workbook = self.path.join(CORRECTIONS_FILE).with_extension("xlsx");
        let modified = |path: &Path| fs::metadata(path).and_then(|one| one.modified()).ok();
        ensure!(
            modified(&workbook) <= modified(&self.path.join(CORRECTIONS_FILE)),
            "{} is newer than {CORRECTIONS_FILE}. Save it as CSV, or move it away.",
            workbook.display()
        );
        let bytes = self.read(CORRECTIONS_FILE)?.unwrap_or_default();
        let path = self.path.join(CORRECTIONS_FILE);
        CorrectionsTable::parse(&bytes).with_context(|| format!("cannot read {}", path.display()))
    }

    /// Returns the `FILE=STUDENT` assignments that an earlier release stored for `--is`. It skips
    /// those whose file is no longer in the `submissions` folder.
    pub fn read_legacy_assignments(&self, submissions: &Path) -> Result<Vec<String>> {
        if !self.has_graded() {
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
        if self.has_graded() {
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
                KEPT_UPLOADS_DIR,
                IMPORTS_DIR,
                REPLACED_IMPORTS_DIR,
                GIVEN_GRADES_FILE,
                RUBRIC_FILE,
            ];
            replaced.extend(names.map(String::from));
        }
        if !self.has_graded() {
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
    pub fn write_state(&self, name: &str, content: impl AsRef<[u8]>) -> Result<()> {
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

    /// Reads a file, or returns `None` if there is none.
    pub fn read(&self, name: &str) -> Result<Option<Vec<u8>>> {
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
