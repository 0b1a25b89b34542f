//! Identifies the fields of a solution's RequestVote, and whether its `lastLogIndex` counts from 0
//! or from 1.
//!
//! A new leader appends its first entry right after the log with which it was elected. Suppose that
//! server 1 wins term 3, and sends entry 8 of term 3 with `prevLogIndex` 7 and `prevLogTerm` 2. If
//! its RequestVote was `{ term: 3, who: 1, a: 6, b: 2 }`, then `b` is `lastLogTerm`, and `a` is
//! `lastLogIndex`, counted from 0.

use super::column::{CandidateField, FieldCandidates, POSSIBLE_INDEX_OFFSETS, only_item};
use super::message::{Cell, IntegerValue, Message, Schema};
use super::names::is_index_name;
use super::observations::Observations;
use super::readings::{Evidence, plausible_readings};
use super::request_type::{ArgumentLayout, Request, RequestType, VOTE_ARGUMENT_COUNT};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{DescriberExt, RecordedRpcs};
use std::collections::{BTreeMap, BTreeSet};

/// The RequestVote of a candidate that won, with the true index and term of that candidate's last
/// entry.
struct WonElection<'a> {
    request: &'a Request,
    last_index: u64,
    last_term: u64,
}

/// Identifies the fields that hold `lastLogIndex` and `lastLogTerm`, and stores the result in
/// `votes`. The AppendEntries RPCs must already be decoded.
pub(super) fn identify_fields(
    votes: &mut RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) {
    let named_term = votes.find_named_index_term();
    votes.columns.index_term = FieldCandidates::without_offset(named_term);
    let mut unidentified_slots = votes.unidentified_slots();
    let named_index = votes
        .schema
        .find_named(|name| is_index_name(RpcKind::Vote, name))
        // If the last entry's term is known, an integer that is left over can only be its index.
        .or(named_term.and(only_item(&unidentified_slots).copied()));
    unidentified_slots.retain(|slot| Some(*slot) != named_index);
    let elections = find_won_elections(votes, rpcs);
    // Without a won election to compare with, an unnamed integer could mean anything. It is kept
    // only if the request has four integers, as in Figure 2, or if all unnamed ones have been
    // `None`.
    let has_empty_log = unidentified_slots
        .iter()
        .all(|slot| votes.lowest_value(*slot) == Some(IntegerValue::Nothing));
    let is_figure_2 = votes.schema.integer_slots().count() == VOTE_ARGUMENT_COUNT;
    if elections.is_empty() && !is_figure_2 && !has_empty_log {
        unidentified_slots.clear();
    }

    let candidate_id = votes.only_slot_with_sender_id();
    let mut term_slots = unidentified_slots.clone();
    term_slots.retain(|slot| {
        let has_last_term = |election: &WonElection<'_>| {
            votes.number(election.request, *slot) == Some(election.last_term as i64)
        };
        elections.iter().all(has_last_term) && Some(*slot) != candidate_id
    });
    // In a short run, the candidate's number may equal its last term by coincidence.
    if term_slots
        .iter()
        .all(|slot| votes.always_has_sender_id(*slot))
    {
        term_slots.clear();
    }
    let index_term =
        FieldCandidates::without_offset(named_term.map_or(term_slots, |slot| vec![slot]));

    let mut sources = Vec::new();
    if let Some(slot) = named_index {
        let offset = offset_from_elections(votes, slot, &elections)
            .or_else(|| offset_from_value_range(votes, slot, &index_term, observations, rpcs));
        sources.push(CandidateField { slot, offset });
    } else {
        for slot in unidentified_slots {
            let is_term = !elections.is_empty() && index_term.only_slot() == Some(slot);
            let offset = offset_from_elections(votes, slot, &elections);
            if !is_term && !index_term.0.is_empty() && (offset.is_some() || elections.is_empty()) {
                sources.push(CandidateField { slot, offset });
            }
        }
    }
    votes.columns.index = FieldCandidates(sources);
    votes.columns.index_term = index_term;
}

/// Returns the elections for which the winner's later AppendEntries show where its log ended when
/// it was elected.
fn find_won_elections<'a>(votes: &'a RequestType, rpcs: &[RaftRpc]) -> Vec<WonElection<'a>> {
    let mut log_ends = BTreeMap::new();
    for rpc in rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Append) {
        // Only a request that spans two terms can show the boundary.
        if rpc.index_term == rpc.term || rpc.entries.is_empty() {
            continue;
        }
        let mut previous = None;
        for (index, term) in rpc.known_entries() {
            if Some(term) == rpc.term {
                if let Some(end) = previous {
                    log_ends
                        .entry((rpc.from, rpc.term))
                        .or_insert_with(|| (end, rpc.sent));
                }
                break;
            }
            previous = Some((index, term));
        }
    }
    // A stalled thread may read the log after the victory, but not for the first request.
    let mut seen = BTreeSet::new();
    let to_election = |request: &'a Request| {
        let election = (request.from, votes.term(request));
        let &((last_index, last_term), led_at) = log_ends.get(&election)?;
        let is_early = seen.insert(election) && rpcs[request.first_rpc].sent < led_at;
        is_early.then_some(WonElection {
            request,
            last_index,
            last_term,
        })
    };
    votes.requests.iter().filter_map(to_election).collect()
}

/// Returns the offset that turns the field `slot` into the true `lastLogIndex` in the `elections`.
fn offset_from_elections(
    votes: &RequestType,
    slot: usize,
    elections: &[WonElection<'_>],
) -> Option<i64> {
    let readings = POSSIBLE_INDEX_OFFSETS.map(|offset| {
        let fits = |election: &WonElection<'_>| {
            votes.number(election.request, slot) == Some(election.last_index as i64 - offset)
        };
        (offset, Evidence::count(elections.iter().map(fits)))
    });
    only_item(plausible_readings(readings))
}

/// Infers the offset of `lastLogIndex` from the range of its values. This is the fallback if no
/// election reveals the offset.
///
/// A solution that writes -1 for an empty log counts from 0. One that writes 0 or `None` needs more
/// evidence. Suppose that server 0 led term 2, and sent server 1 entries up to index 5. If server 1
/// campaigns with `lastLogTerm` 2 and the value 5, it counts from 1, because it has no entry 6.
fn offset_from_value_range(
    votes: &RequestType,
    slot: usize,
    index_term: &FieldCandidates,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Option<i64> {
    match votes.lowest_value(slot)? {
        IntegerValue::Number(..0) => return Some(1),
        IntegerValue::Nothing | IntegerValue::Number(0) if observations.has_all_rpcs => {}
        _ => return None,
    }
    // The highest index that each server was sent in each term of an entry.
    let mut highest_sent: BTreeMap<(usize, u64), u64> = BTreeMap::new();
    // The highest index of an entry with an unknown term that any server was sent.
    let mut highest_unknown = 0;
    let mut examined = 0;
    for request in &votes.requests {
        for rpc in &rpcs[examined..request.first_rpc] {
            if !rpc.may_carry_entries() || rpc.kind == RpcKind::Snapshot {
                continue;
            }
            let mut last_known = None;
            for (index, term) in rpc.known_entries() {
                let highest = highest_sent.entry((rpc.to, term)).or_default();
                *highest = index.max(*highest);
                last_known = Some(index);
            }
            if last_known < rpc.last_index() || rpc.index.is_none() {
                highest_unknown = highest_unknown.max(rpc.last_index()?);
            }
        }
        examined = request.first_rpc;
        let Some(last_term) = index_term.read(&votes.schema, &request.message) else {
            continue;
        };
        let creator = observations.leader_of(last_term);
        // A snapshot, whose index is not known yet, may have carried any entry that was sent.
        let receivers = if observations.events.has_snapshots {
            0..observations.events.count
        } else {
            request.from..request.from + 1
        };
        let sent = receivers.filter_map(|server| highest_sent.get(&(server, last_term)));
        let highest = sent.fold(highest_unknown, |highest, index| highest.max(*index));
        if creator.is_some_and(|creator| creator != request.from)
            && highest > 0
            && votes.number(request, slot) == Some(highest as i64)
        {
            return Some(0);
        }
    }
    None
}

/// Decodes and modifies RequestVote messages in the format that was inferred from a recording. The
/// hunt's persistence audit uses it on servers that it restarts after the run.
#[derive(Clone)]
pub(crate) struct VoteReader {
    /// The names of the service and the method.
    pub(crate) method: String,
    variant: Option<&'static str>,
    pre_vote_methods: Vec<String>,
    schema: Schema,
    columns: ArgumentLayout,
}

#[allow(
    dead_code,
    reason = "only the `optimized-checkers` crate reads further requests"
)]
impl VoteReader {
    /// Returns `None` if none of `types` is RequestVote.
    pub(super) fn new(types: &[RequestType]) -> Option<VoteReader> {
        let votes = types.iter().find(|t| t.kind == RpcKind::Vote)?;
        let pre_votes = types.iter().filter(|t| t.kind == RpcKind::PreVote);
        Some(VoteReader {
            method: votes.method_name.clone(),
            variant: votes.variant,
            pre_vote_methods: pre_votes.map(|t| t.method_name.clone()).collect(),
            schema: votes.schema.clone(),
            columns: votes.columns.clone(),
        })
    }

    /// Decodes a RequestVote or a Pre-Vote request. For a Pre-Vote, only the fields that it shares
    /// with RequestVote are read. Returns `None` for any other request.
    pub(crate) fn read(
        &self,
        recorded: &RecordedRpcs,
        method: &str,
        args: &[u8],
    ) -> Option<RaftRpc> {
        let kind = if method == self.method {
            RpcKind::Vote
        } else if self.pre_vote_methods.iter().any(|known| known == method) {
            RpcKind::PreVote
        } else {
            return None;
        };
        let mut schema = self.schema.clone();
        let message = flatten_request(&mut schema, recorded, method, args)?;
        if let Some((_, variant)) = message.first_variant()
            && schema.slot(variant).path.rsplit('.').next() != self.variant
        {
            return None;
        }
        let mut rpc = RaftRpc::default();
        self.columns.read(kind, &schema, &message, &mut rpc);
        (rpc.kind != RpcKind::Unknown).then_some(rpc)
    }

    /// Returns the encoded RequestVote `args` with `rival` as its candidate.
    ///
    /// The field's position in the bytes is unknown. In `{ term: 1, candidate_id: 1 }`, two bytes
    /// are 1, so this changes each in turn, until the result decodes to a change of only the
    /// candidate.
    pub(crate) fn replace_candidate(
        &self,
        recorded: &RecordedRpcs,
        args: &[u8],
        rival: usize,
    ) -> Option<Vec<u8>> {
        let slot = self.columns.sender.only_slot()?;
        let mut schema = self.schema.clone();
        let mut expected = flatten_request(&mut schema, recorded, &self.method, args)?;
        let Cell::Number(candidate) = expected.cell(slot) else {
            return None;
        };
        expected.set(slot, Cell::Number(rival as i64));
        // A server's number takes one byte, which is twice the number if its type is signed.
        for factor in [1, 2] {
            for position in (0..args.len()).filter(|at| i64::from(args[*at]) == factor * candidate)
            {
                let mut forged = args.to_vec();
                forged[position] = u8::try_from(factor * rival as i64).ok()?;
                let message = flatten_request(&mut schema, recorded, &self.method, &forged)?;
                if message.cells().eq(expected.cells()) {
                    return Some(forged);
                }
            }
        }
        None
    }
}

fn flatten_request(
    schema: &mut Schema,
    recorded: &RecordedRpcs,
    method: &str,
    args: &[u8],
) -> Option<Message> {
    let method = recorded
        .methods
        .iter()
        .position(|known| known.name == method)?;
    let describers = recorded.describers(u8::try_from(method).ok()?)?;
    Some(schema.flatten(&describers.args.outline(args)))
}
