//! Limits how often a small file beside the write-ahead log is overwritten. Updating it after every
//! sync would cost a few percent of the throughput.

use std::time::{Duration, Instant};

/// The minimum average time between two updates.
const UPDATE_INTERVAL: Duration = Duration::from_millis(10);

/// How many updates may follow each other at once, before they are limited to one per
/// [`UPDATE_INTERVAL`].
const MAX_UPDATE_BURST: u32 = 100;

pub(crate) struct RateLimit {
    /// Each update advances this time by [`UPDATE_INTERVAL`], and updates are skipped while it is
    /// too far in the future.
    busy_until: Instant,
}

impl RateLimit {
    pub(crate) fn new() -> RateLimit {
        RateLimit {
            busy_until: Instant::now(),
        }
    }

    /// Returns whether an update is allowed now, and counts it if so.
    pub(crate) fn try_acquire(&mut self) -> bool {
        let now = Instant::now();
        if self.busy_until > now + UPDATE_INTERVAL * MAX_UPDATE_BURST {
            return false;
        }
        self.busy_until = self.busy_until.max(now) + UPDATE_INTERVAL;
        true
    }
}
