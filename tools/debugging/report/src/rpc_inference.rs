//! Infers the meaning of RPCs whose names the decoder does not recognize, so that the report can
//! still show their votes and log entries.
//!
//! The inference works by elimination. It tries every way of assigning Figure 2's meanings to the
//! integers of a message, and discards those that contradict the results of `start()` and
//! `get_state()` or the other messages. A value is known only if all remaining assignments agree
//! on it.
//!
//! That argument assumes that the servers follow Figure 2. The checkers cannot assume this, so they
//! never see the inferred values.

mod message_types;
mod observations;
mod replies;
mod requests;
#[cfg(test)]
mod tests;

use crate::analysis::naming_hints::NamingHints;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use message_types::group_by_type;
use observations::Observations;
use record::RecordedRpcs;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a copy of `recording` with the inferred values filled in, or `None` if the decoder
/// recognized everything. `recording` must have been decoded from `recorded`.
pub(crate) fn infer_rpcs(recording: &Recording, recorded: &RecordedRpcs) -> Option<Recording> {
    let raw_rpcs: Vec<_> = recorded.iter().collect();
    let unclear_methods: BTreeSet<u8> = recording
        .rpcs
        .iter()
        .filter(|rpc| has_unknown_values(rpc) && raw_rpcs[rpc.number].has_all_args())
        .map(|rpc| raw_rpcs[rpc.number].method)
        .collect();
    if unclear_methods.is_empty() {
        return None;
    }

    let mut inferred = recording.clone();
    let observations = Observations::new(recording);
    let types = group_by_type(&recording.rpcs, recorded, &unclear_methods);
    requests::infer_requests(&types, &observations, &mut inferred.rpcs);
    replies::infer_replies(recorded, &observations, &mut inferred.rpcs);

    inferred.naming = NamingHints::new(recorded, &inferred.rpcs);
    let hints = vote_and_reply_hints(&inferred, recorded);
    inferred.naming.hints.extend(hints);
    Some(inferred)
}

/// Whether the report needs a value of this RPC that was not recognized.
fn has_unknown_values(rpc: &RaftRpc) -> bool {
    match rpc.kind {
        RpcKind::PreVote => false,
        RpcKind::Unknown => true,
        RpcKind::Vote => rpc.term.is_none() || has_unclear_reply(rpc),
        RpcKind::Snapshot => rpc.term.is_none() || rpc.index.is_none(),
        RpcKind::Append => {
            let lacks_log_position = rpc.entry_count.is_some() && rpc.index.is_none();
            let lacks_entry_term = rpc.entries.iter().any(|entry| entry.term.is_none());
            rpc.term.is_none() || lacks_log_position || lacks_entry_term || has_unclear_reply(rpc)
        }
    }
}

fn has_unclear_reply(rpc: &RaftRpc) -> bool {
    rpc.answered.is_some() && rpc.is_granted.is_none()
}

/// Returns the advice that [`NamingHints`] does not give, which is about votes and about replies
/// that are only partly understood. There is at most one sentence for each method.
fn vote_and_reply_hints(inferred: &Recording, recorded: &RecordedRpcs) -> Vec<String> {
    let raw_rpcs: Vec<_> = recorded.iter().collect();
    let naming = &inferred.naming;
    let mut hints = BTreeMap::new();
    for rpc in &inferred.rpcs {
        let raw = raw_rpcs[rpc.number];
        let method = &recorded.methods[usize::from(raw.method)].name;
        let has_hint = naming.hints.iter().any(|hint| hint.contains(method));
        if has_hint || !raw.has_all_args() {
            continue;
        }
        let advice = match rpc.kind {
            RpcKind::Unknown if rpc.numeric_field_count.is_some() => {
                "If it asks for a vote, call it RequestVote"
            }
            RpcKind::Vote if rpc.term.is_none() => "Give its request a field named term",
            RpcKind::Vote if has_unclear_reply(rpc) => "Give its reply a bool named vote_granted",
            RpcKind::Append if has_unclear_reply(rpc) => "Give its reply a bool named success",
            _ => continue,
        };
        hints.insert(method, advice);
    }
    hints
        .into_iter()
        .map(|(method, advice)| format!("{method} is not fully understood. {advice}"))
        .collect()
}
