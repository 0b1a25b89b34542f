//! The messages with which one simulated thread resumes another.

use super::real_libc;
use std::sync::atomic::{AtomicU32, Ordering};

/// The reason why a suspended thread is being resumed.
#[derive(Clone, Copy)]
pub(crate) enum Wakeup {
    /// The thread should continue running the program.
    Run = 1,
    /// The thread should capture its backtrace and switch back to the thread that requested it.
    CaptureBacktrace = 2,
    /// The thread should report that the simulation is deadlocked.
    ReportDeadlock = 3,
}

/// The value that a [`WakeupSlot`] holds while it is empty.
const NO_WAKEUP: u32 = 0;

/// Holds at most one [`Wakeup`] message for a thread. A thread is sent a message only while it is
/// waiting for one, so messages are never overwritten.
pub(crate) struct WakeupSlot(AtomicU32);

impl WakeupSlot {
    pub(crate) fn new() -> WakeupSlot {
        WakeupSlot(AtomicU32::new(NO_WAKEUP))
    }

    /// Stores a message. The receiver will see all of the calling thread's earlier writes.
    #[inline]
    pub(crate) fn put(&self, wakeup: Wakeup) {
        self.0.store(wakeup as u32, Ordering::Release);
    }

    /// Wakes the kernel thread that is blocked in [`WakeupSlot::wait_until_filled`].
    pub(crate) fn wake_receiver(&self) {
        real_libc::futex_wake(&self.0);
    }

    /// Blocks the calling kernel thread until the slot holds a message.
    pub(crate) fn wait_until_filled(&self) {
        while self.0.load(Ordering::Acquire) == NO_WAKEUP {
            real_libc::futex_wait(&self.0, NO_WAKEUP);
        }
    }

    /// Removes and returns the message. The slot must not be empty.
    #[inline]
    pub(crate) fn take(&self) -> Wakeup {
        let value = self.0.load(Ordering::Acquire);
        self.0.store(NO_WAKEUP, Ordering::Relaxed);
        match value {
            value if value == Wakeup::CaptureBacktrace as u32 => Wakeup::CaptureBacktrace,
            value if value == Wakeup::ReportDeadlock as u32 => Wakeup::ReportDeadlock,
            _ => Wakeup::Run,
        }
    }
}
