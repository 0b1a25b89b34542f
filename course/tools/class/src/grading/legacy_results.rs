//! Decides whether a test result from an earlier release can be reused.
//!
//! Releases up to 1b70bc3c could blame a submission for a failure of the machine, and stored that
//! result like any other. The phrases below are what those releases printed, so do not update them
//! when a message is reworded.

use grade::{GradingResult, TestScore};

/// Phrases in a failure message that suggest a problem with the grading machine. They appear if a
/// process was killed or stalled, or if the system refused to provide a process, a thread, memory
/// or a file.
const MACHINE_FAILURE_PHRASES: [&str; 10] = [
    "its process ended",
    "the test hung: it was killed",
    "it hung: no result",
    "cannot start",
    "failed to spawn",
    "cannot map",
    "memory allocation of",
    "(os error",
    "Os { code",
    // The simulator starts the messages about its own failures like this.
    "simulation: ",
];

/// Phrases that show that the grader skipped a check that can cost points, such as the bug hunt.
const SKIPPED_STAGE_PHRASES: [&str; 3] = [
    "the grader failed",
    "the grader cannot hunt",
    "cannot print expansions",
];

/// Returns whether a grader's output (`log`) contains scores, and shows no sign that a problem with
/// the grading machine affected them.
pub fn is_trustworthy(log: &str) -> bool {
    let Some(result) = GradingResult::parse(log) else {
        return false;
    };
    // A killed compiler or a full disk can cause any compiler error. Building again is quick.
    if result.build.is_some() || result.tests.iter().any(is_unexplained_zero) {
        return false;
    }
    let text = unwrap_quoted_lines(log);
    let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| text.contains(phrase));
    // This also finds a failed hunt, which the parsed result does not have.
    let has_failure = log.contains(r#""passed":false"#);
    let is_doubtful =
        mentions(&SKIPPED_STAGE_PHRASES) || has_failure && mentions(&MACHINE_FAILURE_PHRASES);
    !is_doubtful
}

/// Returns whether a test got zero points without any failure message. That suggests that part of
/// the grader's output was lost.
fn is_unexplained_zero(test: &TestScore) -> bool {
    !test.has_passed && test.reason.is_none() && test.score == Some(0.0)
}

/// Joins the grader's output into one line, and removes the `|` that precedes each quoted line. A
/// phrase can then be found even if it was wrapped across lines.
fn unwrap_quoted_lines(log: &str) -> String {
    let words: Vec<&str> = log.split_whitespace().filter(|word| *word != "|").collect();
    words.join(" ")
}
