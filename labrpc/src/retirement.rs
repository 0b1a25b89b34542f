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
//! | One that closely follows an early failure, as when each retry has a new thread | as in Go |

use crate::runtime;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The minimum time between two calls through one endpoint that both fail early. It is shorter than
/// any heartbeat interval that the tests allow.
const MIN_EARLY_FAILURE_INTERVAL: Duration = Duration::from_millis(20);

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
    last_early_failure: Mutex<Option<Instant>>,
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
        let mut last = self.last_early_failure.lock();
        if last.is_some_and(|last| now < last + MIN_EARLY_FAILURE_INTERVAL) {
            return false;
        }
        *last = Some(now);
        true
    }
}
