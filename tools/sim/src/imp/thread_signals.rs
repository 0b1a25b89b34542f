//! Identifies and signals the threads of this process by their IDs in the Linux kernel.

use super::real_libc;
use std::ffi::{c_int, c_void};

/// On macOS, adds the calling thread to [`registered_threads`] until it exits. Does nothing where
/// the simulator runs, because `/proc` lists all threads there.
pub fn register_thread() {}

/// On macOS, returns the ID and name of each live thread that has called [`register_thread`],
/// oldest first. The IDs are for [`thread_backtraces`](crate::thread_backtraces).
pub fn registered_threads() -> Vec<(usize, String)> {
    Vec::new()
}

/// Returns the calling thread's ID. A signal handler may call this.
pub(super) fn own_thread_id() -> i32 {
    // SAFETY: the system call takes no arguments. The sender of a signal has already looked up the
    // function.
    unsafe { real_libc::syscall()(libc::SYS_gettid) as i32 }
}

/// Sends `signal` to a thread. Returns false if the thread has exited.
pub(super) fn send_signal(id: i32, signal: c_int) -> bool {
    // SAFETY: the system call takes only integers, and reaches only threads of this process.
    unsafe { real_libc::syscall()(libc::SYS_tgkill, libc::getpid(), id, signal) == 0 }
}

/// Returns the address of the instruction that a signal interrupted.
///
/// # Safety
/// `context` must be the third argument of the running signal handler.
pub(super) unsafe fn interrupted_address(context: *const c_void) -> Option<usize> {
    // SAFETY: the caller guarantees that the pointer refers to a context.
    let registers = unsafe { &(*context.cast::<libc::ucontext_t>()).uc_mcontext };
    #[cfg(target_arch = "x86_64")]
    let address = registers.gregs[libc::REG_RIP as usize];
    #[cfg(target_arch = "aarch64")]
    let address = registers.pc;
    Some(address as usize)
}
