//! Tracks the test's direct calls into a solution, so that a hang can name the call that is stuck.

use super::current_thread;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

static CALLS: Mutex<PendingCalls> = Mutex::new(PendingCalls {
    next_id: 0,
    by_id: BTreeMap::new(),
});

struct PendingCalls {
    next_id: u64,
    by_id: BTreeMap<u64, PendingCall>,
}

#[derive(Clone, Copy)]
struct PendingCall {
    function: &'static str,
    began_at: Duration,
}

fn with_calls<T>(f: impl FnOnce(&mut PendingCalls) -> T) -> T {
    sim::unsimulated(|| f(&mut CALLS.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// Runs `f`, which calls the solution's `function`. The tests need that function to return quickly.
/// If the test hangs in it, the failure names the function.
pub fn call_solution<T>(function: &'static str, f: impl FnOnce() -> T) -> T {
    let id = begin_call(function);
    let result = f();
    end_call(id);
    result
}

fn begin_call(function: &'static str) -> Option<u64> {
    // The test does not wait for this thread.
    if current_thread::is_state_poller() {
        return None;
    }
    with_calls(|calls| {
        let id = calls.next_id;
        calls.next_id += 1;
        let began_at = record::elapsed();
        calls.by_id.insert(id, PendingCall { function, began_at });
        Some(id)
    })
}

fn end_call(id: Option<u64>) {
    if let Some(id) = id {
        with_calls(|calls| calls.by_id.remove(&id));
    }
}

/// Returns a line about the oldest call that has been pending for at least `min_time`.
pub(super) fn describe_stuck_call(min_time: Duration) -> Option<String> {
    let oldest = with_calls(|calls| calls.by_id.values().next().copied())?;
    let pending_time = record::elapsed().saturating_sub(oldest.began_at);
    if pending_time < min_time {
        return None;
    }
    Some(format!(
        "  the test has waited {} s for `{}`, which must return quickly\n",
        pending_time.as_secs(),
        oldest.function
    ))
}
