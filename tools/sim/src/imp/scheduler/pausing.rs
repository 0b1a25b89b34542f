//! Pauses and stalls threads at a test's request.

use super::simulation::with_simulation;
use super::syscalls;
use crate::imp::preemption_points::{self, Subscriber};
use crate::imp::stall::{StallStatus, StallTrigger};
use crate::imp::thread::Thread;
use crate::imp::thread_table::ThreadState;
use crate::strategy::policy::NANOS_PER_MILLI;

/// How often [`stall_thread`] checks whether a thread has been stalled.
const STALL_POLL_INTERVAL_NS: u64 = NANOS_PER_MILLI;

/// Pauses each live thread, other than `me`, for whose ID and name `is_selected` returns true.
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

/// Arms the stall trigger for `server` and waits for it to fire. Returns the ID of the stalled
/// thread, or `None` if the trigger expired.
pub(crate) fn stall_thread(me: &'static Thread, server: usize, max_stall_ns: u64) -> Option<usize> {
    with_simulation(|sim| {
        sim.stall_trigger = StallTrigger::new_armed(
            server,
            max_stall_ns,
            sim.clock.now(),
            &mut sim.scheduler_rng,
        );
    });
    preemption_points::subscribe_to_all(Subscriber::StallTrigger);
    loop {
        let deadline = syscalls::time_after(STALL_POLL_INTERVAL_NS);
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
