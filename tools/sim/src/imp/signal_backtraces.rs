//! Gets the backtrace of another kernel thread by interrupting it with SIGUSR2.
//!
//! Unix systems without the simulator use this file too, with their own `thread_signals`.

use super::symbolize::{SymbolCache, symbolize};
use super::thread_signals;
use crate::lock;
use crate::options::Frame;
use std::ffi::{c_int, c_void};
use std::sync::Mutex;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// How long to wait for a thread to handle the signal.
const SIGNAL_RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How often to look for the response. It is short, because a hang may have thousands of threads.
const RESPONSE_POLL_INTERVAL: Duration = Duration::from_micros(50);

/// The value of [`REQUEST_STATE`] while no backtrace is requested.
const NO_REQUEST: i32 = 0;
/// The value of [`REQUEST_STATE`] while the signal handler is capturing the backtrace.
const CAPTURING: i32 = -1;
/// The value of [`REQUEST_STATE`] once the backtrace is complete.
const CAPTURED: i32 = -2;

/// The state of the current request. It starts as the kernel ID of the thread that was asked, and
/// only that thread can advance it. A signal that is handled after its request was withdrawn
/// therefore has no effect.
static REQUEST_STATE: AtomicI32 = AtomicI32::new(NO_REQUEST);

/// The answer to the current request, which is complete once the state is [`CAPTURED`].
static RESPONSE_BACKTRACE: AddressBuffer = AddressBuffer::new();

/// Serializes backtrace requests, because there is only one buffer for the result.
static BACKTRACE_REQUEST_LOCK: Mutex<()> = Mutex::new(());

/// The return addresses of a backtrace, innermost first. If the backtrace does not fill the array,
/// it is terminated by 0.
pub(crate) struct AddressBuffer([AtomicUsize; 64]);

impl AddressBuffer {
    pub(crate) const fn new() -> AddressBuffer {
        AddressBuffer([const { AtomicUsize::new(0) }; 64])
    }

    /// Stores the calling thread's backtrace, without allocating or taking the `backtrace` crate's
    /// lock.
    pub(crate) fn capture(&self) {
        let mut count = 0;
        // SAFETY: on Unix, this only calls the system's unwinder, which is thread-safe.
        unsafe {
            backtrace::trace_unsynchronized(|frame| {
                self.0[count].store(frame.ip() as usize, Ordering::Relaxed);
                count += 1;
                count < self.0.len()
            });
        }
        if let Some(terminator) = self.0.get(count) {
            terminator.store(0, Ordering::Relaxed);
        }
    }

    /// Moves the address at which a signal arrived one byte ahead. The symbolizer expects return
    /// addresses and looks one byte back, which would leave a loop at its first instruction.
    fn adjust_interrupted_frame(&self, interrupted: usize) {
        for address in &self.0 {
            if address.load(Ordering::Relaxed) == interrupted {
                address.store(interrupted + 1, Ordering::Relaxed);
                return;
            }
        }
    }

    /// Returns the addresses of the backtrace that was captured last.
    pub(crate) fn addresses(&self) -> Vec<usize> {
        let addresses = self.0.iter().map(|address| address.load(Ordering::Relaxed));
        addresses.take_while(|address| *address != 0).collect()
    }
}

/// Changes [`REQUEST_STATE`] from `from` to `to`. Returns false, and changes nothing, if it had
/// another value.
fn advance_request(from: i32, to: i32) -> bool {
    REQUEST_STATE
        .compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire)
        .is_ok()
}

extern "C" fn handle_backtrace_signal(
    _signal: c_int,
    _info: *mut libc::siginfo_t,
    context: *const c_void,
) {
    if advance_request(thread_signals::own_thread_id(), CAPTURING) {
        RESPONSE_BACKTRACE.capture();
        // SAFETY: the kernel passes a valid context to a handler that has `SA_SIGINFO`.
        if let Some(address) = unsafe { thread_signals::interrupted_address(context) } {
            RESPONSE_BACKTRACE.adjust_interrupted_frame(address);
        }
        REQUEST_STATE.store(CAPTURED, Ordering::Release);
    }
}

/// Returns the backtrace of a thread that has stopped calling the scheduler, or an empty one if the
/// thread does not respond. The handler runs on the alternate signal stack, because the thread's
/// own stack may be full.
pub(crate) fn hung_thread_backtrace(kernel_id: libc::pid_t) -> Vec<Frame> {
    let _guard = lock(&BACKTRACE_REQUEST_LOCK);
    let addresses = request_backtrace(kernel_id, libc::SA_ONSTACK).unwrap_or_default();
    symbolize(addresses.into_iter())
}

/// Returns the backtrace of each of the given kernel threads in this process.
///
/// The backtrace of a thread that has exited is empty. If a thread does not respond, its backtrace
/// and all later ones are empty.
pub(crate) fn kernel_thread_backtraces(kernel_ids: &[usize]) -> Vec<Vec<Frame>> {
    let _guard = lock(&BACKTRACE_REQUEST_LOCK);
    let mut backtraces = Vec::new();
    let mut cache = SymbolCache::default();
    for id in kernel_ids {
        let Ok(kernel_id) = libc::pid_t::try_from(*id) else {
            break;
        };
        let Some(addresses) = request_backtrace(kernel_id, 0) else {
            break;
        };
        backtraces.push(cache.symbolize(addresses.into_iter()));
    }
    backtraces.resize_with(kernel_ids.len(), Vec::new);
    backtraces
}

/// Signals a thread and waits for the addresses of its backtrace. `sigaction_flags` are extra flags
/// for the handler.
///
/// Returns `None` if the thread does not respond in time, or if the handler of an earlier request
/// is still writing to the buffer.
fn request_backtrace(kernel_id: libc::pid_t, sigaction_flags: c_int) -> Option<Vec<usize>> {
    if kernel_id <= 0 {
        return Some(Vec::new());
    }
    if !advance_request(NO_REQUEST, kernel_id) && !advance_request(CAPTURED, kernel_id) {
        return None;
    }
    // SAFETY: an all-zero `sigaction` is valid, and the handler has the right signature.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = handle_backtrace_signal as *const () as usize;
        action.sa_flags = sigaction_flags | libc::SA_RESTART | libc::SA_SIGINFO;
        libc::sigaction(libc::SIGUSR2, &action, std::ptr::null_mut());
    }
    let mut is_alive = thread_signals::send_signal(kernel_id, libc::SIGUSR2);
    let deadline = Instant::now() + SIGNAL_RESPONSE_TIMEOUT;
    while REQUEST_STATE.load(Ordering::Acquire) != CAPTURED {
        if !is_alive && advance_request(kernel_id, NO_REQUEST) {
            return Some(Vec::new());
        }
        if Instant::now() >= deadline {
            advance_request(kernel_id, NO_REQUEST);
            return None;
        }
        std::thread::sleep(RESPONSE_POLL_INTERVAL);
        // A thread may exit before it handles the signal. Signal 0 only checks that it exists.
        is_alive = thread_signals::send_signal(kernel_id, 0);
    }
    Some(RESPONSE_BACKTRACE.addresses())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use std::thread;

    fn own_id() -> usize {
        thread_signals::register_thread();
        thread_signals::own_thread_id() as usize
    }

    /// Blocks or unblocks the backtrace signal for the calling thread.
    fn change_signal_mask(how: c_int) {
        // SAFETY: an all-zero `sigset_t` is valid, and the pointers refer to it.
        unsafe {
            let mut signals: libc::sigset_t = std::mem::zeroed();
            libc::sigaddset(&mut signals, libc::SIGUSR2);
            libc::pthread_sigmask(how, &signals, std::ptr::null_mut());
        }
    }

    fn wait_until_signal_is_pending() {
        // SAFETY: an all-zero `sigset_t` is valid, and the pointers refer to it.
        unsafe {
            let mut pending: libc::sigset_t = std::mem::zeroed();
            while libc::sigismember(&pending, libc::SIGUSR2) != 1 {
                thread::sleep(Duration::from_millis(1));
                libc::sigpending(&mut pending);
            }
        }
    }

    #[test]
    fn late_handler_does_not_answer_for_another_thread() {
        let (id_sender, ids) = mpsc::channel();
        let (unblock_sender, unblock) = mpsc::channel();
        let block_and_send_id = move || {
            change_signal_mask(libc::SIG_BLOCK);
            id_sender.send(own_id()).unwrap();
        };
        let start_late_thread = block_and_send_id.clone();
        thread::spawn(move || {
            start_late_thread();
            unblock.recv().unwrap();
            change_signal_mask(libc::SIG_UNBLOCK);
        });
        let late_id = ids.recv().unwrap();
        thread::spawn(move || {
            block_and_send_id();
            wait_until_signal_is_pending();
            unblock_sender.send(()).unwrap();
        });
        let silent_id = ids.recv().unwrap();

        assert!(kernel_thread_backtraces(&[late_id])[0].is_empty());
        assert!(kernel_thread_backtraces(&[silent_id])[0].is_empty());
        assert!(!kernel_thread_backtraces(&[own_id()])[0].is_empty());
    }
}
