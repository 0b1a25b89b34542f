//! Captures the backtraces of the threads that wake a given thread, or that it wakes. This shows
//! which code is at the other end of a channel.

use super::simulation::with_simulation;
use crate::imp::thread::{Thread, unsimulated};
use crate::imp::{backtraces, progress};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{MutexGuard, OnceLock, PoisonError};

/// Whether these backtraces or the hook are wanted. Other simulations need only check this flag.
static IS_COLLECTING_ENABLED: AtomicBool = AtomicBool::new(false);

static WAKEUP_HOOK: OnceLock<fn(usize)> = OnceLock::new();

pub(crate) fn set_hook(hook: fn(usize)) {
    WAKEUP_HOOK.get_or_init(|| hook);
    IS_COLLECTING_ENABLED.store(true, Ordering::Relaxed);
}

/// Starts collecting the backtrace of each thread that wakes `me`, or that `me` wakes.
pub(crate) fn start_collecting(me: &Thread) {
    IS_COLLECTING_ENABLED.store(true, Ordering::Relaxed);
    *lock_collected_backtraces(me) = Some(Vec::new());
}

/// Stops collecting backtraces for `me`, and returns them.
pub(crate) fn take_collected(me: &Thread) -> Vec<Vec<usize>> {
    lock_collected_backtraces(me).take().unwrap_or_default()
}

/// Locks the backtraces that `thread` has collected. The lock is never contended, because no thread
/// is suspended while it holds the lock.
fn lock_collected_backtraces(thread: &Thread) -> MutexGuard<'_, Option<Vec<Vec<usize>>>> {
    let backtraces = thread.wakeup_backtraces.lock();
    backtraces.unwrap_or_else(PoisonError::into_inner)
}

/// Call this before `me` wakes the first waiter of the futex at `address`. If either thread is
/// collecting backtraces, this captures the other thread's.
#[inline]
pub(super) fn capture_backtraces_before_wake(me: &'static Thread, address: usize) {
    if IS_COLLECTING_ENABLED.load(Ordering::Relaxed) {
        capture_backtraces(me, address);
    }
}

#[cold]
fn capture_backtraces(me: &'static Thread, address: usize) {
    let Some(waiter) = with_simulation(|sim| sim.threads.first_futex_waiter(address)) else {
        return;
    };
    unsimulated(|| {
        if let Some(hook) = WAKEUP_HOOK.get() {
            hook(waiter.id);
        }
        if let Some(collected) = &mut *lock_collected_backtraces(waiter) {
            collected.push(backtraces::current_backtrace(usize::MAX));
        }
    });
    if lock_collected_backtraces(me).is_none() {
        return;
    }
    let describe = with_simulation(|sim| {
        sim.backtrace_collector = Some(me);
        sim.hooks.describe
    });
    unsimulated(|| {
        if let Some(captured) = backtraces::request_from_thread(me, waiter, describe)
            && let Some(collected) = &mut *lock_collected_backtraces(me)
        {
            let frames = captured.backtrace.frames().iter();
            collected.push(frames.map(|frame| frame.ip() as usize).collect());
        }
    });
    with_simulation(|sim| sim.backtrace_collector = None);
    progress::set_running_kernel_id(me.kernel_id());
}
