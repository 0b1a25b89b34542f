//! Records the waits for locks whose holders are sleeping or blocked. The harness uses these to
//! explain why a solution is slow.

use super::backtraces;
use super::simulation::{CapturedBacktrace, RecordedLockWait, with_simulation};
use crate::imp::clock::Clock;
use crate::imp::symbolize::SymbolCache;
use crate::imp::thread::{Thread, is_intercepted, unsimulated};
use crate::options::{Frame, LockWait, MAX_LOCK_WAITS};
use std::time::Duration;

/// How many of the newest lock-wait records are searched to find out whether an ongoing wait
/// already has a record. This is enough because a simulation rarely has more threads than this.
const RECENT_WAITS_TO_SEARCH: usize = 200;

/// Starts recording every wait for a lock whose holder is sleeping or blocked, and discards any
/// waits recorded earlier.
///
/// Recording does not affect the run. Does nothing if the calling thread is not simulated.
pub fn record_lock_waits() {
    if is_intercepted() {
        with_simulation(|sim| sim.lock_waits = Some(Vec::new()));
    }
}

/// Records the threads that will be waiting for a lock while the clock advances to the next
/// deadline. Every thread must be blocked, including `me`.
pub(super) fn record_current_waits(me: &'static Thread) {
    let (since, until) = with_simulation(|sim| {
        let now = sim.clock.now();
        let next_deadline = sim.threads.next_deadline().unwrap_or(0);
        (now, next_deadline.max(now))
    });
    // Extend the waits that already have a record, and collect the others.
    let new_waits = with_simulation(|sim| {
        let records = sim.lock_waits.get_or_insert_default();
        let capacity_left = MAX_LOCK_WAITS.saturating_sub(records.len());
        let mut new_waits = Vec::new();
        for key in sim.threads.waits_on_blocked_holders() {
            let mut recent = records.iter_mut().rev().take(RECENT_WAITS_TO_SEARCH);
            match recent.find(|record| record.key == key) {
                Some(record) => record.until = until,
                None if new_waits.len() < capacity_left => new_waits.push(key),
                None => {}
            }
        }
        new_waits
    });
    for key in new_waits {
        let record = RecordedLockWait {
            key,
            since,
            until,
            waiter: backtraces::request(me, key.waiter),
            blocker: backtraces::request(me, key.blocker),
        };
        with_simulation(|sim| sim.lock_waits.get_or_insert_default().push(record));
    }
}

/// Stops the recording that [`record_lock_waits`] started, and returns the first
/// [`MAX_LOCK_WAITS`] waits in the order in which they began.
pub fn take_lock_waits() -> Vec<LockWait> {
    if !is_intercepted() {
        return Vec::new();
    }
    let records = with_simulation(|sim| sim.lock_waits.take()).unwrap_or_default();
    let mut cache = SymbolCache::default();
    unsimulated(|| {
        let mut waits = Vec::new();
        for record in records {
            if let Some(waiter) = record.waiter
                && let Some(blocker) = record.blocker
            {
                waits.push(LockWait {
                    since: Duration::from_nanos(Clock::elapsed_at(record.since)),
                    until: Duration::from_nanos(Clock::elapsed_at(record.until)),
                    waiter: symbolize_capture(&mut cache, waiter),
                    holder: symbolize_capture(&mut cache, blocker),
                });
            }
        }
        waits
    })
}

/// Returns the captured thread's description and its symbolized backtrace.
fn symbolize_capture(cache: &mut SymbolCache, captured: CapturedBacktrace) -> (String, Vec<Frame>) {
    let frames = cache.symbolize(captured.addresses.into_iter());
    (captured.description.unwrap_or_default(), frames)
}
