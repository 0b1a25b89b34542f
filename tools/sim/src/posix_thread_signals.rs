//! The counterpart of `imp/thread_signals.rs` for macOS and other Unix systems.
//!
//! POSIX cannot list a process's threads, so each thread has to register itself. The only system
//! calls are `pthread_self` and `pthread_kill`.

use crate::lock;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ffi::{c_int, c_void};
use std::sync::Mutex;
use std::sync::atomic::{AtomicI32, Ordering};

/// The ID of a thread that has not registered. No request for a backtrace has this ID.
const UNREGISTERED: i32 = i32::MAX;

static NEXT_ID: AtomicI32 = AtomicI32::new(1);
static THREADS: Mutex<BTreeMap<i32, RegisteredThread>> = Mutex::new(BTreeMap::new());

thread_local! {
    static OWN_ID: Cell<i32> = const { Cell::new(UNREGISTERED) };
    static REGISTRATION: Registration = Registration::new();
}

struct RegisteredThread {
    handle: libc::pthread_t,
    name: String,
}

// SAFETY: a `pthread_t` is a pointer on some systems, but any thread may use it.
unsafe impl Send for RegisteredThread {}

/// Keeps a thread in [`THREADS`] until the thread exits.
struct Registration {
    id: i32,
}

impl Registration {
    fn new() -> Registration {
        let id = NEXT_ID.fetch_add(1, Ordering::Relaxed);
        OWN_ID.set(id);
        let thread = RegisteredThread {
            // SAFETY: the call takes no arguments.
            handle: unsafe { libc::pthread_self() },
            name: std::thread::current()
                .name()
                .unwrap_or("unnamed thread")
                .to_string(),
        };
        lock(&THREADS).insert(id, thread);
        Registration { id }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        lock(&THREADS).remove(&self.id);
    }
}

pub fn register_thread() {
    // This fails only if the thread is already exiting.
    let _ = REGISTRATION.try_with(|_| {});
}

pub fn registered_threads() -> Vec<(usize, String)> {
    lock(&THREADS)
        .iter()
        .map(|(id, thread)| (*id as usize, thread.name.clone()))
        .collect()
}

pub(super) fn own_thread_id() -> i32 {
    OWN_ID.get()
}

pub(super) fn send_signal(id: i32, signal: c_int) -> bool {
    let threads = lock(&THREADS);
    let Some(thread) = threads.get(&id) else {
        return false;
    };
    // SAFETY: the handle is valid, because its thread cannot exit while the lock is held.
    unsafe { libc::pthread_kill(thread.handle, signal) == 0 }
}

/// Returns `None`, because POSIX does not define the layout of a signal's context.
pub(super) unsafe fn interrupted_address(_context: *const c_void) -> Option<usize> {
    None
}
