//! Detects a stack overflow and captures the backtrace of the thread that caused it.
//!
//! When a thread overflows its stack, std's fault handler runs on an alternate signal stack, prints
//! the thread's name and aborts the process. This module catches the resulting SIGABRT. The signal
//! stack that std allocates is too small for taking a backtrace, so each thread installs a larger
//! one first, which std then leaves in place.
//!
//! Only the first thread that faults reaches std's handler. A second one would wait there for a
//! lock that the first still holds, give up, and end the process with SIGSEGV.

use super::address_space::map_anywhere;
use super::signal_backtraces::AddressBuffer;
use crate::os::cpu_time_of_clock;
use std::ffi::{c_int, c_void};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

static OVERFLOW_CALLBACK: OnceLock<fn()> = OnceLock::new();

type FaultHandler = unsafe extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void);

static STD_FAULT_HANDLER: OnceLock<FaultHandler> = OnceLock::new();

static HAS_FAULTED: AtomicBool = AtomicBool::new(false);

static HAS_OVERFLOWED: AtomicBool = AtomicBool::new(false);

static OVERFLOW_BACKTRACE: AddressBuffer = AddressBuffer::new();

/// The clock that measures the CPU time of the thread that reports the overflow.
static REPORTER_CLOCK: OnceLock<libc::clockid_t> = OnceLock::new();

/// Makes a thread that overflows its stack call `on_overflow`, and then wait. `on_overflow` runs in
/// a signal handler, so it must not allocate or block.
///
/// Meanwhile, another thread should poll [`stack_overflow_backtrace`] and exit the process. That
/// thread may get stuck, because the one that overflowed keeps its locks, even those of `malloc`.
/// So the process aborts if the reporting thread does not run at all for ten seconds.
pub fn catch_stack_overflows(on_overflow: fn()) {
    let _ = OVERFLOW_CALLBACK.set(on_overflow);
    // SAFETY: an all-zero `sigaction` is valid, and the handler has the right signature.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handle_sigabrt as *const () as usize;
        libc::sigaction(libc::SIGABRT, &action, std::ptr::null_mut());
    }
    wrap_std_fault_handler();
}

/// Puts [`handle_sigsegv`] in front of std's handler.
fn wrap_std_fault_handler() {
    // SAFETY: an all-zero `sigaction` is valid. With `SA_SIGINFO`, `sa_sigaction` is the address of
    // a `FaultHandler`, and the new handler has that type too.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGSEGV, std::ptr::null(), &mut action);
        if action.sa_flags & libc::SA_SIGINFO != 0 {
            let handler = std::mem::transmute::<usize, FaultHandler>(action.sa_sigaction);
            let _ = STD_FAULT_HANDLER.set(handler);
            action.sa_sigaction = handle_sigsegv as FaultHandler as usize;
            libc::sigaction(libc::SIGSEGV, &action, std::ptr::null_mut());
        }
    }
}

unsafe extern "C" fn handle_sigsegv(
    signal: c_int,
    info: *mut libc::siginfo_t,
    context: *mut c_void,
) {
    if HAS_FAULTED.swap(true, Ordering::Relaxed) {
        // The first thread ends the process. After a return, this one only faults again.
        wait_for_report();
    } else if let Some(handler) = STD_FAULT_HANDLER.get() {
        // SAFETY: these are the arguments that the kernel would have passed to it.
        unsafe { handler(signal, info, context) };
    }
}

/// Returns the backtrace of the thread that overflowed its stack, as addresses with the innermost
/// first, or `None` if there has been no overflow.
///
/// The thread that gets the backtrace must exit the process. Any later caller blocks forever.
pub fn stack_overflow_backtrace() -> Option<Vec<usize>> {
    if !HAS_OVERFLOWED.load(Ordering::Acquire) {
        return None;
    }
    let mut clock = 0;
    // SAFETY: the calling thread exists, and the pointer is valid for writes.
    unsafe { libc::pthread_getcpuclockid(libc::pthread_self(), &mut clock) };
    if REPORTER_CLOCK.set(clock).is_err() {
        loop {
            std::thread::sleep(Duration::MAX);
        }
    }
    Some(OVERFLOW_BACKTRACE.addresses())
}

/// Handles SIGABRT. An abort on the alternate signal stack comes from std's stack overflow handler.
/// For any other abort, this function returns and the process terminates as usual.
extern "C" fn handle_sigabrt(_signal: c_int) {
    // SAFETY: an all-zero `stack_t` is valid, and the call only writes to it.
    let is_on_signal_stack = unsafe {
        let mut stack: libc::stack_t = std::mem::zeroed();
        libc::sigaltstack(std::ptr::null(), &mut stack) == 0
            && stack.ss_flags & libc::SS_ONSTACK != 0
    };
    if !is_on_signal_stack || HAS_OVERFLOWED.load(Ordering::Relaxed) {
        return;
    }
    OVERFLOW_BACKTRACE.capture();
    if let Some(on_overflow) = OVERFLOW_CALLBACK.get() {
        on_overflow();
    }
    HAS_OVERFLOWED.store(true, Ordering::Release);
    wait_for_report();
}

/// Lets another thread report the overflow and exit the process. Returns once that thread has used
/// no CPU time for ten seconds. On a busy machine, the report itself can take longer than that.
fn wait_for_report() {
    let read_cpu_time = || REPORTER_CLOCK.get().copied().map(cpu_time_of_clock);
    let mut cpu_time = read_cpu_time();
    let mut idle_polls = 0;
    while idle_polls < 100 {
        // SAFETY: without descriptors, the call only waits. Unlike a sleep, it is not simulated.
        unsafe { libc::poll(std::ptr::null_mut(), 0, 100) };
        let earlier = std::mem::replace(&mut cpu_time, read_cpu_time());
        idle_polls = if cpu_time == earlier {
            idle_polls + 1
        } else {
            0
        };
    }
}

/// A guard that owns the calling thread's alternate signal stack, and removes it when dropped.
pub(crate) struct SignalStack(*mut c_void);

const SIGNAL_STACK_BYTES: usize = 64 << 10;

impl SignalStack {
    /// Installs an alternate signal stack for the calling thread. Returns `None` if there is no
    /// memory for it.
    pub(crate) fn install() -> Option<SignalStack> {
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
        let address = map_anywhere(SIGNAL_STACK_BYTES, flags, -1).ok()?;
        set_signal_stack(address, 0);
        Some(SignalStack(address))
    }
}

impl Drop for SignalStack {
    fn drop(&mut self) {
        set_signal_stack(std::ptr::null_mut(), libc::SS_DISABLE);
        // SAFETY: `install` mapped this memory, and it is no longer used.
        unsafe { libc::munmap(self.0, SIGNAL_STACK_BYTES) };
    }
}

fn set_signal_stack(address: *mut c_void, flags: c_int) {
    let stack = libc::stack_t {
        ss_sp: address,
        ss_flags: flags,
        ss_size: SIGNAL_STACK_BYTES,
    };
    // SAFETY: unless the stack is being disabled, the memory is mapped and has this size.
    unsafe { libc::sigaltstack(&stack, std::ptr::null_mut()) };
}
