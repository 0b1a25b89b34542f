//! A thread that polls each server's `get_state` to record its term and role.
//!
//! In a simulation this is a simulated thread, because it takes the servers' locks. It also starts
//! the step runner when the first step is due. Starting that thread any earlier would change the
//! schedule, and a run with steps must match the run without them until the first step.

use super::{current_thread, ipc, step_runner};
use std::time::Duration;

/// How often each server is polled.
const STATE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Starts the polling thread. If that fails, the test still runs, but its failure report has no
/// terms or roles.
pub(super) fn start() {
    if ipc::is_minimal() {
        return;
    }
    let _ = std::thread::Builder::new()
        .name("harness-probe".to_string())
        .spawn(poll_forever);
}

fn poll_forever() {
    current_thread::mark_as_state_poller();
    sim::mark_daemon();
    let mut first_step_time = step_runner::first_step_time();
    loop {
        let delay = match first_step_time {
            Some(time) => time
                .saturating_sub(record::elapsed())
                .min(STATE_POLL_INTERVAL),
            None => STATE_POLL_INTERVAL,
        };
        std::thread::sleep(delay);
        if first_step_time.is_some_and(|time| time <= record::elapsed()) {
            first_step_time = None;
            step_runner::start();
        }
        record::probe_servers();
    }
}
