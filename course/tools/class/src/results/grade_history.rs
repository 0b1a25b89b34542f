//! Reports which grades changed since the last run.

use crate::grading::grades::Grade;
use crate::results::console::format_changes;
use anyhow::Result;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The file with the grades of the last complete run.
pub const HISTORY_FILE: &str = "last-grades.json";

/// Reads each student's grade from a results folder. Returns `None` before the first complete run.
pub fn read(results: &Path) -> Option<BTreeMap<String, f64>> {
    let bytes = fs::read(results.join(HISTORY_FILE)).ok()?;
    serde_json::from_slice(&bytes).ok()
}

pub fn save(results: &Path, grades: &[Grade]) -> Result<()> {
    let json = serde_json::to_string_pretty(&grades_by_student(grades))?;
    handin::write_atomically(&results.join(HISTORY_FILE), json)
}

/// Returns the lines that report how the `grades` differ from those of the last complete run.
pub fn describe_changes(results: &Path, grades: &[Grade]) -> Vec<String> {
    match read(results) {
        Some(old) => format_changes("grades", "no grade", &old, &grades_by_student(grades)),
        None => Vec::new(),
    }
}

fn grades_by_student(grades: &[Grade]) -> BTreeMap<String, f64> {
    let to_entry = |grade: &Grade| Some((grade.student.clone(), grade.scaled_grade?));
    grades.iter().filter_map(to_entry).collect()
}
