//! A copy of the lab's rubric that outlives its release.
//!
//! A later release may add tests, renumber them or change their points. `grade folder` stores the
//! rubric with which it first graded a class, so that an update changes no total.

use anyhow::{Context, Result};
use lab::{GradedTest, LabPart};
use serde::{Deserialize, Serialize};
use std::fs;

/// The name and the points of every test of both labs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Rubric(Vec<RubricRow>);

#[derive(Clone, Debug, Serialize, Deserialize)]
struct RubricRow {
    function: String,
    problem: String,
    points: f64,
    is_extra_credit: bool,
}

impl Rubric {
    /// Returns the rubric of this release.
    pub fn current() -> Rubric {
        let mut rows = Vec::new();
        for part in [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3] {
            for test in part.tests().iter().chain(part.extra_tests()) {
                rows.push(RubricRow {
                    function: test.function.to_string(),
                    problem: test.problem.to_string(),
                    points: test.points,
                    is_extra_credit: test.is_extra_credit,
                });
            }
        }
        Rubric(rows)
    }

    /// Reads a rubric that was stored as JSON.
    pub fn read(path: &str) -> Result<Rubric> {
        let bytes = fs::read(path).context("cannot read it")?;
        serde_json::from_slice(&bytes).context("it is damaged")
    }

    /// Makes the rubric agree with an earlier release, which ran the tests called `names` where
    /// this release would run `selected`.
    ///
    /// Each test gets its earlier number. An extra test that the earlier release lacked is removed.
    pub fn match_earlier_release(&mut self, selected: &[&GradedTest], names: &[String]) {
        let without_number = |name: &str| name.split_once(' ').map(|(_, rest)| rest.to_string());
        self.0.retain_mut(|row| {
            let Some(test) = selected.iter().find(|test| test.function == row.function) else {
                return true;
            };
            let is_same = |name: &&String| without_number(name) == without_number(&row.problem);
            match names.iter().find(is_same) {
                Some(name) => {
                    row.problem = name.clone();
                    true
                }
                None => !test.is_extra(),
            }
        });
    }

    /// Returns those of `tests` that this rubric has, with this rubric's names and points.
    pub fn apply_to(&self, tests: &[GradedTest]) -> &'static [GradedTest] {
        let apply = |test: &GradedTest| {
            let row = self.0.iter().find(|row| row.function == test.function)?;
            Some(GradedTest {
                problem: row.problem.clone().leak(),
                points: row.points,
                is_extra_credit: row.is_extra_credit,
                ..*test
            })
        };
        // The rest of the grader expects tests to be static, as those of the lab's own rubric are.
        tests.iter().filter_map(apply).collect::<Vec<_>>().leak()
    }
}
