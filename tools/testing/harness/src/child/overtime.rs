//! Gives a late check more time, to tell servers that are slow from servers that are stuck.
//!
//! If the servers stay stuck, the long wait only buries the cause under more events. So the child
//! reports such a failure briefly, and the parent replays the run up to the first deadline.

use super::{finish, ipc, watchdog};
use crate::protocol::OvertimePolicy;
use report::Failure;
use std::time::Duration;

/// Continues a check that has just missed its deadline. The test's time limit grows by `max_time`.
///
/// `wait_for_recovery` must wait for at most that time, and return whether the check succeeded. If
/// it did not, the test fails with the result of `describe_failure`. A replay that explains this
/// failure skips the wait.
pub fn wait_in_overtime(
    max_time: Duration,
    wait_for_recovery: impl FnOnce() -> bool,
    describe_failure: impl FnOnce() -> Failure,
) {
    let deadline = record::elapsed();
    let policy = ipc::request().map_or(OvertimePolicy::default(), |request| request.overtime);
    if policy != OvertimePolicy::FailAt(deadline) {
        watchdog::extend_time_limit(max_time);
        if wait_for_recovery() {
            return;
        }
    }
    let needs_replay = policy == OvertimePolicy::AskForReplay && !finish::has_brief_failures();
    if needs_replay {
        finish::set_brief_failures(true);
    }
    let mut failure = describe_failure();
    failure.missed_deadline = needs_replay.then_some(deadline);
    failure.overtime = record::elapsed() - deadline;
    watchdog::fail_with(failure)
}

/// In a replay that fails at a check's first deadline, returns how much longer the first run
/// waited. Otherwise, returns zero.
pub fn skipped_overtime() -> Duration {
    ipc::request().map_or(Duration::ZERO, |request| request.skipped_overtime)
}
