//! Identifies the fields of a solution's AppendEntries, and whether its log indexes count from 0 or
//! from 1.
//!
//! Every log starts empty, so the lowest index in a run shows how the solution writes "no entry".
//! For a plain integer, that also shows where the indexes start. An `Option` needs more evidence,
//! which comes from consecutive requests and from the indexes that `start` returned.

use super::column::{CandidateField, FieldCandidates, POSSIBLE_INDEX_OFFSETS, unanimous_value};
use super::message::{IntegerValue, Schema};
use super::names::{is_commit_index_name, is_index_name};
use super::observations::{Observations, command_hash};
use super::request_type::{Request, RequestType};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// How a solution numbers its log. Adding `index` to its `prevLogIndex`, or `commit` to its
/// `leaderCommit`, gives an index that counts from 1. An offset is `None` if it is unknown.
#[derive(Clone, Copy)]
pub(super) struct Numbering {
    pub(super) index: Option<i64>,
    pub(super) commit: Option<i64>,
}

impl Numbering {
    pub(super) fn new(types: &[RequestType]) -> Numbering {
        let appends = || types.iter().filter(|t| t.kind == RpcKind::Append);
        Numbering {
            index: appends().find_map(|t| t.columns.index.offset()),
            commit: appends().find_map(|t| t.columns.commit.offset()),
        }
    }

    /// Finds the field that is named like a commit index in a request other than AppendEntries. It
    /// is assumed to be numbered like `leaderCommit`.
    pub(super) fn find_named_commit_index(self, schema: &Schema) -> FieldCandidates {
        FieldCandidates::new(schema.find_named(is_commit_index_name), self.commit)
    }
}

/// Identifies the fields that hold `prevLogIndex`, `prevLogTerm`, `leaderCommit` and the entries'
/// terms, and stores the result in `appends`.
pub(super) fn identify_fields(
    appends: &mut RequestType,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) {
    infer_entry_terms(appends);
    let named_index = appends
        .schema
        .find_named(|name| is_index_name(RpcKind::Append, name));
    let named_commit = appends.schema.find_named(is_commit_index_name);
    appends.columns.index_term = FieldCandidates::without_offset(appends.find_named_index_term());
    appends.columns.commit = FieldCandidates::new(named_commit, None);

    let slots = named_index.map_or_else(
        || infer_prev_log_index_slots(appends, observations),
        |slot| vec![slot],
    );
    let sources = slots.into_iter().map(|slot| CandidateField {
        slot,
        offset: measure_index_offset(appends, slot, observations, rpcs),
    });
    appends.columns.index = FieldCandidates(sources.collect());
    if appends.columns.index_term.0.is_empty() {
        appends.columns.index_term =
            FieldCandidates::without_offset(infer_prev_log_term_slots(appends));
    }

    let sources = match named_commit {
        Some(slot) => vec![infer_commit_offset(appends, slot, observations)],
        None => infer_leader_commit_slots(appends, observations),
    };
    appends.columns.commit = FieldCandidates(sources);
}

/// Infers each entry's term if no field is named like one. The term is the integer that is always
/// between 1 and the leader's term, and that equals the leader's term in some entry. If the leader
/// of term 3 sends the entries `(2, 7)` and `(3, 8)`, it is the first integer.
fn infer_entry_terms(appends: &mut RequestType) {
    let mut entries = Vec::new();
    for request in &appends.requests {
        if let Some(term) = appends.term(request) {
            entries.extend(
                request
                    .entry_integers
                    .iter()
                    .map(|integers| (term, integers)),
            );
        }
    }
    let count = entries.iter().map(|(_, integers)| integers.len()).min();
    let mut positions: Vec<usize> = (0..count.unwrap_or(0)).collect();
    positions.retain(|at| {
        entries
            .iter()
            .all(|(term, integers)| (1..=*term).contains(&integers[*at]))
            && entries
                .iter()
                .any(|(term, integers)| integers[*at] == *term)
    });
    for request in appends
        .requests
        .iter_mut()
        .filter(|request| !request.entry_integers.is_empty())
    {
        let entries = Arc::make_mut(&mut request.entries);
        for (entry, integers) in entries.iter_mut().zip(&request.entry_integers) {
            let values = positions.iter().map(|at| integers.get(*at).copied());
            entry.term = entry.term.or(unanimous_value(values));
        }
    }
}

/// Returns the fields that could be `prevLogIndex`.
///
/// Suppose that a leader sends command x with `{ a: 0, b: 0 }`, and then y with `{ a: 1, b: 0 }`.
/// Only `a` remains, because `b` would put both commands at index 1. Of several fields, this
/// prefers those that vary, that agree with the indexes from `start`, and that have a fitting name.
fn infer_prev_log_index_slots(
    appends: &RequestType,
    observations: &Observations<'_>,
) -> Vec<usize> {
    let mut slots = appends.unidentified_slots();
    slots.retain(|slot| {
        let mut commands = BTreeMap::new();
        let mut has_one_command_per_index = |request: &Request| {
            let Some((value, term)) = appends.value(request, *slot).zip(appends.term(request))
            else {
                return true;
            };
            // Until the offset is known, a number cannot be compared with `None`.
            let first = match value {
                IntegerValue::Nothing => i64::MIN,
                IntegerValue::Number(number) => number,
            };
            (first..).zip(request.entries.iter()).all(|(index, entry)| {
                let command = command_hash(entry);
                *commands
                    .entry((request.from, term, index))
                    .or_insert(command)
                    == command
            })
        };
        let starts_empty = !observations.has_all_rpcs
            || appends.lowest_value(*slot) <= Some(IntegerValue::Number(1));
        starts_empty && appends.requests.iter().all(&mut has_one_command_per_index)
    });
    // A leader's `prevLogIndex` changes as its followers' logs grow.
    let varies = |slot: &usize| {
        let lowest = appends.lowest_value(*slot);
        let mut requests = appends.requests.iter();
        requests.any(|request| appends.value(request, *slot) > lowest)
    };
    if slots
        .iter()
        .any(|slot| has_consecutive_requests(appends, *slot))
    {
        slots.retain(varies);
    }
    let fits_commands =
        |slot: &usize| offset_from_commands(appends, *slot, observations) >= Some(0);
    if slots.len() > 1 && slots.iter().any(fits_commands) {
        // Without a known command, a slot can be neither confirmed nor refuted.
        slots.retain(|slot| {
            fits_commands(slot)
                || offsets_implied_by_commands(appends, *slot, observations).is_empty()
        });
    }
    appends
        .schema
        .prefer_named(&mut slots, |name| name.contains("prev"));
    appends.prefer_entry_index_slots(&mut slots);
    // In `prev: (7, 2)` from the leader of term 3, the 7 cannot be a term, so it is the index.
    let is_pair = slots.len() == 2
        && slots
            .iter()
            .all(|slot| appends.schema.slot(*slot).is_positional);
    if is_pair && slots.iter().any(|slot| !appends.may_be_entry_term(*slot)) {
        slots.retain(|slot| !appends.may_be_entry_term(*slot));
    } else if is_pair {
        let orders = [(slots[0], slots[1]), (slots[1], slots[0])];
        let fits = |(index, term): &(usize, usize)| names_only_first_entry(appends, *index, *term);
        if let Some((index, _)) = orders.into_iter().find(fits) {
            slots = vec![index];
        }
    }
    slots
}

/// Whether an optional pair only ever names the first entry, with `index_slot` as its index.
///
/// Suppose that a leader sends an entry of term 1 with `prev: None`, and then `prev: Some((0, 1))`.
/// No entry has term 0, so the 0 is the index.
fn names_only_first_entry(appends: &RequestType, index_slot: usize, term_slot: usize) -> bool {
    let mut first_terms = BTreeSet::new();
    let mut is_named = false;
    for request in &appends.requests {
        let term = appends.number(request, term_slot).filter(|term| *term > 0);
        let is_first_term = term.is_some_and(|term| first_terms.contains(&(term as u64)));
        match appends.value(request, index_slot) {
            Some(IntegerValue::Nothing) => {
                first_terms.extend(request.entries.first().and_then(|entry| entry.term));
            }
            Some(IntegerValue::Number(0)) if is_first_term => is_named = true,
            _ => return false,
        }
    }
    is_named
}

/// Assuming that the field `slot` is `prevLogIndex`, returns whether some request starts where an
/// earlier one of its term ended. For example, the value 4 with two entries is followed by 6.
fn has_consecutive_requests(appends: &RequestType, slot: usize) -> bool {
    let mut ends = BTreeSet::new();
    appends.requests.iter().any(|request| {
        let number = appends.number(request, slot);
        let term = appends.term(request);
        let follows = number.is_some_and(|number| ends.contains(&(term, number)));
        if let Some(count @ 1..) = request.message.first_list_len() {
            ends.insert((term, number.unwrap_or(0) + count as i64));
        }
        follows
    })
}

/// Returns the number to add to `prevLogIndex`, which is in the field `slot`, so that it counts
/// from 1. Returns `None` if the run does not show it.
///
/// | the field's lowest values | offset |
/// | --- | --- |
/// | -1, or both `None` and `Some(0)` | 1 |
/// | 0 | 0, unless it may also be the first entry's index |
/// | 1, with `prevLogTerm` 0 | -1 |
/// | anything else | what the commands or consecutive requests show |
fn measure_index_offset(
    appends: &RequestType,
    slot: usize,
    observations: &Observations<'_>,
    rpcs: &[RaftRpc],
) -> Option<i64> {
    let from_commands = || offset_from_commands(appends, slot, observations);
    let lowest = appends.lowest_value(slot)?;
    let from_succession = || offset_from_consecutive_requests(appends, slot, lowest, rpcs);
    let has_term_zero = |request: &Request| {
        appends.value(request, slot) == Some(lowest) && appends.index_term(request) == Some(0)
    };
    let is_zero = |request: &Request| appends.number(request, slot) == Some(0);
    // `{ prev: 0, prev_term: 1, commit: -1 }` may count from 0, even if `prev` was never -1. So 0
    // means "no entry" only if it came with term 0, or if no field was ever -1 or `None`.
    let is_zero_empty = || {
        let has_other_empty = |other| appends.lowest_value(other) < Some(IntegerValue::Number(0));
        appends.requests.iter().any(has_term_zero)
            || !appends.schema.integer_slots().any(has_other_empty)
    };
    let continues_without_repeating = || {
        let continues = |request: &Request| {
            appends.number(request, slot).is_some() && !request.entries.is_empty()
        };
        appends.requests.iter().any(continues)
            && offsets_implied_by_commands(appends, slot, observations).is_empty()
    };
    match lowest {
        IntegerValue::Number(..0) => Some(1),
        IntegerValue::Nothing if appends.requests.iter().any(is_zero) => Some(1),
        // Three entries after `None`, and then `Some(2)`, suggest the offset 1. The follower may
        // instead have accepted only two, but then the leader would have repeated the third.
        IntegerValue::Nothing => match (from_succession(), from_commands()) {
            (Some(first), Some(second)) if first != second => None,
            (Some(0), None) => Some(0),
            (Some(1), None) if continues_without_repeating() => Some(1),
            (_, offset) => offset.filter(|offset| *offset >= 0),
        },
        // The leader sent three entries with the value 0, and continued with 2. So 0 may stand for
        // both an empty log and the first entry.
        IntegerValue::Number(0) if from_succession() == Some(1) => {
            from_commands().filter(|offset| *offset == 0)
        }
        IntegerValue::Number(0) if observations.has_all_rpcs && is_zero_empty() => Some(0),
        IntegerValue::Number(1)
            if observations.has_all_rpcs && appends.requests.iter().any(has_term_zero) =>
        {
            Some(-1)
        }
        IntegerValue::Number(_) => from_commands(),
    }
}

/// Infers the offset of `prevLogIndex` from the commands whose log index is known. Returns `None`
/// unless they all imply the same offset.
fn offset_from_commands(
    appends: &RequestType,
    slot: usize,
    observations: &Observations<'_>,
) -> Option<i64> {
    let offsets = offsets_implied_by_commands(appends, slot, observations);
    unanimous_value(offsets.into_iter().map(Some))
        .filter(|offset| POSSIBLE_INDEX_OFFSETS.contains(offset))
}

/// Returns the offset of `prevLogIndex` that is implied by each command whose log index is known,
/// from `start` or from a request that began with `None`. If `start` returned index 5 for x, and x
/// is the first entry of a request with the value 3, the offset is 1.
fn offsets_implied_by_commands(
    appends: &RequestType,
    slot: usize,
    observations: &Observations<'_>,
) -> Vec<i64> {
    let key = |entry: &SentEntry| Some((entry.term?, command_hash(entry)?));
    let mut places = BTreeMap::new();
    for request in &appends.requests {
        if appends.value(request, slot) == Some(IntegerValue::Nothing) {
            let keys = request.entries.iter().map(key);
            places.extend(keys.zip(1..).filter(|(key, _)| key.is_some()));
        }
    }
    let mut offsets = Vec::new();
    for request in &appends.requests {
        if let Some(IntegerValue::Number(number)) = appends.value(request, slot) {
            for (position, entry) in (number + 1..).zip(request.entries.iter()) {
                let place = || places.get(&key(entry)).copied();
                let index = observations.index_returned_by_start(entry).or_else(place);
                offsets.extend(index.map(|index| index as i64 - position));
            }
        }
    }
    offsets
}

/// Infers the offset of `prevLogIndex` from consecutive requests. Suppose that a leader sends its
/// first three entries. The offset is 0 if it continues with the value 3, and 1 if with 2.
///
/// `empty` is the value that the field `slot` has in a request that begins at the start of the log.
fn offset_from_consecutive_requests(
    appends: &RequestType,
    slot: usize,
    empty: IntegerValue,
    rpcs: &[RaftRpc],
) -> Option<i64> {
    let mut ends_by_follower: BTreeMap<_, Vec<i64>> = BTreeMap::new();
    let mut offsets = Vec::new();
    for call in &appends.calls {
        let request = &appends.requests[call.request];
        let Some(count @ 1..) = request.message.first_list_len() else {
            continue;
        };
        let follower = (appends.term(request), rpcs[call.rpc].to);
        if appends.value(request, slot) == Some(empty) {
            ends_by_follower
                .entry(follower)
                .or_default()
                .push(count as i64);
        } else if let Some(number) = appends.number(request, slot)
            && let Some(ends) = ends_by_follower.get_mut(&follower)
        {
            match (ends.contains(&number), ends.contains(&(number + 1))) {
                // A snapshot may have given the follower one more entry.
                (true, false) if follows_other_request(appends, call.rpc, rpcs) => {}
                (true, false) => offsets.push(Some(0)),
                (false, true) => offsets.push(Some(1)),
                _ => {}
            }
            ends.clear();
        }
    }
    unanimous_value(offsets)
}

/// Returns whether the sender of `rpcs[position]` has sent the same follower a request of another
/// type since its first one of this type.
fn follows_other_request(appends: &RequestType, position: usize, rpcs: &[RaftRpc]) -> bool {
    let link = |position: usize| (rpcs[position].from, rpcs[position].to);
    let is_append = |position: &usize| {
        appends
            .calls
            .binary_search_by_key(position, |call| call.rpc)
            .is_ok()
    };
    (0..position)
        .filter(|earlier| link(*earlier) == link(position))
        .skip_while(|earlier| !is_append(earlier))
        .any(|earlier| !is_append(&earlier))
}

/// Returns the fields that could be `prevLogTerm`.
///
/// If a leader sent entry 5 with term 2, the field must be 2 or 0 in that leader's requests with
/// `prevLogIndex` 5. If any entries were sent, it must match such a term at least once.
fn infer_prev_log_term_slots(appends: &RequestType) -> Vec<usize> {
    let mut sent_terms = BTreeMap::new();
    for request in &appends.requests {
        let prev_index = appends.index(request);
        let indexes = prev_index.into_iter().flat_map(|index| index + 1..);
        for (index, entry) in indexes.zip(request.entries.iter()) {
            sent_terms.insert((appends.term(request), index), entry.term);
        }
    }
    let mut slots = appends.unidentified_slots();
    slots.retain(|slot| {
        let column = FieldCandidates::without_offset([*slot]);
        let mut is_confirmed = false;
        for request in &appends.requests {
            let term = column.read(&appends.schema, &request.message);
            let (Some(index), Some(term)) = (appends.index(request), term) else {
                continue;
            };
            let leader_term = appends.term(request);
            let sent = sent_terms.get(&(leader_term, index)).copied().flatten();
            // A leader may send term 0 for an entry that is in its snapshot.
            let is_possible = term == 0
                || (index > 0 && Some(term) <= leader_term && sent.is_none_or(|sent| sent == term));
            if !is_possible {
                return false;
            }
            is_confirmed |= sent == Some(term) || sent_terms.is_empty();
        }
        is_confirmed
    });
    slots
}

/// For each request, yields the integer in the field `slot`, and the highest log index that had
/// been sent up to and including that request.
fn values_with_highest_sent_index(
    appends: &RequestType,
    slot: usize,
) -> impl Iterator<Item = (i64, i64)> {
    let mut highest = 0;
    appends.requests.iter().filter_map(move |request| {
        let index = appends.index(request);
        let count = request.message.first_list_len().unwrap_or(0) as u64;
        highest = highest.max(index.map_or(0, |index| index + count) as i64);
        Some((appends.number(request, slot)?, highest))
    })
}

/// Assuming that the field `slot` is `leaderCommit`, infers its offset.
///
/// Its lowest value means "nothing is committed", as at the start of every test. So -1 counts from
/// 0, as does `None` together with `Some(0)`, and 0 counts from 1. With `None` and `Some(5)`, it is
/// numbered like `prevLogIndex`, provided that it then sometimes equals the last index sent.
fn infer_commit_offset(
    appends: &RequestType,
    slot: usize,
    observations: &Observations<'_>,
) -> CandidateField {
    let index_offset = appends.columns.index.offset();
    let reaches_end = |offset: i64| {
        values_with_highest_sent_index(appends, slot).any(|(number, sent)| number + offset == sent)
    };
    let offset = match appends.lowest_value(slot) {
        Some(IntegerValue::Number(..0)) => Some(1),
        Some(IntegerValue::Nothing)
            if values_with_highest_sent_index(appends, slot).any(|(number, _)| number == 0) =>
        {
            Some(1)
        }
        Some(IntegerValue::Nothing) => index_offset.filter(|offset| reaches_end(*offset)),
        _ if !observations.has_all_rpcs => index_offset,
        Some(IntegerValue::Number(0)) => Some(0),
        Some(IntegerValue::Number(1)) => index_offset.filter(|offset| *offset == -1),
        _ => None,
    };
    CandidateField { slot, offset }
}

/// Returns the fields that could be `leaderCommit`.
///
/// Suppose that entries up to index 5 have been sent. A field that means 6 is ruled out. One that
/// stays at 0 could be anything, so some field must also catch up with the entries and mean 5.
fn infer_leader_commit_slots(
    appends: &RequestType,
    observations: &Observations<'_>,
) -> Vec<CandidateField> {
    let slots = appends.unidentified_slots().into_iter();
    let mut sources: Vec<CandidateField> = slots
        .map(|slot| infer_commit_offset(appends, slot, observations))
        .collect();
    let distances = |source: &CandidateField| {
        let offset = source.offset.unwrap_or(0);
        values_with_highest_sent_index(appends, source.slot)
            .map(move |(number, sent)| (sent, sent - number - offset))
    };
    sources.retain(|source| distances(source).all(|(_, distance)| distance >= 0));
    // If there was only one leader, its ID could pass for a commit index, so rule that out.
    let leader_id = appends.only_slot_with_sender_id();
    sources.retain(|source| Some(source.slot) != leader_id);
    let reaches_end = |source: &CandidateField| {
        distances(source).any(|(sent, distance)| sent > 0 && distance == 0)
    };
    let has_index =
        |request: &Request| request.entries.is_empty() || appends.index(request).is_some();
    // The last unidentified field need not catch up, if it and `prevLogIndex` count from 1, and it
    // has been above 0.
    let is_last_argument = appends.unidentified_slots().len() == 1
        && appends.columns.index.only_slot().is_some()
        && appends.columns.index_term.only_slot().is_some()
        && appends.columns.index.offset() == Some(0)
        && sources.iter().any(|source| {
            source.offset == Some(0)
                && values_with_highest_sent_index(appends, source.slot).any(|(n, _)| n > 0)
        });
    if !(is_last_argument || sources.iter().any(reaches_end))
        || !appends.requests.iter().all(has_index)
    {
        sources.clear();
    }
    sources
}
