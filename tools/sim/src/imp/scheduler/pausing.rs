//! Pauses and stalls threads at a test's request.

use super::simulation::{if_simulated, with_simulation};
use super::syscalls;
use crate::imp::preemption_points::{self, PointSubscriber};
use crate::imp::stall::{StallStatus, StallTrigger};
use crate::imp::thread::current_if_intercepted;
use crate::imp::thread_table::ThreadState;
use crate::strategy::policy::NANOS_PER_MILLI;
use std::time::Duration;

/// How often [`stall_thread`] checks whether a thread has been stalled.
const STALL_POLL_INTERVAL_NS: u64 = NANOS_PER_MILLI;

/// Prevents the selected threads from running for `duration`, as if they got no CPU time.
///
/// `is_selected` receives each thread's ID and name. The calling thread is never paused. A thread
/// that is blocked stays blocked. If its wait ends before `duration` has passed, it is paused for
/// the rest of `duration`. Does nothing if the calling thread is not simulated.
pub fn pause_threads(duration: Duration, mut is_selected: impl FnMut(usize, &str) -> bool) {
    let Some(me) = current_if_intercepted() else {
        return;
    };
    with_simulation(|sim| {
        let mut selected = Vec::new();
        for entry in sim.threads.iter() {
            let id = entry.thread.id;
            if entry.is_alive() && id != me.id && is_selected(id, &entry.name) {
                selected.push(id);
            }
        }
        let until = sim.clock.now() + duration.as_nanos() as u64;
        for id in selected {
            sim.threads.pause(id, until);
        }
    });
}

/// Makes the `slow-places` strategy pause threads less for the rest of the run. The strategy then
/// never pauses two threads at once, and its pauses add up to at most a quarter of the elapsed
/// virtual time.
///
/// Call this before checking liveness, because Raft can elect a leader only if messages are much
/// faster than election timeouts (section 5.6 of the Raft paper). Does nothing if the calling
/// thread is not simulated.
pub fn limit_pauses() {
    if_simulated(|sim| {
        sim.policy.limit_pauses();
        preemption_points::clear_cooldowns();
    });
}

/// Stalls one of `server`'s threads, and returns that thread's ID. This selects a random set of
/// preemption points, and stalls the first of the server's threads to reach one of them.
///
/// The thread stays stalled until [`release_thread`] is called or `max_duration` has passed.
/// Returns `None` if no thread reaches a selected point within 50 ms, or if the calling thread is
/// not simulated.
pub fn stall_thread(server: usize, max_duration: Duration) -> Option<usize> {
    let me = current_if_intercepted()?;
    with_simulation(|sim| {
        sim.stall_trigger = StallTrigger::new_armed(
            server,
            max_duration.as_nanos() as u64,
            sim.clock.now(),
            &mut sim.scheduler_rng,
        );
    });
    preemption_points::subscribe_to_all(PointSubscriber::StallTrigger);
    loop {
        let deadline = syscalls::virtual_time_after(STALL_POLL_INTERVAL_NS);
        syscalls::block(me, ThreadState::Sleeping, Some(deadline));
        match with_simulation(|sim| sim.stall_trigger.status(sim.clock.now())) {
            StallStatus::Pending => {}
            StallStatus::Stalled(id) => return Some(id),
            StallStatus::Expired => return None,
        }
    }
}

/// Resumes a thread that was stalled by [`stall_thread`] or by the stall hook.
pub fn release_thread(thread: usize) {
    if_simulated(|sim| sim.threads.end_pause(thread));
}
