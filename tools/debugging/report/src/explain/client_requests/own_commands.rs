//! Finds the command that a server added to its log for a get.
//!
//! A write's value identifies its command, but all gets of one key look alike. A get's command is
//! therefore recognized by its bytes, which must have the key and the whole ID of the request.

use super::{ClientRequest, MIN_RANDOM_CLIENT_ID, contains_bytes, strip_length_prefix};
use crate::analysis::decode::entries::{leading_bytes, split_entries, through_first_list};
use crate::analysis::raft_rpc::RaftRpc;
use crate::analysis::recording::Recording;
use labgob::Scalar;
use record::{Focus, HistoryEntry, OpKind, RecordedRpcs};
use std::collections::HashSet;
use std::time::Duration;

/// For each successful get that the failure concerns, finds the command that the server added to
/// its log, and stores its digest in [`ClientRequest::log_command_digest`].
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
            links.push((
                position,
                find_command_digest_for_get(recording, recorded, request),
            ));
        }
    }
    for (position, digest) in links {
        recording.requests[position].log_command_digest = digest;
    }
}

/// Returns the digest of the log command that was created for `request`. Returns `None` if the
/// request is not a get, or unless AppendEntries carried exactly one such command. There can be
/// several if the service puts a batch of requests into each entry, and the get was retried.
fn find_command_digest_for_get(
    recording: &Recording,
    recorded: &RecordedRpcs,
    request: &ClientRequest,
) -> Option<u64> {
    let call = &recording.operations[request.operation].call;
    let OpKind::Get(key) = &call.what else {
        return None;
    };
    let patterns = encoded_id_numbers(recorded, request)?;
    // A small sequence number can be in the client's next command by chance.
    let next_call = recording.operations[request.operation + 1..]
        .iter()
        .find(|next| next.call.who == call.who && next.call.what.key() == Some(key))
        .map_or(Duration::MAX, |next| next.call.at);
    // So can the key, as a word in the value of a later write.
    let later_values: Vec<&str> = recording.operations[request.operation + 1..]
        .iter()
        .filter(|later| later.call.who == call.who && later.call.at < next_call)
        .filter_map(|later| later.call.what.written_value())
        .filter(|value| !value.is_empty())
        .collect();
    let mut seen = HashSet::new();
    let mut digests = Vec::new();
    for rpc in recording.rpcs.iter().take_while(|rpc| rpc.sent < next_call) {
        for (offset, entry) in rpc.entries.iter().enumerate() {
            if let Some(digest) = entry.digest
                && seen.insert(digest)
                && rpc.sent >= call.at
                && entry.mentions(key)
                && !later_values.iter().any(|value| entry.mentions(value))
                && let Some(bytes) = command_bytes(recorded, rpc, offset)
                && patterns.iter().all(|id| contains_bytes(&bytes, id))
            {
                digests.push(digest);
            }
        }
    }
    match digests[..] {
        [digest] => Some(digest),
        _ => None,
    }
}

/// Returns the encoded bytes of each number in the ID of `request`, to search for in log commands.
/// Returns `None` if all the numbers are so small that another client's command could contain them
/// by chance.
fn encoded_id_numbers(recorded: &RecordedRpcs, request: &ClientRequest) -> Option<Vec<Vec<u8>>> {
    let args = recorded.iter().nth(request.number)?.raw_args()?;
    let mut patterns = Vec::new();
    let mut has_client_id = false;
    for (_, value) in request.id_fields.as_ref()? {
        if let Scalar::Number(number) = *value {
            has_client_id |= number >= MIN_RANDOM_CLIENT_ID;
            // A signed integer has another encoding, and the request shows which one applies.
            let encodings = [
                strip_length_prefix(labgob::encode(&number)),
                strip_length_prefix(labgob::encode(&(number as i128))),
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
