//! Gets the backtrace of a suspended simulated thread, by briefly resuming the thread so that it
//! can capture the backtrace itself.

use super::inbox::Wakeup;
use super::switcher;
use super::thread::{CapturedBacktrace, Thread};
use backtrace::Backtrace;
use std::sync::PoisonError;

/// Returns the description and backtrace of `thread`, which must not have exited. The calling
/// thread, `me`, must be registered as the simulation's `backtrace_collector`.
pub(crate) fn request_from_thread(
    me: &Thread,
    thread: &Thread,
    describe: fn() -> Option<String>,
) -> Option<CapturedBacktrace> {
    if thread.id == me.id {
        capture_own_backtrace(me, describe);
    } else {
        switcher::switch_to(me, thread, Wakeup::CaptureBacktrace);
    }
    thread
        .captured_backtrace
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .take()
}

/// Returns the code addresses of up to `max_frames` of the calling thread's frames, with the
/// innermost one first. In a simulation, call this inside [`unsimulated`](crate::unsimulated).
pub fn current_backtrace(max_frames: usize) -> Vec<usize> {
    let mut addresses = Vec::new();
    backtrace::trace(|frame| {
        addresses.push(frame.ip() as usize);
        addresses.len() < max_frames
    });
    addresses
}

/// Returns the code addresses of a backtrace, with the innermost one first.
pub(crate) fn addresses_of(backtrace: &Backtrace) -> impl Iterator<Item = usize> {
    backtrace.frames().iter().map(|frame| frame.ip() as usize)
}

/// Captures the description and backtrace of the calling thread, and stores them in `me`.
pub(crate) fn capture_own_backtrace(me: &Thread, describe: fn() -> Option<String>) {
    let captured = CapturedBacktrace {
        description: describe(),
        backtrace: Backtrace::new_unresolved(),
    };
    *me.captured_backtrace
        .lock()
        .unwrap_or_else(PoisonError::into_inner) = Some(captured);
}
