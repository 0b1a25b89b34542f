//! A hook that passes information from a thread to the threads that it spawns.

use crate::options::ThreadInit;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

static SPAWN_HOOK: OnceLock<fn() -> Option<ThreadInit>> = OnceLock::new();

static IS_SUSPENDED: AtomicBool = AtomicBool::new(false);

/// Installs a hook that runs in the parent thread before each thread is spawned. Only the first
/// call has any effect.
///
/// If the hook returns a closure, the new thread runs that closure, unsimulated, before any other
/// code. The closure's argument is the new thread's ID, which is the ID from
/// [`live_threads`](crate::live_threads) for a simulated thread, and the kernel's thread ID for any
/// other thread.
pub fn set_spawn_hook(hook: fn() -> Option<ThreadInit>) {
    let _ = SPAWN_HOOK.set(hook);
}

/// Calls the spawn hook, if there is one, and returns the closure that the new thread must run.
pub(crate) fn call_spawn_hook() -> Option<ThreadInit> {
    if IS_SUSPENDED.load(Ordering::Relaxed) {
        return None;
    }
    let hook = SPAWN_HOOK.get()?;
    hook()
}

/// Calls `f`. Until it returns, no thread calls the spawn hook.
pub(crate) fn without_spawn_hook<T>(f: impl FnOnce() -> T) -> T {
    IS_SUSPENDED.store(true, Ordering::Relaxed);
    let result = f();
    IS_SUSPENDED.store(false, Ordering::Relaxed);
    result
}
