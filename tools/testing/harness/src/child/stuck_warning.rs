//! Warns about a call into the solution that is stuck, so that a student in real time need not wait
//! for the time limit. This cannot fail the test, because the other servers may be enough to pass.

use super::{finish, hang, ipc, lock_ignoring_poison, output, test_api, thread_list};
use crate::protocol::ChildMessage;
use crate::terminal::wrap_message;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long a call must be stuck before the user is warned. Even an RPC to a disconnected server
/// returns sooner.
const STUCK_WARNING_DELAY: Duration = Duration::from_secs(10);

/// If two polls are further apart than this, the whole process was held up, for example because the
/// machine was overloaded or asleep.
const MAX_POLL_GAP: Duration = Duration::from_secs(2);

/// The thread that prints the warning. Its backtraces and its trace can take long on a busy
/// machine, and the watchdog must notice the time limit meanwhile.
const WARNING_THREAD_NAME: &str = "harness-warning";

/// Whether the test has returned. The lock is held while a part of the warning is printed.
static HAS_TEST_RETURNED: Mutex<bool> = Mutex::new(false);

static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Watches for a stuck call during a test in real time.
#[derive(Default)]
pub(super) struct StuckCallMonitor {
    last_poll: Duration,
    /// When the process last resumed after being held up.
    running_since: Duration,
    has_warned: bool,
}

impl StuckCallMonitor {
    /// Names a call that is stuck, unless the warning has been started already.
    pub(super) fn poll(&mut self) -> Option<String> {
        let cutoff = self.advance_to(record::elapsed())?;
        find_stuck_call(cutoff).filter(|_| !self.has_warned)
    }

    /// Starts to print the warning about `call`.
    pub(super) fn warn(&mut self, call: String) {
        // If no thread can be started, the next poll names the call again.
        let thread = std::thread::Builder::new()
            .name(WARNING_THREAD_NAME.to_string())
            .spawn(move || print_warning(&call));
        self.has_warned = thread.is_ok();
    }

    /// Records a poll, and returns the time by which a call must have begun to count as stuck.
    /// Returns `None` if the process has not been running for long enough to tell.
    fn advance_to(&mut self, now: Duration) -> Option<Duration> {
        if now > self.last_poll + MAX_POLL_GAP {
            self.running_since = now;
        }
        self.last_poll = now;
        now.checked_sub(STUCK_WARNING_DELAY)
            .filter(|cutoff| *cutoff >= self.running_since)
    }
}

/// Drops the rest of a warning that is still being prepared, because it would follow the result.
pub(super) fn cancel() {
    *lock_ignoring_poison(&HAS_TEST_RETURNED) = true;
}

/// Whether the calling thread prepares the warning. A panic there must not fail the test.
pub(super) fn is_warning_thread() -> bool {
    std::thread::current().name() == Some(WARNING_THREAD_NAME)
}

/// Prints a part of the warning, unless the test is over. Returns whether it did.
fn print_part(text: &str) -> bool {
    let has_returned = lock_ignoring_poison(&HAS_TEST_RETURNED);
    let is_running = !*has_returned && !finish::has_failed();
    if is_running {
        output::write_stderr(&wrap_message(text));
    }
    is_running
}

fn print_warning(call: &str) {
    ipc::send_to_parent(ChildMessage::Stuck);
    let seconds = STUCK_WARNING_DELAY.as_secs();
    let headline = format!("warning: {call} has been stuck for {seconds} s. The test goes on.");
    hang::print_threads(|threads| print_part(&format!("\n{headline}\n{threads}")));
    // The analysis could slow down a test that is being graded, and that may still pass.
    if ipc::request().is_some_and(|request| request.is_untrusted()) {
        return;
    }
    // The warning is still useful without the requests.
    let _ = std::panic::catch_unwind(|| hang::print_requests(print_part));
    if cfg!(unix) && !test_api::is_graded() {
        let gain = match thread_list::may_take_backtraces() {
            true => "any diagnosis",
            false => "each thread's line",
        };
        print_part(&format!(
            "  help: press Ctrl-C to get the whole failure now, with {gain}\n"
        ));
    }
}

/// Notes that the user has pressed Ctrl-C after the warning, or that a graded test was stopped.
pub(super) fn interrupt() {
    IS_INTERRUPTED.store(true, Ordering::Relaxed);
}

pub(super) fn is_interrupted() -> bool {
    IS_INTERRUPTED.load(Ordering::Relaxed)
}

/// Names a call that has been pending for as long as the warning requires, if there is one.
pub(super) fn current_stuck_call() -> Option<String> {
    find_stuck_call(record::elapsed().saturating_sub(STUCK_WARNING_DELAY))
}

/// Names a call that has been pending since `cutoff`, if there is one.
fn find_stuck_call(cutoff: Duration) -> Option<String> {
    if let Some((call, began_at)) = record::describe_oldest_solution_call()
        && began_at <= cutoff
    {
        return Some(format!("a call of {call}"));
    }
    // One clerk may be cut off for a long time, so it is stuck only if the others have been idle
    // for half of that time too.
    let call = hang::oldest_clerk_call().filter(|call| call.at <= cutoff)?;
    hang::is_idle_since(cutoff + STUCK_WARNING_DELAY / 2)
        .then(|| format!("the clerk's {}", call.what))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_in_which_the_process_did_not_run_does_not_count() {
        let mut monitor = StuckCallMonitor::default();
        let mut poll_seconds = (1..5).chain(17..40);
        let first =
            poll_seconds.find(|now| monitor.advance_to(Duration::from_secs(*now)).is_some());
        assert_eq!(first, Some(27));
    }
}
