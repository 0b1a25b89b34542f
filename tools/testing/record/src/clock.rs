//! The clock that all timestamps in the recording come from.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

static TEST_START: OnceLock<Instant> = OnceLock::new();

thread_local! {
    /// When this thread called [`freeze`](crate::freeze), if it has.
    pub(crate) static STOPPED_AT: Cell<Option<Duration>> = const { Cell::new(None) };
}

/// Makes the current instant the start of the test. Only the first call has an effect.
pub fn start_clock() {
    TEST_START.get_or_init(Instant::now);
}

/// Returns the time since the test began.
///
/// In a simulation this is virtual time. Unlike `Instant::now`, the call does not count as a clock
/// read, so it cannot change the simulated run.
pub fn elapsed() -> Duration {
    if let Some(time) = sim::elapsed().or_else(|| STOPPED_AT.get()) {
        return time;
    }
    TEST_START.get().map_or(Duration::ZERO, Instant::elapsed)
}

/// Returns the time since the test began, adjusted if necessary so that each call returns at least
/// a nanosecond more than the previous call did.
///
/// Virtual time does not advance while a thread computes, so many events happen at the same time.
/// Strictly increasing timestamps preserve their order.
pub(crate) fn unique_timestamp() -> Duration {
    static PREVIOUS_NANOS: AtomicU64 = AtomicU64::new(0);
    let now = elapsed().as_nanos() as u64;
    let previous = PREVIOUS_NANOS.fetch_max(now, Ordering::Relaxed);
    if now > previous {
        return Duration::from_nanos(now);
    }
    Duration::from_nanos(PREVIOUS_NANOS.fetch_add(1, Ordering::Relaxed) + 1)
}
