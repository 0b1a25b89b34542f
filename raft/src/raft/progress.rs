//! What a leader knows of a follower, and which message the follower gets next.
//!
//! Figure 2 needs `next_index` and `match_index`, and what `accepted` and `refused` do with them. [`Flow`] and the pauses
//! are optional reading: they save messages, and new entries wait for no heartbeat.

use super::log::{Entry, Log};
use std::time::{Duration, Instant};

/// The least time between a request that was lost and the next request to the same follower. Heartbeats do not wait
/// for it.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// How long the leader waits before it tells a follower that entries are committed. If new entries come within this
/// time, their append carries the news.
const COMMIT_NOTICE: Duration = Duration::from_millis(10);

/// The most entries in one AppendEntries. A follower that lacks more gets them in several appends.
const MAX_ENTRIES: usize = 512;

/// The size of the commands in one AppendEntries, in bytes, at which no further entry is added.
const MAX_BYTES: usize = 1 << 20;

/// What a leader can send to a follower.
pub(super) enum Message {
    Append,
    Snapshot,
}

/// What a leader remembers of an append or a snapshot until the reply arrives.
pub(crate) struct Sent {
    /// The number of the request: the leader numbers its requests to each follower.
    pub(super) number: u64,
    pub(super) at: Instant,
    pub(super) term: u64,
    /// The index before the new entries; for a snapshot, the last index in the snapshot.
    pub(super) prev_log_index: usize,
    /// The last index that the follower has if it accepts the request.
    pub(super) last_index: usize,
}

/// A follower, as the leader sees it.
pub(super) struct Progress {
    /// Figure 2's nextIndex: index of the next entry to send.
    next_index: usize,
    /// Figure 2's matchIndex: index of the highest entry known to be replicated. Invariant: it is less than
    /// next_index.
    pub(super) match_index: usize,
    /// When the follower last answered.
    pub(super) heard_at: Instant,
    flow: Flow,
    /// The number of the last request: how many requests were sent.
    requests: u64,
    /// The commit index in the last append.
    told_commit_index: usize,
    /// When the next heartbeat is due.
    heartbeat_due: Instant,
}

/// Whether the leader awaits a reply from a follower. This state decides what may be sent to the follower:
///
/// | state | entered when | new entries | news of a commit | snapshot, if needed |
/// | --- | --- | --- | --- | --- |
/// | Ready | the leader is elected, or a reply came | at once | after `COMMIT_NOTICE` | at once |
/// | Waiting | an append was sent | no | no | no |
/// | BackOff | the last request was lost | from `until` on | `COMMIT_NOTICE` after `until` | no |
/// | Snapshot | a snapshot was sent | no | no | no |
///
/// Heartbeats are sent in every state. Like every append, a heartbeat carries the entries from next_index on that
/// are in the log. While the leader awaits a reply, new entries gather, and the next append carries them together.
/// Snapshots may be large: only a follower that answers is sent one, and one at a time.
enum Flow {
    Ready,
    Waiting { number: u64 },
    BackOff { until: Instant },
    Snapshot { number: u64 },
}

impl Progress {
    /// A new leader's view: nothing is known to be replicated, and a first heartbeat is due.
    pub(super) fn new(next_index: usize, now: Instant) -> Progress {
        Progress {
            next_index,
            match_index: 0,
            heard_at: now,
            flow: Flow::Ready,
            requests: 0,
            told_commit_index: 0,
            heartbeat_due: now,
        }
    }

    /// When the next message is due, and which one it is, by the table of [`Flow`].
    pub(super) fn next_message(
        &self,
        log: &Log,
        commit_index: usize,
        committed_at: Instant,
    ) -> (Instant, Message) {
        let (earliest, message) = match self.flow {
            Flow::Ready if self.needs_snapshot(log) => (self.heard_at, Message::Snapshot),
            Flow::Ready => (self.heard_at, Message::Append),
            Flow::BackOff { until } => (until, Message::Append),
            Flow::Waiting { .. } | Flow::Snapshot { .. } => {
                return (self.heartbeat_due, Message::Append);
            }
        };
        let due = if self.next_index <= log.last_index() {
            // Figure 2, Leaders, rule 3: there are entries to send.
            earliest
        } else if self.told_commit_index < commit_index {
            earliest.max(committed_at) + COMMIT_NOTICE
        } else {
            self.heartbeat_due
        };
        (due.min(self.heartbeat_due), message)
    }

    /// Whether an entry that the follower needs is no longer in the log.
    fn needs_snapshot(&self, log: &Log) -> bool {
        self.next_index < log.first_index()
    }

    /// The index before the entries of the next append, and these entries.
    pub(super) fn entries_to_send(&self, log: &Log) -> (usize, Vec<Entry>) {
        let first = self.next_index.max(log.first_index());
        let mut bytes = 0;
        let has_room = |entry: &&Entry| {
            let has_room = bytes < MAX_BYTES;
            bytes += entry.command.len();
            has_room
        };
        let entries = log
            .from(first)
            .iter()
            .take(MAX_ENTRIES)
            .take_while(has_room)
            .cloned()
            .collect();
        (first - 1, entries)
    }

    /// Records that an append is sent, and returns its number.
    pub(super) fn record_append(&mut self, commit_index: usize, next_heartbeat: Instant) -> u64 {
        self.requests += 1;
        self.told_commit_index = commit_index;
        self.heartbeat_due = next_heartbeat;
        if !matches!(self.flow, Flow::Snapshot { .. }) {
            self.flow = Flow::Waiting {
                number: self.requests,
            };
        }
        self.requests
    }

    /// Records that a snapshot is sent, and returns its number.
    pub(super) fn record_snapshot(&mut self, next_heartbeat: Instant) -> u64 {
        self.requests += 1;
        self.heartbeat_due = next_heartbeat;
        self.flow = Flow::Snapshot {
            number: self.requests,
        };
        self.requests
    }

    /// Records that the follower has accepted a request.
    pub(super) fn accepted(&mut self, sent: &Sent, log: &Log, now: Instant) {
        self.match_index = self.match_index.max(sent.last_index);
        self.next_index = self.next_index.max(self.match_index + 1);
        self.answered(sent, log, now);
    }

    /// Records that the follower lacks the entry before the entries of an append. Section 5.3: the leader backs up
    /// past all entries of the follower's conflicting term, or to its own last entry of that term. `conflict`: the reply's
    /// conflict_term and conflict_index.
    pub(super) fn refused(
        &mut self,
        sent: &Sent,
        conflict: (Option<u64>, usize),
        log: &Log,
        now: Instant,
    ) {
        let (conflict_term, conflict_index) = conflict;
        // The refusal of an earlier append may arrive late. It says nothing new.
        let is_news =
            sent.prev_log_index + 1 == self.next_index && sent.prev_log_index > self.match_index;
        if is_news {
            let backed_up = conflict_term
                .and_then(|term| log.last_index_of_term(term))
                .map_or(conflict_index, |last| last + 1);
            self.next_index = backed_up.clamp(self.match_index + 1, sent.prev_log_index);
        }
        self.answered(sent, log, now);
    }

    fn answered(&mut self, sent: &Sent, log: &Log, now: Instant) {
        self.heard_at = now;
        match self.flow {
            // A heartbeat was answered. The snapshot is still on its way.
            Flow::Snapshot { number } if number != sent.number && self.needs_snapshot(log) => {}
            _ => self.flow = Flow::Ready,
        }
    }

    /// Records that a request or its reply was lost.
    pub(super) fn lost(&mut self, sent: &Sent) {
        // The loss of an earlier request changes nothing: the leader awaits the reply to a later one.
        if let Flow::Waiting { number } | Flow::Snapshot { number } = self.flow
            && number == sent.number
        {
            self.flow = Flow::BackOff {
                until: sent.at + RETRY_INTERVAL,
            };
        }
    }
}
