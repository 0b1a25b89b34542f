//! Pauses of servers and of single threads of them, in simulations.

use super::{groups, threads};
use std::collections::BTreeSet;
use std::time::Duration;

/// A thread that stands still at a random place in a server's code, until this value is dropped or its time is over.
pub struct StallGuard(usize);

impl StallGuard {
    /// Holds a thread that runs the code of server `i`, but not for longer than `longest`. None: no thread has come to such a place. Holds
    /// none in real time, nor in code that was not built for hunting.
    pub fn for_server(i: usize, longest: Duration) -> Option<StallGuard> {
        sim::catch(i, longest).map(StallGuard)
    }
}

impl Drop for StallGuard {
    fn drop(&mut self) {
        sim::let_go(self.0);
    }
}

/// Keeps all threads that work for server `i` from running for `duration`, as a machine that stands still. Requests that
/// arrive meanwhile start new threads, which run. Does nothing in real time.
pub fn pause_server(i: usize, duration: Duration) {
    let threads = threads_of(i);
    sim::pause(duration, |id, _| threads.contains(&id));
    if !threads.is_empty() {
        record::pause(i, duration);
    }
}

/// Lets all threads go on that work for server `i`.
pub fn resume_server(i: usize) {
    let threads = threads_of(i);
    sim::pause(Duration::ZERO, |id, _| threads.contains(&id));
    threads.into_iter().for_each(sim::let_go);
    record::end_pause(i);
}

/// The numbers of the simulated threads that work for server `i`.
fn threads_of(i: usize) -> BTreeSet<usize> {
    let Some(all) = sim::threads() else {
        return BTreeSet::new();
    };
    let tasks = labrpc::running()
        .into_iter()
        .filter(|task| task.name.server() == Some(i));
    let of_labrpc = groups::of_tasks(tasks.collect(), &all)
        .into_iter()
        .filter_map(|thread| thread.id);
    // A server starts threads of labrpc's pool too, which work for others when its task has ended.
    let pool = threads::of_the_pool(&all);
    let own = threads::heirs_of(i)
        .into_iter()
        .filter(|id| !pool.values().any(|other| other == id));
    of_labrpc.chain(own).collect()
}
