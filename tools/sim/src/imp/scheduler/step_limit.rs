//! Tells the test harness when threads keep running although the test makes no progress.

use super::simulation::{if_simulated, with_simulation};
use crate::imp::arena;
use crate::imp::step_count::WAKEUP_WEIGHT;
use crate::imp::thread::{Thread, unsimulated};
use std::sync::OnceLock;
use std::time::Duration;

static STEP_LIMIT_HOOK: OnceLock<fn(&[usize])> = OnceLock::new();

/// Installs the function to call once threads have taken very many steps without a call of
/// [`note_progress`], and without a moment at which all of them were blocked.
///
/// The hook gets the IDs of the busy threads, with the busiest first. It runs inside
/// [`unsimulated`](crate::unsimulated). If it returns, the count starts again.
pub fn set_step_limit_hook(hook: fn(&[usize])) {
    STEP_LIMIT_HOOK.get_or_init(|| hook);
}

/// Restarts the count of steps (see [`set_step_limit_hook`]). This does not affect the run.
pub fn note_progress() {
    if_simulated(|sim| sim.step_count.reset(sim.clock.elapsed()));
}

/// Returns the virtual time since the count of steps last started (see [`set_step_limit_hook`]), or
/// zero on a thread that is not simulated.
pub fn time_without_progress() -> Duration {
    if_simulated(|sim| Duration::from_nanos(sim.clock.elapsed() - sim.step_count.start_time))
}

/// Returns how much work the simulated threads have done, or 0 on any other thread. The unit is the
/// cost of waking one thread. Unlike CPU time, the result depends only on the run.
///
/// The work of a thread does not count once its [tag is retired](crate::retire_tag).
pub fn work_done() -> u64 {
    if_simulated(|sim| sim.work / WAKEUP_WEIGHT)
}

/// Counts a step of the running thread, and calls the hook if that reaches the limit.
pub(super) fn count_step(me: &Thread, weight: u64) {
    let has_reached_limit = with_simulation(|sim| {
        if !sim.is_retired(me) {
            sim.work += weight;
        }
        sim.step_count.add(me.id, weight, arena::used_bytes())
    });
    if has_reached_limit {
        unsimulated(|| {
            let busy_threads = with_simulation(|sim| sim.step_count.busy_threads());
            if let Some(hook) = STEP_LIMIT_HOOK.get() {
                hook(&busy_threads);
            }
            with_simulation(|sim| sim.step_count.reset(sim.clock.elapsed()));
        });
    }
}
