//! Carries out the scheduler's decisions by suspending and resuming threads.

use super::backtraces;
use super::deadlock::report_deadlock;
use super::simulation::{SchedulingDecision, Simulation, with_simulation, with_simulation_fast};
use crate::imp::inbox::Wakeup;
use crate::imp::thread::Thread;
use crate::imp::{progress, switcher};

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
            Wakeup::CaptureBacktrace => wakeup = backtraces::answer_request(me),
            Wakeup::ReportDeadlock => report_deadlock(me),
        }
    }
    progress::set_running_kernel_id(me.kernel_id());
    reclaim_exited_stack();
}
