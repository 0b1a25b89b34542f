//! Queries about simulated threads: their names, stacks, backtraces and locks.

use super::backtraces;
use super::simulation::{if_simulated, with_simulation};
use crate::imp::lock_owners::{self, PROBE_LOCK_COUNT};
use crate::imp::signal_backtraces::kernel_thread_backtraces;
use crate::imp::stacks::Stack;
use crate::imp::symbolize::SymbolCache;
use crate::imp::thread::{Thread, current_in_any_mode, unsimulated};
use crate::imp::thread_table::ThreadState;
use crate::options::{BlockedThread, Frame};

/// Returns the ID and name of each live simulated thread, or `None` if the calling thread is not
/// simulated.
pub fn live_threads() -> Option<Vec<(usize, String)>> {
    if_simulated(|sim| {
        let live = sim.threads.iter().filter(|entry| entry.is_alive());
        Some(
            live.map(|entry| (entry.thread.id, entry.name.clone()))
                .collect(),
        )
    })
}

/// Returns the stack of thread `id`, or `None` for the root thread, whose stack was allocated by
/// libc.
pub(crate) fn thread_stack(id: usize) -> Option<Stack> {
    with_simulation(|sim| sim.threads.get(id).stack)
}

/// Returns the backtrace of each thread in `ids`, with the innermost frame first.
///
/// If the calling thread is simulated, `ids` come from [`live_threads`]. Otherwise they are kernel
/// thread IDs in this process, and each thread is interrupted with SIGUSR2. A backtrace is empty if
/// the thread has not started, has exited or does not respond, and on Windows. On macOS, `ids`
/// come from [`registered_threads`](crate::registered_threads).
pub fn thread_backtraces(ids: &[usize]) -> Vec<Vec<Frame>> {
    let Some(me) = current_in_any_mode() else {
        return kernel_thread_backtraces(ids);
    };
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

/// Returns what [`Hooks::describe`](crate::Hooks::describe) says on the thread with this ID.
/// Returns `None` if that thread is not alive, or if the calling thread is not simulated.
pub fn describe_thread(id: usize) -> Option<String> {
    let me = current_in_any_mode()?;
    unsimulated(|| backtraces::request(me, id)?.description)
}

/// Lists the threads that are sleeping or blocked, in the order of their IDs. Threads that the
/// simulator has paused are left out. The list is empty if the calling thread is not simulated.
///
/// Inside [`unsimulated`](crate::unsimulated), this does not affect the run.
pub fn blocked_threads() -> Vec<BlockedThread> {
    if_simulated(|sim| sim.threads.blocked_threads(sim.clock.now()))
}

/// Returns the IDs of the first threads that came to wait for each other's parking_lot locks. Each
/// waits for the next, and the last for the first. The list is empty outside a simulation.
pub fn lock_cycle() -> Vec<usize> {
    if_simulated(|sim| sim.threads.first_lock_cycle.clone())
}

/// Returns the IDs of the threads that hold a parking_lot lock. The list is empty outside a
/// simulation.
pub fn threads_holding_locks() -> Vec<usize> {
    if_simulated(|sim| sim.threads.threads_holding_locks())
}

/// If `thread` is waiting for a lock, returns the ID of the thread that holds that lock.
///
/// IDs are those of [`live_threads`]. Returns `None` if `thread` is not waiting for a parking_lot
/// lock (std does not track lock owners), or if the calling thread is not simulated.
pub fn lock_holder(thread: usize) -> Option<usize> {
    if_simulated(|sim| sim.threads.lock_holder(thread))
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
