//! Writes the numbered files to import, each with only the rows that changed since the one before.
//!
//! No run knows whether the instructor imported a file. A file is therefore never replaced, so
//! running again before an import loses no change.

use crate::results::folder::{IMPORTS_DIR, ResultsFolder};
use anyhow::{Context, Result};
use handin::write_atomically;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

const STATE_FILE: &str = ".written.json";

/// What the files so far contain.
#[derive(Default, Serialize, Deserialize)]
struct WrittenRows {
    file_count: usize,
    last_file: String,
    /// For each destination, the last value that a file had for each student.
    values: BTreeMap<String, BTreeMap<String, String>>,
}

/// The values that belong in one place of the course system.
pub struct Import<'a> {
    /// The name of the file that has all rows, such as `grades.csv`.
    pub file_name: &'a str,
    /// Where the values go, such as the name of a column.
    pub destination: String,
    /// Each student's name and value, or `None` if there is nothing to import for the student.
    pub values: Vec<Option<(&'a str, String)>>,
}

impl Import<'_> {
    /// Writes the next file if any value changed, and returns a line for the instructor. `to_csv`
    /// gets a flag for each student, which says whether to include that student.
    pub fn write_changes(
        self,
        results: &ResultsFolder,
        to_csv: impl FnOnce(&[bool]) -> Result<Vec<u8>>,
    ) -> Result<Option<String>> {
        let path = |name: &str| -> PathBuf { results.path.join(IMPORTS_DIR).join(name) };
        let mut written = match results.read(&format!("{IMPORTS_DIR}/{STATE_FILE}"))? {
            Some(bytes) => serde_json::from_slice(&bytes).with_context(|| {
                let folder = results.path.join(IMPORTS_DIR);
                format!("{} is damaged. Delete it to start again", folder.display())
            })?,
            None => WrittenRows::default(),
        };
        let old_values = written.values.entry(self.destination).or_default();
        let mut is_changed = Vec::new();
        for entry in self.values {
            is_changed.push(match entry {
                Some((name, value)) => old_values.insert(name.into(), value.clone()) != Some(value),
                None => false,
            });
        }
        let count = is_changed.iter().filter(|flag| **flag).count();
        if count == 0 {
            let last = path(&written.last_file);
            let line = format!("Nothing new to import since {}.", last.display());
            return Ok((written.file_count > 0).then_some(line));
        }

        written.file_count += 1;
        written.last_file = format!("{}-{}", written.file_count, self.file_name);
        let file = path(&written.last_file);
        write_atomically(&file, to_csv(&is_changed)?)?;
        write_atomically(&path(STATE_FILE), serde_json::to_string(&written)?)?;
        let mut line = format!("To import: {} (students: {count})", file.display());
        if written.file_count > 1 {
            line += ", after the earlier files in that folder";
        }
        Ok(Some(line))
    }
}
