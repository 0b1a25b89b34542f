//! Warns about a call into the solution that is stuck, so that a student in real time need not wait
//! for the time limit. This cannot fail the test, because the other servers may be enough to pass.

use super::hang::{self, LiveThreads};
use super::{ipc, lock_ignoring_poison, output, thread_list};
use crate::protocol::ChildMessage;
use crate::terminal::wrap_message;
use std::sync::Mutex;
use std::thread::JoinHandle;
use std::time::Duration;

/// How long a call must be stuck before the user is warned. Even an RPC to a disconnected server
/// returns sooner.
const STUCK_WARNING_DELAY: Duration = Duration::from_secs(10);

/// If two polls are further apart than this, the whole process was held up, for example because the
/// machine was overloaded or asleep.
const MAX_POLL_GAP: Duration = Duration::from_secs(2);

/// The thread that prints the warning. Its backtraces can take long on a busy machine, and the
/// watchdog must notice the time limit meanwhile.
static WARNING_THREAD: Mutex<Option<JoinHandle<()>>> = Mutex::new(None);

/// Watches for a stuck call during a test in real time.
#[derive(Default)]
pub(super) struct StuckCallMonitor {
    last_poll: Duration,
    /// When the process last resumed after being held up.
    running_since: Duration,
    has_warned: bool,
}

impl StuckCallMonitor {
    /// Starts to print the warning if a call is stuck, unless that has happened already.
    pub(super) fn poll(&mut self) {
        if !self.has_warned
            && let Some(call) = self.advance_to(record::elapsed()).and_then(find_stuck_call)
        {
            // If no thread can be started, the next poll tries again.
            let thread = std::thread::Builder::new()
                .name("harness-warning".to_string())
                .spawn(move || print_warning(&call));
            self.has_warned = thread.is_ok();
            *lock_ignoring_poison(&WARNING_THREAD) = thread.ok();
        }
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

/// Waits for a warning that is still being printed, so that it comes before the test's result.
pub(super) fn wait_until_printed() {
    let thread = lock_ignoring_poison(&WARNING_THREAD).take();
    if let Some(thread) = thread {
        // A panic on that thread has already failed the test.
        let _ = thread.join();
    }
}

fn print_warning(call: &str) {
    let mut text = format!(
        "\nwarning: {call} has been stuck for {} s. The test goes on.\n{}{}",
        STUCK_WARNING_DELAY.as_secs(),
        hang::format_pending_rpcs(),
        hang::format_recent_requests()
    );
    if thread_list::may_take_backtraces() {
        text += &hang::format_threads(&LiveThreads::capture());
    } else if cfg!(unix) {
        ipc::send_to_parent(ChildMessage::ThreadsOnRequest);
        text += "  help: press Ctrl-C to stop the test and see the line that each thread is at\n";
    }
    output::write_stderr(&wrap_message(&text));
}

/// Sends the list of threads to the parent, which is about to end the test after Ctrl-C.
pub(super) fn send_threads() {
    thread_list::allow_backtraces();
    let text = hang::format_threads(&LiveThreads::capture());
    ipc::send_to_parent(ChildMessage::Threads { text });
}

/// Names a call that has been pending since `cutoff`, if there is one.
fn find_stuck_call(cutoff: Duration) -> Option<String> {
    if let Some((server, since)) = record::unresponsive_server()
        && since <= cutoff
    {
        return Some(format!("a call of `get_state` on server {server}"));
    }
    if let Some((function, since)) = record::oldest_solution_call()
        && since <= cutoff
    {
        return Some(format!("a call of `{function}`"));
    }
    record::with_operations(|operations| {
        // One clerk may be cut off for a long time, so it is stuck only if the others have been
        // idle for half of that time too.
        let is_idle = operations
            .recently_ended()
            .all(|operation| operation.ends_before(cutoff + STUCK_WARNING_DELAY / 2));
        let call = operations
            .pending()
            .find(|call| call.what.key().is_some() && call.at <= cutoff)?;
        is_idle.then(|| format!("the clerk's {}", call.what))
    })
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
