//! Finds the newest snapshot that a server's Raft was offered, however long ago that was.
//!
//! The lab cannot read the persisted state, so it does not know whether Raft kept that snapshot.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::inference::Analysis;
use std::time::Duration;

/// Cites the snapshot with the highest index that `server` had been offered by `time`.
pub(super) fn cite_latest_snapshot(
    analysis: &Analysis<'_>,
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
    highest.map(|(_, citation)| citation)
}

#[cfg(test)]
mod tests {
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::recording_from_script;
    use crate::event_history::event_history;

    #[test]
    fn old_snapshot_is_shown_without_a_guess_about_its_index_or_its_fate() {
        let script = "10 takes 0 7; 20 apply 0 8 a; 30 apply 0 9 b; 50 test fails 0";
        let history = event_history(&Analysis::new(&recording_from_script(script)), false);
        assert_eq!(
            history.events[0].description,
            "server 0 was asked for snapshot(7)"
        );
    }
}
