//! The log. Only this module converts an index of the log into a position in the vector of entries.

use labgob::Bytes;
use serde::{Deserialize, Serialize};

/// One entry of the log (Figure 2).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The term in which a leader received the command.
    pub(crate) term: u64,
    pub(crate) command: Bytes,
}

/// The entries after the snapshot. The last entry in the snapshot is the log's *base*. Invariant: `entries[i]` has
/// the index `base_index + 1 + i`, and the entries up to `base_index` are committed and in the snapshot.
#[derive(Default)]
pub(super) struct Log {
    /// Index and term of the base: 0 and 0 if there is no snapshot.
    base_index: usize,
    base_term: u64,
    entries: Vec<Entry>,
}

impl Log {
    /// A log with this base and without entries.
    pub(super) fn after(base_index: usize, base_term: u64) -> Log {
        Log {
            base_index,
            base_term,
            entries: Vec::new(),
        }
    }

    pub(super) fn base(&self) -> (usize, u64) {
        (self.base_index, self.base_term)
    }

    pub(super) fn base_index(&self) -> usize {
        self.base_index
    }

    /// The index after the base. If the log is empty, no entry has this index yet.
    pub(super) fn first_index(&self) -> usize {
        self.base_index + 1
    }

    pub(super) fn last_index(&self) -> usize {
        self.base_index + self.entries.len()
    }

    pub(super) fn last_term(&self) -> u64 {
        self.entries
            .last()
            .map_or(self.base_term, |entry| entry.term)
    }

    /// The number of entries after the base.
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The term of the entry at `index`, which may be the base; None before the base and after the last entry.
    pub(super) fn term(&self, index: usize) -> Option<u64> {
        match index.checked_sub(self.base_index)? {
            0 => Some(self.base_term),
            n => self.entries.get(n - 1).map(|entry| entry.term),
        }
    }

    /// Whether the leader's entry at `index`, which has the term `term`, is in this log or in the snapshot. This is
    /// true of every index before the base: the entries in the snapshot are committed, and every leader has them.
    pub(super) fn matches(&self, index: usize, term: u64) -> bool {
        index < self.base_index || self.term(index) == Some(term)
    }

    /// The entries from index `first` on. `first` may be one past the last index.
    pub(super) fn from(&self, first: usize) -> &[Entry] {
        &self.entries[first - self.base_index - 1..]
    }

    /// Appends an entry and returns its index.
    pub(super) fn push(&mut self, entry: Entry) -> usize {
        self.entries.push(entry);
        self.last_index()
    }

    /// Deletes the entries from index `first` on.
    pub(super) fn truncate(&mut self, first: usize) {
        self.entries.truncate(first - self.base_index - 1);
    }

    /// Makes the entry with this index and term the base. If the log has this entry, the entries after it stay. If
    /// not, all entries are deleted, because they may differ from the leader's.
    pub(super) fn compact(&mut self, index: usize, term: u64) {
        let has_entry = self.term(index) == Some(term);
        // A new vector frees the memory of the old entries.
        self.entries = if has_entry {
            self.from(index + 1).to_vec()
        } else {
            Vec::new()
        };
        (self.base_index, self.base_term) = (index, term);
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

    /// The last index in this log whose entry has the term `term`; None if there is none.
    pub(super) fn last_index_of_term(&self, term: u64) -> Option<usize> {
        // Terms never decrease along the log.
        let n = self.entries.partition_point(|entry| entry.term <= term);
        (n > 0 && self.entries[n - 1].term == term).then(|| self.base_index + n)
    }
}
