//! Notices that a thread has overflowed its stack.
//!
//! Std's handler of the fault runs on a stack for signals. It names the thread, and aborts the process. Std gives a thread such a stack unless
//! the thread has one, and std's is too small to find out where the thread is.

use super::{places, watch};
use crate::options::Frame;
use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// What the thread calls.
static NOTE: OnceLock<fn()> = OnceLock::new();

static HAS_HAPPENED: AtomicBool = AtomicBool::new(false);

/// From now on, a thread that has overflowed its stack calls `note`, and stands still. The process must be ended by whoever asks
/// [`overflow`]. `note` runs in a signal handler: it must not allocate, nor wait.
pub fn catch_overflows(note: fn()) {
    let _ = NOTE.set(note);
    // SAFETY: all zeros is a valid `sigaction`, and the handler that is put there has the right type.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = aborts as *const () as usize;
        libc::sigaction(libc::SIGABRT, &action, std::ptr::null_mut());
    }
}

/// Handles the signal by which a process aborts itself. When this function returns, the process ends as always.
extern "C" fn aborts(_signal: c_int) {
    // SAFETY: all zeros is a valid `stack_t`, to which the call writes.
    let is_on_signal_stack = unsafe {
        let mut stack: libc::stack_t = std::mem::zeroed();
        libc::sigaltstack(std::ptr::null(), &mut stack) == 0
            && stack.ss_flags & libc::SS_ONSTACK != 0
    };
    if !is_on_signal_stack || HAS_HAPPENED.load(Ordering::Relaxed) {
        return;
    }
    watch::note_frames();
    NOTE.get().iter().for_each(|note| note());
    HAS_HAPPENED.store(true, Ordering::Release);
    loop {
        // SAFETY: the call takes no arguments.
        unsafe { libc::pause() };
    }
}

/// The calling thread's stack for signals.
pub(crate) struct SignalStack(*mut c_void);

impl SignalStack {
    const SIZE: usize = 64 << 10;

    /// Gives the calling thread a stack for signals, until this value is dropped. None: there is no memory for it.
    pub(crate) fn new() -> Option<SignalStack> {
        let (access, kind) = (
            libc::PROT_READ | libc::PROT_WRITE,
            libc::MAP_PRIVATE | libc::MAP_ANONYMOUS,
        );
        // SAFETY: the kernel chooses the address.
        let address = unsafe { libc::mmap(std::ptr::null_mut(), Self::SIZE, access, kind, -1, 0) };
        (address != libc::MAP_FAILED).then(|| {
            set(address, 0);
            SignalStack(address)
        })
    }
}

impl Drop for SignalStack {
    fn drop(&mut self) {
        set(std::ptr::null_mut(), libc::SS_DISABLE);
        // SAFETY: this is the memory that `new` has mapped, and nobody uses it any more.
        unsafe { libc::munmap(self.0, Self::SIZE) };
    }
}

fn set(address: *mut c_void, flags: c_int) {
    let stack = libc::stack_t {
        ss_sp: address,
        ss_flags: flags,
        ss_size: SignalStack::SIZE,
    };
    // SAFETY: the memory is mapped, and has this size.
    unsafe { libc::sigaltstack(&stack, std::ptr::null_mut()) };
}

/// The places where a thread has overflowed its stack, the innermost first. None: no thread has.
pub fn overflow() -> Option<Vec<Frame>> {
    HAS_HAPPENED
        .load(Ordering::Acquire)
        .then(|| places::of_addresses(watch::frames()))
}
