//! The instructor's rule for which of a student's attempts counts, and the comparison of attempts
//! by their points.

use crate::ledger::attempt::Attempt;
use crate::model::lateness::{LatePolicy, Lateness};
use clap::ValueEnum;
use grade::{GradingResult, TestScore, is_handed_out_code};
use handin::Solution;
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

/// What the stored test results say about solutions.
#[derive(Clone, Copy)]
pub struct TestPoints<'a> {
    /// The most points that the tests can give.
    pub max: f64,
    /// Returns the results of a solution, or `None` if it has not been tested.
    pub find: &'a dyn Fn(&Solution) -> Option<TestSummary>,
}

/// Compares one student's attempts by their points after the late penalty. If it is unknown how
/// late an attempt is, the attempt is assumed to be on time.
pub struct Comparison<'a> {
    pub attempts: &'a [Attempt],
    pub points: TestPoints<'a>,
    pub policy: &'a LatePolicy,
}

impl Comparison<'_> {
    /// Returns the points of the attempt at `index`, or `None` if it has not been tested.
    pub fn points(&self, index: usize) -> Option<f64> {
        Some(self.results(index)?.points * self.kept_fraction(index))
    }

    pub fn results(&self, index: usize) -> Option<TestSummary> {
        (self.points.find)(self.attempts[index].solution()?)
    }

    /// Returns whether the attempt at `index` would earn more than `points` if it passed all tests.
    pub fn could_beat(&self, index: usize, points: f64) -> bool {
        is_more(self.points.max * self.kept_fraction(index), points)
    }

    /// Returns the tested candidate with the most points, and those points. In a tie, the oldest
    /// one with a known lateness wins, so a new upload that is no better changes nothing.
    pub fn find_best(&self, candidates: &[usize]) -> Option<(usize, f64)> {
        let is_certain =
            |i: usize| matches!(self.attempts[i].late_finding.lateness, Lateness::Days(_));
        let mut best: Option<(usize, f64)> = None;
        // The attempts are sorted newest first.
        for &index in candidates {
            let Some(points) = self.points(index) else {
                continue;
            };
            let wins = best.is_none_or(|(other, other_points)| {
                let wins_tie = is_certain(index) || !is_certain(other);
                is_more(points, other_points) || wins_tie && !is_more(other_points, points)
            });
            if wins {
                best = Some((index, points));
            }
        }
        best
    }

    /// Returns the newest of the `candidates` whose solution has not been tested.
    pub fn find_untested(&self, candidates: &[usize]) -> Option<usize> {
        let is_untested = |&i: &usize| self.attempts[i].has_solution() && self.points(i).is_none();
        candidates.iter().copied().find(is_untested)
    }

    fn kept_fraction(&self, index: usize) -> f64 {
        let lateness = self.attempts[index].late_finding.lateness;
        self.policy.kept_fraction(lateness)
    }
}

/// Returns whether `a` exceeds `b` by more than a rounding error.
pub fn is_more(a: f64, b: f64) -> bool {
    a > b + MAX_ROUNDING_ERROR
}
