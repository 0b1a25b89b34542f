//! Tracks the calls that test threads make directly into a server's code, such as `start()`.

use crate::call_sites;
use crate::clock::elapsed;
use std::cell::Cell;
use std::time::Duration;

thread_local! {
    /// The server whose code this thread is running inside [`on_server`].
    static CURRENT_SERVER: Cell<Option<usize>> = const { Cell::new(None) };
    /// The most recent call that this thread completed through [`on_server`].
    static LAST_CALL: Cell<Option<ServerCall>> = const { Cell::new(None) };
}

/// A direct call from a test thread into a server.
#[derive(Clone, Copy)]
pub(crate) struct ServerCall {
    pub(crate) server: usize,
    pub(crate) began_at: Duration,
}

/// Runs `f`, which calls into `server` from a test thread. Any lines that `f` logs are attributed
/// to that server.
pub fn on_server<T>(server: usize, f: impl FnOnce() -> T) -> T {
    let outer = CURRENT_SERVER.replace(Some(server));
    let began_at = elapsed();
    let result = f();
    CURRENT_SERVER.set(outer);
    // The call may have waited for the server's lock, whose release is not a send.
    call_sites::forget_wakeup_since(began_at);
    LAST_CALL.set(Some(ServerCall { server, began_at }));
    result
}

/// Returns the server whose code the calling thread is running inside [`on_server`], if any.
pub fn current_server() -> Option<usize> {
    CURRENT_SERVER.get()
}

/// Returns and forgets the most recent call that this thread completed through [`on_server`].
pub(crate) fn take_last_call() -> Option<ServerCall> {
    LAST_CALL.take()
}
