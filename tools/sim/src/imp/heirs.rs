//! What a new thread learns from the thread that starts it.

use crate::options::ThreadInit;
use std::sync::OnceLock;

static HEIR: OnceLock<fn() -> Option<ThreadInit>> = OnceLock::new();

/// From now on, each thread that starts another one calls `heir` before, and the new thread calls what that returns before anything else. The
/// number that it gets is the one by which [`threads`](crate::threads) or the kernel knows the new thread. The second call changes nothing in a
/// simulation.
pub fn at_each_start(heir: fn() -> Option<ThreadInit>) {
    let _ = HEIR.set(heir);
}

/// What a thread that the calling one starts has to call.
pub(crate) fn heir() -> Option<ThreadInit> {
    HEIR.get().and_then(|heir| heir())
}
