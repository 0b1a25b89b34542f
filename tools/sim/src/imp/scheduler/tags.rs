//! Thread tags, with which a test marks the threads that run the code under test.

use super::simulation::if_simulated;
use crate::imp::thread::current_in_any_mode;
use std::time::Duration;

/// Returns the calling thread's tag. It is 0 at first, and always outside a simulation.
pub fn thread_tag() -> usize {
    current_in_any_mode().map_or(0, |me| me.tag())
}

/// Sets the calling thread's tag, which the threads that it spawns from now on inherit.
///
/// Threads with the tag 0 run the test's own code, and never read the same time twice, so that the
/// test can order events by their timestamps. For a thread with any other tag, reading the clock
/// takes no time, so that a log line does not change the run.
pub fn set_thread_tag(tag: usize) {
    if let Some(me) = current_in_any_mode() {
        me.set_tag(tag);
    }
}

/// Returns the IDs of selected threads that are sleeping, or are blocked with a timeout.
///
/// `is_selected` receives each such thread's tag, and how long it has been waiting.
pub fn find_timed_waiters(is_selected: impl Fn(usize, Duration) -> bool) -> Vec<usize> {
    if_simulated(|sim| {
        let mut ids = Vec::new();
        for entry in sim.threads.iter() {
            if let Some(waited) = entry.time_in_timed_wait(sim.clock.now())
                && is_selected(entry.thread.tag(), waited)
            {
                ids.push(entry.thread.id);
            }
        }
        ids
    })
}

/// Declares that the threads with this tag should exit. They keep running, but
/// [`retired_threads`] and [`retired_step_count`] account for them. `tag` must be a small number.
pub fn retire_tag(tag: usize) {
    if_simulated(|sim| {
        let length = sim.retired_tags.len().max(tag + 1);
        sim.retired_tags.resize(length, false);
        sim.retired_tags[tag] = true;
    });
}

/// Returns the IDs of the live threads with a retired tag, in ascending order.
pub fn retired_threads() -> Vec<usize> {
    if_simulated(|sim| {
        sim.live_program_threads()
            .filter(|entry| sim.is_retired(entry.thread))
            .map(|entry| entry.thread.id)
            .collect()
    })
}

/// Returns how often a thread with a retired tag has been scheduled.
pub fn retired_step_count() -> u64 {
    if_simulated(|sim| sim.retired_steps)
}
