//! Decides whether a test result from an earlier release can be reused.
//!
//! Releases up to 1b70bc3c could blame a submission for a failure of the machine, and stored that
//! result like any other. The phrases below are what those releases printed, so do not update them
//! when a message is reworded.

use grade::{GradingResult, TestScore};

/// The phrases with which a test or a trial of the hunt failed if its process was killed or
/// stalled, or if the system refused it a process, a thread, memory or a file.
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

/// The phrases that show that the grader skipped a stage in which a submission can lose points.
const SKIPPED_STAGE_PHRASES: [&str; 3] = [
    "the grader failed",
    "the grader cannot hunt",
    "cannot print expansions",
];

/// Returns whether `log` has scores that no failure of the machine can have affected.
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

/// Returns whether a test has neither points nor a reason, as in a log that lost a line.
fn is_unexplained_zero(test: &TestScore) -> bool {
    !test.has_passed && test.reason.is_none() && test.score == Some(0.0)
}

/// Joins the lines of a log, because the grader wraps a test's output and quotes it with `|`.
fn unwrap_quoted_lines(log: &str) -> String {
    let words: Vec<&str> = log.split_whitespace().filter(|word| *word != "|").collect();
    words.join(" ")
}
