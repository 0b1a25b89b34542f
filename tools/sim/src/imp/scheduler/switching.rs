//! Carries out the scheduler's decisions by suspending and resuming threads.

use super::simulation::{SchedulingDecision, Simulation, with_simulation, with_simulation_fast};
use crate::imp::deadlock::{self, DeadlockedThread};
use crate::imp::inbox::Wakeup;
use crate::imp::thread::{Thread, unsimulated};
use crate::imp::{backtraces, progress, switcher};

/// Switches threads if `decision` requires it, and returns when `me` may run again.
pub(super) fn apply_decision(me: &'static Thread, decision: SchedulingDecision) {
    match decision {
        SchedulingDecision::KeepRunning => {}
        SchedulingDecision::SwitchTo(next) => switch_to(me, next),
        SchedulingDecision::Deadlock => report_deadlock(me),
    }
}

fn switch_to(me: &'static Thread, next: &'static Thread) {
    if next.id != me.id {
        let wakeup = switcher::switch_to(me, next, Wakeup::Run);
        handle_wakeup(me, wakeup);
    } else {
        reclaim_exited_stack();
    }
}

/// Frees the stack of the previously running thread if that thread has exited.
fn reclaim_exited_stack() {
    if with_simulation_fast(|sim| sim.exited_thread.is_some()) {
        with_simulation(Simulation::reclaim_stack);
    }
}

/// Acts on the reason why `me` was resumed, and returns once that reason is [`Wakeup::Run`]. After
/// capturing a backtrace for another thread, `me` is suspended again.
pub(super) fn handle_wakeup(me: &'static Thread, mut wakeup: Wakeup) {
    loop {
        match wakeup {
            Wakeup::Run => break,
            Wakeup::CaptureBacktrace => {
                let (describe, collector) =
                    with_simulation(|sim| (sim.hooks.describe, sim.backtrace_collector));
                unsimulated(|| backtraces::capture_own_backtrace(me, describe));
                wakeup = match collector {
                    Some(collector) => switcher::switch_to(me, collector, Wakeup::Run),
                    None => switcher::wait_for_wakeup(me),
                };
            }
            Wakeup::ReportDeadlock => report_deadlock(me),
        }
    }
    progress::set_running_kernel_id(me.kernel_id());
    reclaim_exited_stack();
}

/// Fails the simulation with a report that lists the deadlocked threads.
fn report_deadlock(me: &'static Thread) -> ! {
    let (threads, hooks) = with_simulation(|sim| {
        sim.flush_trace();
        sim.backtrace_collector = Some(me);
        let mut threads = Vec::new();
        for entry in sim.threads.iter() {
            let id = entry.thread.id;
            let is_live_program_thread = id > 0 && entry.is_alive();
            if (id == me.id || is_live_program_thread) && !entry.is_daemon {
                threads.push(DeadlockedThread {
                    thread: entry.thread,
                    name: entry.name.clone(),
                    state: entry.state,
                });
            }
        }
        (threads, sim.hooks)
    });
    unsimulated(|| deadlock::fail_with_report(me, &threads, hooks))
}
