//! Writes the report for a simulation in which every thread is blocked forever.

use super::backtraces;
use super::symbolize::symbolize;
use super::thread::Thread;
use super::thread_table::ThreadState;
use crate::options::Hooks;
use std::fmt::Write;
use std::sync::atomic::{AtomicBool, Ordering};

static IS_DEADLOCKED: AtomicBool = AtomicBool::new(false);

/// Returns whether [`Hooks::fail`] was called because of a deadlock. Any other reason is a limit of
/// the simulator, so the program may still work in real time.
pub fn is_deadlocked() -> bool {
    IS_DEADLOCKED.load(Ordering::Relaxed)
}

/// A thread that is listed in the deadlock report.
pub(crate) struct DeadlockedThread {
    pub(crate) thread: &'static Thread,
    pub(crate) name: String,
    pub(crate) state: ThreadState,
}

/// Fails the simulation with a report that shows each thread's state and backtrace. `me` is the
/// calling thread.
pub(crate) fn fail_with_report(me: &Thread, threads: &[DeadlockedThread], hooks: Hooks) -> ! {
    IS_DEADLOCKED.store(true, Ordering::Relaxed);
    let mut report = "deadlock: every thread waits, and no wait has a time limit\n".to_string();
    for deadlocked in threads {
        let Some(captured) = backtraces::request_from_thread(me, deadlocked.thread, hooks.describe)
        else {
            continue;
        };
        let name = captured.description.as_ref().unwrap_or(&deadlocked.name);
        // Writing to a `String` cannot fail.
        let _ = writeln!(report, "  thread \"{name}\" {}, at", deadlocked.state);
        report += &(hooks.places)(&symbolize(backtraces::addresses_of(&captured.backtrace)));
    }
    (hooks.fail)(&report)
}
