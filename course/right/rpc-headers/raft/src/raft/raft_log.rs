//! The in-memory log, which starts after the latest snapshot.

use super::protocol::{LogEntryProto, TermIndex};

#[derive(Default)]
pub struct RaftLog {
    base: TermIndex,
    entries: Vec<LogEntryProto>,
}

impl RaftLog {
    pub fn new(base: TermIndex, entries: Vec<LogEntryProto>) -> RaftLog {
        RaftLog { base, entries }
    }

    pub fn base(&self) -> TermIndex {
        self.base
    }

    pub fn last_index(&self) -> usize {
        self.base.index + self.entries.len()
    }

    pub fn last_term_index(&self) -> TermIndex {
        self.term_index_at(self.last_index())
    }

    fn offset_of(&self, index: usize) -> usize {
        index - self.base.index - 1
    }

    pub fn get(&self, index: usize) -> &LogEntryProto {
        &self.entries[self.offset_of(index)]
    }

    pub fn term_at(&self, index: usize) -> u64 {
        if index == self.base.index {
            return self.base.term;
        }
        self.get(index).term
    }

    pub fn term_index_at(&self, index: usize) -> TermIndex {
        TermIndex { term: self.term_at(index), index }
    }

    /// Compacted entries are committed, so they always match.
    pub fn contains(&self, position: TermIndex) -> bool {
        if position.index < self.base.index {
            return true;
        }
        position.index <= self.last_index() && self.term_at(position.index) == position.term
    }

    pub fn tail_from(&self, index: usize) -> &[LogEntryProto] {
        &self.entries[self.offset_of(index)..]
    }

    pub fn append(&mut self, entry: LogEntryProto) -> usize {
        self.entries.push(entry);
        self.last_index()
    }

    pub fn truncate_from(&mut self, index: usize) {
        let offset = self.offset_of(index);
        self.entries.truncate(offset);
    }

    /// Returns how many entries at the start of `batch` are already in the log.
    pub fn count_known(&self, previous_index: usize, batch: &[LogEntryProto]) -> usize {
        batch
            .iter()
            .zip(previous_index + 1..)
            .take_while(|(entry, index)| self.contains(TermIndex { term: entry.term, index: *index }))
            .count()
    }

    /// Returns the index from which the leader should retry.
    pub fn find_reject_hint(&self, previous_index: usize) -> usize {
        if previous_index > self.last_index() {
            return self.last_index() + 1;
        }
        let conflict_term = self.term_at(previous_index);
        let mut hint = previous_index;
        while hint > self.base.index + 1 && self.term_at(hint - 1) == conflict_term {
            hint -= 1;
        }
        hint
    }

    /// Discards everything that a snapshot at `position` replaces.
    pub fn purge(&mut self, position: TermIndex) {
        if self.contains(position) {
            self.entries.drain(..position.index - self.base.index);
        } else {
            self.entries.clear();
        }
        self.base = position;
    }
}
