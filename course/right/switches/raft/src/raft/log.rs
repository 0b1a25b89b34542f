//! The log, and the indexes by which the service knows its entries.

use super::design::{BlankEntry, DESIGN};
use labgob::Bytes;
use serde::{Deserialize, Serialize};

/// A log entry. The command of a blank entry is empty.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub term: u64,
    pub command: Bytes,
}

pub struct Log {
    /// The index of `entries[0]`, which is a placeholder for the last discarded entry.
    first_index: usize,
    entries: Vec<Entry>,
    /// The index of each entry as the service counts. It is lower than Raft's own index if there
    /// are blank entries that do not count.
    service_indexes: Vec<usize>,
}

impl Log {
    /// Returns an empty log that continues after the entry with these indexes and this term.
    pub fn after(index: usize, service_index: usize, term: u64) -> Log {
        let command = Bytes::default();
        Log {
            first_index: index,
            entries: vec![Entry { term, command }],
            service_indexes: vec![service_index],
        }
    }

    pub fn first_index(&self) -> usize {
        self.first_index
    }

    pub fn last_index(&self) -> usize {
        self.first_index + self.entries.len() - 1
    }

    pub fn entry(&self, index: usize) -> &Entry {
        &self.entries[index - self.first_index]
    }

    pub fn term_at(&self, index: usize) -> u64 {
        self.entry(index).term
    }

    pub fn last_term(&self) -> u64 {
        self.term_at(self.last_index())
    }

    pub fn entries_from(&self, index: usize) -> &[Entry] {
        &self.entries[index - self.first_index..]
    }

    pub fn service_index(&self, index: usize) -> usize {
        self.service_indexes[index - self.first_index]
    }

    /// Returns Raft's index of the command that the service knows as `service_index`.
    pub fn raft_index(&self, service_index: usize) -> usize {
        self.first_index + self.service_indexes.partition_point(|i| *i < service_index)
    }

    /// Whether the log has the leader's entry with this index and term. Discarded entries are
    /// committed, so every leader has the same ones.
    pub fn has_entry(&self, index: usize, term: u64) -> bool {
        index < self.first_index || (index <= self.last_index() && self.term_at(index) == term)
    }

    /// Returns the index after the last entry whose term is at most `term`.
    pub fn index_after_term(&self, term: u64) -> usize {
        self.first_index + self.entries.partition_point(|entry| entry.term <= term)
    }

    pub fn push(&mut self, entry: Entry) {
        let is_counted = !entry.command.is_empty() || DESIGN.blank_entry != BlankEntry::Uncounted;
        let previous = self.service_index(self.last_index());
        self.service_indexes
            .push(previous + usize::from(is_counted));
        self.entries.push(entry);
    }

    /// Deletes the entry at `index` and all later ones.
    pub fn truncate(&mut self, index: usize) {
        self.entries.truncate(index - self.first_index);
        self.service_indexes.truncate(index - self.first_index);
    }

    /// Discards the entries up to `index`, except for the tail that the design retains.
    pub fn discard_up_to(&mut self, mut index: usize) {
        let mut retained_bytes = 0;
        while index > self.first_index {
            retained_bytes += size_of::<u64>() + self.entry(index).command.len();
            if retained_bytes > DESIGN.retained_log_bytes {
                break;
            }
            index -= 1;
        }
        self.entries.drain(..index - self.first_index);
        self.service_indexes.drain(..index - self.first_index);
        self.first_index = index;
    }
}
