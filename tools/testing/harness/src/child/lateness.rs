//! Measures how late a test in real time runs. In a simulation, nothing is late.

use super::{ipc, test_api};
use report::{Failure, FailureKind};
use std::time::Duration;
use tables::{LatenessMeter, Wait};

/// This is a static because labrpc's hooks belong to the process.
pub(super) static METER: LatenessMeter = LatenessMeter::new(|| Some(sim::os::process_cpu_time()));

/// Makes labrpc report its delays to [`METER`].
pub(super) fn start_measuring() {
    rpc_hooks::set_delay_observer(|delay| METER.record_delay(delay));
}

/// Adds the delays that can explain a `failure` that has just happened.
pub(super) fn add_to(failure: &mut Failure) {
    if ipc::simulation_settings().is_some() {
        return;
    }
    let wait = match failure.kind {
        FailureKind::Check | FailureKind::Slow => Wait::Check,
        // A solution may panic after a timeout of its own. That must not cost points, but it is too
        // rare to send a student looking at the machine.
        FailureKind::Panic if test_api::is_graded() => Wait::Check,
        FailureKind::Timeout => Wait::TimeLimit {
            pending_for: age_of_oldest_call(),
        },
        _ => return,
    };
    failure.lateness = METER.explain(wait);
}

/// Returns for how long the oldest operation or call into the solution has been pending.
fn age_of_oldest_call() -> Duration {
    let operation = record::with_operations(|all| all.pending().next().map(|call| call.at));
    let call = record::oldest_solution_call().map(|(_, began_at)| began_at);
    let now = record::elapsed();
    now.saturating_sub(operation.into_iter().chain(call).min().unwrap_or(now))
}
