//! The checkers that explain a failed test. Each recognizes one kind of bug in its recording.
//!
//! A wrong diagnosis is worse than none. A checker therefore reports a bug only if no correct
//! solution could have sent the same messages, however its threads were stalled. The module
//! `analysis::facts` explains how much a message proves.
//!
//! If a test waited in vain, `progress` first finds the step that did not happen. Only the checkers
//! for that step run, and each must say more than that the step is missing. Their findings rest on
//! timing, so none of them runs if the machine was late.

mod applied_order;
mod applies;
mod catch_up;
mod clerks;
mod duplicates;
mod election_pace;
pub(super) mod elections;
mod heartbeats;
mod log_safety;
mod missing_writes;
mod replication;
mod replies;
mod request_ids;
mod restores;
mod service_evidence;
mod split_votes;
mod terms;
#[cfg(test)]
mod tests;
pub(super) mod thresholds;

use super::progress::{Stall, Step, find_stall};
use super::service_analysis::ServiceAnalysis;
use super::unrelated::{ended_before_failed_wait, is_unrelated};
use crate::analysis::checker::{Checker, best_diagnosis, checkers};
use crate::analysis::decode::assumptions::describe_assumptions;
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::inference::Analysis;
use crate::analysis::safety::SAFETY_CHECKERS;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::analysis::safety::relevance::Relevance;
use record::Focus;

type ServiceChecker = Checker<fn(&ServiceAnalysis<'_, '_>) -> Option<Diagnosis>>;

/// Checkers for behavior that is suspicious but could be correct. They can explain a test that has
/// already failed, but they never make one fail.
const HEURISTIC_CHECKERS: &[Checker] = checkers! {
    terms::find_accepted_stale_append:
        "A follower replies with success to entries from an older term.",
    terms::find_decreasing_term:
        "A running server's term decreases, for example on InstallSnapshot.",
    terms::find_start_without_election:
        "`start` accepts a command on a server that is not the leader.",
    replication::find_wrong_start_index:
        "A command is applied at a different index than `start` returned.",
    applies::find_out_of_order_apply:
        "A server applies entries out of order, or applies one twice.",
    log_safety::find_rejected_matching_append:
        "A follower rejects AppendEntries although it had the entry at prevLogIndex.",
};

/// Checkers for the wrong results of Lab 3, in order of priority.
const KEY_VALUE_CHECKERS: &[ServiceChecker] = checkers! {
    applied_order::find_diverging_logs:
        "Two key/value servers apply different commands at one index.",
    applied_order::find_rollback_to_old_snapshot:
        "A write is lost because Raft gives the service a snapshot that is older than its state.",
    restores::find_skipped_snapshot:
        "A key/value server skips a snapshot that its Raft server acknowledged.",
    applied_order::find_skipped_or_repeated_entry:
        "A key/value server skips or repeats entries, for example after a snapshot.",
    clerks::find_reused_request_id:
        "An operation goes wrong because it has the ID of an earlier one.",
    clerks::find_return_without_success:
        "A clerk returns before any server has reported success.",
    replies::find_reply_before_own_entry:
        "A handler reports success before its own entry is committed or applied.",
    duplicates::find_write_applied_twice:
        "A retried write is applied twice, because its ID changed or the server did not detect it.",
    missing_writes::find_get_missing_write:
        "A Get lacks a write, because its server was behind, read too early or lost the write.",
};

/// Checkers for elections that no candidate wins.
const ELECTION_CHECKERS: &[Checker] = checkers! {
    elections::find_candidate_stuck_in_term:
        "A candidate keeps requesting votes without starting a new term.",
    elections::find_wrongly_denied_votes:
        "A server denies its vote without a reason, term after term.",
    split_votes::find_repeated_split_votes:
        "Most servers become candidates at the same time, term after term.",
};

/// Checkers for terms that end too soon.
const TERM_CHECKERS: &[Checker] = checkers! {
    election_pace::find_hasty_elections:
        "A server starts one election after another without waiting for a timeout.",
    elections::find_missing_timer_reset:
        "Followers start elections although heartbeats reach them.",
    election_pace::find_silent_leaders:
        "Leaders send no regular heartbeats, so their followers time out.",
};

/// Checkers for a sender that mishandles replies, which can hold up any step that needs an RPC.
const REPLY_CHECKERS: &[Checker] = checkers! {
    elections::find_leader_ignoring_newer_term:
        "A leader does not step down after it sees a newer term.",
    elections::find_sequential_rpcs:
        "A server waits for one reply before it sends the next request.",
    elections::find_servers_without_parallel_rpcs:
        "No server ever has two RPCs in flight, so one slow call blocks it.",
    heartbeats::find_heartbeats_behind_slow_call:
        "A leader sends a follower no heartbeats while one slow call to it is in flight.",
};

/// Checkers for a follower that does not catch up with its leader.
const CATCH_UP_CHECKERS: &[Checker] = checkers! {
    catch_up::find_follower_rejecting_matching_log:
        "A follower keeps rejecting AppendEntries although its log matches.",
    catch_up::find_rejection_after_snapshot:
        "A follower acknowledges a snapshot, but rejects the entries right after it.",
    catch_up::find_repeated_snapshot:
        "A leader keeps sending a snapshot that the follower has acknowledged.",
    replication::find_next_index_advancing_on_rejection:
        "A leader never decrements nextIndex after a rejection.",
    replication::find_repeatedly_rejected_append:
        "A leader keeps sending the same AppendEntries, and the follower keeps rejecting it.",
    replication::find_slow_log_backtracking:
        "A leader backs up by only one entry per rejection.",
};

/// All checkers for behavior of Raft that is safe, but that can keep a step from happening.
#[cfg(test)]
pub(crate) const LIVENESS_CHECKERS: [&[Checker]; 4] = [
    ELECTION_CHECKERS,
    TERM_CHECKERS,
    REPLY_CHECKERS,
    CATCH_UP_CHECKERS,
];

/// What the checkers found in the recording of a failed test.
pub(crate) struct Findings {
    /// The first step that did not happen, if the test waited in vain.
    pub(crate) stall: Option<Stall>,
    /// The best explanation of the failure.
    pub(crate) cause: Option<Diagnosis>,
    /// Whether `cause` says why there was too little progress, rather than which rule was broken.
    pub(crate) is_cause_about_progress: bool,
    /// The violations of Raft's rules that the failure is not about, in chronological order.
    pub(crate) unrelated: Vec<Diagnosis>,
}

/// Runs the checkers on a failed test.
///
/// If `server_thread_failed` is set, progress is not examined, because a lack of it does not
/// explain a panic in a server's thread.
pub(crate) fn diagnose_failure(
    service: &ServiceAnalysis<'_, '_>,
    server_thread_failed: bool,
) -> Findings {
    let analysis: &Analysis<'_> = service;
    let input = CheckerInput::new(analysis);
    let mut violations = Vec::new();
    let mut unrelated = Vec::new();
    for checker in SAFETY_CHECKERS.iter().chain(HEURISTIC_CHECKERS) {
        match checker.run(&input) {
            Some(violation) if is_unrelated(service, &violation, server_thread_failed) => {
                unrelated.push(violation);
            }
            violation => violations.extend(violation),
        }
    }
    unrelated.sort_by_key(Diagnosis::proved_at);
    let violation = best_diagnosis(violations.into_iter()).map(|one| blame_raft(service, one));
    // A failure without a focus may be the hunt's report of this very violation.
    let is_harmless = |violation: &Diagnosis| {
        violation.relevance == Relevance::Harmless && analysis.focus.is_some()
    };

    let mut cause = violation.clone().filter(|one| !is_harmless(one));
    if cause.is_none() {
        cause = KEY_VALUE_CHECKERS.iter().find_map(|one| one.run(service));
    }
    let mut stall = None;
    let mut is_cause_about_progress = false;
    if !server_thread_failed {
        stall = find_stall(service);
        if cause.is_none() && !analysis.is_late {
            cause = explain_missing_step(service, &input, stall.as_ref().map(|stall| stall.step));
            is_cause_about_progress = cause.is_some();
        }
    }
    let mut cause = cause.or(violation);
    if let Some(cause) = &mut cause {
        cause.assumptions = describe_assumptions(analysis.assumptions.iter().collect());
    }
    Findings {
        stall,
        cause,
        is_cause_about_progress,
        unrelated,
    }
}

/// Runs the checkers for the first `step` that did not happen. If every step did, it runs those
/// for mistakes that only slow the servers down or make them change terms.
fn explain_missing_step(
    service: &ServiceAnalysis<'_, '_>,
    input: &CheckerInput<'_, '_>,
    step: Option<Step>,
) -> Option<Diagnosis> {
    let checkers: &[&[Checker]] = match step {
        Some(Step::Start | Step::TakeCommand | Step::Apply) => &[],
        Some(Step::TakeRequest | Step::Decode | Step::Reply) => &[],
        Some(Step::AskForVotes | Step::GetMajority | Step::ClaimToLead) => {
            &[TERM_CHECKERS, REPLY_CHECKERS, ELECTION_CHECKERS]
        }
        Some(Step::Respond | Step::SendAppendEntries | Step::Commit) => &[REPLY_CHECKERS],
        Some(Step::SendEntry | Step::AcceptEntry) => &[REPLY_CHECKERS, CATCH_UP_CHECKERS],
        Some(Step::KeepLeading) | None => &[TERM_CHECKERS, REPLY_CHECKERS, CATCH_UP_CHECKERS],
    };
    let is_about_server = matches!(service.focus, Some(Focus::Server(_)));
    let is_over = |diagnosis: &Diagnosis| {
        ended_before_failed_wait(service, diagnosis)
            || (is_about_server && is_unrelated(service, diagnosis, false))
    };
    let checkers = checkers.iter().copied().flatten();
    let mut diagnoses = checkers.filter_map(|checker| checker.run(input));
    Some(blame_raft(service, diagnoses.find(|one| !is_over(one))?))
}

/// Lab 2 has only one layer, so naming it would add nothing.
fn blame_raft(service: &ServiceAnalysis<'_, '_>, diagnosis: Diagnosis) -> Diagnosis {
    diagnosis.with_layer(service.has_service().then_some(Layer::Raft))
}
