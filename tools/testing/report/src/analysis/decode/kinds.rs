//! Finds the field that holds the sender's term in each type of request. Also infers which Raft RPC
//! a request is, if its method's name does not say.

use super::column::{FieldCandidates, only_item};
use super::message::Cell;
use super::names::{normalize_name, suggests_sender, suggests_sender_term};
use super::observations::Observations;
use super::readings::{Evidence, plausible_readings};
use super::request_type::{Request, RequestType, VOTE_ARGUMENT_COUNT};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::BTreeSet;

/// A request with an unfamiliar name is taken to be RequestVote if it was sent in this many terms
/// that had no known leader, and no other type of request could be RequestVote.
const MIN_LEADERLESS_TERMS_TO_INFER_VOTE: usize = 3;

/// How far a request's term may be ahead of the terms that `get_state()` returned. The test calls
/// it only periodically, so it misses some terms.
const MAX_UNOBSERVED_TERMS: u64 = 3;

/// For each type of request, decides which Raft RPC it is and which field holds the sender's term.
///
/// If `Raft.Push { era: 3, log: [...] }` comes from the leader of term 3, it is AppendEntries and
/// `era` is its term. With bytes instead of the list, it is InstallSnapshot in a test with
/// snapshots.
pub(super) fn classify_request_types(
    types: &mut [RequestType],
    observations: &mut Observations<'_>,
    rpcs: &[RaftRpc],
) {
    for named in types
        .iter_mut()
        .filter(|t| !matches!(t.kind, RpcKind::Unknown | RpcKind::Snapshot))
    {
        named.columns.term = find_term_field(named, observations, rpcs);
    }
    if types.iter().all(|t| t.kind != RpcKind::Vote) {
        infer_request_vote_type(types, observations, rpcs);
    }
    for unnamed in types.iter_mut().filter(|t| is_unclassified(t)) {
        if !unnamed.has_field_matching(|cell| cell == Cell::Blob)
            && unnamed.has_field_matching(|cell| matches!(cell, Cell::List(_)))
        {
            classify_if_sent_by_leaders(RpcKind::Append, unnamed, observations, rpcs);
        }
    }
    // `get_state()` misses some leaders, whose snapshots would then seem to have the wrong term.
    for appends in types.iter().filter(|t| t.kind == RpcKind::Append) {
        for request in &appends.requests {
            if let Some(term) = appends.term(request) {
                observations.add_leader(term, request.from);
            }
        }
    }
    for other in types.iter_mut() {
        if other.kind == RpcKind::Snapshot {
            other.columns.term = find_term_field(other, observations, rpcs);
        } else if is_unclassified(other)
            && observations.events.has_snapshots
            && other.has_field_matching(|cell| cell == Cell::Blob)
        {
            classify_if_sent_by_leaders(RpcKind::Snapshot, other, observations, rpcs);
        }
    }
}

/// Classifies the request type `unnamed` as `kind`, if one of its fields matches the terms in which
/// its senders were the leader.
fn classify_if_sent_by_leaders(
    kind: RpcKind,
    unnamed: &mut RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) {
    let slots = slots_matching_observed_terms(unnamed, kind, observations, rpcs);
    let term = FieldCandidates::without_offset(slots);
    if !term.0.is_empty() && !is_sent_in_other_roles(unnamed, &term, observations, rpcs) {
        unnamed.kind = kind;
        unnamed.columns.term = term;
    }
}

/// Whether candidates or followers send this type of request too, as they do if a solution has one
/// struct for all of its messages.
fn is_sent_in_other_roles(
    unnamed: &RequestType,
    term: &FieldCandidates,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> bool {
    // No server can be the leader before the first RPC of a test.
    if observations.has_all_rpcs && unnamed.requests[0].first_rpc == 0 {
        return true;
    }
    // Suppose that server 0 leads term 3, and sends this type to servers 1 and 2. If both send it
    // back with term 3, those are responses. If only server 1 does, a bug may have made it a second
    // leader, so the type may still be AppendEntries.
    let mut followers = BTreeSet::new();
    let mut responders = BTreeSet::new();
    for call in &unnamed.calls {
        let rpc = &rpcs[call.rpc];
        let term = term.read(&unnamed.schema, &unnamed.requests[call.request].message);
        let leader = term.and_then(|term| observations.leader_of(term));
        if leader == Some(rpc.from) && rpc.has_reply {
            followers.insert((term, rpc.to));
        } else if leader == Some(rpc.to) {
            responders.insert((term, rpc.from));
        }
    }
    responders.len() > 1 && 2 * responders.len() > followers.len()
}

/// Marks a request that was guessed to be AppendEntries or InstallSnapshot if, say, server 1 sent
/// it in a term that server 0 led. The guess may be wrong, so no safety checker fails such a run.
pub(super) fn mark_contradictions(
    types: &[RequestType],
    observations: &Observations<'_>,
    rpcs: &mut [RaftRpc],
) {
    for call in types
        .iter()
        .filter(|t| t.is_inferred)
        .flat_map(|t| &t.calls)
    {
        let rpc = &mut rpcs[call.rpc];
        let leader = rpc.term.and_then(|term| observations.leader_of(term));
        rpc.contradicts_kind =
            rpc.is_from_leader() && leader.is_some_and(|leader| leader != rpc.from);
    }
}

fn is_unclassified(request_type: &RequestType) -> bool {
    request_type.kind == RpcKind::Unknown && !request_type.is_forwarded
}

/// Finds the field that holds the sender's term, in a request type whose kind is already known.
fn find_term_field(
    named: &RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> FieldCandidates {
    let slots = match named.schema.find_named(|name| name == "term") {
        Some(slot) => vec![slot],
        None => slots_matching_observed_terms(named, named.kind, observations, rpcs),
    };
    FieldCandidates::without_offset(slots)
}

/// Returns the fields that may be the sender's term, given the terms that `get_state()` returned.
///
/// Suppose that server 1 led term 2, and server 0 leads term 3. In server 0's AppendEntries, a 3
/// counts for a field. A 2 counts against it, and so does a 7, which is too new. A 0 rules it out.
fn slots_matching_observed_terms(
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
    let is_refuted = |request: &Request, term: u64| {
        let sent = rpcs[request.first_rpc].sent;
        let leader = observations.leader_of(term).filter(|_| is_from_leader);
        // A stalled thread may send term 2 after `get_state()` returned term 3. But `lastLogTerm`
        // lags behind in the same way. Its 0 in the first election normally rules it out. If that
        // election is no longer recorded, lagging has to count against a field instead.
        let is_late = || observations.term_before(request.from, sent) > Some(term);
        leader.is_some_and(|leader| leader != request.from)
            || term > newest_term + MAX_UNOBSERVED_TERMS
            || (!observations.has_all_rpcs && is_late())
    };
    let requests = &request_type.requests;
    let term_in = |request: &Request, slot: usize| {
        // No request is sent in term 0.
        let term = request_type
            .number(request, slot)
            .filter(|term| *term > 0)?;
        Some(term as u64)
    };
    let weigh = |slot: usize| {
        let mut evidence = Evidence::default();
        for request in requests {
            if request_type.value(request, slot).is_some() {
                let term = term_in(request, slot)?;
                if is_refuted(request, term) {
                    evidence.refutations += 1;
                } else if is_observed(request, term) {
                    evidence.confirmations += 1;
                }
            }
        }
        Some((slot, evidence))
    };
    // Server 1 may lead term 1 and server 2 term 2, so only its name rules out the sender's slot.
    let mut candidates = request_type.unidentified_slots();
    let sender = request_type.columns.sender.only_slot();
    candidates
        .extend(sender.filter(|slot| !suggests_sender(&request_type.schema.slot(*slot).name)));
    // A leader may omit its number, but one field of a RequestVote must be the candidate's.
    if kind == RpcKind::Vote {
        let candidate_id = request_type.only_slot_with_sender_id();
        candidates.retain(|slot| Some(*slot) != candidate_id);
    }
    let mut slots = plausible_readings(candidates.into_iter().filter_map(weigh));
    request_type
        .schema
        .prefer_named(&mut slots, suggests_sender_term);
    slots
}

/// Infers which of `types` is RequestVote, and sets its kind and term field. Pre-Vote looks the
/// same, so nothing is inferred if two types qualify.
///
/// A type with a term, at most four integers and no list or bytes qualifies in any of these cases:
/// - Its name contains "vote".
/// - Server 1 sent it with term 2, say, and `get_state()` later showed that server 1 led term 2.
/// - Every other type has a list or bytes, and this one was sent in three terms without a leader.
fn infer_request_vote_type(
    types: &mut [RequestType],
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) {
    let has_only_integers = |request_type: &&RequestType| {
        !request_type.has_field_matching(|cell| matches!(cell, Cell::List(_) | Cell::Blob))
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
        let slots = slots_matching_observed_terms(unnamed, RpcKind::Vote, observations, rpcs);
        let term = FieldCandidates::without_offset(slots);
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
            is_only_candidate
                && terms.collect::<BTreeSet<u64>>().len() >= MIN_LEADERLESS_TERMS_TO_INFER_VOTE
        };
        if is_named_vote || unnamed.requests.iter().any(precedes_victory) || starts_terms() {
            candidates.push((position, term));
        }
    }
    if let Some((position, term)) = only_item(candidates) {
        types[position].kind = RpcKind::Vote;
        types[position].columns.term = term;
    }
}
