//! The commands that AppendEntries RPCs carried, whether or not they were committed.

use crate::analysis::recording::Recording;
use crate::explain::fast_hash::{FastHashMap, FastHashSet};
use std::collections::BTreeSet;
use std::time::Duration;

/// An entry with a command, as the first AppendEntries with it showed it.
pub(crate) struct SentCopy {
    pub(crate) index: u64,
    /// The entry's term, or the sender's if that could not be read.
    pub(crate) term: u64,
    pub(crate) sender: usize,
    pub(crate) sent: Duration,
}

/// Every command that was sent at each log index. Commands are represented by their digests.
///
/// Only the first entries of a long request are recorded, so some may be missing.
#[derive(Default)]
pub(crate) struct SentLog {
    /// The entries with each command, in chronological order.
    pub(crate) copies: FastHashMap<u64, Vec<SentCopy>>,
    /// The indexes of those entries, in ascending order.
    indexes: FastHashMap<u64, Vec<u64>>,
    /// `None` stands for an entry without a command.
    commands: FastHashMap<u64, BTreeSet<Option<u64>>>,
}

impl SentLog {
    pub(super) fn new(recording: &Recording) -> SentLog {
        let mut log = SentLog::default();
        let mut seen = FastHashSet::default();
        for rpc in &recording.rpcs {
            for (index, entry) in rpc.indexed_entries() {
                if !seen.insert((index, entry.term, entry.digest)) {
                    continue;
                }
                log.commands.entry(index).or_default().insert(entry.digest);
                if let Some(digest) = entry.digest {
                    log.copies.entry(digest).or_default().push(SentCopy {
                        index,
                        term: entry.term.or(rpc.term).unwrap_or_default(),
                        sender: rpc.from,
                        sent: rpc.sent,
                    });
                }
            }
        }
        for (digest, copies) in &log.copies {
            let mut indexes = Vec::from_iter(copies.iter().map(|copy| copy.index));
            indexes.sort_unstable();
            indexes.dedup();
            log.indexes.insert(*digest, indexes);
        }
        log
    }

    /// Returns the entries with `command`, in chronological order.
    pub(crate) fn copies_of(&self, command: u64) -> &[SentCopy] {
        self.copies.get(&command).map_or(&[], Vec::as_slice)
    }

    /// Returns the indexes at which `command` was sent, in ascending order.
    pub(super) fn indexes_of(&self, command: u64) -> &[u64] {
        self.indexes.get(&command).map_or(&[], Vec::as_slice)
    }

    /// Returns the indexes at which a command that satisfies `is_match` was sent, in any order.
    pub(super) fn find_indexes(&self, is_match: impl Fn(&Option<u64>) -> bool) -> Vec<u64> {
        let matches = self
            .commands
            .iter()
            .filter(|(_, sent)| sent.iter().any(&is_match));
        matches.map(|(index, _)| *index).collect()
    }

    /// Returns when `command` was first sent, or `None` if no recorded RPC carried it.
    pub(crate) fn first_sent(&self, command: u64) -> Option<Duration> {
        Some(self.copies_of(command).first()?.sent)
    }

    /// Whether any entry at `index` was recorded.
    pub(super) fn has_index(&self, index: u64) -> bool {
        self.commands.contains_key(&index)
    }
}
