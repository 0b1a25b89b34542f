//! The `select` statements of Go's `TestOnePartition3A`. In both, `name` is "put" or "get".

use super::harness::Task;
use std::time::{Duration, Instant};

/// Checks that an operation that `client` sent to a minority does not complete before `deadline`.
#[track_caller]
pub fn check_pending(name: &str, client: usize, operation: &Task<()>, deadline: Instant) {
    let is_done = operation.result().recv_deadline(deadline).is_ok();
    tables::assert_correct!(!is_done, "{name} in minority completed (client {client})");
}

/// Checks that the operation completes within `limit`, now that the partition has healed.
#[track_caller]
pub fn check_completed(name: &str, client: usize, operation: &Task<()>, limit: Duration) {
    let is_done = operation.result().recv_timeout(limit).is_ok();
    assert!(is_done, "{name} did not complete (client {client})");
}
