//! Tells which snapshot a server has, however long ago it got it.
//!
//! The lab cannot read the persisted state, so this relies on the snapshots that Raft was given.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::explain::service_analysis::ServiceAnalysis;
use std::time::Duration;

/// A recorded event that shows a snapshot.
pub(super) struct SeenSnapshot {
    pub(super) citation: Citation,
    index: u64,
    /// Whether `index` was recorded. If not, it is the last entry that the service had applied.
    is_exact: bool,
}

impl SeenSnapshot {
    /// Returns the text that follows the event's description.
    pub(super) fn remark(&self) -> String {
        let relation = if self.is_exact {
            "up to index"
        } else {
            "taken after entry"
        };
        format!(
            " (its newest snapshot that the lab recognized, {relation} {})",
            self.index
        )
    }
}

/// Returns the snapshot with the highest index that `server` had taken or received by `time`.
pub(super) fn find_latest_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    server: usize,
    time: Duration,
) -> Option<SeenSnapshot> {
    let exact = |citation, index| SeenSnapshot {
        citation,
        index,
        is_exact: true,
    };
    let mut snapshots = Vec::from_iter(find_encoded_snapshot(analysis, server, time));
    for rpc in analysis
        .rpcs
        .iter()
        .filter(|rpc| rpc.is_snapshot_for(server))
    {
        let is_rejected = rpc.is_granted == Some(false) || rpc.reply_term > rpc.term;
        if rpc.has_arrived_by(time) && !is_rejected {
            let citation = match rpc.cite_reply() {
                reply if reply.time() <= time => reply,
                _ => rpc.cite_arrival(),
            };
            snapshots.extend(rpc.index.map(|index| exact(citation, index)));
        }
    }
    for transfer in analysis.servers.snapshot_transfers.iter() {
        if transfer.server == server && transfer.at <= time {
            snapshots.push(exact(
                Citation::of_snapshot(transfer),
                transfer.index as u64,
            ));
        }
    }
    snapshots.into_iter().max_by_key(|snapshot| snapshot.index)
}

/// Returns the last snapshot that the key/value service on `server` had encoded by `time`.
fn find_encoded_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    server: usize,
    time: Duration,
) -> Option<SeenSnapshot> {
    let events = &analysis.servers;
    events
        .snapshot_saves
        .iter()
        .find(|save| save.server == server)?;
    let command = analysis.applied_logs().commands_applied_by(server).next()?;
    let encoding = events.service_events.iter().rfind(|event| {
        event.server == server
            && event.at <= time
            && event.is_encoding
            && event.type_name != command.type_name
    })?;
    let applies = analysis
        .command_log()
        .applies_until(analysis, server, encoding.at);
    Some(SeenSnapshot {
        citation: Citation::of_conversion(encoding),
        index: applies.last()?.index?,
        is_exact: false,
    })
}
