//! Queries about simulated threads: their names, stacks, backtraces and locks.

use super::backtraces;
use super::simulation::with_simulation;
use crate::imp::lock_owners::{self, PROBE_LOCK_COUNT};
use crate::imp::stacks::Stack;
use crate::imp::symbolize::SymbolCache;
use crate::imp::thread::{Thread, is_simulated, unsimulated};
use crate::imp::thread_table::ThreadState;
use crate::options::{BlockedThread, Frame};

/// Returns the ID and name of each live thread.
pub(crate) fn live_threads() -> Vec<(usize, String)> {
    with_simulation(|sim| {
        sim.threads
            .iter()
            .filter(|entry| entry.is_alive())
            .map(|entry| (entry.thread.id, entry.name.clone()))
            .collect()
    })
}

/// Returns the stack of thread `id`, or `None` for the root thread, whose stack was allocated by
/// libc.
pub(crate) fn thread_stack(id: usize) -> Option<Stack> {
    with_simulation(|sim| sim.threads.get(id).stack)
}

/// Returns the backtrace of each thread in `ids`. It is empty for threads that have not started or
/// have exited.
pub(crate) fn thread_backtraces(me: &'static Thread, ids: &[usize]) -> Vec<Vec<Frame>> {
    let mut frames: Vec<Vec<Frame>> = ids.iter().map(|_| Vec::new()).collect();
    unsimulated(|| {
        let mut cache = SymbolCache::default();
        for (frames, id) in frames.iter_mut().zip(ids) {
            if let Some(captured) = backtraces::request(me, *id) {
                *frames = cache.symbolize(captured.addresses.into_iter());
            }
        }
    });
    frames
}

/// Returns the description of thread `id`, unless it has not started or has exited.
pub(crate) fn describe_thread(me: &'static Thread, id: usize) -> Option<String> {
    unsimulated(|| backtraces::request(me, id)?.description)
}

/// Lists the threads that are sleeping or blocked.
pub(crate) fn blocked_threads() -> Vec<BlockedThread> {
    with_simulation(|sim| sim.threads.blocked_threads(sim.clock.now()))
}

/// Returns the IDs of the first threads that came to wait for each other's parking_lot locks. Each
/// waits for the next, and the last for the first. The list is empty outside a simulation.
pub fn lock_cycle() -> Vec<usize> {
    if !is_simulated() {
        return Vec::new();
    }
    with_simulation(|sim| sim.threads.first_lock_cycle.clone())
}

/// Returns the IDs of the threads that hold a parking_lot lock. The list is empty outside a
/// simulation.
pub fn threads_holding_locks() -> Vec<usize> {
    if !is_simulated() {
        return Vec::new();
    }
    with_simulation(|sim| {
        let holders = sim.threads.threads_holding_locks();
        holders.iter().map(|holder| holder.id).collect()
    })
}

/// If thread `id` is waiting for a lock, returns the ID of the thread that holds that lock.
pub(crate) fn lock_holder(id: usize) -> Option<usize> {
    with_simulation(|sim| sim.threads.lock_holder(id))
}

/// Finds out where parking_lot stores each thread's lock state. `me` must hold the locks at the
/// addresses `held_locks`, and another thread must be waiting for the first of them.
pub(crate) fn probe_parking_lot_tls(me: &Thread, held_locks: [usize; PROBE_LOCK_COUNT]) {
    with_simulation(|sim| {
        for entry in sim.threads.iter() {
            if let ThreadState::WaitingOnFutex(futex) = entry.state {
                let waiter = entry.thread;
                // SAFETY: one thread is running and the other is blocked, so both are live.
                unsafe {
                    lock_owners::discover_parking_lot_tls_offsets(me, held_locks, waiter, futex);
                }
            }
        }
    });
}
