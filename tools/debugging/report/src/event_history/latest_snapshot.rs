//! Finds the newest snapshot that a server's Raft was offered, however long ago that was.
//!
//! The lab cannot read the persisted state, so it does not know whether Raft kept that snapshot.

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
    /// Returns the text that follows the event's description, unless that has the index already.
    pub(super) fn remark(&self) -> String {
        if self.is_exact {
            return String::new();
        }
        format!(" (probably a snapshot, after entry {})", self.index)
    }
}

/// Returns the snapshot with the highest index that `server` had been offered by `time`.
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

#[cfg(test)]
mod tests {
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use crate::event_history::event_history;
    use record::Focus;

    #[test]
    fn old_snapshot_is_shown_without_a_claim_that_raft_kept_it() {
        let mut recording = recording_from_script("10 takes 0 7; 20 apply 0 8 a; 30 apply 0 9 b");
        recording.end = 50 * MILLISECOND;
        recording.focus = Some(Focus::Server(0));
        let history = event_history(&Analysis::new(&recording), false);
        let first = &history.events[0].description;
        assert_eq!(first, "server 0 was asked for snapshot(7)");
    }
}
