//! The test's calls into a solution that have not returned yet. Some tests poll in a tight loop, so
//! the list is in this crate, which is optimized, and not in the harness.

use crate::clock::elapsed;
use crate::recording::lock;
use crate::server_calls::current_server;
use std::sync::Mutex;
use std::time::Duration;

static CALLS: Mutex<PendingCalls> = Mutex::new(PendingCalls {
    next_id: 0,
    oldest_first: Vec::new(),
});

struct PendingCalls {
    next_id: u64,
    oldest_first: Vec<PendingCall>,
}

struct PendingCall {
    id: u64,
    function: &'static str,
    server: Option<usize>,
    began_at: Duration,
}

fn with_calls<T>(f: impl FnOnce(&mut PendingCalls) -> T) -> T {
    sim::unsimulated(|| f(&mut lock(&CALLS)))
}

/// Records that the test calls `function`, and returns the ID for [`end_solution_call`].
pub fn begin_solution_call(function: &'static str) -> u64 {
    with_calls(|calls| {
        let id = calls.next_id;
        calls.next_id += 1;
        calls.oldest_first.push(PendingCall {
            id,
            function,
            server: current_server(),
            began_at: elapsed(),
        });
        id
    })
}

/// Records that a call has returned.
pub fn end_solution_call(id: u64) {
    with_calls(|calls| calls.oldest_first.retain(|call| call.id != id));
}

/// Returns the function and the start time of the oldest pending call.
pub fn oldest_solution_call() -> Option<(&'static str, Duration)> {
    with_calls(|calls| {
        let call = calls.oldest_first.first()?;
        Some((call.function, call.began_at))
    })
}

/// Like [`oldest_solution_call`], with a phrase such as "`start` on server 1".
pub fn describe_oldest_solution_call() -> Option<(String, Duration)> {
    with_calls(|calls| {
        let call = calls.oldest_first.first()?;
        let place = call.server.map(|server| format!(" on server {server}"));
        let phrase = format!("`{}`{}", call.function, place.unwrap_or_default());
        Some((phrase, call.began_at))
    })
}
