//! Decides which calls of a crashed server fail early.
//!
//! If `kill` is empty, a crashed leader keeps sending heartbeats. With long delays, each takes up
//! to 7 s to fail, and a solution with a thread for each RPC would need thousands of threads. No
//! running server can observe these calls, so they may fail within 100 ms instead.
//!
//! A retry must not fail early, because that frees no thread and only makes its loop run faster:
//!
//! | Call through a retired endpoint | Fails |
//! | --- | --- |
//! | The first of a task or a thread | early |
//! | A later one of the same task or thread | as in Go |
//! | A first one beyond the rate limit, which retries on new threads can reach | as in Go |

use crate::runtime;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// On average, one call through an endpoint may fail early in this time. It is shorter than any
/// heartbeat interval that the tests allow.
const EARLY_FAILURE_INTERVAL: Duration = Duration::from_millis(20);

/// How long an endpoint keeps its unused early failures. A busy machine delays the threads of
/// heartbeats, and then runs many of them at once.
const BURST_WINDOW: Duration = Duration::from_secs(2);

static ARE_CALLS_SUSPENDED: AtomicBool = AtomicBool::new(false);

/// Keeps all calls through retired endpoints from ever completing. The harness calls this when it
/// suspends the threads of crashed servers, so that their retry loops and closures stop too.
#[doc(hidden)]
pub fn suspend_retired_calls() {
    ARE_CALLS_SUSPENDED.store(true, Ordering::Relaxed);
}

/// Tracks whether the owner of an endpoint has crashed.
#[derive(Default)]
pub(crate) struct Retirement {
    is_retired: AtomicBool,
    /// When the endpoint will have its whole allowance of early failures again.
    refilled_at: Mutex<Option<Instant>>,
}

impl Retirement {
    pub(crate) fn retire(&self) {
        self.is_retired.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Relaxed)
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.is_retired() && ARE_CALLS_SUSPENDED.load(Ordering::Relaxed)
    }

    /// Records a call of the current task, and returns whether it fails early.
    pub(crate) fn claim_early_failure(&self) -> bool {
        if !self.is_retired() || runtime::HAS_CALLED_AFTER_CRASH.replace(true) {
            return false;
        }
        let now = Instant::now();
        let mut refilled_at = self.refilled_at.lock();
        let next = refilled_at.map_or(now, |at| at.max(now)) + EARLY_FAILURE_INTERVAL;
        if next > now + BURST_WINDOW {
            return false;
        }
        *refilled_at = Some(next);
        true
    }
}
