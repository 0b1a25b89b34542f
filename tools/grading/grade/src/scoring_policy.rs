//! Turns the outcomes of tests into points. Nothing here runs a test, so `grade folder` can apply a
//! new policy to stored outcomes.

use crate::results::{GradingResult, TestScore, round_points};
use crate::starter::is_handed_out_code;
use serde::{Deserialize, Serialize};

/// What each outcome is worth.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ScoringPolicy {
    pub(crate) tests: Vec<TestPolicy>,
    /// The points to deduct if the hunt finds a bug, or `None` if there is no hunt.
    pub(crate) hunt_penalty: Option<f64>,
}

/// What the outcome of one test is worth.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TestPolicy {
    pub name: String,
    pub points: f64,
    /// Whether the test earns no points, and makes the total zero if it fails.
    pub is_gate: bool,
    /// The fraction of its points that the test earns if the submission cannot be built.
    pub build_failure_credit: f64,
}

impl ScoringPolicy {
    /// Returns `outcomes` with exactly this policy's tests, and with their points. A test without
    /// an outcome earns nothing, but a gate without one costs nothing.
    pub fn score(&self, outcomes: GradingResult) -> GradingResult {
        let mut result = outcomes;
        let mut tests = Vec::new();
        let mut has_failed_gate = false;
        for policy in &self.tests {
            let outcome = result.tests.iter().find(|test| test.name == policy.name);
            let outcome = outcome.cloned().unwrap_or_default();
            let fraction = match &result.build {
                Some(reason) if is_handed_out_code(reason) => 0.0,
                Some(_) => policy.build_failure_credit,
                None if outcome.has_passed => 1.0,
                None => 0.0,
            };
            let has_failed = !outcome.has_passed && outcome.reason.is_some();
            has_failed_gate |= policy.is_gate && has_failed;
            tests.push(TestScore {
                name: policy.name.clone(),
                worth: policy.points,
                earned: policy.points * fraction,
                ..outcome
            });
        }

        let score = |test: &TestScore| if has_failed_gate { 0.0 } else { test.earned };
        let mut scores: Vec<f64> = tests.iter().map(score).collect();
        let mut deduction = 0.0;
        if let Some(hunt) = &mut result.hunt {
            if hunt.bug.is_some() {
                deduction = self.hunt_penalty.unwrap_or(0.0).min(scores.iter().sum());
            }
            hunt.taken = deduction;
        }
        deduct_from_last_tests(&mut scores, deduction);

        for ((test, policy), score) in tests.iter_mut().zip(&self.tests).zip(scores) {
            test.score = (!policy.is_gate).then_some(score);
        }
        result.tests = tests;
        result
    }
}

/// Subtracts `deduction` from `scores`, starting at the last test. No score drops below zero.
fn deduct_from_last_tests(scores: &mut [f64], mut deduction: f64) {
    for score in scores.iter_mut().rev() {
        let deducted_here = score.min(deduction);
        deduction -= deducted_here;
        *score = round_points(*score - deducted_here);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deductions_start_at_the_last_test_and_stop_at_zero() {
        let deduct = |deduction| {
            let mut scores = [5.0, 5.0, 0.0, 2.5, 2.5];
            deduct_from_last_tests(&mut scores, deduction);
            scores
        };
        assert_eq!(deduct(0.0), [5.0, 5.0, 0.0, 2.5, 2.5]);
        assert_eq!(deduct(4.0), [5.0, 5.0, 0.0, 1.0, 0.0]);
        assert_eq!(deduct(4.9), [5.0, 5.0, 0.0, 0.1, 0.0]);
        assert_eq!(deduct(7.0), [5.0, 3.0, 0.0, 0.0, 0.0]);
        assert_eq!(deduct(99.0), [0.0; 5]);
    }
}
