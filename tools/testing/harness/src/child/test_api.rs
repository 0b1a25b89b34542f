//! The functions that a test calls to report its title, warnings and measurements.

use super::output::{unlimit_output, write_stdout};
use super::{current_thread, ipc, lock_ignoring_poison};
use crate::protocol::{ChildMessage, RunRequest, format_warning};
use crate::terminal::wrap_message;
use line_formats::PassedLine;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

/// The test's "Passed" line, which is set once the test has passed all of its checks.
static PASSED_LINE: Mutex<Option<PassedLine>> = Mutex::new(None);

/// Records the test's title and prints it as the Go lab does: "Test: one client (3A) ...".
pub fn begin_test(title: &str) {
    resume_test();
    record::set_title(title);
    let line = format!("{title} ...");
    println!("{line}");
    sim::unsimulated(|| {
        if ipc::request().is_some_and(RunRequest::wants_report) {
            ipc::send_to_parent(ChildMessage::TitleLine(line));
        }
    });
}

/// Undoes any [`mark_passed`](crate::mark_passed), because the test goes on to another phase.
#[doc(hidden)]
pub fn resume_test() {
    sim::unsimulated(|| {
        // The final check creates clusters too, but not on the test's thread.
        if current_thread::is_test_thread() && passed_line().take().is_some() {
            ipc::send_to_parent(ChildMessage::Resumed);
            unlimit_output();
        }
    });
}

/// Locks and returns the line that was given to [`mark_passed`](crate::mark_passed).
pub(super) fn passed_line() -> MutexGuard<'static, Option<PassedLine>> {
    lock_ignoring_poison(&PASSED_LINE)
}

/// Prints a warning and adds it to [`TestPass::remarks`](crate::TestPass::remarks). The test does
/// not fail.
pub fn warn(text: &str) {
    write_stdout(&wrap_message(&format_warning(text)));
    ipc::send_to_parent(ChildMessage::Warning {
        text: text.to_string(),
    });
}

/// Like [`warn`], for a run that never reached the situation that the test checks. With several
/// seeds, the warning is shown only if all of them give it.
pub fn warn_of_unchecked_rule(text: &str) {
    write_stdout(&wrap_message(&format_warning(text)));
    ipc::send_to_parent(ChildMessage::UncheckedRule {
        text: text.to_string(),
    });
}

/// Sends the test's measurements to the caller of [`run_test`](crate::run_test), which receives
/// them in [`TestPass::figures`](crate::TestPass::figures).
pub fn send_metrics(metrics: String) {
    ipc::send_to_parent(ChildMessage::Metrics { metrics });
}

/// Returns whether the grader is running this test on a submission, or `LAB_GRADED` asks to repeat
/// such a run.
pub fn is_graded() -> bool {
    ipc::request().is_some_and(|request| request.is_untrusted() || request.options.is_graded)
}

/// Returns whether the test must end with a check that every majority can replace the other
/// servers. The grader's option `--require-failover` and `LAB_GRADED=failover` ask for that.
pub fn requires_failover() -> bool {
    ipc::request().is_some_and(|request| request.options.requires_failover)
}

/// Returns the time that remains until the running test reaches its time limit.
pub fn time_left() -> Duration {
    let limit = ipc::request().and_then(|request| lab::time_limit(&request.test));
    limit
        .unwrap_or(lab::DEFAULT_TIME_LIMIT)
        .saturating_sub(record::elapsed())
}
