//! Reports which grades changed since the last run.

use crate::grading::grades::Grade;
use anyhow::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The file with the grades of the last complete run.
pub const HISTORY_FILE: &str = "last-grades.json";

/// The grades of the last complete run.
pub struct GradeHistory {
    pub grades: BTreeMap<String, f64>,
}

impl GradeHistory {
    /// Reads the history from a results folder. Returns `None` before the first complete run.
    pub fn read(results: &Path) -> Option<GradeHistory> {
        let bytes = fs::read(results.join(HISTORY_FILE)).ok()?;
        Some(GradeHistory {
            grades: serde_json::from_slice(&bytes).ok()?,
        })
    }

    pub fn save(results: &Path, grades: &[Grade]) -> Result<()> {
        let json = serde_json::to_string_pretty(&grades_by_student(grades))?;
        handin::write_atomically(&results.join(HISTORY_FILE), json)
    }

    /// Returns one line for each student whose grade is now different.
    pub fn changes(&self, grades: &[Grade]) -> Vec<String> {
        let current = grades_by_student(grades);
        let students: BTreeSet<&String> = self.grades.keys().chain(current.keys()).collect();
        let show = |grade: Option<&f64>| grade.map_or("no grade".to_string(), f64::to_string);
        let mut lines = Vec::new();
        for student in students {
            let old = show(self.grades.get(student));
            let new = show(current.get(student));
            if old != new {
                lines.push(format!("{student}: {old} -> {new}"));
            }
        }
        lines
    }
}

fn grades_by_student(grades: &[Grade]) -> BTreeMap<String, f64> {
    let to_entry = |grade: &Grade| Some((grade.student.clone(), grade.scaled_grade?));
    grades.iter().filter_map(to_entry).collect()
}
