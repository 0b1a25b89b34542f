//! The checkers that explain a failed test. Each recognizes one kind of bug in its recording.
//!
//! A wrong diagnosis is worse than none. A checker therefore reports a bug only if no correct
//! solution could have sent the same messages, however its threads were stalled. The module
//! `analysis::facts` explains how much a message proves.

mod applied_order;
mod applies;
mod catch_up;
mod clerks;
mod duplicates;
mod election_pace;
mod elections;
mod heartbeats;
mod log_safety;
mod missing_elections;
mod missing_writes;
mod replication;
mod replies;
mod request_ids;
mod restores;
mod service_evidence;
mod split_votes;
mod stuck_handlers;
mod terms;
#[cfg(test)]
mod tests;
mod thresholds;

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
    applies::find_out_of_order_apply:
        "A server applies entries out of order, or applies one twice.",
    log_safety::find_rejected_matching_append:
        "A follower rejects AppendEntries although it had the entry at prevLogIndex.",
};

/// Checkers for the failures of Lab 3, in order of priority.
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
    clerks::find_clerk_never_trying_leader:
        "A clerk keeps retrying the same servers and never tries the leader.",
    stuck_handlers::find_unanswered_applied_request:
        "A handler keeps waiting after its server has applied the request.",
    restores::find_stall_after_snapshot:
        "A key/value server applies nothing after its Raft server acknowledged a snapshot.",
    stuck_handlers::find_stuck_handler:
        "A handler keeps waiting after its entry was committed or lost, or `start` refused it.",
};

/// Checkers for behavior that is safe, but that prevents elections or agreement if it persists.
/// They are listed in order of priority.
pub(crate) const LIVENESS_CHECKERS: &[Checker] = checkers! {
    elections::find_leader_ignoring_newer_term:
        "A leader does not step down after it sees a newer term.",
    election_pace::find_hasty_elections:
        "A server starts one election after another without waiting for a timeout.",
    elections::find_missing_timer_reset:
        "Followers start elections although heartbeats reach them.",
    election_pace::find_silent_leaders:
        "Leaders send no regular heartbeats, so their followers time out.",
    replication::find_wrong_start_index:
        "A command is applied at a different index than `start` returned.",
    replication::find_missing_commit:
        "A leader does not commit an entry from its term that a majority has, or tells no \
         follower.",
    replication::find_missing_apply:
        "A server does not apply an entry that it knows is committed.",
    elections::find_candidate_stuck_in_term:
        "A candidate keeps requesting votes without starting a new term.",
    elections::find_sequential_rpcs:
        "A server waits for one reply before it sends the next request.",
    elections::find_servers_without_parallel_rpcs:
        "No server ever has two RPCs in flight, so one slow call blocks it.",
    heartbeats::find_heartbeats_behind_slow_call:
        "A leader sends a follower no heartbeats while one slow call to it is in flight.",
    elections::find_winner_not_becoming_leader:
        "Candidates keep winning elections, but none acts as leader.",
    elections::find_wrongly_denied_votes:
        "A server denies its vote without a reason, term after term.",
    split_votes::find_repeated_split_votes:
        "Most servers become candidates at the same time, term after term.",
    missing_elections::find_server_without_timeout:
        "There is no leader, and a server that is needed as a candidate never times out.",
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
    catch_up::find_stuck_follower:
        "A follower never catches up, and the RPCs do not show which side is wrong.",
};

/// What the checkers found in the recording of a failed test.
pub(crate) struct Findings {
    /// The best explanation of the failure.
    pub(crate) cause: Option<Diagnosis>,
    /// The bugs in Raft that the failure is not about, in chronological order.
    pub(crate) unrelated: Vec<Diagnosis>,
}

/// Runs the checkers on a failed test.
///
/// If `server_thread_failed` is set, the liveness checkers are skipped, because slow progress does
/// not explain a panic in a server's thread.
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

    // Lab 2 has only one layer, so naming it would add nothing.
    let blame_raft =
        |diagnosis: Diagnosis| diagnosis.with_layer(service.has_service().then_some(Layer::Raft));
    let is_about_server = matches!(analysis.focus, Some(Focus::Server(_)));
    let mut other_explanation = || {
        for checker in KEY_VALUE_CHECKERS {
            if let Some(diagnosis) = checker.run(service) {
                return Some(diagnosis);
            }
        }
        if server_thread_failed {
            return None;
        }
        for diagnosis in LIVENESS_CHECKERS.iter().filter_map(|one| one.run(&input)) {
            let is_over = ended_before_failed_wait(service, &diagnosis)
                || (is_about_server && is_unrelated(service, &diagnosis, false));
            if !is_over {
                return Some(blame_raft(diagnosis));
            }
            unrelated.push(diagnosis);
        }
        None
    };
    let mut cause = match best_diagnosis(violations.into_iter()) {
        None => other_explanation(),
        // A failure without a focus may be the hunt's report of this very violation.
        Some(violation)
            if violation.relevance == Relevance::Harmless && analysis.focus.is_some() =>
        {
            other_explanation().or(Some(blame_raft(violation)))
        }
        Some(violation) => Some(blame_raft(violation)),
    };
    if let Some(cause) = &mut cause {
        cause.assumptions = describe_assumptions(analysis.assumptions.iter().collect());
    }
    unrelated.sort_by_key(Diagnosis::proved_at);
    Findings { cause, unrelated }
}
