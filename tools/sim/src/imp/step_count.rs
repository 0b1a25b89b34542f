//! Counts the steps that threads have taken since the simulation was last idle or made progress.
//!
//! The count depends only on the run, so a seed always reaches the limit at the same point. Each
//! kind of step has a weight that follows its CPU time, and the limit is about two CPU seconds in
//! an unoptimized build.

use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A wait that another thread ended.
pub(super) const WAKEUP_WEIGHT: u64 = 200;
/// An allocation, not counting its size.
pub(super) const ALLOCATION_WEIGHT: u64 = 4;
/// A large allocation weighs more, in proportion to its size.
pub(super) const ALLOCATED_BYTES_PER_WEIGHT: u64 = 512;
/// A step of a thread that polls, such as a wait that timed out. Such a thread is wasteful but may
/// be correct, so it may go on for about ten virtual seconds.
pub(super) const POLL_WEIGHT: u64 = 10;
/// A yield, or a preemption at an atomic operation.
pub(super) const YIELD_WEIGHT: u64 = 1;
/// The growth of the heap counts too, so that a loop cannot fill the memory before the limit.
const HEAP_BYTES_PER_WEIGHT: usize = 6;

const MAX_WEIGHT: u64 = 100_000 * WAKEUP_WEIGHT;

/// A thread is busy unless another has this many times its weight.
const BUSY_THREAD_RATIO: u64 = 4;

#[derive(Default)]
pub(super) struct StepCount {
    total: u64,
    /// The weight of each thread's steps after the total reached half of the limit.
    by_thread: BTreeMap<usize, u64>,
    heap_bytes: usize,
    /// The virtual time at which the count started, in nanoseconds since the start of the run.
    pub(super) start_time: u64,
}

impl StepCount {
    pub(super) fn reset(&mut self, time: u64) {
        self.start_time = time;
        self.total = 0;
        self.by_thread.clear();
    }

    /// Counts a step of `thread`, and returns whether the limit has been reached.
    pub(super) fn add(&mut self, thread: usize, weight: u64, heap_bytes: usize) -> bool {
        let growth = heap_bytes.saturating_sub(self.heap_bytes);
        self.heap_bytes = heap_bytes;
        // Any thread may have grown the heap since the last step, so `thread` is not charged.
        self.total += weight + (growth / HEAP_BYTES_PER_WEIGHT) as u64;
        if self.total > MAX_WEIGHT / 2 {
            *self.by_thread.entry(thread).or_default() += weight;
        }
        self.total > MAX_WEIGHT
    }

    /// Returns the IDs of the busy threads, with the busiest first.
    pub(super) fn busy_threads(&self) -> Vec<usize> {
        let weights = &self.by_thread;
        let highest = weights.values().copied().max().unwrap_or(0);
        let mut ids = Vec::from_iter(weights.keys().copied());
        ids.retain(|id| weights[id] * BUSY_THREAD_RATIO > highest);
        ids.sort_by_key(|id| Reverse(weights[id]));
        ids
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_of_the_heap_does_not_make_the_next_thread_busy() {
        let mut count = StepCount::default();
        let mut heap_bytes = 0;
        while !count.add(1, POLL_WEIGHT, heap_bytes) {
            count.add(2, WAKEUP_WEIGHT, heap_bytes);
            heap_bytes += 1 << 20;
        }
        assert_eq!(count.busy_threads(), [2]);
    }
}
