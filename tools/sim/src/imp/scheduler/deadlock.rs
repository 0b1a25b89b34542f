//! Writes the report for a simulation in which every thread is blocked forever.

use super::backtraces;
use super::simulation::with_simulation;
use crate::imp::symbolize::symbolize;
use crate::imp::thread::{Thread, unsimulated};
use std::sync::atomic::{AtomicBool, Ordering};

static IS_DEADLOCKED: AtomicBool = AtomicBool::new(false);

/// Returns whether [`Hooks::fail`](crate::Hooks::fail) was called because of a deadlock. Any other
/// reason is a limit of the simulator, so the program may still work in real time.
pub fn is_deadlocked() -> bool {
    IS_DEADLOCKED.load(Ordering::Relaxed)
}

/// Fails the simulation with a report that shows each thread's state and backtrace.
pub(super) fn report_deadlock(me: &'static Thread) -> ! {
    IS_DEADLOCKED.store(true, Ordering::Relaxed);
    let (threads, hooks) = with_simulation(|sim| {
        sim.flush_trace();
        let mut threads = Vec::new();
        for entry in sim.threads.iter() {
            let id = entry.thread.id;
            let is_live_program_thread = id > 0 && entry.is_alive();
            if (id == me.id || is_live_program_thread) && !entry.is_daemon {
                threads.push((id, entry.name.clone(), entry.state));
            }
        }
        (threads, sim.hooks)
    });
    unsimulated(|| {
        let mut report = "deadlock: every thread waits, and no wait has a time limit\n".to_string();
        for (id, name, state) in threads {
            if let Some(captured) = backtraces::request(me, id) {
                let name = captured.description.unwrap_or(name);
                report += &format!("  thread \"{name}\" {state}, at\n");
                report += &(hooks.places)(&symbolize(captured.addresses.into_iter()));
            }
        }
        (hooks.fail)(&report)
    })
}
