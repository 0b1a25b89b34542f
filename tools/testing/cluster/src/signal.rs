//! A flag that one thread sets to wake another.

use parking_lot::{Condvar, Mutex};
use std::time::Duration;

/// Wakes a waiting thread. In a simulation, waiting for a signal costs much less than polling.
#[derive(Default)]
pub struct Signal {
    is_raised: Mutex<bool>,
    raised: Condvar,
}

impl Signal {
    /// Wakes the waiting thread, or makes the next wait return immediately.
    pub fn raise(&self) {
        *self.is_raised.lock() = true;
        self.raised.notify_one();
    }

    /// Waits until the signal is raised or `timeout` has passed, and then lowers the signal.
    pub fn wait(&self, timeout: Duration) {
        let mut is_raised = self.is_raised.lock();
        if !*is_raised {
            self.raised.wait_for(&mut is_raised, timeout);
        }
        *is_raised = false;
    }
}
