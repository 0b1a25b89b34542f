//! The virtual clock, and the virtual time that each kind of operation costs.
//!
//! In the code under test, a single allocation or clock read is free, so that a log line does not
//! change the run. A long series of them must cost time, because otherwise a loop that polls the
//! clock would never end.

pub(crate) const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The monotonic time at the start of a simulation. It is far ahead of any real monotonic clock, so
/// that an `Instant` from before the simulation is in the past.
const MONOTONIC_START_NS: u64 = 1_000_000_000 * NANOS_PER_SECOND;
/// The wall-clock time at the start of a simulation.
const WALL_START_NS: u64 = 1_800_000_000 * NANOS_PER_SECOND;

/// The virtual time that one scheduling step takes. In each step, the scheduler chooses the next
/// thread.
pub(crate) const STEP_COST_NS: u64 = 5_000;
/// A thread is preempted once its allocations within one step cost this much.
pub(crate) const TIME_SLICE_NS: u64 = 200_000;
pub(crate) const YIELD_COST_NS: u64 = 500;
pub(crate) const ALLOCATION_COST_NS: u64 = 100;
/// The simulated speed of filling newly allocated memory, in bytes per nanosecond. A large
/// allocation costs its size divided by this speed.
///
/// Without this cost, a service that encodes its whole log each time it persists would complete
/// more operations than it does in real time, and its log would grow even longer.
pub(crate) const BYTES_FILLED_PER_NS: u64 = 2;
/// The cost of a batch of atomic operations, which is charged when a thread is preempted at one.
pub(crate) const ATOMIC_BATCH_COST_NS: u64 = 1_000;

/// The virtual monotonic clock. All times are in nanoseconds.
pub(crate) struct Clock(u64);

impl Clock {
    pub(crate) fn new() -> Clock {
        Clock(MONOTONIC_START_NS)
    }

    pub(crate) fn now(&self) -> u64 {
        self.0
    }

    /// Returns the time since the simulation started.
    pub(crate) fn elapsed(&self) -> u64 {
        Clock::elapsed_at(self.0)
    }

    /// Converts a monotonic time to the time since the simulation started.
    pub(crate) fn elapsed_at(time: u64) -> u64 {
        time - MONOTONIC_START_NS
    }

    pub(crate) fn advance_by(&mut self, nanos: u64) {
        self.0 += nanos;
    }

    /// Advances the clock to `time`. Does nothing if that time is in the past.
    pub(crate) fn advance_to(&mut self, time: u64) {
        self.0 = self.0.max(time);
    }
}

pub(crate) fn monotonic_to_wall(monotonic: u64) -> u64 {
    monotonic - MONOTONIC_START_NS + WALL_START_NS
}

/// Converts a wall-clock time to a monotonic time. Times long before the simulation saturate at 0.
pub(crate) fn wall_to_monotonic(wall: u64) -> u64 {
    (wall + MONOTONIC_START_NS).saturating_sub(WALL_START_NS)
}
