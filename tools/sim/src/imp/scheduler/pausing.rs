//! Pauses and stalls threads at a test's request.

use super::simulation::with_simulation;
use super::syscalls;
use crate::imp::preemption_points::{self, PointSubscriber};
use crate::imp::stall::{StallStatus, StallTrigger};
use crate::imp::thread::Thread;
use crate::imp::thread_table::ThreadState;
use crate::strategy::policy::NANOS_PER_MILLI;

/// How often [`stall_thread`] checks whether a thread has been stalled.
const STALL_POLL_INTERVAL_NS: u64 = NANOS_PER_MILLI;

/// Pauses the selected threads for `duration_ns`. `is_selected` receives the ID and name of each
/// live thread other than `me`.
pub(crate) fn pause_threads(
    me: &'static Thread,
    duration_ns: u64,
    mut is_selected: impl FnMut(usize, &str) -> bool,
) {
    with_simulation(|sim| {
        let mut selected = Vec::new();
        for entry in sim.threads.iter() {
            let id = entry.thread.id;
            if entry.is_alive() && id != me.id && is_selected(id, &entry.name) {
                selected.push(id);
            }
        }
        let until = sim.clock.now() + duration_ns;
        for id in selected {
            sim.threads.pause(id, until);
        }
    });
}

/// Tells the scheduling policy to pause threads less for the rest of the run.
pub(crate) fn limit_pauses() {
    with_simulation(|sim| sim.policy.limit_pauses());
    preemption_points::clear_cooldowns();
}

/// Waits until one of `server`'s threads reaches a randomly selected preemption point, and stalls
/// that thread for up to `max_stall_ns`. Returns the thread's ID, or `None` if no thread reached
/// such a point in time.
pub(crate) fn stall_thread(me: &'static Thread, server: usize, max_stall_ns: u64) -> Option<usize> {
    with_simulation(|sim| {
        sim.stall_trigger = StallTrigger::new_armed(
            server,
            max_stall_ns,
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

/// Resumes thread `id` if it is paused or stalled.
pub(crate) fn release_thread(id: usize) {
    with_simulation(|sim| sim.threads.end_pause(id));
}
