//! Checkers for handlers that never return.
//!
//! A handler that waits for a lock or for `start` is not to blame. The list of threads shows it.

use super::service_evidence::{EITHER_LAYER_NOTE, is_stuck_since};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::explain::command_log::Fate;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Delivery, StartUse};

const REGISTRATION_HELP: &str = "check that a handler is registered before its entry can be \
    applied, and that it waits without the service's lock";

const WAKEUP_HELP: &str =
    "check that every result, even a duplicate's, reaches its own handler and no other";

/// Finds a handler that keeps waiting although its server has applied the request's entry.
pub(super) fn find_unanswered_applied_request(
    analysis: &ServiceAnalysis<'_, '_>,
) -> Option<Diagnosis> {
    let pending = analysis.trace()?.pending()?;
    let attempt = pending.waiting_attempt(analysis)?;
    let server = attempt.request.server?;
    let entry = attempt
        .entries
        .last()
        .filter(|entry| entry.index.is_some())?;
    let Delivery::Applied(applied) = analysis.delivery(entry, server, analysis.end) else {
        return None;
    };
    // An earlier attempt may have added the entry that was applied.
    let call = &pending.operation.call;
    if !analysis.covers(Source::Entries, call.at)
        || !is_stuck_since(analysis, call, applied.at)
        || analysis.locked_out_handlers.contains(&server)
    {
        return None;
    }
    let summary =
        format!("stuck handler. Server {server} received a request's entry, but never replied.");
    let rule = "a server replies once it has applied the request's entry (section 5.3)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(Citation::of_conversion(applied))
        .with_context(Some(attempt.request.cite_arrival()))
        .help(REGISTRATION_HELP)
        .help(WAKEUP_HELP)
        .with_layer(Some(Layer::Server));
    Some(diagnosis)
}

/// Finds a handler that keeps waiting although Raft has nothing more to do for its request.
pub(super) fn find_stuck_handler(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let pending = analysis.trace()?.pending()?;
    let attempt = pending.waiting_attempt(analysis)?;
    let server = attempt.request.server?;
    let arrived = attempt.request.arrived?;
    let log = analysis.command_log();
    let entry = attempt.entries.last();
    let committed = entry.filter(|entry| log.fate(entry) == Fate::Committed);
    let committed_index = committed.and_then(|entry| entry.index);
    let is_refused = attempt.start == StartUse::Refused;
    let term = entry.and_then(|entry| entry.term);
    let term = term.or(analysis.role_at(server, arrived).map(|role| role.term));

    let mut appends = analysis.rpcs.iter().filter(|rpc| {
        rpc.kind == RpcKind::Append
            && rpc.is_accepted()
            && rpc.sent >= arrived
            && (rpc.from == server || rpc.to == server)
    });
    let settling = appends.find(|rpc| {
        let covers_entry = committed_index.is_some() && rpc.commit >= committed_index;
        covers_entry || (rpc.term > term && has_settled_older_terms(analysis, rpc))
    });
    // If the term is unknown, any earlier RPC could have shown it.
    let relevant_since = term.map_or(TEST_START, |_| pending.operation.call.at);
    if !is_refused && !analysis.covers(Source::Entries, relevant_since) {
        return None;
    }
    let since = if is_refused { arrived } else { settling?.sent };
    if !is_stuck_since(analysis, &pending.operation.call, since)
        || analysis.locked_out_handlers.contains(&server)
    {
        return None;
    }
    let new_term = settling.filter(|rpc| rpc.term > term && !is_refused);
    let is_reelected = new_term.is_some_and(|rpc| rpc.from == server)
        && entry.is_some_and(|entry| log.fate(entry) == Fate::Open);
    let applies = log.applies_until(analysis, server, analysis.end);
    let highest_index = log.highest_applied_index().max(committed_index);
    let has_caught_up = applies
        .last()
        .is_some_and(|last| last.index == highest_index);

    let situation = match committed {
        Some(_) => "although its entry was committed",
        None => "that could not make progress",
    };
    let summary = format!("stuck handler. Server {server} kept a request waiting {situation}.");
    let rule =
        "a handler returns once its entry is applied, or can no longer be applied (section 8)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(attempt.request.cite_arrival());
    if is_refused {
        let help = "if `start` says that the server is not the leader, reject the request at once";
        return Some(diagnosis.help(help).with_layer(Some(Layer::Server)));
    }
    let diagnosis = diagnosis
        .help_if(
            is_reelected,
            "do not wait for an entry of an older term, which a reelected leader commits only \
             along with a new one",
        )
        .help_if(
            new_term.is_some(),
            "give up when the term changes, or when another command is applied at the handler's \
             index",
        )
        .help_if(
            !has_caught_up,
            "check that Raft sends every committed entry on the apply channel, and that the apply \
             loop keeps receiving and applying them",
        )
        .help_if(new_term.is_none(), REGISTRATION_HELP)
        .help_if(new_term.is_none() && has_caught_up, WAKEUP_HELP);
    if has_caught_up {
        return Some(diagnosis.blame_service(analysis, Layer::Server));
    }
    Some(diagnosis.note(EITHER_LAYER_NOTE.to_string()))
}

/// Whether the leader that sent `append` has done all that it can about the entries of older terms.
/// It commits them with its first own entry, and can do nothing if it never gets one.
fn has_settled_older_terms(analysis: &ServiceAnalysis<'_, '_>, append: &RaftRpc) -> bool {
    let mut log = analysis
        .sender_log(append)
        .into_iter()
        .flat_map(|log| log.iter());
    let first_own = log.find(|(_, entry)| Some(entry.term) == append.term);
    let is_newest = || {
        analysis
            .leader_logs
            .last_key_value()
            .map(|((term, _), _)| *term)
            == append.term
    };
    match first_own {
        Some((index, _)) => append.commit >= Some(*index),
        None => is_newest(),
    }
}
