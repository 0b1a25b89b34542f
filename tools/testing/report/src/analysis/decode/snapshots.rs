//! Identifies the fields of a solution's InstallSnapshot, and whether its `lastIncludedIndex`
//! counts from 0 or from 1.

use super::appends::Numbering;
use super::column::{FieldCandidates, POSSIBLE_INDEX_OFFSETS, only_item};
use super::names::is_index_name;
use super::readings::{Evidence, plausible_readings};
use super::request_type::{Request, RequestType};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::BTreeSet;

/// Identifies the fields that hold `lastIncludedIndex` and `lastIncludedTerm`, and stores the
/// result in `snapshots`. The AppendEntries RPCs must already be decoded.
pub(super) fn identify_fields(snapshots: &mut RequestType, numbering: Numbering, rpcs: &[RaftRpc]) {
    let named_index = snapshots
        .schema
        .find_named(|name| is_index_name(RpcKind::Snapshot, name));
    let named_term = snapshots.find_named_index_term();
    // If the last entry's term is known, an integer that is left over can only be its index.
    let mut left_over = snapshots.unidentified_slots();
    left_over.retain(|slot| Some(*slot) != named_term);
    let named_index = named_index.or(named_term.and(only_item(left_over)));
    let (index_slots, term_slots) = match (named_index, named_term) {
        (Some(index), Some(term)) => (vec![index], vec![term]),
        _ => infer_last_included_slots(snapshots, named_index, numbering, rpcs),
    };
    // If no other request carries entries, these bytes may be entries that the solution encoded.
    let has_entries = |rpc: &RaftRpc| rpc.kind == RpcKind::Append && rpc.entry_count > Some(0);
    if snapshots.is_inferred && index_slots.is_empty() && !rpcs.iter().any(has_entries) {
        snapshots.kind = RpcKind::Unknown;
        return;
    }
    let index_slots = named_index.map_or(index_slots, |slot| vec![slot]);
    snapshots.columns.index_term = FieldCandidates::without_offset(term_slots);
    // Neither of these two fields is the sender's term.
    let taken = [
        only_item(&index_slots).copied(),
        snapshots.columns.index_term.only_slot(),
    ];
    let terms = &mut snapshots.columns.term.0;
    terms.retain(|term| !taken.contains(&Some(term.slot)));
    let offset = index_slots
        .first()
        .and_then(|slot| measure_index_offset(snapshots, *slot, numbering, rpcs));
    snapshots.columns.index = FieldCandidates::new(index_slots, offset);
}

/// Returns the fields that could be `lastIncludedIndex`, and those that could be
/// `lastIncludedTerm`. The two must name an entry that some AppendEntries carried. If entry 9 was
/// sent with term 2, then `{ term: 3, a: 9, b: 2 }` has its index in `a` and that entry's term in
/// `b`.
fn infer_last_included_slots(
    snapshots: &RequestType,
    named_index: Option<usize>,
    numbering: Numbering,
    rpcs: &[RaftRpc],
) -> (Vec<usize>, Vec<usize>) {
    let appends = rpcs.iter().filter(|rpc| rpc.kind == RpcKind::Append);
    let sent: BTreeSet<(u64, u64)> = appends.flat_map(RaftRpc::known_entries).collect();
    let unidentified_slots = snapshots.unidentified_slots();
    // A long request is recorded without its last entries, which could have any term.
    let with_entries = |rpc: &&RaftRpc| rpc.kind == RpcKind::Append && rpc.entry_count > Some(0);
    let mut unrecorded = BTreeSet::new();
    for rpc in rpcs.iter().filter(with_entries) {
        if let Some((first, last)) = rpc.index.zip(rpc.last_index()) {
            unrecorded.extend(first + 1 + rpc.entries.len() as u64..=last);
        }
    }
    let mut readings = Vec::new();
    for &index_slot in unidentified_slots
        .iter()
        .filter(|slot| named_index.is_none_or(|named| named == **slot))
    {
        for &term_slot in unidentified_slots
            .iter()
            .filter(|slot| **slot != index_slot)
        {
            let mut term_sources = snapshots.columns.term.0.iter();
            if term_sources.len() > 0
                && term_sources.all(|source| [index_slot, term_slot].contains(&source.slot))
            {
                // No slot would be left for the sender's term.
                continue;
            }
            let entry = |request: &Request| {
                let index = snapshots.number(request, index_slot)? + numbering.index?;
                Some((index as u64, snapshots.number(request, term_slot)? as u64))
            };
            let fits = |request| {
                let is_sent = |entry| sent.contains(&entry) || unrecorded.contains(&entry.0);
                entry(request).is_some_and(is_sent)
            };
            let evidence = Evidence::count(snapshots.requests.iter().map(fits));
            readings.push(((index_slot, term_slot), evidence));
        }
    }
    let (index_slots, term_slots): (BTreeSet<usize>, BTreeSet<usize>) =
        plausible_readings(readings).into_iter().unzip();
    (Vec::from_iter(index_slots), Vec::from_iter(term_slots))
}

/// Returns the number to add to `lastIncludedIndex` so that it counts from 1.
///
/// This is the offset of `prevLogIndex`, or `None` if there is doubt. Suppose that `prevLogIndex`
/// counts from 1, and a snapshot has `last_index: 9`. If the leader continues with `prevLogIndex`
/// 9, the two agree. If it only ever continues with 10, the snapshot may count from 0, or
/// `nextIndex` may be wrong.
fn measure_index_offset(
    snapshots: &RequestType,
    slot: usize,
    numbering: Numbering,
    rpcs: &[RaftRpc],
) -> Option<i64> {
    let field = snapshots.schema.slot(slot);
    let is_named = field.path.contains('.') || is_index_name(RpcKind::Snapshot, &field.name);
    // If indexes count from 0, a lone integer could also be the number of entries.
    if !is_named && numbering.index != Some(0) {
        return None;
    }
    let mut offsets = Vec::new();
    for call in &snapshots.calls {
        let request = &snapshots.requests[call.request];
        let snapshot = &rpcs[call.rpc];
        if !snapshot.has_reply {
            continue;
        }
        let next = rpcs[call.rpc..].iter().find(|rpc| {
            (rpc.from, rpc.to) == (snapshot.from, snapshot.to) && Some(rpc.sent) >= snapshot.ended
        });
        if let Some(next) =
            next.filter(|next| next.kind == RpcKind::Append && next.term == snapshots.term(request))
            && let Some((index, number)) = next.index.zip(snapshots.number(request, slot))
        {
            let offset = index as i64 - number;
            if Some(offset) != numbering.index {
                offsets.extend(POSSIBLE_INDEX_OFFSETS.contains(&offset).then_some(offset));
            } else if is_named {
                return numbering.index;
            }
        }
    }
    numbering.index.filter(|_| offsets.is_empty())
}
