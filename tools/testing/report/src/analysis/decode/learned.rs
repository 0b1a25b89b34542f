//! Carries the meaning of RequestVote's fields from one run to another run of the same code.

use super::column::FieldCandidates;
use super::request_type::RequestType;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::VoteLayout;

/// Returns the layout of RequestVote, if every such request could be read with it.
pub(super) fn learn_vote_layout(types: &[RequestType], rpcs: &[RaftRpc]) -> Option<VoteLayout> {
    let votes = types.iter().find(|t| t.kind == RpcKind::Vote)?;
    let mut calls = votes.calls.iter().map(|call| &rpcs[call.rpc]);
    if calls.any(|rpc| rpc.kind == RpcKind::Unknown || rpc.term.is_none()) {
        return None;
    }
    let to_field = |column: &FieldCandidates| {
        let path = votes.schema.slot(column.only_slot()?).path.clone();
        Some((path, column.0[0].offset))
    };
    let columns = &votes.columns;
    let fields = [
        &columns.term,
        &columns.sender,
        &columns.index,
        &columns.index_term,
    ];
    Some(VoteLayout {
        method: votes.method_name.clone(),
        variant: votes.variant.map(String::from),
        fields: fields.map(to_field),
    })
}

/// Gives a type of request the meaning in `layout`, if the layout is about that type.
pub(super) fn apply_vote_layout(layout: Option<&VoteLayout>, votes: &mut RequestType) {
    let Some(layout) = layout.filter(|layout| {
        layout.method == votes.method_name && layout.variant.as_deref() == votes.variant
    }) else {
        return;
    };
    votes.kind = RpcKind::Vote;
    let columns = [
        &mut votes.columns.term,
        &mut votes.columns.sender,
        &mut votes.columns.index,
        &mut votes.columns.index_term,
    ];
    for (column, field) in columns.into_iter().zip(&layout.fields) {
        let mut slots = votes.schema.integer_slots();
        if let Some((path, offset)) = field
            && let Some(slot) = slots.find(|slot| votes.schema.slot(*slot).path == *path)
        {
            *column = FieldCandidates::new([slot], *offset);
        }
    }
}
