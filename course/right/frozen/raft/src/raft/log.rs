//! The Raft log. Only this module converts log indexes to positions in the vector of entries.

use labgob::Bytes;
use serde::{Deserialize, Serialize};

/// One entry of the log (Figure 2).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The term in which a leader received the command.
    pub(crate) term: u64,
    pub(crate) command: Bytes,
}

/// The log entries that follow the snapshot.
///
/// Invariant: `entries[i]` has the index `last_included_index + 1 + i`. All entries up to
/// `last_included_index` are committed and covered by the snapshot.
#[derive(Default)]
pub(super) struct Log {
    /// The index of the last entry that the snapshot covers, or 0 if there is no snapshot.
    last_included_index: usize,
    /// The term of that entry, or 0 if there is no snapshot.
    last_included_term: u64,
    entries: Vec<Entry>,
}

impl Log {
    /// Creates an empty log that follows a snapshot.
    pub(super) fn after_snapshot(last_included_index: usize, last_included_term: u64) -> Log {
        Log {
            last_included_index,
            last_included_term,
            entries: Vec::new(),
        }
    }

    /// The index and term of the last entry that the snapshot covers.
    pub(super) fn last_included(&self) -> (usize, u64) {
        (self.last_included_index, self.last_included_term)
    }

    pub(super) fn last_included_index(&self) -> usize {
        self.last_included_index
    }

    /// The first index after the snapshot. If the log is empty, no entry has this index yet.
    pub(super) fn first_index(&self) -> usize {
        self.last_included_index + 1
    }

    pub(super) fn last_index(&self) -> usize {
        self.last_included_index + self.entries.len()
    }

    pub(super) fn last_term(&self) -> u64 {
        self.entries
            .last()
            .map_or(self.last_included_term, |entry| entry.term)
    }

    /// The number of entries after the snapshot.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The term of the entry at `index`, or `None` if `index` is before the last included index or
    /// after the end of the log.
    pub(super) fn term(&self, index: usize) -> Option<u64> {
        match index.checked_sub(self.last_included_index)? {
            0 => Some(self.last_included_term),
            n => self.entries.get(n - 1).map(|entry| entry.term),
        }
    }

    /// Whether this log or the snapshot contains the leader's entry with this index and term.
    ///
    /// This is true for every index before the last included index, because the snapshot covers
    /// only committed entries, and every leader has those.
    pub(super) fn matches(&self, index: usize, term: u64) -> bool {
        index < self.last_included_index || self.term(index) == Some(term)
    }

    /// The entries from index `first` to the end. `first` may be one past the last index.
    pub(super) fn entries_from(&self, first: usize) -> &[Entry] {
        &self.entries[first - self.last_included_index - 1..]
    }

    /// Appends an entry and returns its index.
    pub(super) fn push(&mut self, entry: Entry) -> usize {
        self.entries.push(entry);
        self.last_index()
    }

    /// Deletes the entry at index `first` and all entries after it.
    pub(super) fn truncate(&mut self, first: usize) {
        self.entries.truncate(first - self.last_included_index - 1);
    }

    /// Discards the entries covered by a snapshot that ends at `index` and `term`.
    ///
    /// If the log contains that last entry, the entries after it are kept. Otherwise all entries
    /// are deleted, because they may differ from the leader's.
    pub(super) fn compact(&mut self, index: usize, term: u64) {
        let has_entry = self.term(index) == Some(term);
        // Allocating a new vector frees the memory of the old entries.
        self.entries = if has_entry {
            self.entries_from(index + 1).to_vec()
        } else {
            Vec::new()
        };
        self.last_included_index = index;
        self.last_included_term = term;
    }

    /// The first index in this log whose entry has the same term as the entry at `index`.
    pub(super) fn first_index_of_same_term(&self, index: usize) -> usize {
        let term = self.term(index);
        let mut first = index;
        while first > self.first_index() && self.term(first - 1) == term {
            first -= 1;
        }
        first
    }

    /// The index of the last entry from `term` in this log, if there is one.
    pub(super) fn last_index_of_term(&self, term: u64) -> Option<usize> {
        // Terms never decrease along the log.
        let n = self.entries.partition_point(|entry| entry.term <= term);
        (n > 0 && self.entries[n - 1].term == term).then(|| self.last_included_index + n)
    }
}
