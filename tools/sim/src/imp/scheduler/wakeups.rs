//! Captures the backtraces of the threads that wake a given thread, or that it wakes. This shows
//! which code is at the other end of a channel.

use super::simulation::with_simulation;
use crate::imp::thread::{Thread, unsimulated};
use crate::imp::{backtraces, progress};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{MutexGuard, PoisonError};

/// Whether any thread has asked for these backtraces. Other simulations need only check this flag.
static IS_IN_USE: AtomicBool = AtomicBool::new(false);

/// Starts collecting the backtraces of the other threads in all wakeups that involve `me`.
pub(crate) fn start_collecting(me: &Thread) {
    IS_IN_USE.store(true, Ordering::Relaxed);
    *collected_for(me) = Some(Vec::new());
}

/// Stops collecting backtraces for `me`, and returns them.
pub(crate) fn take_collected(me: &Thread) -> Vec<Vec<usize>> {
    collected_for(me).take().unwrap_or_default()
}

/// Locks the backtraces that `thread` has collected. The lock is never contended, because no thread
/// is suspended while it holds the lock.
fn collected_for(thread: &Thread) -> MutexGuard<'_, Option<Vec<Vec<usize>>>> {
    let backtraces = thread.wakeup_backtraces.lock();
    backtraces.unwrap_or_else(PoisonError::into_inner)
}

/// Captures any backtraces that are wanted when `me` wakes the first waiter of the futex at
/// `address`. Call this before the wakeup.
#[inline]
pub(super) fn before_wake(me: &'static Thread, address: usize) {
    if IS_IN_USE.load(Ordering::Relaxed) {
        capture_backtraces(me, address);
    }
}

#[cold]
fn capture_backtraces(me: &'static Thread, address: usize) {
    let Some(waiter) = with_simulation(|sim| sim.threads.first_futex_waiter(address)) else {
        return;
    };
    unsimulated(|| {
        if let Some(collected) = &mut *collected_for(waiter) {
            collected.push(backtraces::current_backtrace(usize::MAX));
        }
    });
    if collected_for(me).is_none() {
        return;
    }
    let describe = with_simulation(|sim| {
        sim.backtrace_collector = Some(me);
        sim.hooks.describe
    });
    unsimulated(|| {
        if let Some(captured) = backtraces::request_from_thread(me, waiter, describe)
            && let Some(collected) = &mut *collected_for(me)
        {
            let frames = captured.backtrace.frames().iter();
            collected.push(frames.map(|frame| frame.ip() as usize).collect());
        }
    });
    with_simulation(|sim| sim.backtrace_collector = None);
    progress::set_running_kernel_id(me.kernel_id());
}
