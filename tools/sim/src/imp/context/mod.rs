//! User-space context switching, which runs several simulated threads on one kernel thread.
//!
//! A suspended thread consists of a stack and thread-local storage (TLS). The program and libc find
//! the TLS through a register called the thread pointer, so a switch swaps that register along with
//! the stack pointer. All other registers are saved on the suspended thread's stack.
//!
//! The threads share everything that belongs to the kernel thread, such as its signal mask, CPU
//! affinity and ID. They also share the floating-point control registers, which programs rarely
//! change.

#[cfg(target_arch = "aarch64")]
#[path = "aarch64.rs"]
mod arch;
#[cfg(target_arch = "x86_64")]
#[path = "x86_64.rs"]
mod arch;

use std::cell::Cell;
use std::ffi::c_void;
use std::sync::atomic::AtomicU32;

pub(crate) use arch::{call_on_stack, can_set_thread_pointer, thread_pointer};

/// The saved state from which a suspended thread resumes. The assembly code in `arch` depends on
/// the order of the fields.
#[repr(C)]
pub(crate) struct Context {
    stack_pointer: Cell<usize>,
    thread_pointer: Cell<usize>,
}

// SAFETY: only the running thread accesses contexts, namely its own and those of suspended threads.
unsafe impl Sync for Context {}

impl Context {
    /// Creates an empty context for a thread that has not run yet.
    pub(crate) const fn new() -> Context {
        Context {
            stack_pointer: Cell::new(0),
            thread_pointer: Cell::new(0),
        }
    }

    /// Stores the calling thread's thread pointer, which never changes afterward.
    pub(crate) fn save_thread_pointer(&self) {
        self.thread_pointer.set(thread_pointer());
    }

    /// Returns the thread's thread pointer, or 0 if the thread has not been set up yet.
    pub(crate) fn thread_pointer(&self) -> usize {
        self.thread_pointer.get()
    }

    /// Sets up the context so that the first switch to it calls `entry(argument)` on the given
    /// stack.
    ///
    /// # Safety
    /// The memory below `stack_top` must be an unused stack, and `stack_top` must be a multiple of
    /// 16. `thread_pointer` must point to TLS that no other thread uses. `entry` must not return.
    pub(crate) unsafe fn initialize(
        &self,
        stack_top: usize,
        thread_pointer: usize,
        entry: unsafe extern "C" fn(*mut c_void),
        argument: *mut c_void,
    ) {
        self.thread_pointer.set(thread_pointer);
        // SAFETY: the caller guarantees that the stack is valid and unused.
        let stack_pointer = unsafe { arch::write_initial_frame(stack_top, entry, argument) };
        self.stack_pointer.set(stack_pointer);
    }
}

/// Saves the calling thread's state in `from` and resumes `to`. Returns when another thread
/// switches back to `from`.
///
/// # Safety
/// `to` must belong to a suspended thread that either has run before or was set up with
/// [`Context::initialize`].
#[inline]
pub(crate) unsafe fn switch(from: &Context, to: &Context) {
    // SAFETY: the caller guarantees that `to` can be resumed.
    unsafe { arch::switch(from, to) }
}

/// Exits the calling kernel thread with a raw system call, so that libc does not clean it up. The
/// kernel sets `is_running` to 0 once the thread no longer uses its stack.
///
/// # Safety
/// `is_running` must stay valid until the kernel has set it to 0.
pub(crate) unsafe fn exit_kernel_thread(is_running: &AtomicU32) -> ! {
    // SAFETY: the caller guarantees that `is_running` lives long enough.
    unsafe { arch::exit_kernel_thread(is_running.as_ptr()) }
}
