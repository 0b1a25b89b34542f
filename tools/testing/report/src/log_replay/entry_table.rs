//! The distinct log entries of a test.
//!
//! A leader creates an entry once, and many logs then refer to it. Its term and its command may be
//! learned from different events, so either can be unknown. Throughout this module, an unknown term
//! is `None` and an unknown command is the empty string.

use std::collections::HashMap;

/// An index into the [`EntryTable`].
pub(super) type EntryId = u32;

/// The ID shared by all entries about which nothing is known.
pub(super) const UNKNOWN_ENTRY: EntryId = 0;

/// Assigns an ID to each distinct log entry, and accumulates the knowledge about it.
pub(super) struct EntryTable<'a> {
    /// The term and the command of each entry, indexed by ID.
    pub(super) entries: Vec<(Option<u64>, &'a str)>,
    /// The entries that have appeared at each log index.
    pub(super) ids_by_index: HashMap<u64, Vec<EntryId>>,
}

impl<'a> EntryTable<'a> {
    pub(super) fn new() -> EntryTable<'a> {
        EntryTable {
            entries: vec![(None, "")],
            ids_by_index: HashMap::new(),
        }
    }

    pub(super) fn entry_term(&self, id: EntryId) -> Option<u64> {
        self.entries[id as usize].0
    }

    /// Returns the ID of the entry with this log index, term and command. Adds an entry unless the
    /// arguments identify an existing one.
    pub(super) fn find_or_insert(
        &mut self,
        index: u64,
        term: Option<u64>,
        command: &'a str,
    ) -> EntryId {
        if let Some(id) = self.find_entry(index, term, command) {
            self.fill_in_unknowns(id, term, command);
            return id;
        }
        let id = self.entries.len() as EntryId;
        self.entries.push((term, command));
        self.ids_by_index.entry(index).or_default().push(id);
        id
    }

    fn find_entry(&self, index: u64, term: Option<u64>, command: &str) -> Option<EntryId> {
        let mut candidates = self.ids_by_index.get(&index)?.iter().copied();
        if term.is_some() {
            // A term has one leader, which creates at most one entry at each index.
            return candidates.find(|id| self.matches(*id, term, command) == Some(true));
        }
        // Entries from several terms can have the same command, so the match must be unique.
        let mut matching =
            candidates.filter(|id| !command.is_empty() && self.entries[*id as usize].1 == command);
        let first = matching.next()?;
        matching.next().is_none().then_some(first)
    }

    /// Sets an entry's term and command where they were unknown.
    pub(super) fn fill_in_unknowns(&mut self, id: EntryId, term: Option<u64>, command: &'a str) {
        let (known_term, known_command) = &mut self.entries[id as usize];
        if known_term.is_none() {
            *known_term = term;
        }
        if known_command.is_empty() {
            *known_command = command;
        }
    }

    /// Returns whether an entry is the one with this term and command, or `None` if too little is
    /// known. Equal terms prove a match unless the commands differ.
    pub(super) fn matches(&self, id: EntryId, term: Option<u64>, command: &str) -> Option<bool> {
        let (known_term, known_command) = self.entries[id as usize];
        if !known_command.is_empty() && !command.is_empty() && known_command != command {
            return Some(false);
        }
        Some(known_term? == term?)
    }

    /// Returns whether two entries at one log index are the same, or `None` if too little is known.
    pub(super) fn are_same(&self, first: EntryId, second: EntryId) -> Option<bool> {
        if first == second && first != UNKNOWN_ENTRY {
            return Some(true);
        }
        let (term, command) = self.entries[second as usize];
        self.matches(first, term, command)
    }
}
