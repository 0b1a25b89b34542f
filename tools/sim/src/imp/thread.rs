//! Simulated threads, and the identity and mode of the calling thread.

use super::context::{self, Context};
use super::inbox::WakeupSlot;
use std::cell::Cell;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};

/// A simulated thread. These values are leaked, so references to them are `'static`.
pub(crate) struct Thread {
    /// The thread's ID. IDs count up from 0 in the order in which threads are spawned.
    pub(crate) id: usize,
    /// Receives the message that wakes the thread while it is suspended.
    pub(crate) wakeup_slot: WakeupSlot,
    /// The saved state from which the thread resumes, if it runs in a fiber.
    pub(crate) context: Context,
    kernel_id: AtomicI32,
    /// See [`crate::set_thread_tag`].
    tag: AtomicUsize,
}

thread_local! {
    /// The calling thread, if it belongs to a simulation.
    static CURRENT_THREAD: Cell<Option<&'static Thread>> = const { Cell::new(None) };
}

/// Identifies the thread whose calls are being intercepted. It holds the running thread's thread
/// pointer (the address of its thread-local storage) if that thread is in simulated mode, and 0
/// otherwise.
///
/// Every allocation and clock read checks the mode. Comparing two integers is faster than reading a
/// thread-local value, for which the compiler has to save registers.
static INTERCEPTED_THREAD_POINTER: AtomicUsize = AtomicUsize::new(0);

/// Identifies the thread that is inside [`with_sim_clock_only`]. It holds the running thread's
/// thread pointer if that thread is in clock-only mode, and 0 otherwise.
static CLOCK_ONLY_THREAD_POINTER: AtomicUsize = AtomicUsize::new(0);

/// The running thread's mode, as a copy of [`INTERCEPTED_THREAD_POINTER`] and
/// [`CLOCK_ONLY_THREAD_POINTER`]. A thread must save its mode before it is suspended, and restore
/// it when it resumes.
pub(crate) struct InterceptMode {
    intercepted: usize,
    clock_only: usize,
}

impl InterceptMode {
    #[inline]
    pub(crate) fn load() -> InterceptMode {
        InterceptMode {
            intercepted: INTERCEPTED_THREAD_POINTER.load(Ordering::Relaxed),
            clock_only: CLOCK_ONLY_THREAD_POINTER.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn is_unsimulated(&self) -> bool {
        self.intercepted == 0 && self.clock_only == 0
    }

    #[inline]
    pub(crate) fn store(&self) {
        INTERCEPTED_THREAD_POINTER.store(self.intercepted, Ordering::Relaxed);
        CLOCK_ONLY_THREAD_POINTER.store(self.clock_only, Ordering::Relaxed);
    }
}

impl Thread {
    pub(crate) fn new(id: usize) -> &'static Thread {
        Box::leak(Box::new(Thread {
            id,
            wakeup_slot: WakeupSlot::new(),
            context: Context::new(),
            kernel_id: AtomicI32::new(0),
            tag: AtomicUsize::new(0),
        }))
    }

    /// Binds the calling thread to this simulated thread, and puts it in simulated mode.
    pub(crate) fn make_current(&'static self) {
        self.context.save_thread_pointer();
        // SAFETY: `gettid` takes no arguments and always succeeds.
        let kernel_id = unsafe { libc::gettid() };
        self.kernel_id.store(kernel_id, Ordering::Relaxed);
        CURRENT_THREAD.set(Some(self));
        let mode = InterceptMode {
            intercepted: context::thread_pointer(),
            clock_only: 0,
        };
        mode.store();
    }

    /// Returns whether the thread has started running.
    ///
    /// The simulator must not run any code on a thread that has not started, because std refuses to
    /// start a thread on which `std::thread::current` has already been called.
    pub(crate) fn has_started(&self) -> bool {
        self.kernel_id() != 0
    }

    /// Returns the ID of the kernel thread that this thread runs on.
    pub(crate) fn kernel_id(&self) -> libc::pid_t {
        self.kernel_id.load(Ordering::Relaxed)
    }

    pub(crate) fn tag(&self) -> usize {
        self.tag.load(Ordering::Relaxed)
    }

    pub(crate) fn set_tag(&self, tag: usize) {
        self.tag.store(tag, Ordering::Relaxed);
    }
}

/// Removes the calling thread, which must be the running thread, from the simulation.
pub(crate) fn clear_current() {
    CURRENT_THREAD.set(None);
    let mode = InterceptMode {
        intercepted: 0,
        clock_only: 0,
    };
    mode.store();
}

/// Returns the calling thread if it belongs to a simulation, even while it is inside
/// [`unsimulated`] or [`with_sim_clock_only`].
#[inline]
pub(crate) fn current_in_any_mode() -> Option<&'static Thread> {
    CURRENT_THREAD.get()
}

/// Returns whether the calling thread is in simulated mode, in which its calls go to the scheduler.
#[inline]
pub(crate) fn is_intercepted() -> bool {
    INTERCEPTED_THREAD_POINTER.load(Ordering::Relaxed) == context::thread_pointer()
}

/// Returns the calling thread if it is in simulated mode, in which its calls go to the scheduler.
#[inline]
pub(crate) fn current_if_intercepted() -> Option<&'static Thread> {
    if is_intercepted() {
        CURRENT_THREAD.get()
    } else {
        None
    }
}

/// Returns the calling thread if it is inside [`with_sim_clock_only`], and not inside a nested call
/// to [`unsimulated`].
#[inline]
pub(crate) fn current_if_clock_only() -> Option<&'static Thread> {
    if CLOCK_ONLY_THREAD_POINTER.load(Ordering::Relaxed) == context::thread_pointer() {
        CURRENT_THREAD.get()
    } else {
        None
    }
}

/// Returns whether the calling thread belongs to a simulation.
#[inline]
pub fn is_simulated() -> bool {
    current_in_any_mode().is_some()
}

/// Runs `f` in unsimulated mode, in which calls and allocations go to libc. The simulator's own
/// code runs in this mode.
#[inline]
pub(crate) fn unsimulated<T>(f: impl FnOnce() -> T) -> T {
    let _mode = leave_simulated_mode(0);
    f()
}

/// Runs `f` in clock-only mode, in which only clock reads and futex calls are simulated.
pub(crate) fn with_sim_clock_only<T>(f: impl FnOnce() -> T) -> T {
    let _mode = leave_simulated_mode(INTERCEPTED_THREAD_POINTER.load(Ordering::Relaxed));
    f()
}

/// Restores the mode that [`leave_simulated_mode`] left, if it left one.
struct RestoreModeOnDrop(Option<InterceptMode>);

impl Drop for RestoreModeOnDrop {
    fn drop(&mut self) {
        if let Some(previous) = &self.0 {
            previous.store();
        }
    }
}

/// Leaves simulated mode until the result is dropped. `clock_only` is the temporary value for
/// [`CLOCK_ONLY_THREAD_POINTER`]. This is not generic, so it is compiled only once.
fn leave_simulated_mode(clock_only: usize) -> RestoreModeOnDrop {
    let previous = InterceptMode::load();
    let me = context::thread_pointer();
    // Any other caller is already unsimulated, and must not change the running thread's mode.
    if previous.intercepted != me && previous.clock_only != me {
        return RestoreModeOnDrop(None);
    }
    let mode = InterceptMode {
        intercepted: 0,
        clock_only,
    };
    mode.store();
    RestoreModeOnDrop(Some(previous))
}
