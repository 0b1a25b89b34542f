//! The problems of an Autolab assessment, which are the columns of the file that Autolab imports.

use crate::autolab_export::GradeExport;
use anyhow::Result;
use grade::lab::GradedTest;
use grade::{ExtraTestPolicy, Options};

pub struct Problems {
    /// All problems of the assessment, in order.
    pub all: Vec<String>,
    /// The problems for which this run has scores.
    pub graded: Vec<&'static str>,
    /// Whether `all` was read from the grade export. Otherwise it was inferred from the options.
    is_from_export: bool,
}

impl Problems {
    pub fn new(options: &Options, export: Option<GradeExport<'_>>) -> Result<Problems> {
        let has_extra_points = matches!(options.extra, Some(ExtraTestPolicy::Points(_)));
        let is_problem = |test: &&GradedTest| has_extra_points || !test.is_extra();
        let selected = options.selected_tests()?.into_iter().map(|(test, _)| test);
        let part = options.part;
        let of_part = part.tests().iter().chain(part.extra_tests());
        let implied = of_part.filter(is_problem).map(|test| test.problem.into());
        let exported = export.and_then(|export| export.problems());
        Ok(Problems {
            is_from_export: exported.is_some(),
            all: exported.unwrap_or_else(|| implied.collect()),
            graded: selected.filter(is_problem).map(|t| t.problem).collect(),
        })
    }

    /// Returns the graded problems that the assessment does not have.
    pub fn missing(&self) -> Vec<String> {
        let graded = self.graded.iter().map(|name| name.to_string());
        let is_missing = |name: &String| !self.all.iter().any(|p| p.eq_ignore_ascii_case(name));
        graded.filter(is_missing).collect()
    }

    /// Returns a cell for each problem of the assessment, given a score for each graded problem.
    /// The other cells are empty, which makes Autolab keep its existing scores.
    pub fn to_cells(&self, scores: &[f64]) -> Vec<String> {
        let to_cell = |problem: &String| {
            let mut scores = self.graded.iter().zip(scores);
            let found = scores.find(|(name, _)| problem.eq_ignore_ascii_case(name));
            found.map_or_else(String::new, |(_, score)| score.to_string())
        };
        self.all.iter().map(to_cell).collect()
    }

    /// Tells the instructor what the columns are, and which of them stay empty.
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
