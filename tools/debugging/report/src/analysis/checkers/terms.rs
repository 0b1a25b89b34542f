//! Checkers for Raft's rules about terms and votes.

use super::diagnosis::Diagnosis;
use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::facts::{Fact, Role};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::vec_map::{VecMap, VecSet};
use std::time::Duration;

const REJECT_STALE_TERM_RULE: &str = "A server refuses what comes from an older term.";

impl Fact<'_> {
    /// Creates an event for the message or observation that this fact came from.
    fn source_event(&self, description: String) -> Event {
        match self.source {
            Some(rpc) if rpc.to == self.server => rpc.reply_event(description),
            Some(rpc) => rpc.request_event(description),
            None => Event::new(self.latest, Anchor::Role(self.server), description),
        }
    }
}

/// Finds a server that accepted a request from an older term, or that lost its term in a restart.
pub(super) fn find_term_regression(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    // Collect the facts that have a lower term than an earlier one. Most tests have none.
    let mut highest_terms = vec![0; analysis.servers.count];
    let mut suspects = Vec::new();
    for fact in &analysis.facts {
        let highest_term = &mut highest_terms[fact.server];
        if fact.term < *highest_term {
            suspects.push(fact);
        } else {
            *highest_term = fact.term;
        }
    }
    if suspects.is_empty() {
        return None;
    }

    let mut first_facts: VecMap<(usize, u64, usize, bool), &Fact<'_>> = VecMap::default();
    for fact in analysis.facts.iter().filter(|fact| fact.is_certain) {
        let key = (fact.server, fact.term, fact.incarnation, fact.is_persisted);
        first_facts.get_or_insert_with(key, || fact);
    }
    suspects.into_iter().find_map(|fact| {
        // Only a request that the server sent or accepted proves that it was in the old term.
        let rpc = fact
            .source
            .filter(|rpc| fact.is_persisted || rpc.from == fact.server)?;
        let newer_terms = (fact.server, fact.term + 1, 0, false)..(fact.server + 1, 0, 0, false);
        let (_, newer) = first_facts.range(newer_terms).find(|(_, newer)| {
            let must_remember = newer.incarnation == fact.incarnation
                || (newer.incarnation < fact.incarnation && newer.is_persisted);
            newer.latest < fact.earliest && must_remember
        })?;
        Some(diagnose_term_regression(analysis, newer, fact, rpc))
    })
}

/// Explains that a server was in the term of `newer`, and later used the term of `older` in `rpc`.
fn diagnose_term_regression(
    analysis: &Analysis<'_>,
    newer: &Fact<'_>,
    older: &Fact<'_>,
    rpc: &RaftRpc,
) -> Diagnosis {
    let &Fact { server, term, .. } = older;
    let newer_term = newer.term;
    let since = format_time(newer.latest);
    let evidence = newer.source_event(format!("server {server} is in term {newer_term}"));
    if newer.incarnation < older.incarnation {
        let restart = format_time(analysis.incarnations.start_time(server, older.incarnation));
        let cause = format!("server {server} goes back from term {newer_term} to {term}");
        let details = format!(
            ": it had told others of term {newer_term} at {since}, and restarted at {restart}"
        );
        let rule = "A server saves its term before it tells anybody.";
        return Diagnosis::new(older.source_event(cause), &details, rule, [evidence]);
    }
    let request = if rpc.kind == RpcKind::Vote {
        "a request for its vote"
    } else {
        "an append"
    };
    let cause = format!(
        "server {server} accepts {request} of server {} in term {term}",
        rpc.from
    );
    let details = format!(", although it has been in term {newer_term} since {since} or longer");
    Diagnosis::new(
        older.source_event(cause),
        &details,
        REJECT_STALE_TERM_RULE,
        [evidence],
    )
}

/// Finds a follower that replied with success to entries from a term older than its own.
pub(super) fn find_accepted_stale_append(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut suspects = analysis.rpcs.iter().filter(|rpc| {
        rpc.entry_count > Some(0) && rpc.is_granted == Some(true) && rpc.reply_term > rpc.term
    });
    suspects.find_map(|rpc| {
        let newer = analysis.receiver_newer_term(rpc)?;
        let &RaftRpc { from, to, .. } = rpc;
        let cause = format!(
            "server {to} accepts entries of server {from} in term {}",
            rpc.term?
        );
        let details = format!(
            ", although it has been in term {} since {} or longer",
            newer.term,
            format_time(newer.latest)
        );
        let evidence = newer.source_event(format!("server {to} is in term {}", newer.term));
        Some(Diagnosis::new(
            rpc.reply_event(cause),
            &details,
            REJECT_STALE_TERM_RULE,
            [evidence],
        ))
    })
}

/// For each server and term in which it was the leader, returns the first fact that proves it.
fn first_leader_facts<'f, 'a>(analysis: &'f Analysis<'a>) -> impl Iterator<Item = &'f Fact<'a>> {
    let mut seen = VecSet::default();
    analysis
        .facts
        .iter()
        .filter(|fact| fact.role == Role::Leader && fact.is_certain)
        .filter(move |fact| seen.insert((fact.server, fact.term)))
}

/// Iterates over the RequestVote RPCs that a leader sent for its term.
fn vote_requests<'f>(
    analysis: &'f Analysis<'_>,
    leader: &'f Fact<'_>,
) -> impl Iterator<Item = &'f RaftRpc> {
    analysis.rpcs.iter().filter(|rpc| {
        rpc.kind == RpcKind::Vote
            && rpc.from == leader.server
            && rpc.sender_incarnation == Some(leader.incarnation)
            && rpc.term == Some(leader.term)
    })
}

/// Returns the other servers whose votes a leader may have received before it acted as the leader.
fn possible_voters(analysis: &Analysis<'_>, leader: &Fact<'_>) -> Vec<usize> {
    let mut voters = VecSet::default();
    for rpc in vote_requests(analysis, leader) {
        if rpc.to != rpc.from && rpc.may_have_succeeded_by(leader.latest) {
            voters.insert(rpc.to);
        }
    }
    voters.iter().map(|(voter, ())| *voter).collect()
}

/// A vote that a server provably cast.
struct CastVote<'a> {
    at: Option<Duration>,
    voter: usize,
    /// The candidate's RequestVote RPC.
    request: &'a RaftRpc,
}

impl CastVote<'_> {
    fn is_for_self(&self) -> bool {
        self.voter == self.request.from
    }

    /// Returns "itself" or "server N".
    fn candidate_name(&self) -> String {
        if self.is_for_self() {
            "itself".to_string()
        } else {
            format!("server {}", self.request.from)
        }
    }

    fn to_event(&self) -> Event {
        let description = format!(
            "server {} votes for {} in term {}",
            self.voter,
            self.candidate_name(),
            self.request.term.unwrap_or(0)
        );
        if self.is_for_self() {
            self.request.request_event(description)
        } else {
            self.request.reply_event(description)
        }
    }
}

/// Returns all votes that were provably cast, in chronological order.
fn collect_cast_votes<'a>(analysis: &'a Analysis<'_>) -> Vec<CastVote<'a>> {
    let mut votes = Vec::new();
    for request in &analysis.rpcs {
        if request.kind == RpcKind::Vote && request.to != request.from && request.is_accepted() {
            votes.push(CastVote {
                at: request.answered,
                voter: request.to,
                request,
            });
        }
    }
    // Requesting votes does not prove that a candidate voted for itself. But a leader that needed
    // its own vote for a majority must have cast and persisted it.
    if analysis.is_complete {
        for leader in first_leader_facts(analysis) {
            if !analysis.is_majority(possible_voters(analysis, leader).len())
                && let Some(request) = vote_requests(analysis, leader).next()
            {
                votes.push(CastVote {
                    at: Some(request.sent),
                    voter: request.from,
                    request,
                });
            }
        }
    }
    votes.sort_by_key(|vote| vote.at);
    votes
}

/// Finds a server that voted for two different candidates in the same term.
pub(super) fn find_double_vote(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let votes = collect_cast_votes(analysis);
    let mut first_votes = VecMap::default();
    for vote in &votes {
        let Some(term) = vote.request.term else {
            continue;
        };
        let first_vote = *first_votes.get_or_insert_with((vote.voter, term), || vote);
        if first_vote.request.from == vote.request.from {
            continue;
        }
        let cause = vote.to_event();
        let evidence = first_vote.to_event();
        let mut details = format!(
            ", although it voted for {} at {}",
            first_vote.candidate_name(),
            format_time(evidence.at)
        );
        if let Some(restart) = analysis.last_restart(vote.voter, evidence.at, cause.at) {
            details += &format!("; it restarted at {}", format_time(restart));
        }
        let rule = "A server has one vote in a term, also after a restart: a candidate gives it to \
                    itself.";
        return Some(Diagnosis::new(cause, &details, rule, [evidence]));
    }
    None
}

/// Finds a server that acted as the leader without votes from a majority.
pub(super) fn find_leader_without_majority(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_rpcs()?;
    let all_vote_requests = || rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Vote);
    // If no vote seems to have been granted, the field for it was probably not recognized.
    if !all_vote_requests().any(|rpc| rpc.is_granted == Some(true)) {
        return None;
    }
    for leader in first_leader_facts(analysis) {
        let &Fact { server, term, .. } = leader;
        // Nothing can be proved about a term that appears only in `get_state()`.
        if leader.source.is_none() && !all_vote_requests().any(|rpc| rpc.term == Some(term)) {
            continue;
        }
        let voters = possible_voters(analysis, leader);
        if analysis.is_majority(voters.len() + 1) {
            continue;
        }
        let names = voters
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(" and ");
        let mut rule = "Only the votes of this term count, and one of each server.";
        let votes = match voters.len() {
            0 if vote_requests(analysis, leader).next().is_none() => {
                rule = "A server leads only in the term in which it was elected: when its term \
                        changes, it becomes a follower, and what it still sends as a leader has \
                        the old term.";
                "it has asked no other server for its vote".to_string()
            }
            0 => "no other server has voted for it".to_string(),
            1 => format!("of the others, only server {names} has voted for it"),
            _ => format!("of the others, only servers {names} have voted for it"),
        };
        let cause = format!("server {server} leads in term {term} without a majority");
        let details = format!(": {votes} in this term");
        return Some(Diagnosis::new(
            leader.source_event(cause),
            &details,
            rule,
            [],
        ));
    }
    None
}
