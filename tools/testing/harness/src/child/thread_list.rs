//! Lists the threads of this process, using the simulator or `/proc`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

/// labrpc names each thread in its pool with this prefix and a worker number.
pub(super) const POOL_THREAD_PREFIX: &str = "labrpc-";

/// Whether other threads may be interrupted for their backtraces. That code has never run on a real
/// Mac, so there it runs only once a crash can no longer change the test's result.
static MAY_TAKE_BACKTRACES: AtomicBool = AtomicBool::new(sim::SUPPORTED);

pub(super) fn allow_backtraces() {
    MAY_TAKE_BACKTRACES.store(true, Ordering::Relaxed);
}

pub(super) fn may_take_backtraces() -> bool {
    MAY_TAKE_BACKTRACES.load(Ordering::Relaxed)
}

/// The ID and name of a live thread.
pub(super) struct ThreadInfo {
    /// The simulator's thread ID in a simulation, and otherwise the kernel's.
    pub(super) id: usize,
    pub(super) name: String,
}

/// Lists all live threads, oldest first. In real time, the list is empty if there is no `/proc`.
pub(super) fn list_threads() -> Vec<ThreadInfo> {
    // The kernel's list does not reflect which simulated threads are alive in virtual time.
    list_simulated_threads().unwrap_or_else(list_kernel_threads)
}

/// Lists the threads whose backtraces can be taken now, oldest first.
pub(super) fn list_inspectable_threads() -> Vec<ThreadInfo> {
    if sim::SUPPORTED {
        return list_threads();
    }
    if !may_take_backtraces() {
        return Vec::new();
    }
    let threads = sim::registered_threads().into_iter();
    threads.map(|(id, name)| ThreadInfo { id, name }).collect()
}

/// Lists the live simulated threads, oldest first, or returns `None` outside a simulation.
pub(super) fn list_simulated_threads() -> Option<Vec<ThreadInfo>> {
    let threads = sim::live_threads()?.into_iter();
    Some(threads.map(|(id, name)| ThreadInfo { id, name }).collect())
}

fn list_kernel_threads() -> Vec<ThreadInfo> {
    let Ok(entries) = std::fs::read_dir("/proc/self/task") else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter_map(|entry| {
            // Reading the name fails if the thread has just exited.
            let name = std::fs::read_to_string(entry.path().join("comm")).ok()?;
            let id = entry.file_name().to_str()?.parse().ok()?;
            Some(ThreadInfo {
                id,
                name: name.trim().to_string(),
            })
        })
        .collect()
}

/// Maps each worker number in labrpc's pool to its thread ID. `threads` must be oldest first.
pub(super) fn pool_thread_ids(threads: &[ThreadInfo]) -> BTreeMap<usize, usize> {
    let mut ids = BTreeMap::new();
    for thread in threads {
        if let Some(number) = thread.name.strip_prefix(POOL_THREAD_PREFIX)
            && let Ok(worker) = number.parse()
        {
            // An unnamed thread inherits its parent's name, so only the oldest one is the worker.
            ids.entry(worker).or_insert(thread.id);
        }
    }
    ids
}

/// Returns the threads that are not workers of labrpc's pool. `threads` must be oldest first.
pub(super) fn threads_outside_pool(threads: &[ThreadInfo]) -> Vec<&ThreadInfo> {
    let pool: BTreeSet<usize> = pool_thread_ids(threads).into_values().collect();
    threads
        .iter()
        .filter(|thread| !pool.contains(&thread.id))
        .collect()
}
