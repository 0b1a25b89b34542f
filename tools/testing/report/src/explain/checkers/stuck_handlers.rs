//! A checker for a handler that keeps waiting for an entry that will not be applied.
//!
//! A handler that waits for a lock or for `start` is not to blame. The list of threads shows it.

use super::service_evidence::is_stuck_since;
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::explain::command_log::Fate;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::StartUse;

/// Finds a handler that keeps waiting although `start` refused its command, or although a leader
/// of a newer term has done all that it can about the handler's entry.
pub(super) fn find_stuck_handler(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let pending = analysis.trace()?.pending()?;
    let attempt = pending.waiting_attempt(analysis)?;
    let server = attempt.request.server?;
    let arrived = attempt.request.arrived?;
    let entry = attempt.entries.last();
    let fate = entry.map(|entry| analysis.command_log().fate(entry));
    let is_refused = attempt.start == StartUse::Refused;
    let term = entry.and_then(|entry| entry.term);
    let term = term.or(analysis.role_at(server, arrived).map(|role| role.term));

    let settling = analysis.rpcs.iter().find(|rpc| {
        rpc.kind == RpcKind::Append
            && rpc.is_accepted()
            && rpc.sent >= arrived
            && (rpc.from == server || rpc.to == server)
            && rpc.term > term
            && has_settled_older_terms(analysis, rpc)
    });
    // If the term is unknown, any earlier RPC could have shown it.
    let relevant_since = term.map_or(TEST_START, |_| pending.operation.call.at);
    if !is_refused && !analysis.covers(Source::Entries, relevant_since) {
        return None;
    }
    let since = if is_refused { arrived } else { settling?.sent };
    if fate == Some(Fate::Committed)
        || !is_stuck_since(analysis, &pending.operation.call, since)
        || analysis.locked_out_handlers.contains(&server)
    {
        return None;
    }

    let summary = format!(
        "stuck handler. Server {server} kept a request waiting that could not make progress."
    );
    let rule =
        "a handler returns once its entry is applied, or can no longer be applied (section 8)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(attempt.request.cite_arrival())
        .help_if(
            is_refused,
            "if `start` says that the server is not the leader, reject the request at once",
        )
        .help_if(
            !is_refused
                && settling.is_some_and(|rpc| rpc.from == server)
                && fate == Some(Fate::Open),
            "do not wait for an entry of an older term, which a reelected leader commits only \
             along with a new one",
        )
        .help_if(
            !is_refused,
            "give up when the term changes, or when another command is applied at the handler's \
             index",
        );
    Some(diagnosis.with_layer(Some(Layer::Server)))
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
