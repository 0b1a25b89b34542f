//! Reports findings that rest on the lab's reading of a solution's RPCs, which may be wrong.

use super::finish::FailureReporter;
use super::{ipc, test_api, watchdog};
use report::{Failure, FailureKind};

const FAILURE_NOTE: &str = "  no result was wrong yet; this is inferred from your RPCs \
    (LAB_INFERRED=warn makes it a warning)";

const WARNING_NOTE: &str =
    "  this is inferred from your RPCs; to see the evidence, replay the run without LAB_INFERRED";

/// Fails the test if `has_violation` returns true, which means that a server broke one of Raft's
/// safety rules. This catches bugs that caused no wrong result in this run. With
/// `LAB_INFERRED=warn`, the test gets a warning instead.
///
/// The check is skipped unless [`SimulatedRun::judged`](crate::SimulatedRun::judged) is set.
pub fn check_raft_rules(has_violation: impl FnOnce() -> bool) {
    let uses_checkers = ipc::simulation_settings().is_some_and(|run| run.judged);
    if !uses_checkers || !sim::unsimulated(has_violation) {
        return;
    }
    let headline = "Rules of Raft: a server violated the protocol";
    if warn_if_requested(headline) {
        return;
    }
    sim::break_at_failure();
    sim::flush_trace();
    // The violation is the failure, so the thread's last operation has nothing to do with it.
    sim::unsimulated(|| {
        FailureReporter::acquire_without_focus().report_and_exit(new_failure(headline))
    });
}

/// Fails the test with a finding that was inferred from the RPCs. `explain` completes the failure.
/// With `LAB_INFERRED=warn`, the test gets a warning instead, and `explain` is not called.
pub fn report_inferred_finding(headline: &str, explain: impl FnOnce(Failure) -> Failure) {
    if !warn_if_requested(headline) {
        watchdog::fail_with(explain(new_failure(headline)));
    }
}

fn new_failure(headline: &str) -> Failure {
    Failure::new(FailureKind::Check, &format!("{headline}\n{FAILURE_NOTE}"))
}

/// Reports a finding as a warning if the user asked for that, and returns whether it did.
fn warn_if_requested(headline: &str) -> bool {
    let is_requested = ipc::request().is_some_and(|request| request.options.warns_of_inferred);
    if is_requested {
        sim::unsimulated(|| test_api::warn(&format!("{headline}\n{WARNING_NOTE}")));
    }
    is_requested
}
