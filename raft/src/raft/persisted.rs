//! Writes the term, the vote and the log to the persister, and reads them back.
//!
//! This module is optional reading. Saving the term, the vote and the whole log after every change
//! would also be correct, but each save would take time proportional to the length of the log. Here
//! it takes time proportional to the size of the change.
//!
//! The persisted state is a sequence of labgob values, so it can be appended to:
//!
//! - `Some(entry)` adds an entry to the log.
//! - `None` is followed by a [`Header`].
//!
//! An entry takes at least four bytes more than its command: the entry's length, the `Some` tag,
//! the term and the command's length.

use super::log::{Entry, Log};
use crate::persister::Persister;
use labgob::{Bytes, LabDecoder, LabEncoder};
use serde::{Deserialize, Serialize};

/// When a new header is needed, a log with at most this many entries is rewritten in full. For a
/// longer log, only the change is appended.
const MAX_REWRITTEN_ENTRIES: usize = 1000;

/// A log whose commands total more than this is not rewritten either. Each vote needs a new header,
/// and if it took longer than an election timeout, no election would ever succeed.
const MAX_REWRITTEN_BYTES: usize = 1 << 20;

/// The persistent state other than the entries. Each header replaces the previous one. The order of
/// the fields is part of the stored format.
#[derive(Serialize, Deserialize)]
struct Header {
    current_term: u64,
    voted_for: Option<usize>,
    last_included_index: usize,
    last_included_term: u64,
    /// A reader keeps the preceding entries up to this index, and deletes the rest.
    last_kept: usize,
}

/// A summary of the persister's contents, used to work out which changes still need saving.
#[derive(Default)]
pub(super) struct PersistedState {
    current_term: u64,
    voted_for: Option<usize>,
    /// The persister's entries match the log up to this index.
    last_index: usize,
    /// The index of the persister's last entry. Its entries after `last_index` have since been
    /// deleted from the log.
    last_written_index: usize,
}

impl PersistedState {
    pub(super) fn current_term(&self) -> u64 {
        self.current_term
    }

    pub(super) fn voted_for(&self) -> Option<usize> {
        self.voted_for
    }

    /// The index up to which the log is persisted.
    pub(super) fn last_index(&self) -> usize {
        self.last_index
    }

    /// Records that the entry at index `first` and all entries after it were deleted from the log.
    pub(super) fn record_truncation(&mut self, first: usize) {
        self.last_index = self.last_index.min(first - 1);
    }

    /// Saves any changes since the last save, in time proportional to the number of new entries.
    ///
    /// If the term or the vote changed, or entries were deleted, a short log is rewritten in full.
    /// That clears deleted entries and old headers out of the persisted state.
    pub(super) fn save(
        &mut self,
        persister: &Persister,
        term: u64,
        vote: Option<usize>,
        log: &Log,
    ) {
        let needs_header = (self.current_term, self.voted_for) != (term, vote)
            || self.last_index < self.last_written_index;
        if needs_header && is_short(log) {
            let header = encode_header(term, vote, log, log.last_included_index());
            persister.save_raft_state(encode_entries(header, log.entries_from(log.first_index())));
        } else if needs_header || self.last_index < log.last_index() {
            let header = if needs_header {
                encode_header(term, vote, log, self.last_index)
            } else {
                Vec::new()
            };
            persister.append_raft_state(&encode_entries(
                header,
                log.entries_from(self.last_index + 1),
            ));
        }
        self.mark_persisted(term, vote, log);
    }

    /// Saves the whole state together with the snapshot, which must end at the log's last included
    /// index. The save is atomic, so a crash cannot separate the two.
    pub(super) fn save_with_snapshot(
        &mut self,
        persister: &Persister,
        term: u64,
        vote: Option<usize>,
        log: &Log,
        snapshot: Bytes,
    ) {
        let header = encode_header(term, vote, log, log.last_included_index());
        persister.save_state_and_snapshot(
            encode_entries(header, log.entries_from(log.first_index())),
            snapshot,
        );
        self.mark_persisted(term, vote, log);
    }

    fn mark_persisted(&mut self, term: u64, vote: Option<usize>, log: &Log) {
        let last_index = log.last_index();
        *self = PersistedState {
            current_term: term,
            voted_for: vote,
            last_index,
            last_written_index: last_index,
        };
    }

    /// Decodes the persisted bytes into their summary and the log.
    pub(super) fn read(bytes: &[u8]) -> Result<(PersistedState, Log), labgob::Error> {
        let mut persisted = PersistedState::default();
        let mut log = Log::default();
        let mut d = LabDecoder::new(bytes);
        while let Some(value) = d.decode_next_or_end::<Option<Entry>>()? {
            if let Some(entry) = value {
                log.push(entry);
                continue;
            }
            let header: Header = d.decode_next()?;
            persisted.current_term = header.current_term;
            persisted.voted_for = header.voted_for;
            if log.last_included() != (header.last_included_index, header.last_included_term) {
                log = Log::after_snapshot(header.last_included_index, header.last_included_term);
            }
            log.truncate(header.last_kept + 1);
        }
        persisted.mark_persisted(persisted.current_term, persisted.voted_for, &log);
        Ok((persisted, log))
    }
}

/// Whether the log is cheap to rewrite in full.
fn is_short(log: &Log) -> bool {
    let entries = log.entries_from(log.first_index());
    let command_sizes = entries.iter().map(|entry| entry.command.len());
    log.len() <= MAX_REWRITTEN_ENTRIES && command_sizes.sum::<usize>() <= MAX_REWRITTEN_BYTES
}

/// Encodes a [`Header`], with the `None` that precedes it.
fn encode_header(term: u64, vote: Option<usize>, log: &Log, last_kept: usize) -> Vec<u8> {
    let (last_included_index, last_included_term) = log.last_included();
    let header = Header {
        current_term: term,
        voted_for: vote,
        last_included_index,
        last_included_term,
        last_kept,
    };
    let mut bytes = Vec::new();
    let mut e = LabEncoder::new(&mut bytes);
    e.encode(&None::<Entry>)
        .and_then(|()| e.encode(&header))
        .unwrap_or_else(|e| panic!("raft: persist: {e}"));
    bytes
}

/// Appends the encoded entries to `bytes` and returns the result.
fn encode_entries(mut bytes: Vec<u8>, entries: &[Entry]) -> Vec<u8> {
    let mut e = LabEncoder::new(&mut bytes);
    entries
        .iter()
        .try_for_each(|entry| e.encode(&Some(entry)))
        .unwrap_or_else(|e| panic!("raft: persist: {e}"));
    bytes
}
