//! Captures the backtraces of the threads that wake a given thread, or that it wakes. This shows
//! which code is at the other end of a channel.

use super::backtraces;
use super::simulation::with_simulation;
use crate::imp::thread::{Thread, current_if_intercepted, unsimulated};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether these backtraces or the hook are wanted. Other simulations need only check this flag.
static IS_COLLECTING_ENABLED: AtomicBool = AtomicBool::new(false);

static WAKEUP_HOOK: OnceLock<fn(usize)> = OnceLock::new();

/// Installs a function that a simulated thread calls just before it wakes another thread, with the
/// ID of that thread. It runs inside [`unsimulated`](crate::unsimulated). Only the first call has
/// an effect.
pub fn set_wakeup_hook(hook: fn(usize)) {
    WAKEUP_HOOK.get_or_init(|| hook);
    IS_COLLECTING_ENABLED.store(true, Ordering::Relaxed);
}

/// Starts recording the backtrace of each thread that wakes the calling thread, or that the calling
/// thread wakes. Outside a simulation, this does nothing.
pub fn record_wakeup_backtraces() {
    if let Some(me) = current_if_intercepted() {
        IS_COLLECTING_ENABLED.store(true, Ordering::Relaxed);
        with_simulation(|sim| sim.threads.get_mut(me.id).wakeup_backtraces = Some(Vec::new()));
    }
}

/// Stops the recording that [`record_wakeup_backtraces`] started, and returns the backtraces.
///
/// Pass a backtrace to [`symbolize`](crate::symbolize) to get its frames. Drop the backtraces
/// inside [`unsimulated`](crate::unsimulated).
pub fn take_wakeup_backtraces() -> Vec<Vec<usize>> {
    let Some(me) = current_if_intercepted() else {
        return Vec::new();
    };
    with_simulation(|sim| sim.threads.get_mut(me.id).wakeup_backtraces.take()).unwrap_or_default()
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
    if let Some(hook) = WAKEUP_HOOK.get() {
        unsimulated(|| hook(waiter));
    }
    let is_collecting = |id| with_simulation(|sim| sim.threads.get(id).wakeup_backtraces.is_some());
    if is_collecting(waiter) {
        unsimulated(|| collect(waiter, backtraces::current_backtrace(usize::MAX)));
    }
    if is_collecting(me.id)
        && let Some(captured) = backtraces::request(me, waiter)
    {
        collect(me.id, captured.addresses);
    }
}

fn collect(id: usize, backtrace: Vec<usize>) {
    with_simulation(|sim| {
        let collected = &mut sim.threads.get_mut(id).wakeup_backtraces;
        collected.get_or_insert_default().push(backtrace);
    });
}
