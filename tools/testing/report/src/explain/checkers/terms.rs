//! Checkers for behavior that suggests a violation of Raft's rules about terms.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::diagnosis::Diagnosis;
use std::collections::BTreeSet;

use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::safety::terms::{REJECT_STALE_TERM_RULE, STALE_SNAPSHOT_TERM_HELP};
use record::{CommandStage, ObservedState};

use std::time::Duration;

const MONOTONIC_TERM_RULE: &str = "currentTerm never decreases (Figure 2, State)";

/// Finds a running server whose `get_state()` returned a lower term than it had before.
pub(super) fn find_decreasing_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut previous_states: Vec<Option<&ObservedState>> = vec![None; analysis.servers.count];
    analysis.servers.states.iter().find_map(|state| {
        if !analysis.is_before_shutdown(state.at) {
            return None;
        }
        let previous = previous_states.get_mut(state.server)?.replace(state)?;
        let incarnations = &analysis.incarnations;
        let has_decreased = incarnations.ran_without_crash(state.server, previous.asked, state.at)
            && previous.at <= state.asked
            && state.term < previous.term;
        has_decreased.then(|| diagnose_decreasing_term(analysis, previous, state))
    })
}

/// Explains the decrease from `before` to `after`, and names the message that carried the old term.
fn diagnose_decreasing_term(
    analysis: &Analysis<'_>,
    before: &ObservedState,
    after: &ObservedState,
) -> Diagnosis {
    let &ObservedState { server, term, .. } = after;
    let is_in_between =
        |time: Option<Duration>| time.is_some_and(|time| (before.asked..=after.at).contains(&time));
    let request = analysis
        .rpcs
        .iter()
        .rfind(|rpc| rpc.to == server && rpc.term == Some(term) && is_in_between(rpc.answered));
    let reply = analysis.rpcs.iter().rfind(|rpc| {
        rpc.from == server
            && rpc.has_reply
            && rpc.reply_term == Some(term)
            && is_in_between(rpc.ended)
    });
    let summary = format!(
        "term went backward. Server {server} went from term {} to term {term}.",
        before.term
    );
    Diagnosis::new(summary, MONOTONIC_TERM_RULE)
        .with_offender(server)
        .with_cause(Citation::of_state(after))
        .with_evidence(Citation::of_state(before))
        .with_context(request.map(RaftRpc::cite_reply))
        .with_context(reply.map(RaftRpc::cite_result))
        .help_if(
            request.is_some_and(|rpc| rpc.kind == RpcKind::Snapshot),
            STALE_SNAPSHOT_TERM_HELP,
        )
        .help("adopt the term of a request or reply only if it is greater than currentTerm")
}

/// Finds a follower that replied with success to entries from a term older than its own.
pub(super) fn find_accepted_stale_append(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut suspects = analysis.rpcs.iter().filter(|rpc| {
        rpc.entry_count > Some(0) && rpc.is_granted == Some(true) && rpc.reply_term > rpc.term
    });
    suspects.find_map(|rpc| {
        let newer = analysis.proof_of_newer_receiver_term(rpc)?;
        let to = rpc.to;
        let summary = format!("stale term. Server {to} accepted AppendEntries from an older term.");
        let diagnosis = Diagnosis::new(summary, REJECT_STALE_TERM_RULE)
            .with_offender(to)
            .with_cause(rpc.cite_reply())
            .with_evidence(newer.cite())
            .help(
                "if the request's term is older than currentTerm, reply false and change \
                   nothing",
            );
        Some(diagnosis)
    })
}

/// Finds a server whose `start` accepted a command in a term in which it never requested votes.
pub(super) fn find_start_without_election(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_rpcs()?;
    let mut candidates = BTreeSet::new();
    let mut election_terms = BTreeSet::new();
    for rpc in rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Vote) {
        candidates.insert((rpc.term?, rpc.from));
        election_terms.insert(rpc.term?);
    }
    analysis.servers.marks.iter().find_map(|start| {
        let CommandStage::Started(term) = start.step else {
            return None;
        };
        let server = start.server;
        // Nothing can be proved about a term that appears in no RequestVote.
        if candidates.contains(&(term, server)) || !election_terms.contains(&term) {
            return None;
        }
        let summary = format!(
            "unelected leader. `start` on server {server} accepted a command without an election."
        );
        let rule = "only the leader adds new entries to the log (section 5.3)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(server)
            .with_cause(Citation::of_command(start))
            .note(format!("it sent no RequestVote in term {term}"))
            .help("in `start`, check the role, read the term and add the entry under one lock")
            .help("step down whenever currentTerm increases");
        Some(diagnosis)
    })
}
