//! Tells whether the recording can still be read.

use crate::call_sites::CALL_SITES;
use crate::hooks::debug_log::LOG;
use crate::recording::{CLUSTER_EVENTS, OPERATIONS, RPCS};
use std::time::Duration;

/// Returns whether the recording stays locked, as it does if a thread overflowed its stack in it.
#[doc(hidden)]
pub fn is_stuck() -> bool {
    (0..200).all(|_| {
        std::thread::sleep(Duration::from_millis(1));
        RPCS.try_lock().is_err()
            || OPERATIONS.try_lock().is_err()
            || CLUSTER_EVENTS.try_lock().is_err()
            || CALL_SITES.try_lock().is_err()
            || LOG.try_lock().is_err()
    })
}
