//! Finds the command that a server added to its log for a get.
//!
//! A write's value identifies its command, but all gets of one key look alike. A get's command is
//! therefore recognized by its bytes, which must have the key and the whole ID of the request.

use super::{ClientRequest, MIN_RANDOM_CLIENT_ID, contains_bytes, without_prefix};
use crate::analysis::decode::entries::{leading_bytes, split_entries, through_first_list};
use crate::analysis::raft_rpc::RaftRpc;
use crate::analysis::recording::Recording;
use labgob::Scalar;
use record::{Focus, HistoryEntry, OpKind, RecordedRpcs};
use std::collections::HashSet;
use std::time::Duration;

/// Sets `own_command` on the requests of the gets that the failure concerns.
pub(crate) fn link_own_commands(recording: &mut Recording, recorded: &RecordedRpcs) {
    let is_suspect = |operation: &HistoryEntry| {
        let mut counterexamples = recording.servers.findings.iter();
        recording.focus == Some(Focus::Operation(operation.id))
            || counterexamples.any(|example| example.refused.contains(&operation.id))
    };
    let mut links = Vec::new();
    for (position, request) in recording.requests.iter().enumerate() {
        if request.is_success == Some(true) && is_suspect(&recording.operations[request.operation])
        {
            links.push((position, find_own_command(recording, recorded, request)));
        }
    }
    for (position, digest) in links {
        recording.requests[position].own_command = digest;
    }
}

/// Returns the digest of the command for `request`, if it is a get's and the RPCs show one.
fn find_own_command(
    recording: &Recording,
    recorded: &RecordedRpcs,
    request: &ClientRequest,
) -> Option<u64> {
    let call = &recording.operations[request.operation].call;
    let OpKind::Get(key) = &call.what else {
        return None;
    };
    let patterns = id_patterns(recorded, request)?;
    // A small sequence number can be in the client's next command by chance.
    let next_call = recording.operations[request.operation + 1..]
        .iter()
        .find(|next| next.call.who == call.who && next.call.what.key() == Some(key))
        .map_or(Duration::MAX, |next| next.call.at);
    let mut seen = HashSet::new();
    for rpc in recording.rpcs.iter().take_while(|rpc| rpc.sent < next_call) {
        for (offset, entry) in rpc.entries.iter().enumerate() {
            if let Some(digest) = entry.digest
                && seen.insert(digest)
                && rpc.sent >= call.at
                && entry.mentions(key)
                && let Some(bytes) = command_bytes(recorded, rpc, offset)
                && patterns.iter().all(|id| contains_bytes(&bytes, id))
            {
                return Some(digest);
            }
        }
    }
    None
}

/// Returns the encoding of each number in the ID of `request`, unless none of them is too large to
/// be in another client's command by chance.
fn id_patterns(recorded: &RecordedRpcs, request: &ClientRequest) -> Option<Vec<Vec<u8>>> {
    let args = recorded.iter().nth(request.number)?.raw_args()?;
    let mut patterns = Vec::new();
    let mut has_client_id = false;
    for (_, value) in request.id_fields.as_ref()? {
        if let Scalar::Number(number) = *value {
            has_client_id |= number >= MIN_RANDOM_CLIENT_ID;
            // A signed integer has another encoding, and the request shows which one applies.
            let encodings = [
                without_prefix(labgob::encode(&number)),
                without_prefix(labgob::encode(&(number as i128))),
            ];
            let mut encodings = encodings.into_iter();
            patterns.push(encodings.find(|bytes| contains_bytes(args, bytes))?);
        }
    }
    has_client_id.then_some(patterns)
}

/// Returns the bytes of the command at `offset` among the entries of `rpc`.
fn command_bytes(recorded: &RecordedRpcs, rpc: &RaftRpc, offset: usize) -> Option<Vec<u8>> {
    let raw = recorded.iter().nth(rpc.number)?;
    let outline = (recorded.outlines(raw.method)?.args)(raw.raw_args()?);
    let entry = split_entries(through_first_list(&outline)).nth(offset)?;
    (0..entry.len()).find_map(|start| leading_bytes(&entry[start..]))
}
