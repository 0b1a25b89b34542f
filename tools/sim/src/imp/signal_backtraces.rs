//! Gets the backtrace of another kernel thread by interrupting it with SIGUSR2.

use super::real_libc;
use super::symbolize::symbolize;
use crate::options::Frame;
use std::ffi::c_int;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// How long to wait for a thread to handle the signal.
const SIGNAL_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The return addresses of the most recently captured backtrace, innermost first. If the backtrace
/// does not fill the array, it is terminated by 0.
static CAPTURED_ADDRESSES: [AtomicUsize; 64] = [const { AtomicUsize::new(0) }; 64];

/// Set by the signal handler once it has filled in [`CAPTURED_ADDRESSES`].
static IS_CAPTURE_DONE: AtomicBool = AtomicBool::new(false);

/// Serializes backtrace requests, because there is only one buffer for the result.
static BACKTRACE_REQUEST_LOCK: Mutex<()> = Mutex::new(());

extern "C" fn handle_backtrace_signal(_signal: c_int) {
    capture_own_addresses();
    IS_CAPTURE_DONE.store(true, Ordering::Release);
}

/// Stores the calling thread's backtrace in a static buffer, without allocating. Only one thread
/// may call this at a time.
pub(crate) fn capture_own_addresses() {
    let mut count = 0;
    // SAFETY: `trace_unsynchronized` must not run on two threads at once. Only `request_backtrace`
    // sends the signal, and it does not signal another thread until this one has responded. A
    // thread that has overflowed its stack is the last one to call this function.
    unsafe {
        backtrace::trace_unsynchronized(|frame| {
            CAPTURED_ADDRESSES[count].store(frame.ip() as usize, Ordering::Relaxed);
            count += 1;
            count < CAPTURED_ADDRESSES.len()
        });
    }
    if let Some(terminator) = CAPTURED_ADDRESSES.get(count) {
        terminator.store(0, Ordering::Relaxed);
    }
}

/// Returns the return addresses that [`capture_own_addresses`] stored most recently.
pub(crate) fn captured_addresses() -> impl Iterator<Item = usize> {
    CAPTURED_ADDRESSES
        .iter()
        .map(|address| address.load(Ordering::Relaxed))
        .take_while(|address| *address != 0)
}

/// Returns the backtrace of a thread that has stopped calling the scheduler, or an empty one if the
/// thread does not respond. The handler runs on the alternate signal stack, because the thread's
/// own stack may be full.
pub(crate) fn hung_thread_backtrace(kernel_id: libc::pid_t) -> Vec<Frame> {
    let _guard = BACKTRACE_REQUEST_LOCK
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    request_backtrace(kernel_id, libc::SA_ONSTACK).unwrap_or_default()
}

/// Returns the backtrace of each of the given kernel threads in this process.
///
/// The backtrace of a thread that has exited is empty. If a thread does not respond, its backtrace
/// and all later ones are empty.
pub(crate) fn kernel_thread_backtraces(kernel_ids: &[usize]) -> Vec<Vec<Frame>> {
    let _guard = BACKTRACE_REQUEST_LOCK
        .lock()
        .unwrap_or_else(PoisonError::into_inner);
    let mut backtraces = Vec::new();
    for id in kernel_ids {
        let Ok(kernel_id) = libc::pid_t::try_from(*id) else {
            break;
        };
        let Some(frames) = request_backtrace(kernel_id, 0) else {
            break;
        };
        backtraces.push(frames);
    }
    backtraces.resize_with(kernel_ids.len(), Vec::new);
    backtraces
}

/// Signals a thread and waits for its backtrace. `sigaction_flags` are extra flags for the handler.
///
/// Returns `None` if the thread does not respond in time. The caller must not signal another thread
/// after that, because the response may still arrive.
fn request_backtrace(kernel_id: libc::pid_t, sigaction_flags: c_int) -> Option<Vec<Frame>> {
    IS_CAPTURE_DONE.store(false, Ordering::Release);
    // SAFETY: an all-zero `sigaction` is valid, and the handler has the right signature. The signal
    // goes to a thread in this process, or is not sent if that thread has exited.
    let was_sent = unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handle_backtrace_signal as *const () as usize;
        action.sa_flags = sigaction_flags | libc::SA_RESTART;
        libc::sigaction(libc::SIGUSR2, &action, std::ptr::null_mut());
        real_libc::syscall()(libc::SYS_tgkill, libc::getpid(), kernel_id, libc::SIGUSR2) == 0
    };
    if !was_sent {
        return Some(Vec::new());
    }
    let deadline = Instant::now() + SIGNAL_RESPONSE_TIMEOUT;
    while !IS_CAPTURE_DONE.load(Ordering::Acquire) {
        if Instant::now() >= deadline {
            return None;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    Some(symbolize(captured_addresses()))
}
