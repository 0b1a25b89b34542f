//! The problems of an Autolab assessment, which are the columns of the file that Autolab imports.

use crate::import::autolab_export::AutolabGradeExport;
use anyhow::Result;
use grade::Options;
use grade::lab::GradedTest;

/// The scored items of an Autolab assessment, which Autolab calls problems. Each graded test is one
/// problem.
pub struct AutolabProblems {
    /// The names of all problems in the assessment, in the order of the import file's columns.
    pub all: Vec<String>,
    /// The names of the problems whose tests were selected for grading.
    pub graded: Vec<&'static str>,
    /// Whether the list of all problems was read from Autolab's grade export. Otherwise it was
    /// inferred from the grader's options.
    is_from_export: bool,
}

impl AutolabProblems {
    pub fn new(
        options: &Options,
        export: Option<AutolabGradeExport<'_>>,
    ) -> Result<AutolabProblems> {
        let is_problem = |test: &&GradedTest| !options.is_gate(test);
        let selected = options.selected_tests()?.into_iter().map(|(test, _)| test);
        let of_part = options
            .assignment_tests()?
            .into_iter()
            .map(|(test, _)| test);
        let implied = of_part.filter(is_problem).map(|test| test.problem.into());
        let exported = export.and_then(|export| export.problems());
        Ok(AutolabProblems {
            is_from_export: exported.is_some(),
            all: exported.unwrap_or_else(|| implied.collect()),
            graded: selected.filter(is_problem).map(|t| t.problem).collect(),
        })
    }

    /// Returns the names of the graded tests for which the Autolab assessment has no problem.
    pub fn missing_from_assessment(&self) -> Vec<String> {
        let graded = self.graded.iter().map(|name| name.to_string());
        let is_missing = |name: &String| !self.all.iter().any(|p| p.eq_ignore_ascii_case(name));
        graded.filter(is_missing).collect()
    }

    /// Converts one student's `scores`, one for each graded problem, to a cell for each problem of
    /// the assessment. A problem that was not graded gets an empty cell, so Autolab keeps its
    /// existing score.
    pub fn to_cells(&self, scores: &[f64]) -> Vec<String> {
        let to_cell = |problem: &String| {
            let mut scores = self.graded.iter().zip(scores);
            let found = scores.find(|(name, _)| problem.eq_ignore_ascii_case(name));
            found.map_or_else(String::new, |(_, score)| score.to_string())
        };
        self.all.iter().map(to_cell).collect()
    }

    /// Returns notes for the instructor on which problems the import file assumes, and how many of
    /// them it leaves empty.
    pub fn describe(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if !self.is_from_export
            && let (Some(first), Some(last)) = (self.all.first(), self.all.last())
        {
            let count = self.all.len();
            lines.push(format!(
                "It assumes {count} problems, {first:?} to {last:?}."
            ));
            // Autolab does not sort the problems, so its database may list them by age or name.
            if !self.all.is_sorted() {
                lines.push("Autolab may expect another order, with x10 before x2.".into());
            }
            lines.push("To check that, pass Autolab's unedited grade export as --roster.".into());
        }
        let kept_count = self.all.len().saturating_sub(self.graded.len());
        if kept_count > 0 {
            lines.push(format!(
                "Problems that were not graded, whose scores in Autolab still count: {kept_count}"
            ));
        }
        lines
    }
}
