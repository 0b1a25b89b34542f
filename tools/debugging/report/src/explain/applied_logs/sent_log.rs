//! The commands that AppendEntries RPCs carried, whether or not they were committed.

use crate::analysis::recording::Recording;
use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

/// Every command that was sent at each log index. Commands are represented by their digests.
///
/// Only the first entries of a long request are recorded, so some may be missing.
#[derive(Default)]
pub(super) struct SentLog {
    indexes: HashMap<u64, BTreeSet<u64>>,
    /// `None` stands for an entry without a command.
    commands: HashMap<u64, BTreeSet<Option<u64>>>,
    first_sent_by_digest: HashMap<u64, Duration>,
}

impl SentLog {
    pub(super) fn new(recording: &Recording) -> SentLog {
        let mut log = SentLog::default();
        for rpc in &recording.rpcs {
            for (index, entry) in rpc.indexed_entries() {
                log.commands.entry(index).or_default().insert(entry.digest);
                if let Some(digest) = entry.digest {
                    log.indexes.entry(digest).or_default().insert(index);
                    log.first_sent_by_digest.entry(digest).or_insert(rpc.sent);
                }
            }
        }
        log
    }

    /// Returns the indexes at which `command` was sent, in ascending order.
    pub(super) fn indexes_of(&self, command: u64) -> Vec<u64> {
        let indexes = self.indexes.get(&command).into_iter().flatten();
        indexes.copied().collect()
    }

    /// Iterates over the commands that were sent at `index`.
    pub(super) fn commands_at(&self, index: u64) -> impl Iterator<Item = Option<u64>> {
        self.commands.get(&index).into_iter().flatten().copied()
    }

    /// Whether `command` was first sent after `time`.
    pub(super) fn is_newer_than(&self, command: u64, time: Duration) -> bool {
        self.first_sent_by_digest
            .get(&command)
            .is_some_and(|sent| *sent > time)
    }

    /// Returns when `command` was first sent.
    pub(super) fn first_sent(&self, command: u64) -> Option<Duration> {
        self.first_sent_by_digest.get(&command).copied()
    }

    /// Whether any entry at `index` was recorded.
    pub(super) fn has_index(&self, index: u64) -> bool {
        self.commands.contains_key(&index)
    }
}
