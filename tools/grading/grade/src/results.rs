//! The result of grading one submission.
//!
//! The score table, Autolab's scores, Gradescope's results file and the class report are all
//! rendered from a [`GradingResult`]. `grade folder` saves each grader's output, and later parses
//! the two lines of JSON that end it.

mod json_parser;
mod json_writer;

use crate::sanitize::{summarize_failure, summarize_line, truncate_failure};
use harness::{Failure, PassedLine};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The phrase that a test includes in a message to ask an instructor to review the submission by
/// hand.
///
/// It must never change, because in results that early releases stored, this phrase is the only
/// record of the request.
pub const REVIEW_MARKER: &str = "look at how the servers communicate";

/// The phrase with which a test warns that it passed although its check did not finish.
const UNCHECKED_PASS_MARKER: &str = "counted as passed";

/// Everything that the grader found out about one submission.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GradingResult {
    /// A description of the submitted files, such as "the four files".
    pub files: String,
    /// Why the submission was rejected or failed to build, or `None` if the tests ran.
    pub build: Option<Reason>,
    /// The score for each test, in the order in which the lab lists the tests.
    pub tests: Vec<TestScore>,
    /// The result of the hunt, or `None` if no hunt was requested.
    pub hunt: Option<HuntResult>,
    /// The inefficiencies that the `--cost` option found in the submission, each described in one
    /// sentence.
    pub wastes: Vec<String>,
    /// Why the staff should read the submission. These notes do not affect the score.
    pub review_notes: Vec<String>,
    /// The tests that could change the score, but have no result. The hunt may be one of them. If
    /// there are any, the score is provisional, and `grade folder` does not store it.
    pub open_tests: Vec<OpenTest>,
}

/// A test that has neither passed nor failed.
#[derive(Clone, Debug, PartialEq)]
pub struct OpenTest {
    /// The test's problem name on Autolab.
    pub name: String,
    /// Why it has no result, and what to do. Each line is a clause or a sentence.
    pub cause: String,
}

impl GradingResult {
    /// Returns the total score, after all deductions.
    pub fn total_points(&self) -> f64 {
        self.tests.iter().filter_map(|test| test.score).sum()
    }

    /// Returns the sum of the points that the tests are worth, including extra credit.
    pub(crate) fn max_points(&self) -> f64 {
        self.tests.iter().map(|test| test.worth).sum()
    }

    /// Returns whether the total is less than the tests are worth.
    pub(crate) fn has_lost_points(&self) -> bool {
        round_points(self.total_points()) < round_points(self.max_points())
    }

    /// Returns why the test with this `name` is open, or `None` if it is not.
    pub(crate) fn find_open_cause(&self, name: &str) -> Option<&str> {
        let open = self.open_tests.iter().find(|test| test.name == name)?;
        Some(&open.cause)
    }

    /// Returns the result of the hunt, unless the hunt was skipped or not requested.
    pub(crate) fn completed_hunt(&self) -> Option<&HuntResult> {
        self.hunt.as_ref().filter(|hunt| hunt.seconds.is_some())
    }
}

/// The result and the points for one test.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TestScore {
    /// The test's problem name on Autolab, such as "01 one client".
    pub name: String,
    /// The maximum points for this test.
    pub worth: f64,
    /// The points that the test earned, before deductions.
    pub earned: f64,
    /// The test's final points. They are lower than `earned` if points were deducted because the
    /// hunt found a bug, or because a gate test failed.
    ///
    /// A gate test (`--extra gate`) must pass but has no points of its own, so its score is
    /// `None`.
    pub score: Option<f64>,
    /// Whether the test passed.
    pub has_passed: bool,
    /// The total number of runs, followed by the number of runs that passed.
    pub runs: [usize; 2],
    /// The duration, RPC count and operation count of the last run that passed.
    pub figures: Option<PassedLine>,
    /// Why the test failed, or a note about a test that passed.
    pub reason: Option<Reason>,
}

impl TestScore {
    /// Returns whether this is a gate test that failed, which makes every score zero.
    pub(crate) fn is_failed_gate(&self) -> bool {
        let is_gate_test = self.score.is_none();
        is_gate_test && self.reason.is_some() && !self.has_passed
    }
}

/// The result of the hunt for one submission.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct HuntResult {
    /// A one-line summary, such as the number of trials that passed.
    pub summary: String,
    /// How long the hunt took, or `None` if it was skipped.
    pub seconds: Option<f64>,
    /// The bug that the hunt found, if any.
    pub bug: Option<Reason>,
    /// The number of points that were deducted because the hunt found a bug.
    pub taken: f64,
}

impl HuntResult {
    /// Returns the result for a hunt that was requested but could not run.
    pub(crate) fn skipped(cause: &str) -> HuntResult {
        HuntResult {
            summary: format!("the hunt was skipped: {}", summarize_line(cause)),
            ..HuntResult::default()
        }
    }
}

/// The details of one run in which a test passed.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct PassedRun {
    /// The duration, RPC count and operation count, if the test reported them.
    pub stats: Option<PassedLine>,
    /// Warnings that do not affect the score.
    pub notes: Vec<Reason>,
}

/// An explanation of why a test or a build failed, or a note about a test that passed.
///
/// Only `rule`, `line` and `look` are serialized. The `text` goes in the `hint` or `remark` field
/// of the stored JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reason {
    /// A one-line summary. If there is a diagnosis, it follows on a second line.
    #[serde(skip)]
    pub text: String,
    /// The full message, including any output from the test or the compiler.
    #[serde(skip)]
    pub output: String,
    /// The rule that was broken, or the compiler's error message. It is identical for all students
    /// who make the same mistake, so the class report groups failures by it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The location in the student's code, such as `raft/src/raft.rs:12`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<String>,
    /// Whether an instructor should review the code by hand. This flag is set if the servers do
    /// not seem to replicate through RPCs, or if a test passed without finishing its check.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub look: bool,
}

impl Reason {
    /// Returns `text` as one line, in which each of its lines is a sentence.
    pub fn single_line_text(&self) -> String {
        join_sentences(&self.text)
    }

    /// Returns whether the reason is a broken rule for submissions.
    pub fn is_broken_rule(&self) -> bool {
        self.rule.as_deref().is_some_and(rules::is_rule)
    }

    /// Returns the submission's review note, if this message of `test` asks for a review.
    pub(crate) fn to_review_note(&self, test: &str) -> Option<String> {
        self.look
            .then(|| format!("{test}: {}", self.single_line_text()))
    }

    /// Returns a reason with this message that asks an instructor to review the code by hand.
    pub(crate) fn needing_review(message: &str) -> Reason {
        Reason {
            look: true,
            ..Reason::from(message)
        }
    }

    /// Converts the failure of a test or of the hunt to a [`Reason`] without a `rule`.
    pub(crate) fn from_failure(failure: &Failure) -> Reason {
        Reason {
            text: summarize_failure(failure),
            ..Reason::from_test_message(&failure.to_string())
        }
    }

    /// Converts a failure message or a warning from a test process to a [`Reason`]. If the message
    /// contains [`REVIEW_MARKER`] or [`UNCHECKED_PASS_MARKER`], the reason asks an instructor to
    /// review the code by hand.
    pub(crate) fn from_test_message(message: &str) -> Reason {
        Reason {
            look: message.contains(REVIEW_MARKER) || message.contains(UNCHECKED_PASS_MARKER),
            output: truncate_failure("", message),
            ..Reason::from(message)
        }
    }
}

/// Uses the start of the message as the summary, and keeps the whole message as the output.
impl From<&str> for Reason {
    fn from(message: &str) -> Reason {
        Reason {
            text: summarize_failure(&Failure::from_message(message.trim_start())),
            output: message.to_string(),
            ..Reason::default()
        }
    }
}

impl From<String> for Reason {
    fn from(message: String) -> Reason {
        Reason::from(message.as_str())
    }
}

impl From<rules::Violation> for Reason {
    fn from(violation: rules::Violation) -> Reason {
        Reason {
            rule: Some(violation.rule()),
            line: violation.source_location(),
            ..Reason::from(violation.to_string())
        }
    }
}

/// Returns `text` as one line, in which each of its lines is a sentence.
pub(crate) fn join_sentences(text: &str) -> String {
    text.replace(".\n", "\n").replace('\n', ". ")
}

/// Rounds to six decimal places, which removes the floating-point error from sums of points.
pub(crate) fn round_points(points: f64) -> f64 {
    (points * 1e6).round() / 1e6
}

/// Converts points to a JSON number that prints without a decimal point if it is an integer.
pub(crate) fn points_to_json(points: f64) -> Value {
    let points = round_points(points);
    if points.fract() == 0.0 {
        json!(points as i64)
    } else {
        json!(points)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_messages_from_tests_can_request_a_review() {
        let message = format!("server 2 sent no RPCs: {REVIEW_MARKER}");
        assert!(Reason::from_test_message(&message).look);
        assert!(!Reason::from_test_message("server 2 is slow").look);
        assert!(!Reason::from(message).look);
    }

    #[test]
    fn a_linearizability_check_that_times_out_requests_a_review() {
        let tests = include_str!("../../../../kvraft/tests/test_test.rs");
        let (_, rest) = tests.split_once("(CheckResult::Unknown, ").unwrap();
        let warning = rest.split('"').nth(1).unwrap();
        assert!(Reason::from_test_message(warning).look, "{warning}");
    }
}
