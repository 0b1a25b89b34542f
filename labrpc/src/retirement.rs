//! Decides which calls of a crashed server fail early. No running server can observe these calls.
//!
//! A call that fails early frees its thread. If `kill` is empty, a crashed leader keeps sending
//! heartbeats, and with 7 s for each, a solution could need thousands of threads. But a retry that
//! fails early only makes its loop spin. So each task or thread has an allowance of calls:
//!
//! | The network | Allowance | Such a call fails | Any other call fails |
//! | --- | --- | --- | --- |
//! | is running | 1 | within 100 ms | as in Go |
//! | has shut down | 200 | at once | within 100 ms |
//!
//! A loop may also retry on a new thread each time, so an endpoint limits the rate of first calls.
//!
//! After the shutdown, bounded work must end quickly, or its thread would count as leaked. A task
//! may have to drain a long queue, so it can also use an allowance that all tasks share.

use crate::runtime::pool::{self, CALLS_AFTER_CRASH, UNTAGGED};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// How many calls of a task may fail early while the network is running.
const CALL_ALLOWANCE: usize = 1;

/// How many calls of a task may fail early once the network has shut down.
const CALL_ALLOWANCE_AFTER_CLEANUP: usize = 200;

/// How many further calls of all tasks together may fail early once the network has shut down.
const SHARED_CALL_ALLOWANCE: usize = 100_000;

/// On average, one first call through an endpoint may fail early in this time. It is shorter than
/// any heartbeat interval that the tests allow.
const EARLY_FAILURE_INTERVAL: Duration = Duration::from_millis(20);

/// How long an endpoint keeps its unused early failures. A busy machine delays the threads of
/// heartbeats, and then runs many of them at once.
const BURST_WINDOW: Duration = Duration::from_secs(2);

/// How long the other calls wait once the network has shut down.
const THROTTLE_DELAY: Duration = Duration::from_millis(100);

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

    /// Records a call to an unreachable server, and returns whether it is spared a long delay.
    pub(crate) fn claim_short_timeout(&self) -> bool {
        self.is_retired() && self.claim_early_failure(CALL_ALLOWANCE)
    }

    /// Records a call of the current task, and returns whether it fails early.
    fn claim_early_failure(&self, allowance: usize) -> bool {
        let earlier_calls = CALLS_AFTER_CRASH.get();
        CALLS_AFTER_CRASH.set(earlier_calls + 1);
        if earlier_calls > 0 {
            return earlier_calls < allowance;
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

/// Slows down the endless retries of crashed servers once their network has shut down.
#[derive(Default)]
pub(crate) struct Throttle {
    /// How many calls have asked for a part of [`SHARED_CALL_ALLOWANCE`].
    shared_calls: AtomicUsize,
    postponed: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
}

impl Throttle {
    /// Records a call of the current task, and returns whether its failure must be postponed.
    pub(crate) fn count_call(&self, caller: &Retirement) -> bool {
        caller.is_retired()
            && !caller.claim_early_failure(CALL_ALLOWANCE_AFTER_CLEANUP)
            && self.shared_calls.fetch_add(1, Ordering::Relaxed) >= SHARED_CALL_ALLOWANCE
    }

    /// Runs `fail` within [`THROTTLE_DELAY`].
    pub(crate) fn postpone(self: Arc<Self>, fail: Box<dyn FnOnce() + Send>) {
        let mut postponed = self.postponed.lock();
        postponed.push(fail);
        // The network's timer has stopped, so the first call starts a task that waits for all.
        if postponed.len() == 1 {
            drop(postponed);
            let name = "labrpc delays the RPCs of killed servers".into();
            pool::spawn_own_task(name, UNTAGGED, move || {
                std::thread::sleep(THROTTLE_DELAY);
                let postponed = std::mem::take(&mut *self.postponed.lock());
                for fail in postponed {
                    fail();
                }
            });
        }
    }
}
