//! Recognizes the requests with which a follower passes a command to its leader.
//!
//! Such a request is not part of Raft's protocol, so the safety checkers can ignore it. Every
//! message of the protocol has a term, whereas this one has no number but its sender's. Its bytes
//! could hide a term, so they must also have been seen as the command of a log entry.

use super::entries::{first_bytes, split_entries, through_first_list};
use super::message::Cell;
use super::request_type::RequestType;
use crate::analysis::raft_rpc::RpcKind;
use record::{DescriberExt, Outline, Rpc, Scalar};
use std::collections::BTreeSet;

/// Sets [`RequestType::is_forwarded`] for each unknown type of request that only carries a command.
///
/// `Forward { from: 2, command: x }` qualifies if its replies have only `bool`s, and some
/// AppendEntries has an entry with the bytes x. With a further integer or a list, it does not.
pub(super) fn mark_forwarded_commands(types: &mut [RequestType], raw_rpcs: &[&Rpc]) {
    for position in 0..types.len() {
        let unknown = &types[position];
        if unknown.kind == RpcKind::Unknown
            && !unknown.is_forwarded
            && unknown.unidentified_slots().is_empty()
            && !unknown.has_field_matching(|cell| matches!(cell, Cell::List(_)))
            && has_only_flags_in_replies(unknown, raw_rpcs)
            && has_carried_command(unknown, types, raw_rpcs)
        {
            types[position].is_forwarded = true;
        }
    }
}

fn has_only_flags_in_replies(unknown: &RequestType, raw_rpcs: &[&Rpc]) -> bool {
    let Some(describers) = unknown.describers else {
        return false;
    };
    let calls = unknown.calls.iter();
    let replies: BTreeSet<&[u8]> = calls
        .filter_map(|call| raw_rpcs[call.rpc].raw_reply())
        .collect();
    replies
        .into_iter()
        .flat_map(|reply| describers.reply.outline(reply).fields)
        .all(|field| matches!(field.value, Scalar::Bool(_)))
}

/// Whether the bytes in a request of the type `unknown` are also the command of a log entry.
fn has_carried_command(unknown: &RequestType, types: &[RequestType], raw_rpcs: &[&Rpc]) -> bool {
    let carried: BTreeSet<Vec<u8>> = request_outlines(unknown, raw_rpcs)
        .filter_map(|outline| first_bytes(&outline.fields))
        .filter(|bytes| !bytes.is_empty())
        .collect();
    let has_carried_entry = |outline: Outline| {
        split_entries(through_first_list(&outline))
            .filter_map(first_bytes)
            .any(|command| carried.contains(&command))
    };
    !carried.is_empty()
        && types
            .iter()
            .filter(|other| other.kind == RpcKind::Append)
            .flat_map(|appends| request_outlines(appends, raw_rpcs))
            .any(has_carried_entry)
}

fn request_outlines(
    request_type: &RequestType,
    raw_rpcs: &[&Rpc],
) -> impl Iterator<Item = Outline> {
    request_type.requests.iter().filter_map(|request| {
        let args = raw_rpcs[request.first_rpc].raw_args()?;
        Some(request_type.describers?.args.outline(args))
    })
}
