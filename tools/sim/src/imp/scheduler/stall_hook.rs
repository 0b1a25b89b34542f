//! Lets a test's callback stall threads at preemption points of its choice.

use super::simulation::{if_simulated, with_simulation};
use super::switching::apply_decision;
use crate::imp::preemption_points::{self, PointSubscriber};
use crate::imp::thread::Thread;
use crate::imp::thread_table::ThreadState;
use crate::imp::unsimulated;
use crate::options::{PointVisit, StallDecision, StallHook};
use crate::strategy::policy::PreemptionPoint;

/// Installs or removes a callback that may stall threads at preemption points.
///
/// While a hook is installed, a point's ID also depends on the depth of the stack, which separates
/// the callers of a helper such as `fn lock(&self)`.
pub fn set_stall_hook(hook: Option<StallHook>) {
    if_simulated(|sim| {
        sim.stall_hook = hook;
        preemption_points::set_ids_depend_on_stack_depth(hook.is_some());
        if hook.is_some() {
            preemption_points::subscribe_to_all(PointSubscriber::StallHook);
        }
    });
}

/// Stalls the calling thread if the hook asks for that at `point`.
pub(super) fn consult_stall_hook(me: &'static Thread, point: PreemptionPoint) {
    let (hook, holds_lock) =
        with_simulation(|sim| (sim.stall_hook, sim.threads.get(me.id).holds_any_lock()));
    let visit = PointVisit {
        point: point.id,
        is_reacquire: point.is_reacquire,
        is_first_acquire: point.is_first_acquire,
        holds_lock,
        thread: me.id,
    };
    match hook.map_or(StallDecision::Never, |hook| unsimulated(|| hook(visit))) {
        StallDecision::Never => preemption_points::unsubscribe(point, PointSubscriber::StallHook),
        StallDecision::NotNow => {}
        StallDecision::StallFor(duration) => {
            let decision = with_simulation(|sim| {
                let until = sim.clock.now() + duration.as_nanos() as u64;
                sim.threads.park(me.id, ThreadState::Paused, Some(until));
                sim.reschedule()
            });
            apply_decision(me, decision);
        }
    }
}
