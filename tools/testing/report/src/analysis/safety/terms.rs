//! Checkers for Raft's rules about terms and votes.

use super::relevance::{LeadersByTerm, Relevance};
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::facts::{Fact, Role};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

pub(crate) const REJECT_STALE_TERM_RULE: &str =
    "a server rejects every RPC from an older term (section 5.1)";

pub(crate) const STALE_SNAPSHOT_TERM_HELP: &str =
    "in InstallSnapshot, return at once if the request's term is older than currentTerm";

/// Finds a server that accepted a request from an older term, or that lost its term in a restart.
///
/// Suppose that server 1 was seen in term 5. It must not accept a request of term 4 that arrives
/// later. After a restart, that holds only if it had accepted a request of term 5, and so had to
/// persist that term. Only after such a restart is it also wrong to send a request of term 4,
/// because otherwise a stalled thread may send it late.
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
    suspects.retain(|fact| analysis.highest_term_by(fact.server, fact.earliest) > Some(fact.term));
    if suspects.is_empty() {
        return None;
    }

    let mut first_facts: BTreeMap<(usize, u64, usize, bool), &Fact<'_>> = BTreeMap::new();
    for fact in analysis.facts.iter().filter(|fact| fact.is_certain) {
        let key = (fact.server, fact.term, fact.incarnation, fact.is_persisted);
        first_facts.entry(key).or_insert_with(|| fact);
    }
    let regressions = suspects.into_iter().filter_map(|fact| {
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
        Some((*newer, fact, rpc))
    });
    let leaders = LazyCell::new(|| LeadersByTerm::new(analysis));
    let rate = |newer: &Fact<'_>, older: &Fact<'_>| {
        leaders.lost_term_relevance(analysis, older.server, older.term, newer.term)
    };
    let (newer, older, rpc) = regressions.min_by_key(|(newer, older, _)| rate(newer, older))?;
    Some(diagnose_term_regression(analysis, newer, older, rpc).with_relevance(rate(newer, older)))
}

/// Explains that a server used the term of `newer`, and later that of `older` in `rpc`.
fn diagnose_term_regression(
    analysis: &Analysis<'_>,
    newer: &Fact<'_>,
    older: &Fact<'_>,
    rpc: &RaftRpc,
) -> Diagnosis {
    let &Fact { server, term, .. } = older;
    let newer_term = newer.term;
    let evidence = newer.cite();
    let request = rpc.kind.name();
    let cause = older.cite();
    if newer.incarnation < older.incarnation {
        let summary = format!(
            "term lost. Server {server} used term {newer_term} before a restart, and term {term} \
             after it."
        );
        let rule = "a server persists currentTerm before it responds to an RPC (Figure 2, State)";
        return Diagnosis::new(summary, rule)
            .with_offender(server)
            .with_context(analysis.last_restart(server, newer.earliest, older.latest))
            .with_cause(cause)
            .with_evidence(evidence)
            .help_to_persist(
                true,
                "persist whenever currentTerm changes, and restore it at startup",
            );
    }
    let summary = format!("stale term. Server {server} accepted {request} from an older term.");
    let stale_snapshot = analysis.rpcs.iter().rfind(|other| {
        other.is_snapshot_for(server)
            && other.term <= Some(term)
            && other.arrived > Some(newer.latest)
            && other
                .answered
                .is_some_and(|answered| answered <= older.latest)
    });
    Diagnosis::new(summary, REJECT_STALE_TERM_RULE)
        .with_offender(server)
        .with_cause(cause)
        .with_evidence(evidence)
        .with_context(stale_snapshot.map(RaftRpc::cite_reply))
        .help("compare the request's term with currentTerm under the same lock as the change")
        .help_if(stale_snapshot.is_some(), STALE_SNAPSHOT_TERM_HELP)
        .help("check that no request or reply can lower currentTerm")
}

/// For each server and term in which it was the leader, returns the first fact that proves it.
fn first_leader_facts<'f, 'a>(analysis: &'f Analysis<'a>) -> impl Iterator<Item = &'f Fact<'a>> {
    let mut seen = BTreeSet::new();
    analysis
        .facts
        .iter()
        .filter(|fact| fact.role == Role::Leader && fact.is_certain)
        .filter(move |fact| seen.insert((fact.term, fact.server)))
}

/// Iterates over the RequestVote RPCs that a leader sent for its term.
fn vote_requests<'f>(
    analysis: &'f Analysis<'_>,
    leader: &'f Fact<'_>,
) -> impl Iterator<Item = &'f RaftRpc> {
    let requests = analysis.vote_requests_in(leader.term).iter().copied();
    requests.filter(|rpc| {
        rpc.from == leader.server && rpc.sender_incarnation == Some(leader.incarnation)
    })
}

/// Returns the other servers whose votes a leader may have received before it acted as the leader.
fn possible_voters(analysis: &Analysis<'_>, leader: &Fact<'_>) -> Vec<usize> {
    asked_servers(analysis, leader, |rpc| {
        rpc.may_have_succeeded_by(leader.latest)
    })
}

/// Returns the other servers to which a leader sent a RequestVote that satisfies `is_match`.
fn asked_servers(
    analysis: &Analysis<'_>,
    leader: &Fact<'_>,
    is_match: impl Fn(&RaftRpc) -> bool,
) -> Vec<usize> {
    let requests =
        vote_requests(analysis, leader).filter(|rpc| rpc.to != rpc.from && is_match(rpc));
    let mut servers: Vec<usize> = requests.map(|rpc| rpc.to).collect();
    servers.sort_unstable();
    servers.dedup();
    servers
}

/// A vote that a server provably cast.
struct CastVote<'a> {
    at: Option<Duration>,
    voter: usize,
    /// The candidate's RequestVote RPC.
    request: &'a RaftRpc,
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
    // Requesting votes does not prove that a candidate voted for itself. But if server 0 of three
    // became the leader with one other vote, it must have cast and persisted its own.
    if analysis.covers(Source::RaftRpcs, TEST_START) {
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
    let leaders = LazyCell::new(|| LeadersByTerm::new(analysis));
    // Each server's first vote for each candidate, by term and voter.
    let mut earlier_votes: BTreeMap<(u64, usize), Vec<&CastVote<'_>>> = BTreeMap::new();
    let mut double_votes = Vec::new();
    for second in &votes {
        let Some(term) = second.request.term else {
            continue;
        };
        let earlier = earlier_votes.entry((term, second.voter)).or_default();
        let candidate = second.request.from;
        if earlier.iter().any(|vote| vote.request.from == candidate) {
            continue;
        }
        for &first in earlier.iter() {
            let candidates = [first.request.from, candidate];
            let relevance = leaders.double_vote_relevance(analysis, term, candidates);
            double_votes.push((relevance, first, second));
        }
        earlier.push(second);
    }
    let (relevance, first, second) = double_votes
        .into_iter()
        .min_by_key(|(relevance, ..)| *relevance)?;
    let mut diagnosis = diagnose_double_vote(analysis, first, second)?;
    if relevance == Relevance::Harmless {
        let note = "at most one of them became leader, so these votes did no harm this time";
        diagnosis = diagnosis.note(note.to_string());
    }
    Some(diagnosis.with_relevance(relevance))
}

/// Explains that one server cast both of these votes in one term.
fn diagnose_double_vote(
    analysis: &Analysis<'_>,
    first: &CastVote<'_>,
    second: &CastVote<'_>,
) -> Option<Diagnosis> {
    let cause = second.request.cite_message_of(second.voter);
    let evidence = first.request.cite_message_of(first.voter);
    let voter = second.voter;
    let term = second.request.term?;
    let restart = analysis.last_restart(voter, evidence.time(), cause.time());
    let has_restarted = restart.is_some();
    let summary = format!("double vote. Server {voter} voted for two candidates in term {term}.");
    let rule = "a server votes for at most one candidate in a term (section 5.2)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(voter)
        .with_cause(cause)
        .with_evidence(evidence)
        .with_context(restart)
        .help_to_persist(
            has_restarted,
            "persist currentTerm and votedFor before you reply or request votes, and restore them \
             at startup",
        )
        .help_if(
            first.request.from == voter,
            "a candidate must put its own number in votedFor, and send that number as candidateId",
        )
        .help("check and set votedFor under one lock, and clear it only when the term increases")
        .help_if(
            first.request.from != voter,
            "check that each request's candidateId is its sender, and that votedFor is set to it",
        );
    Some(diagnosis)
}

/// Finds a server that acted as the leader without votes from a majority. For example, server 0 of
/// five sent AppendEntries in term 3, when only one reply that may be a vote had reached it.
pub(super) fn find_leader_without_majority(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_raft_rpcs()?;
    let mut all_vote_requests = rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Vote);
    // If no vote seems to have been granted, the field for it was probably not recognized.
    if !all_vote_requests.any(|rpc| rpc.is_granted == Some(true)) {
        return None;
    }
    let is_unelected = |leader: &&Fact<'_>| {
        // Nothing can be proved about a term that appears only in `get_state()`.
        let is_known_term =
            leader.source.is_some() || !analysis.vote_requests_in(leader.term).is_empty();
        is_known_term && !analysis.is_majority(possible_voters(analysis, leader).len() + 1)
    };
    let leaders = LazyCell::new(|| LeadersByTerm::new(analysis));
    let leader = first_leader_facts(analysis)
        .filter(is_unelected)
        .min_by_key(|leader| leaders.election_relevance(leader.term))?;
    let diagnosis = diagnose_request_with_wrong_term(analysis, leader)
        .unwrap_or_else(|| diagnose_unelected_leader(analysis, leader));
    Some(diagnosis.with_relevance(leaders.election_relevance(leader.term)))
}

/// Explains that too few servers had voted for `leader` when it acted as the leader.
fn diagnose_unelected_leader(analysis: &Analysis<'_>, leader: &Fact<'_>) -> Diagnosis {
    let &Fact { server, term, .. } = leader;
    let voters = possible_voters(analysis, leader);
    let names = voters
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" and ");
    let was_answered = |rpc: &RaftRpc| rpc.has_reply && rpc.ended <= Some(leader.latest);
    let has_campaigned = vote_requests(analysis, leader).next().is_some();
    let votes = match voters.len() {
        0 if !has_campaigned && leader.incarnation > 0 => {
            format!("since its restart, it sent no RequestVote in term {term}")
        }
        0 if !has_campaigned => format!("it sent no RequestVote in term {term}"),
        0 => format!("it had received no vote from another server in term {term}"),
        1 => format!("it had received no vote but that of server {names} in term {term}"),
        _ => format!("it had received no votes but those of servers {names} in term {term}"),
    };
    let behavior = match leader.source {
        Some(_) => "acted as leader",
        None => "claimed to lead",
    };
    let summary =
        format!("unelected leader. Server {server} {behavior} in term {term} without a majority.");
    let rule = "a candidate becomes leader only with votes from a majority in its term \
                    (section 5.2)";
    Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(leader.cite())
        .note(votes)
        .help_if(
            leader.source.is_none() && !has_campaigned,
            "check that `get_state` and `start` return true only on the leader",
        )
        .help_if(
            analysis.is_majority(asked_servers(analysis, leader, was_answered).len() + 1),
            "check that a reply counts as a vote only if it grants the vote",
        )
        .help_if(
            has_campaigned,
            "count each voter once, only for the current election, and require more than half of \
             all servers",
        )
        .help_if(!has_campaigned, "step down whenever currentTerm increases")
        .help(
            "check the role and read the term under the same lock when you become leader or \
                   build a request",
        )
}

/// Returns a diagnosis if a server only seems to have led a term because a request had a wrong
/// term.
///
/// Suppose that server 0 sent AppendEntries with term 5, and then InstallSnapshot with term 2. The
/// 2 is a mistake if server 0 never campaigned in term 2, or if it is also the `lastIncludedTerm`.
fn diagnose_request_with_wrong_term(
    analysis: &Analysis<'_>,
    claim: &Fact<'_>,
) -> Option<Diagnosis> {
    let &Fact { server, term, .. } = claim;
    let request = claim.source?;
    let has_snapshot_term = request.kind == RpcKind::Snapshot && request.index_term == Some(term);
    if !has_snapshot_term && vote_requests(analysis, claim).next().is_some() {
        return None;
    }
    let earlier = analysis.complete_raft_rpcs()?.iter().rfind(|rpc| {
        matches!(rpc.kind, RpcKind::Vote | RpcKind::Append)
            && (rpc.from, rpc.sender_incarnation) == (server, request.sender_incarnation)
            && rpc.sent < request.sent
    })?;
    let later_term = earlier.term.filter(|later| *later > term)?;
    let name = request.kind.name();
    let summary = format!(
        "wrong term. Server {server} had reached term {later_term}, but sent {name} with term \
         {term}."
    );
    let rule = "the term of a request is the sender's currentTerm (Figures 2 and 13)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(claim.cite())
        .with_evidence(earlier.cite_request())
        .help("where you build the request, set its term to currentTerm");
    Some(diagnosis)
}
