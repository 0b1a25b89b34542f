//! The recording of the one test that this process runs. Each part has its own lock.

use crate::clock::{STOPPED_AT, elapsed, unique_timestamp};
use crate::cluster_events::ClusterEvents;
use crate::operations::Operations;
use crate::rpcs::RecordedRpcs;
use std::cell::{Cell, RefCell};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tables::RpcTable;

/// Whether [`enable`] has been called. Until then, only client operations are recorded.
static IS_ENABLED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// What this thread has said about the failure that it is about to report. Several threads may
    /// be about to fail, and only the first is reported. The title is not set here.
    pub(crate) static FAILURE_DETAILS: RefCell<TestInfo> = RefCell::default();

    /// Whether this thread is inside [`with_copy_of_rpcs`].
    static USES_COPY_OF_RPCS: Cell<bool> = const { Cell::new(false) };

    /// What this thread sees of the test, if it has called [`freeze`].
    static FROZEN: Cell<Option<&'static FrozenState>> = const { Cell::new(None) };
}

struct FrozenState {
    operations: Mutex<Operations>,
    events: Mutex<ClusterEvents>,
    rpc_table: RpcTable,
}

static TITLE: Mutex<String> = Mutex::new(String::new());
pub(crate) static OPERATIONS: Mutex<Operations> = Mutex::new(Operations::new());
pub(crate) static CLUSTER_EVENTS: Mutex<ClusterEvents> = Mutex::new(ClusterEvents::new());
pub(crate) static RPCS: Mutex<RecordedRpcs> = Mutex::new(RecordedRpcs::new());
static COPY_OF_RPCS: Mutex<RecordedRpcs> = Mutex::new(RecordedRpcs::new());

/// A test's title, and the details that the test provided about its failure.
#[derive(Clone, Default)]
pub struct TestInfo {
    /// The printed title, such as "Test: one client (3A)".
    pub title: String,
    /// The text that the failure report searches for, such as an appended value that is missing.
    /// Empty if there is none.
    pub sought: String,
    /// Whether the `sought` text was written once but appeared more than once in a read.
    pub is_repeated: bool,
    /// The Raft property or rule that was violated.
    pub violated: Option<&'static str>,
}

/// Locks a mutex and ignores poisoning, because the code that holds these locks does not panic.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `f` with the recorded client operations. The simulation is off during the call.
pub fn with_operations<T>(f: impl FnOnce(&mut Operations) -> T) -> T {
    let operations = FROZEN.get().map_or(&OPERATIONS, |state| &state.operations);
    sim::unsimulated(|| f(&mut lock(operations)))
}

/// Calls `f` with the recorded server and network events. The simulation is off during the call.
pub fn with_cluster_events<T>(f: impl FnOnce(&mut ClusterEvents) -> T) -> T {
    let events = FROZEN.get().map_or(&CLUSTER_EVENTS, |state| &state.events);
    sim::unsimulated(|| f(&mut lock(events)))
}

/// Calls `f` with the recorded RPCs and a timestamp that is later than all previous ones. The
/// simulation is off during the call.
pub fn with_rpcs<T>(f: impl FnOnce(&mut RecordedRpcs, Duration) -> T) -> T {
    sim::unsimulated(|| {
        let mut rpcs = match USES_COPY_OF_RPCS.get() {
            true => lock(&COPY_OF_RPCS),
            false => lock(&RPCS),
        };
        f(&mut rpcs, unique_timestamp())
    })
}

/// Calls `f`, during which [`with_rpcs`] gives this thread a copy of the RPCs recorded so far. Only
/// one thread may call this.
///
/// This lets a test be analyzed while it runs. The analysis refers to RPCs by their positions,
/// which shift in the original whenever it discards some.
pub fn with_copy_of_rpcs<T>(f: impl FnOnce() -> T) -> T {
    *lock(&COPY_OF_RPCS) = lock(&RPCS).clone();
    USES_COPY_OF_RPCS.set(true);
    let result = f();
    USES_COPY_OF_RPCS.set(false);
    *lock(&COPY_OF_RPCS) = RecordedRpcs::new();
    result
}

/// Stops the clock and the recording, as the calling thread sees them. In real time, the servers
/// keep running while a failure is explained.
#[doc(hidden)]
pub fn freeze() {
    lock(&RPCS).freeze();
    let rpc_table = lock(&RPCS).table.clone();
    let events = lock(&CLUSTER_EVENTS);
    let operations = Mutex::new(lock(&OPERATIONS).clone());
    STOPPED_AT.set(Some(elapsed()));
    FROZEN.set(Some(Box::leak(Box::new(FrozenState {
        operations,
        events: Mutex::new(events.clone()),
        rpc_table,
    }))));
}

/// Returns the table of RPCs, or `None` if RPCs are not being recorded.
pub fn rpc_table() -> Option<RpcTable> {
    with_rpcs(|rpcs, _| {
        let table = FROZEN.get().map_or(&rpcs.table, |state| &state.rpc_table);
        (!rpcs.methods.is_empty()).then(|| table.clone())
    })
}

/// Starts recording the events that a failure report needs. Until this is called, only the last few
/// client operations are kept.
pub fn enable() {
    IS_ENABLED.store(true, Ordering::Relaxed);
    with_operations(Operations::keep_full_history);
}

/// Returns whether [`enable`] has been called.
pub fn is_enabled() -> bool {
    IS_ENABLED.load(Ordering::Relaxed)
}

/// Records the test's printed title.
pub fn set_title(title: &str) {
    *lock(&TITLE) = title.to_string();
}

/// Returns the test's title, and the details that the calling thread provided about its failure.
pub fn test_info() -> TestInfo {
    TestInfo {
        title: lock(&TITLE).clone(),
        ..FAILURE_DETAILS.with_borrow(TestInfo::clone)
    }
}
