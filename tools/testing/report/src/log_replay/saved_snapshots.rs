//! Infers how much of the log a snapshot covers, even if the snapshot is never sent.
//!
//! Only the student's code can decode the persisted state. But the state contains the bytes of each
//! command that is still in the log, so a committed command that is missing from it was discarded.

use crate::analysis::decode::entries::{
    first_bytes, split_entries, through_first_list, without_length_prefix,
};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use record::{DescriberExt, RecordedRpcs, SnapshotSave};
use std::collections::HashMap;

/// The encoded command of each entry that was sent, keyed by its index and its term.
#[derive(Default)]
pub(crate) struct EncodedCommands(pub(super) HashMap<(u64, u64), Vec<u8>>);

impl EncodedCommands {
    /// Collects the commands from the requests in `recorded`, if any server persisted a snapshot.
    pub(crate) fn new(recording: &Recording, recorded: &RecordedRpcs) -> EncodedCommands {
        let mut commands = HashMap::new();
        if recording.servers.snapshot_saves.iter().len() == 0 {
            return EncodedCommands(commands);
        }
        let raw_rpcs: Vec<_> = recorded.iter().collect();
        for rpc in &recording.rpcs {
            let keys = entry_keys(rpc);
            if keys.iter().all(|key| commands.contains_key(key)) {
                continue;
            }
            let raw = raw_rpcs[rpc.number];
            let Some((describers, args)) = recorded.describers(raw.method).zip(raw.raw_args())
            else {
                continue;
            };
            let outline = describers.args.outline(args);
            for (key, entry) in keys
                .into_iter()
                .zip(split_entries(through_first_list(&outline)))
            {
                let encoded = first_bytes(entry).unwrap_or_default();
                let command = without_length_prefix(&encoded).unwrap_or_default();
                commands.insert(key, command.to_vec());
            }
        }
        EncodedCommands(commands)
    }

    /// Returns a function that takes an entry's index and term, and says whether `save` lacks that
    /// entry. Its result is `None` if the entry's command is unknown.
    ///
    /// A retried command is in the log several times, so each call uses up one copy of its bytes.
    pub(super) fn matcher(&self, save: &SnapshotSave) -> impl FnMut(u64, u64) -> Option<bool> {
        let mut used_copies: HashMap<&[u8], usize> = HashMap::new();
        move |index, term| {
            let command = self
                .0
                .get(&(index, term))
                .filter(|bytes| !bytes.is_empty())?;
            let windows = save.raft_state.as_ref()?.windows(command.len());
            let used = used_copies.entry(command).or_default();
            let next_copy = windows.filter(|window| window == command).nth(*used);
            *used += 1;
            Some(next_copy.is_none())
        }
    }
}

/// Returns the index and the term of each entry in a request, up to the first unknown one.
fn entry_keys(rpc: &RaftRpc) -> Vec<(u64, u64)> {
    rpc.indexed_entries()
        .map_while(|(index, entry)| Some((index, entry.term?)))
        .collect()
}

/// Whether a server saved a snapshot while it handled InstallSnapshot. The RPC then shows what the
/// snapshot covers, and the server may have discarded later entries too.
pub(super) fn is_from_leader(save: &SnapshotSave, snapshot_rpcs: &[&RaftRpc]) -> bool {
    snapshot_rpcs.iter().any(|rpc| {
        rpc.to == save.server
            && rpc.has_arrived_by(save.at)
            && rpc.answered.or(rpc.ended).is_none_or(|end| save.at <= end)
    })
}

/// Returns the RPCs that carry a snapshot, or that may do so.
pub(super) fn possible_snapshot_rpcs(recording: &Recording) -> Vec<&RaftRpc> {
    let may_carry_snapshot =
        |rpc: &&RaftRpc| rpc.kind != RpcKind::Append && rpc.may_carry_entries();
    recording.rpcs.iter().filter(may_carry_snapshot).collect()
}
