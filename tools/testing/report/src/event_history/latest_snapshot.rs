//! Finds the newest snapshot that a server's Raft was offered, however long ago that was.
//!
//! The lab cannot read the persisted state, so it does not know whether Raft kept that snapshot.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::explain::service_analysis::ServiceAnalysis;
use std::time::Duration;

/// Cites the snapshot with the highest index that `server` had been offered by `time`, or the last
/// one that its key/value service encoded if that came later. The index of that one is unknown.
pub(super) fn cite_latest_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    server: usize,
    time: Duration,
) -> Option<Citation> {
    let mut offers = Vec::new();
    for rpc in &analysis.rpcs {
        let is_rejected = rpc.is_granted == Some(false) || rpc.reply_term > rpc.term;
        if rpc.is_snapshot_for(server) && rpc.has_arrived_by(time) && !is_rejected {
            offers.extend(rpc.index.map(|index| (index, rpc.cite_handler_at(time))));
        }
    }
    for transfer in analysis.servers.snapshot_transfers.iter() {
        if transfer.server == server && transfer.at <= time {
            offers.push((transfer.index as u64, Citation::of_snapshot(transfer)));
        }
    }
    let highest = offers.into_iter().max_by_key(|(index, _)| *index);
    let highest = highest.map(|(_, citation)| citation);
    let encoded = cite_encoded_snapshot(analysis, server, time);
    highest.into_iter().chain(encoded).max_by_key(|c| c.time())
}

/// Cites the last snapshot that the key/value service on `server` had encoded by `time`.
fn cite_encoded_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    server: usize,
    time: Duration,
) -> Option<Citation> {
    let events = &analysis.servers;
    events.snapshot_saves.iter().find(|s| s.server == server)?;
    let command = analysis.applied_logs().commands_applied_by(server).next()?;
    let encoding = events.service_events.iter().rfind(|event| {
        event.server == server
            && event.at <= time
            && event.is_encoding
            && event.type_name != command.type_name
    })?;
    Some(Citation::of_conversion(encoding))
}

#[cfg(test)]
mod tests {
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::recording_from_script;
    use crate::event_history::event_history;

    #[test]
    fn old_snapshot_is_shown_without_a_guess_about_its_index_or_its_fate() {
        let in_lab_2 = "10 takes 0 7; 20 apply 0 8 a; 30 apply 0 9 b";
        let in_lab_3 = "1 1>0 append 2 0/0 [2:a,2:b,2:c] yes; 5 executes 0 a; 10 encodes 0 s; \
                        11 saves 0; 20 executes 0 b; 30 executes 0 c";
        for (script, expected) in [
            (in_lab_2, "server 0 was asked for snapshot(7)"),
            (
                in_lab_3,
                "server 0's service encoded a value of type (Values, Table<u64>)",
            ),
        ] {
            let recording = recording_from_script(&format!("{script}; 50 test fails 0"));
            let history = event_history(&Analysis::new(&recording), false);
            assert_eq!(history.events[0].description, expected);
        }
    }
}
