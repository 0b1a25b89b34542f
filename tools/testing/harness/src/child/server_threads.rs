//! Suspends the threads of crashed servers if they are about to exhaust a simulation's memory or
//! time. Nothing is suspended in real time.
//!
//! This is a last resort, because a running thread may wait for a suspended one in a way that the
//! simulator cannot see, such as through a lock of `std`. A pass after a suspension counts, but a
//! failure is only a limit of the simulator.
//!
//! A thread's name may mention any server, so it does not prove which one owns the thread. The
//! simulator's tags do, because each thread and task inherits the tag of the one that started it.

use super::solution_calls::{SOLUTION_TAG, run_with_tag};
use super::{ipc, lock_ignoring_poison, thread_tags};
use crate::protocol::ChildMessage;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

/// How many threads the crashed servers may have. Suspended threads keep their stacks.
const MAX_LEAKED_THREADS: usize = 2_000;

/// How often those threads may be scheduled. That many steps take a few CPU seconds.
const MAX_LEAKED_STEPS: u64 = 2_000_000;

/// How long a server runs undisturbed after `kill`, so that the test's last calls can return.
const KILL_GRACE_PERIOD: Duration = Duration::from_millis(100);

/// How long a thread is suspended. This is longer than any test.
const SUSPENSION_TIME: Duration = Duration::from_secs(24 * 60 * 60);

/// The lines that a failure after a suspension gets.
pub(super) const SUSPENSION_NOTE: &str = "  note: the simulator had to suspend threads of crashed \
    servers, which may have caused this failure\n  \
    help: make each loop of a server end after `kill`, or run the test in real time";

static REGISTRY: Mutex<Registry> = Mutex::new(Registry {
    last_tag: SOLUTION_TAG,
    kill_times: BTreeMap::new(),
    has_suspended: false,
});

struct Registry {
    last_tag: usize,
    /// When each crashed server was killed, keyed by the tag of its threads.
    kill_times: BTreeMap<usize, Duration>,
    has_suspended: bool,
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

    /// Like [`run_as_solution`](crate::run_as_solution), but the threads and handlers that `f`
    /// creates belong to this server.
    pub fn enter<T>(self, f: impl FnOnce() -> T) -> T {
        let outer = thread_tags::replace(self.tag);
        let result = run_with_tag(self.tag, f);
        thread_tags::replace(outer);
        result
    }

    /// Records that the server is cut off from the network and its disk, and is being killed.
    pub fn mark_killed(self) {
        sim::retire_tag(self.tag);
        with_registry(|registry| registry.kill_times.insert(self.tag, record::elapsed()));
    }
}

/// Whether threads with this tag belong to a server.
pub(super) fn is_server(tag: usize) -> bool {
    with_registry(|registry| SOLUTION_TAG < tag && tag <= registry.last_tag)
}

/// Whether the server whose threads have this tag has been killed.
pub(super) fn is_killed(tag: usize) -> bool {
    with_registry(|registry| registry.kill_times.contains_key(&tag))
}

pub(super) fn has_suspended_threads() -> bool {
    with_registry(|registry| registry.has_suspended)
}

/// If crashed servers have too many threads or have run for too long, suspends their timer loops
/// and their calls.
///
/// A wait without a timeout is left alone, because it may be for a lock that running servers need.
/// So is the holder of a lock, which the test may need for a last call of `get_state`.
pub(super) fn suspend_if_overloaded() {
    let leaked = with_registry(|registry| {
        if !registry.has_suspended && !is_overloaded() {
            return Vec::new();
        }
        let now = record::elapsed();
        let mut leaked = sim::find_timed_waiters(|tag, waited| {
            let kill_time = registry.kill_times.get(&tag);
            kill_time.is_some_and(|time| *time + KILL_GRACE_PERIOD + waited < now)
        });
        let lock_holders = sim::threads_holding_locks();
        leaked.retain(|id| !lock_holders.contains(id));
        if !leaked.is_empty() && !registry.has_suspended {
            registry.has_suspended = true;
            rpc_hooks::suspend_retired_calls();
            ipc::send_to_parent(ChildMessage::SuspendedThreads);
        }
        leaked
    });
    if !leaked.is_empty() {
        sim::pause_threads(SUSPENSION_TIME, |id, _| leaked.binary_search(&id).is_ok());
    }
}

fn is_overloaded() -> bool {
    // Listing the threads is slow, so the peak is checked first.
    let has_many_threads = sim::peak_thread_count() > MAX_LEAKED_THREADS
        && sim::retired_threads().len() > MAX_LEAKED_THREADS;
    has_many_threads || sim::retired_step_count() > MAX_LEAKED_STEPS
}
