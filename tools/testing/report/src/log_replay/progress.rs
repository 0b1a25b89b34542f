//! A leader's `nextIndex` and `matchIndex` for each follower, as far as its RPCs show them.

use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use serde::{Serialize, Serializer};
use std::collections::HashMap;
use std::time::Duration;

/// What a leader knows about one follower's log.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Progress {
    /// The index after the latest `prevLogIndex` or acknowledged entry. It is `None` after a
    /// rejection, because only the next request shows how far the leader backed up.
    next_index: Option<u64>,
    /// The highest index that the follower acknowledged in a reply that reached the leader.
    match_index: u64,
}

/// A change to a follower's [`Progress`], with its time and its new value.
pub(crate) struct ProgressChange {
    at: Duration,
    link: Link,
    progress: Progress,
}

/// A leader and one of its followers, during one term.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Link {
    term: u64,
    leader: usize,
    follower: usize,
}

impl Serialize for ProgressChange {
    /// Encodes the change as the array that `page/js/cluster_logs.js` reads.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let row = (
            self.at.as_micros() as u64,
            self.link.term,
            self.link.leader,
            self.link.follower,
            self.progress.next_index,
            self.progress.match_index,
        );
        row.serialize(serializer)
    }
}

/// Follows the progress of all followers through the leaders' requests and their replies.
#[derive(Default)]
pub(super) struct ProgressTracker {
    current: HashMap<Link, Progress>,
    /// The changes so far, in chronological order.
    pub(super) changes: Vec<ProgressChange>,
}

impl ProgressTracker {
    pub(super) fn on_request_sent(&mut self, rpc: &RaftRpc, prev_index: u64) {
        self.update(rpc, rpc.sent, |progress| {
            // A leader sends a snapshot if nextIndex is anywhere in the discarded part of its log.
            progress.next_index = (rpc.kind == RpcKind::Append).then_some(prev_index + 1);
        });
    }

    pub(super) fn on_acknowledged(&mut self, rpc: &RaftRpc, at: Duration, index: u64) {
        self.update(rpc, at, |progress| {
            progress.match_index = index.max(progress.match_index);
            progress.next_index = progress.next_index.max(Some(progress.match_index + 1));
        });
    }

    pub(super) fn on_rejected(&mut self, rpc: &RaftRpc, at: Duration) {
        self.update(rpc, at, |progress| progress.next_index = None);
    }

    /// Returns the highest index that the sender of `rpc` knows to be on a majority of the servers,
    /// assuming that its own log has that index.
    pub(super) fn majority_index(&self, rpc: &RaftRpc, server_count: usize) -> Option<u64> {
        let link = Link::from_rpc(rpc)?;
        let mut indexes: Vec<u64> = (0..server_count)
            .filter(|follower| *follower != link.leader)
            .filter_map(|follower| self.current.get(&Link { follower, ..link }))
            .map(|progress| progress.match_index)
            .collect();
        indexes.sort_unstable();
        let needed_followers = server_count / 2;
        let position = indexes.len().checked_sub(needed_followers)?;
        indexes.get(position).copied()
    }

    fn update(&mut self, rpc: &RaftRpc, at: Duration, change: impl FnOnce(&mut Progress)) {
        let Some(link) = Link::from_rpc(rpc) else {
            return;
        };
        let progress = self.current.entry(link).or_default();
        let before = *progress;
        change(progress);
        if *progress != before {
            let progress = *progress;
            self.changes.push(ProgressChange { at, link, progress });
        }
    }
}

impl Link {
    fn from_rpc(rpc: &RaftRpc) -> Option<Link> {
        Some(Link {
            term: rpc.term?,
            leader: rpc.from,
            follower: rpc.to,
        })
    }
}
