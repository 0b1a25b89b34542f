//! Finds the sender's term in each type of request, and from that the kind of an unnamed RPC.

use super::column::Column;
use super::message::Cell;
use super::names::{normalize_name, suggests_sender, suggests_sender_term};
use super::observations::Observations;
use super::request_type::{Request, RequestType, VOTE_ARGUMENT_COUNT};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::BTreeSet;

/// A slot can be the term if `get_state()` contradicts it in at most one of this many requests. The
/// polls may lag, and a stalled thread may send a request from an old one.
const REQUESTS_PER_CONTRADICTION: usize = 2;

/// How many more confirmations make one slot a better candidate for the term than another.
const MIN_CONFIRMATION_LEAD: usize = 3;

/// A request asks for votes if servers that were not the leader sent it in this many terms, and no
/// other request can have started those terms.
const MIN_FAILED_ELECTIONS: usize = 3;

/// How many terms may have begun since the polls last saw one.
const MAX_UNOBSERVED_TERMS: u64 = 3;

/// Sets the kind and the term column of each type.
pub(super) fn classify(
    types: &mut [RequestType],
    observations: &mut Observations<'_>,
    rpcs: &[RaftRpc],
) {
    for named in types
        .iter_mut()
        .filter(|t| !matches!(t.kind, RpcKind::Unknown | RpcKind::Snapshot))
    {
        named.columns.term = find_named_term(named, observations, rpcs);
    }
    if types.iter().all(|t| t.kind != RpcKind::Vote) {
        infer_vote(types, observations, rpcs);
    }
    for unnamed in types.iter_mut().filter(|t| is_unclassified(t)) {
        if !unnamed.has_cell(|cell| cell == Cell::Blob)
            && unnamed.has_cell(|cell| matches!(cell, Cell::List(_)))
        {
            classify_as(RpcKind::Append, unnamed, observations, rpcs);
        }
    }
    // The polls miss some leaders, whose snapshots would then seem to have the wrong term.
    for appends in types.iter().filter(|t| t.kind == RpcKind::Append) {
        for request in &appends.requests {
            if let Some(term) = appends.term(request) {
                observations.add_leader(term, request.from);
            }
        }
    }
    for other in types.iter_mut() {
        if other.kind == RpcKind::Snapshot {
            other.columns.term = find_named_term(other, observations, rpcs);
        } else if is_unclassified(other)
            && observations.events.has_snapshots
            && other.has_cell(|cell| cell == Cell::Blob)
        {
            classify_as(RpcKind::Snapshot, other, observations, rpcs);
        }
    }
}

/// Gives a type this kind if only leaders send it.
fn classify_as(
    kind: RpcKind,
    unnamed: &mut RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) {
    let slots = observed_term_slots(unnamed, kind, observations, rpcs);
    if !slots.is_empty() {
        unnamed.kind = kind;
        unnamed.columns.term = Column::literal(slots);
    }
}

fn is_unclassified(request_type: &RequestType) -> bool {
    request_type.kind == RpcKind::Unknown && !request_type.is_forwarded
}

/// Finds the term of a type whose kind is known.
fn find_named_term(
    named: &RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Column {
    if let Some(slot) = named.schema.find_named(|name| name == "term") {
        return Column::literal([slot]);
    }
    Column::literal(observed_term_slots(named, named.kind, observations, rpcs))
}

/// How often `get_state()` confirmed and contradicted that a slot is the sender's term.
struct TermScore {
    slot: usize,
    confirmations: usize,
    contradictions: usize,
}

impl TermScore {
    fn is_plausible(&self, request_count: usize) -> bool {
        self.confirmations > 0 && self.contradictions * REQUESTS_PER_CONTRADICTION <= request_count
    }

    /// Whether this slot fits clearly better in one respect, and no worse in the other.
    fn beats(&self, other: &TermScore) -> bool {
        self.confirmations >= other.confirmations
            && self.contradictions <= other.contradictions
            && (self.contradictions < other.contradictions
                || self.confirmations >= other.confirmations + MIN_CONFIRMATION_LEAD)
    }
}

/// Returns the slots that best agree with the terms that `get_state()` returned on the senders.
fn observed_term_slots(
    request_type: &RequestType,
    kind: RpcKind,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Vec<usize> {
    let is_from_leader = matches!(kind, RpcKind::Append | RpcKind::Snapshot);
    let newest_term = observations.newest_term().unwrap_or(0);
    let is_observed = |request: &Request, term: u64| {
        if is_from_leader {
            return observations.leader_of(term) == Some(request.from);
        }
        let mut states = observations.states_of(request.from).iter();
        states.any(|state| state.term == term)
    };
    let is_contradicted = |request: &Request, term: u64| {
        let sent = rpcs[request.first_rpc].sent;
        let leader = observations.leader_of(term).filter(|_| is_from_leader);
        leader.is_some_and(|leader| leader != request.from)
            || observations.term_before(request.from, sent) > Some(term)
            || observations
                .term_after(request.from, sent)
                .is_some_and(|after| is_from_leader && after + MAX_UNOBSERVED_TERMS < term)
            || term > newest_term + MAX_UNOBSERVED_TERMS
    };
    let requests = &request_type.requests;
    let term_in = |request: &Request, slot: usize| {
        // No request is sent in term 0.
        let term = request_type
            .number(request, slot)
            .filter(|term| *term > 0)?;
        Some(term as u64)
    };
    let score = |slot: usize| {
        let mut score = TermScore {
            slot,
            confirmations: 0,
            contradictions: 0,
        };
        for request in requests {
            if request_type.value(request, slot).is_some() {
                let term = term_in(request, slot)?;
                score.confirmations += usize::from(is_observed(request, term));
                score.contradictions += usize::from(is_contradicted(request, term));
            }
        }
        Some(score)
    };
    // Server 1 may lead term 1 and server 2 term 2, so only its name rules out the sender's slot.
    let mut candidates = request_type.free_slots();
    let sender = request_type.columns.sender.only_slot();
    candidates
        .extend(sender.filter(|slot| !suggests_sender(&request_type.schema.slot(*slot).name)));
    let scores: Vec<TermScore> = candidates.into_iter().filter_map(score).collect();
    if !scores
        .iter()
        .any(|score| score.is_plausible(requests.len()))
    {
        return Vec::new();
    }
    let unbeaten = scores
        .iter()
        .filter(|score| !scores.iter().any(|other| other.beats(score)));
    let mut slots: Vec<usize> = unbeaten.map(|score| score.slot).collect();
    let is_always_sender = |slot: usize| {
        let is_sender = |request: &Request| term_in(request, slot) == Some(request.from as u64);
        requests.iter().all(is_sender)
    };
    // A candidate's number is in every RequestVote, but a leader may omit its own.
    if kind == RpcKind::Vote && !slots.iter().all(|slot| is_always_sender(*slot)) {
        slots.retain(|slot| !is_always_sender(*slot));
    }
    request_type
        .schema
        .prefer_named(&mut slots, suggests_sender_term);
    slots
}

/// Finds the type that is RequestVote. Pre-Vote looks the same, so nothing is inferred if two types
/// qualify.
fn infer_vote(types: &mut [RequestType], observations: &Observations<'_>, rpcs: &[RaftRpc]) {
    let has_only_integers = |request_type: &&RequestType| {
        !request_type.has_cell(|cell| matches!(cell, Cell::List(_) | Cell::Blob))
    };
    let is_only_candidate = types.iter().filter(has_only_integers).count() == 1;
    let mut candidates = Vec::new();
    for (position, unnamed) in types.iter().enumerate() {
        if !is_unclassified(unnamed)
            || !has_only_integers(&unnamed)
            || unnamed.schema.integer_slots().count() > VOTE_ARGUMENT_COUNT
        {
            continue;
        }
        let slots = observed_term_slots(unnamed, RpcKind::Vote, observations, rpcs);
        let term = Column::literal(slots);
        let precedes_victory = |request: &Request| {
            let term = term.read(&unnamed.schema, &request.message);
            let leader = term.and_then(|term| observations.leaders.get(&term));
            leader.is_some_and(|leader| {
                leader.server == request.from && rpcs[request.first_rpc].sent <= leader.at
            })
        };
        let name = normalize_name(unnamed.variant.unwrap_or(&unnamed.method_name));
        let is_named_vote = name.contains("vote") && !term.0.is_empty();
        let starts_terms = || {
            let terms = unnamed.requests.iter().filter_map(|request| {
                let term = term.read(&unnamed.schema, &request.message)?;
                let mut states = observations.states_of(request.from).iter();
                let is_failed = observations.leader_of(term).is_none()
                    && states.any(|state| state.term == term);
                is_failed.then_some(term)
            });
            is_only_candidate && terms.collect::<BTreeSet<u64>>().len() >= MIN_FAILED_ELECTIONS
        };
        if is_named_vote || unnamed.requests.iter().any(precedes_victory) || starts_terms() {
            candidates.push((position, term));
        }
    }
    if let Ok([(position, term)]) = <[_; 1]>::try_from(candidates) {
        types[position].kind = RpcKind::Vote;
        types[position].columns.term = term;
    }
}
