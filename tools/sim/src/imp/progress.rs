//! Progress indicators that the scheduler publishes for threads outside the simulation, such as the
//! watchdog.

use super::thread::is_intercepted;
use std::sync::atomic::{AtomicI32, AtomicU64, Ordering};

/// The number of times that a thread has entered the scheduler.
static SCHEDULER_CALL_COUNT: AtomicU64 = AtomicU64::new(0);
/// The number of times that the program has left simulated mode through [`super::unsimulated`].
static UNSIMULATED_CALL_COUNT: AtomicU64 = AtomicU64::new(0);
/// The ID of the kernel thread that the running simulated thread is on.
static RUNNING_KERNEL_THREAD_ID: AtomicI32 = AtomicI32::new(0);
/// The virtual time since the simulation started, or [`NOT_STARTED`].
static ELAPSED_NS: AtomicU64 = AtomicU64::new(NOT_STARTED);
/// The value of [`ELAPSED_NS`] before the simulation starts.
const NOT_STARTED: u64 = u64::MAX;

/// Returns a counter that increases as long as the simulation makes progress.
pub(crate) fn scheduler_call_count() -> u64 {
    SCHEDULER_CALL_COUNT.load(Ordering::Relaxed)
}

/// Records that the simulation has made progress. Only the running thread calls this, so no
/// increment is lost.
#[inline]
pub(crate) fn count_scheduler_call() {
    SCHEDULER_CALL_COUNT.store(scheduler_call_count() + 1, Ordering::Relaxed);
}

pub(crate) fn unsimulated_call_count() -> u64 {
    UNSIMULATED_CALL_COUNT.load(Ordering::Relaxed)
}

/// Counts a call of [`super::unsimulated`], unless it is nested in another. This is never inlined,
/// because instrumented code would call the scheduler at its atomic operations.
#[inline(never)]
pub(crate) fn count_unsimulated_call() {
    if is_intercepted() {
        UNSIMULATED_CALL_COUNT.store(unsimulated_call_count() + 1, Ordering::Relaxed);
    }
}

pub(crate) fn running_kernel_id() -> libc::pid_t {
    RUNNING_KERNEL_THREAD_ID.load(Ordering::Relaxed)
}

#[inline]
pub(crate) fn set_running_kernel_id(kernel_id: libc::pid_t) {
    RUNNING_KERNEL_THREAD_ID.store(kernel_id, Ordering::Relaxed);
}

pub(crate) fn elapsed_nanos() -> Option<u64> {
    match ELAPSED_NS.load(Ordering::Relaxed) {
        NOT_STARTED => None,
        nanos => Some(nanos),
    }
}

#[inline]
pub(crate) fn set_elapsed_nanos(nanos: u64) {
    ELAPSED_NS.store(nanos, Ordering::Relaxed);
}

/// Resets the elapsed time, as if no simulation had started.
pub(crate) fn clear_elapsed() {
    ELAPSED_NS.store(NOT_STARTED, Ordering::Relaxed);
}
