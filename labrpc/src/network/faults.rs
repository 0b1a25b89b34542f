//! The methods of [`Network`] that inject faults which the Go lab does not have.

use super::Network;
use crate::hooks::faults::Latency;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl Network {
    /// Sets the message latency and the random thread stalls. A new network has neither.
    pub fn latency(&self, latency: Latency) {
        let has_stalls = latency.stalls.is_some();
        self.state.has_stalls.store(has_stalls, Ordering::Relaxed);
        self.wiring().latency = latency;
    }

    /// Stalls the next thread that sends an RPC through this endpoint, as if it had been preempted
    /// just before encoding the arguments. `duration` is rounded down to whole microseconds.
    ///
    /// # Panics
    ///
    /// Panics if there is no such endpoint.
    pub fn stall(&self, end: impl ToString, duration: Duration) {
        self.endpoint(&end.to_string()).next_stall.set(duration);
    }

    /// Adds a random delay, between `max_delay / 2` and `max_delay`, to every request and reply of
    /// this endpoint. `max_delay` is rounded down to whole microseconds, and zero removes the
    /// delay.
    ///
    /// # Panics
    ///
    /// Panics if there is no such endpoint.
    pub fn slow(&self, end: impl ToString, max_delay: Duration) {
        self.endpoint(&end.to_string()).extra_delay.set(max_delay);
    }

    /// Declares that the owner of an endpoint has crashed or was killed. The Go lab has no such
    /// method.
    ///
    /// If the endpoint is disabled, the first call of each task or thread then usually fails within
    /// 100 ms, even with [`long_delays`](Self::long_delays). After [`cleanup`](Self::cleanup), the
    /// first 200 calls of each task or thread usually fail immediately, and so do 100,000 further
    /// calls in all. Later ones take up to 100 ms, so that an endless loop does not spin.
    ///
    /// # Panics
    ///
    /// Panics if there is no such endpoint.
    pub fn retire(&self, end: &str) {
        self.endpoint(end).retirement.retire();
    }
}
