//! Stops scheduling the threads that a crashed server has leaked, so that they do not slow a
//! simulation down. Nothing here has any effect in real time.
//!
//! A thread's name may mention any server, so it does not prove who owns the thread. The
//! simulator's tags do, because each thread and task inherits the tag of the one that started it.

use super::lock_ignoring_poison;
use super::thread_leaks::LEAK_GRACE_PERIOD;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

/// How long a leaked thread is paused. This is longer than any test.
const SUSPENSION_TIME: Duration = Duration::from_secs(24 * 60 * 60);

static REGISTRY: Mutex<Registry> = Mutex::new(Registry {
    last_tag: 0,
    crash_times: BTreeMap::new(),
    suspended: BTreeSet::new(),
});

struct Registry {
    last_tag: usize,
    /// When each crashed server was killed, keyed by the tag of its threads.
    crash_times: BTreeMap<usize, Duration>,
    /// The IDs of the threads that have been suspended.
    suspended: BTreeSet<usize>,
}

fn with_registry<T>(f: impl FnOnce(&mut Registry) -> T) -> T {
    sim::unsimulated(|| f(&mut lock_ignoring_poison(&REGISTRY)))
}

/// The threads of one server, from its start until its crash.
#[derive(Clone, Copy)]
pub struct ServerThreads {
    tag: usize,
}

impl ServerThreads {
    /// Creates the set of threads for a server that is about to start.
    pub fn register() -> ServerThreads {
        with_registry(|registry| {
            registry.last_tag += 1;
            ServerThreads {
                tag: registry.last_tag,
            }
        })
    }

    /// Calls `f`. The threads that it starts belong to this server, and so do their descendants and
    /// the handlers of any [`labrpc::Server`] that it creates.
    pub fn enter<T>(self, f: impl FnOnce() -> T) -> T {
        let outer = sim::thread_tag();
        sim::set_thread_tag(self.tag);
        let result = f();
        sim::set_thread_tag(outer);
        result
    }

    /// Records that the server is cut off from the network and its disk, and is being killed.
    pub fn mark_killed(self) {
        with_registry(|registry| registry.crash_times.insert(self.tag, record::elapsed()));
    }
}

/// Suspends each thread of a killed server that began a timed wait after the grace period.
///
/// Other waits are left alone, because they may be for a lock that running servers need too.
/// A thread that holds a lock keeps running, because the network's timer thread may need that lock
/// to run the closure of a `go_to`.
pub(super) fn suspend_leaked_threads() {
    let leaked = with_registry(|registry| {
        if registry.crash_times.is_empty() {
            return Vec::new();
        }
        let now = record::elapsed();
        let mut leaked = sim::find_timed_waiters(|tag, waited| {
            let crash_time = registry.crash_times.get(&tag);
            crash_time.is_some_and(|time| *time + LEAK_GRACE_PERIOD + waited < now)
        });
        let lock_holders = sim::threads_holding_locks();
        leaked.retain(|id| !lock_holders.contains(id));
        registry.suspended.extend(&leaked);
        leaked
    });
    if !leaked.is_empty() {
        sim::pause_threads(SUSPENSION_TIME, |id, _| leaked.contains(&id));
    }
}

/// Lets the suspended threads run again, so that those that were only slow can exit.
pub(super) fn resume_suspended_threads() {
    let suspended = with_registry(|registry| {
        registry.crash_times.clear();
        std::mem::take(&mut registry.suspended)
    });
    sim::pause_threads(Duration::ZERO, |id, _| suspended.contains(&id));
    for id in suspended {
        sim::release_thread(id);
    }
}
