//! Pauses whole servers and stalls single threads. Neither has any effect in real time.

use super::{thread_list, thread_owners};
use std::collections::BTreeSet;
use std::time::Duration;

/// Keeps one simulated thread stalled until the guard is dropped or the stall times out.
pub struct StallGuard {
    thread_id: usize,
}

impl StallGuard {
    /// Stalls a thread at a random point in the code of `server`, for at most `max_duration`.
    ///
    /// Returns `None` if no thread reaches such a point, which is always the case in real time and
    /// in builds without the hunt's instrumentation.
    pub fn for_server(server: usize, max_duration: Duration) -> Option<StallGuard> {
        let thread_id = sim::stall_thread(server, max_duration)?;
        Some(StallGuard { thread_id })
    }
}

impl Drop for StallGuard {
    fn drop(&mut self) {
        sim::release_thread(self.thread_id);
    }
}

/// Pauses all existing threads of `server` for `duration`, as if its machine had frozen.
///
/// RPCs that arrive during the pause are handled on new threads, which are not paused.
pub fn pause_server(server: usize, duration: Duration) {
    let threads = server_thread_ids(server);
    sim::pause_threads(duration, |id, _| threads.contains(&id));
    if !threads.is_empty() {
        record::server_paused(server, duration);
    }
}

/// Resumes all paused or stalled threads of `server`.
pub fn resume_server(server: usize) {
    let threads = server_thread_ids(server);
    sim::pause_threads(Duration::ZERO, |id, _| threads.contains(&id));
    for id in threads {
        sim::release_thread(id);
    }
    record::server_resumed(server);
}

/// Returns the IDs of the simulated threads that currently belong to `server`.
fn server_thread_ids(server: usize) -> BTreeSet<usize> {
    let mut ids = BTreeSet::new();
    let Some(threads) = thread_list::list_simulated_threads() else {
        return ids;
    };
    let pool = thread_list::pool_thread_ids(&threads);
    for task in labrpc::running() {
        if task.name.server() == Some(server) {
            ids.extend(pool.get(&task.worker));
        }
    }
    for id in thread_owners::threads_started_by(server) {
        // A server can cause a pool thread to be started, but that thread later runs other tasks.
        if !pool.values().any(|pool_id| *pool_id == id) {
            ids.insert(id);
        }
    }
    ids
}
