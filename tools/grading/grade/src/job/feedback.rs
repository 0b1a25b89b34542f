//! Turns the result of a test's process into what students may read about it.

use crate::console::print_text;
use crate::hidden_tests::{HiddenFeedback, is_hidden_test};
use crate::options::Options;
use crate::reached_limit::ReachedLimit;
use crate::results::{PassedRun, Reason};
use crate::runner::{TestOutput, passed_run_with_notes};
use crate::sanitize::{quote_output, truncate_failure};
use harness::{Failure, FailureKind, TestFailure, TestPass};
use lab::GradedTest;

/// What students see instead of the failure message of a hidden test.
const WITHHELD_DETAILS_MESSAGE: &str = "this test is hidden, so its messages are not shown";

/// Returns whether students may see what `test` printed.
pub(super) fn may_show_messages(options: &Options, test: &GradedTest) -> bool {
    !is_hidden_test(test) || options.hidden_feedback() == HiddenFeedback::Full
}

/// Returns as much about a failure of `test` as students may see.
pub(super) fn explain_failure(
    options: &Options,
    test: &GradedTest,
    error: &TestFailure,
    finished: &TestOutput,
    limit: Option<ReachedLimit>,
) -> Reason {
    if !may_show_messages(options, test) {
        return Reason::from(WITHHELD_DETAILS_MESSAGE);
    }
    let failure = match (limit, finished.test.failure()) {
        (Some(limit), reported) => limit.explain(reported),
        (None, Some(reported)) => reported.clone(),
        (None, None) => Failure::new(FailureKind::Unreported, &error.to_string()),
    };
    failure_reason_with_test_output(&failure, &finished.earlier_output)
}

/// Returns as much about a pass of `test` as students may see.
pub(super) fn explain_pass(options: &Options, test: &GradedTest, pass: TestPass) -> PassedRun {
    let mut pass = passed_run_with_notes(options.part.lab(), pass);
    if !may_show_messages(options, test) {
        pass.notes.clear();
    }
    pass
}

/// Converts `failure` to a [`Reason`], whose `output` is the test's output followed by the failure
/// message.
fn failure_reason_with_test_output(failure: &Failure, earlier_output: &str) -> Reason {
    let earlier_output = format!("{}\n", earlier_output.trim_end());
    let output = truncate_failure(
        &earlier_output,
        &(failure.describe_lateness() + &failure.to_string()),
    );
    Reason {
        output,
        rule: failure.mistake.as_ref().map(|mistake| mistake.rule.clone()),
        ..Reason::from_failure(failure)
    }
}

pub(super) fn print_notes_of_passed_run(pass: &PassedRun) {
    for note in &pass.notes {
        print_text(&quote_output(&format!("note: {}", note.output)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sanitize::{quote_failure, truncate_output};

    const DIAGNOSIS: &str = "\
Why: double vote. Server 1 voted for two candidates in term 4.
  0.0110 s  server 1 voted for server 0 in term 4
            raft/src/raft.rs:412 in request_vote
  0.0210 s  server 1 voted for server 2 in term 4
  rule: a server votes for at most one candidate in a term (section 5.2)
";

    #[test]
    fn feedback_has_the_whole_diagnosis_once_however_long_the_rest_is() {
        for line_count in [0, 1000] {
            let thread_dump = "  1 thread: ticker\n".repeat(line_count);
            let message = format!("term 4 has 2 (>1) leaders\n{DIAGNOSIS}{thread_dump}");
            let debug_output = "tick\n".repeat(line_count);
            let test_output = format!("Test (2A): title ...\n{debug_output}");
            let failure = Failure::from_message(&message);
            let reason = failure_reason_with_test_output(&failure, &test_output);

            let printed = quote_failure(&reason.output).replace("    | ", "");
            let on_gradescope = truncate_output(&reason.output);
            for feedback in [printed, on_gradescope] {
                assert!(feedback.starts_with("Test (2A): title"), "{feedback}");
                assert_eq!(
                    feedback.matches(DIAGNOSIS.trim_end()).count(),
                    1,
                    "{feedback}"
                );
            }
        }
    }
}
