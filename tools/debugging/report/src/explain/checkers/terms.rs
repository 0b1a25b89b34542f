//! Checkers for behavior that suggests a violation of Raft's rules about terms.

use super::elections::find_leader_ignoring_newer_term;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::event::{Anchor, Event};
use crate::analysis::facts::Fact;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::safety::terms::{
    REJECT_STALE_TERM_RULE, STALE_SNAPSHOT_TERM_HELP, stale_request_event,
};
use crate::analysis::vec_map::VecSet;
use record::{CommandStage, ObservedState};
use std::cell::LazyCell;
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
        let incarnation = |time| analysis.incarnations.running_at(state.server, time);
        let is_same_incarnation =
            incarnation(state.at).is_some() && incarnation(previous.asked) == incarnation(state.at);
        let has_decreased =
            is_same_incarnation && previous.at <= state.asked && state.term < previous.term;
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
    let state_event = |state: &ObservedState| {
        let description = format!(
            "get_state() on server {server} returned term {}",
            state.term
        );
        Event::for_state(state.at, server, description)
    };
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
    let reply_event = reply.map(|rpc| {
        let description = format!(
            "server {server} got a reply to {} with term {term}",
            rpc.kind.name()
        );
        Event::new(
            rpc.ended.unwrap_or(after.at),
            Anchor::Message(server),
            description,
        )
    });
    let summary = format!(
        "term went backward. Server {server} went from term {} to term {term}.",
        before.term
    );
    Diagnosis::new(summary, MONOTONIC_TERM_RULE)
        .with_cause(state_event(after))
        .with_evidence(state_event(before))
        .with_context(request.map(stale_request_event))
        .with_context(reply_event)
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
        let &RaftRpc { from, to, .. } = rpc;
        let summary = format!("stale term. Server {to} accepted AppendEntries from an older term.");
        let cause = format!(
            "server {to} replied with success to entries from server {from} in term {}",
            rpc.term?
        );
        let diagnosis = Diagnosis::new(summary, REJECT_STALE_TERM_RULE)
            .with_cause(rpc.reply_event(cause))
            .with_evidence(newer.term_event())
            .help(
                "if the request's term is older than currentTerm, reply false and change \
                   nothing",
            );
        Some(diagnosis)
    })
}

/// Finds a server that handled a request from the leader of a newer term, but had an older term
/// afterward. It either ignored the request's term or went back from it.
///
/// A reply with the old term is not enough, because a handler may fill in its reply first.
pub(super) fn find_ignored_leader_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    // A leader that ignores AppendEntries too has a diagnosis of its own.
    let has_stubborn_leader = LazyCell::new(|| find_leader_ignoring_newer_term(analysis).is_some());
    let mut suspects = analysis.rpcs.iter().filter(|rpc| {
        rpc.is_from_leader() && rpc.reply_term.is_some() && rpc.reply_term < rpc.term
    });
    suspects.find_map(|rpc| {
        let &RaftRpc { from, to, .. } = rpc;
        if rpc.kind == RpcKind::Append && *has_stubborn_leader {
            return None;
        }
        let term = rpc.term?;
        let answered = rpc.answered.filter(|at| analysis.is_before_shutdown(*at))?;
        // A request that was sent after the reply may have been prepared before it. That is ruled
        // out if the request has an entry that its sender can have got only from the newer leader.
        let is_later = |fact: &Fact<'_>| {
            let names_newer_entry = |sent: &RaftRpc| {
                sent.from == to && sent.is_from_leader() && sent.index_term > sent.term
            };
            fact.earliest > answered
                || (fact.latest > answered && fact.source.is_some_and(names_newer_entry))
        };
        let later = analysis.facts.iter().find(|fact| {
            (fact.server, Some(fact.incarnation)) == (to, rpc.receiver_incarnation)
                && fact.is_certain
                && (1..term).contains(&fact.term)
                && analysis.is_before_shutdown(fact.latest)
                && is_later(fact)
        })?;
        let request = rpc.kind.name();
        let summary = format!(
            "ignored term. Server {to} had an older term after {request} from a newer leader."
        );
        let rule = "a server that sees a newer term adopts it and becomes a follower (Figure 2, \
                    All Servers)";
        let cause = format!(
            "server {to} answered {request} from leader {from} (term {term}) with term {}",
            rpc.reply_term?
        );
        let diagnosis = Diagnosis::new(summary, rule)
            .with_cause(rpc.reply_event(cause))
            .with_context(Some(later.term_event()))
            .help("compare the terms at the start of every handler, before anything else")
            .help("check that the handler cannot lower currentTerm");
        Some(diagnosis)
    })
}

/// Finds a server whose `start` accepted a command in a term in which it never requested votes.
pub(super) fn find_start_without_election(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_rpcs()?;
    let mut candidates = VecSet::default();
    let mut election_terms = VecSet::default();
    for rpc in rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Vote) {
        candidates.insert((rpc.from, rpc.term?));
        election_terms.insert(rpc.term?);
    }
    analysis.servers.marks.iter().find_map(|start| {
        let CommandStage::Started(term) = start.step else {
            return None;
        };
        let server = start.server;
        // Nothing can be proved about a term that appears in no RequestVote.
        if candidates.contains_key(&(server, term)) || !election_terms.contains_key(&term) {
            return None;
        }
        let summary = format!(
            "unelected leader. `start` on server {server} accepted a command without an election."
        );
        let rule = "only the leader adds new entries to the log (section 5.3)";
        let cause = format!(
            "start({}) on server {server} returned index {}, term {term}",
            start.command, start.index
        );
        let diagnosis = Diagnosis::new(summary, rule)
            .with_cause(Event::for_command(start, cause))
            .note(format!("it sent no RequestVote in term {term}"))
            .help("in `start`, check the role, read the term and add the entry under one lock")
            .help("step down whenever currentTerm increases");
        Some(diagnosis)
    })
}
