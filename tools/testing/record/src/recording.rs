//! The global recording, and access to its parts.

use crate::actions::Steps;
use crate::clock::unique_timestamp;
use crate::cluster_events::ClusterEvents;
use crate::log_buffer::LogBuffer;
use crate::operations::Operations;
use crate::rpcs::RecordedRpcs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The recording of the one test that this process runs.
pub(crate) static RECORDING: Recording = Recording {
    is_enabled: AtomicBool::new(false),
    test_info: Mutex::new(TestInfo {
        title: String::new(),
        sought: String::new(),
        is_repeated: false,
        violated: None,
    }),
    operations: Mutex::new(Operations::new()),
    cluster_events: Mutex::new(ClusterEvents::new()),
    rpcs: Mutex::new(RecordedRpcs::new()),
    log: Mutex::new(LogBuffer::new()),
    steps: Mutex::new(Steps::NONE),
};

/// Everything that is recorded about a test. Each part has its own lock.
pub(crate) struct Recording {
    /// Whether [`enable`] has been called. Until then, only client operations are recorded.
    is_enabled: AtomicBool,
    pub(crate) test_info: Mutex<TestInfo>,
    operations: Mutex<Operations>,
    cluster_events: Mutex<ClusterEvents>,
    rpcs: Mutex<RecordedRpcs>,
    pub(crate) log: Mutex<LogBuffer>,
    pub(crate) steps: Mutex<Steps>,
}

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
    sim::unsimulated(|| f(&mut lock(&RECORDING.operations)))
}

/// Calls `f` with the recorded server and network events. The simulation is off during the call.
pub fn with_cluster_events<T>(f: impl FnOnce(&mut ClusterEvents) -> T) -> T {
    sim::unsimulated(|| f(&mut lock(&RECORDING.cluster_events)))
}

/// Calls `f` with the recorded RPCs and a timestamp that is later than all previous ones. The
/// simulation is off during the call.
pub fn with_rpcs<T>(f: impl FnOnce(&mut RecordedRpcs, Duration) -> T) -> T {
    sim::unsimulated(|| {
        let mut rpcs = lock(&RECORDING.rpcs);
        f(&mut rpcs, unique_timestamp())
    })
}

/// Starts recording the events that a failure report needs. Until this is called, only the last few
/// client operations are kept.
pub fn enable() {
    RECORDING.is_enabled.store(true, Ordering::Relaxed);
    with_operations(Operations::keep_full_history);
}

/// Returns whether [`enable`] has been called.
pub fn is_enabled() -> bool {
    RECORDING.is_enabled.load(Ordering::Relaxed)
}

/// Records the test's printed title.
pub fn set_title(title: &str) {
    lock(&RECORDING.test_info).title = title.to_string();
}

/// Returns the test's title, and the details that the test provided about its failure.
pub fn test_info() -> TestInfo {
    lock(&RECORDING.test_info).clone()
}
