//! Keeps at most one file in `imports`, which has the grades that differ from the grade book's.
//!
//! Each new file gets the next number, so a script can tell it from one that it has imported.

use crate::model::submission::{file_name, list_folder};
use crate::results::folder::{IMPORTS_DIR, REPLACED_IMPORTS_DIR, ResultsFolder};
use anyhow::{Context, Result};
use handin::write_atomically;
use std::fs;
use std::path::{Path, PathBuf};

/// The file in which release c48ba3b0 recorded what its files to import contained.
const LEGACY_STATE_FILE: &str = "imports/.written.json";

/// The rows that the course system lacks, in its format.
pub struct ImportFile {
    /// The file's name without its number, such as `grades.csv`.
    pub name: &'static str,
    pub csv: Vec<u8>,
    /// The positions in the ledger of the students who have a row.
    pub students: Vec<usize>,
}

impl ImportFile {
    /// Makes this the only file to import, and returns its path. If it has no rows, no file is left
    /// to import.
    pub fn write(&self, results: &ResultsFolder) -> Result<Option<PathBuf>> {
        let imports_dir = results.path.join(IMPORTS_DIR);
        let replaced_dir = results.path.join(REPLACED_IMPORTS_DIR);
        let current = list_numbered_files(&imports_dir);
        let replaced = list_numbered_files(&replaced_dir);
        let numbers = current.iter().chain(&replaced).map(|(number, _)| *number);
        let last_number = numbers.max().unwrap_or(0);
        let numbered_path = |number: u64| imports_dir.join(format!("{number}-{}", self.name));

        let mut path = numbered_path(last_number);
        if !fs::read(&path).is_ok_and(|csv| csv == self.csv) {
            path = numbered_path(last_number + 1);
        }
        let path = (!self.students.is_empty()).then_some(path);
        for (_, old) in current.iter().filter(|(_, old)| Some(old) != path.as_ref()) {
            fs::create_dir_all(&replaced_dir)
                .and_then(|()| fs::rename(old, replaced_dir.join(file_name(old))))
                .with_context(|| format!("cannot move {}", old.display()))?;
        }
        results.remove(LEGACY_STATE_FILE)?;
        if let Some(path) = &path {
            write_atomically(path, &self.csv)?;
        }
        Ok(path)
    }
}

/// Lists the files in `folder` with names such as `2-grades.csv`, and their numbers.
fn list_numbered_files(folder: &Path) -> Vec<(u64, PathBuf)> {
    let with_number = |path: PathBuf| {
        let number: u32 = file_name(&path).split_once('-')?.0.parse().ok()?;
        Some((number.into(), path))
    };
    let paths = list_folder(folder).unwrap_or_default();
    paths.into_iter().filter_map(with_number).collect()
}
