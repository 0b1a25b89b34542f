//! Counts the running thread's allocations, which are the simulator's measure of computation.
//!
//! Allocations take no virtual time until they fill a whole time slice within one scheduling step.
//! So a few more of them, as in a log message, do not change the run.

use super::clock::{ALLOCATION_COST_NS, BYTES_FILLED_PER_NS, TIME_SLICE_NS};
use super::step_count::{ALLOCATED_BYTES_PER_WEIGHT, ALLOCATION_WEIGHT};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Allocations count toward the step limit in batches of this weight.
const BATCH_WEIGHT: u64 = 100 * ALLOCATION_WEIGHT;

/// The cost of the allocations in the current time slice.
static SLICE_USED_NS: AtomicU64 = AtomicU64::new(0);

/// The weight of the allocations that have not counted toward the step limit yet.
static UNCOUNTED_WEIGHT: AtomicU64 = AtomicU64::new(0);

/// Counts an allocation of `size` bytes, and returns whether a time slice or a batch is full. Only
/// the running thread calls this, so no update is lost.
#[inline]
pub(super) fn count(size: usize) -> bool {
    let size = size as u64;
    let used_ns = SLICE_USED_NS.load(Relaxed) + ALLOCATION_COST_NS.max(size / BYTES_FILLED_PER_NS);
    SLICE_USED_NS.store(used_ns, Relaxed);
    let own_weight = ALLOCATION_WEIGHT + size / ALLOCATED_BYTES_PER_WEIGHT;
    let weight = UNCOUNTED_WEIGHT.load(Relaxed) + own_weight;
    UNCOUNTED_WEIGHT.store(weight, Relaxed);
    used_ns >= TIME_SLICE_NS || weight >= BATCH_WEIGHT
}

pub(super) fn start_time_slice() {
    SLICE_USED_NS.store(0, Relaxed);
}

/// Returns the number of time slices that the running thread has filled.
pub(super) fn full_time_slices() -> u64 {
    SLICE_USED_NS.load(Relaxed) / TIME_SLICE_NS
}

/// Returns the weight of the allocations since the last call.
pub(super) fn take_weight() -> u64 {
    UNCOUNTED_WEIGHT.swap(0, Relaxed)
}
