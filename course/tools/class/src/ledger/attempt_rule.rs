//! The instructor's rule for which of a student's attempts counts, and the test results that
//! the rule depends on.

use clap::ValueEnum;
use grade::{GradingResult, TestScore, is_handed_out_code};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The largest difference in points that is only a rounding error.
const MAX_ROUNDING_ERROR: f64 = 1e-6;

/// Which of a student's accepted attempts counts.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AttemptRule {
    /// The newest one.
    Latest,
    /// The last one before the deadline. The best one counts instead if all are late, or if that
    /// one compiles but fails the part's first test.
    OnTime,
    /// The one with the most points after the late penalty.
    Best,
}

impl fmt::Display for AttemptRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// What the tests showed about one solution.
#[derive(Clone, Copy, Default)]
pub struct TestSummary {
    pub points: f64,
    /// Each part's first test needs the feature that the part adds. The starter code and the code
    /// for an earlier part therefore fail it, even if they pass other tests.
    pub passes_first_test: bool,
    /// Whether it is the student's own code, but does not compile or contains forbidden code.
    pub is_broken: bool,
}

impl TestSummary {
    pub fn new(result: &GradingResult) -> TestSummary {
        // The results of early releases have only the scores.
        let passes = |test: &TestScore| test.has_passed || test.score > Some(0.0);
        TestSummary {
            points: result.total_points(),
            is_broken: result
                .build
                .as_ref()
                .is_some_and(|reason| !is_handed_out_code(reason)),
            passes_first_test: result.build.is_none() && result.tests.first().is_some_and(passes),
        }
    }
}

/// Returns whether `a` exceeds `b` by more than a rounding error.
pub fn is_more(a: f64, b: f64) -> bool {
    a > b + MAX_ROUNDING_ERROR
}
