//! What the persister holds, and how it is written and read.
//!
//! Optional reading: to save the term, the vote and the whole log at each change would do the same. That takes time in
//! proportion to the length of the log. Here a save takes time in proportion to what has changed.
//!
//! The saved state is a sequence of labgob values, which can be extended at its end. `Some(entry)` adds an entry.
//! `None` is followed by a *head*: the term, the vote, the log's base, and an index after which all entries read so far
//! are deleted. An entry takes the bytes of its command and at least four more (its length, the `Some`, its term, its
//! command's length).

use super::log::{Entry, Log};
use crate::persister::Persister;
use labgob::{Bytes, LabDecoder, LabEncoder};

/// The most entries that are written anew when the term or the vote changes. With a longer log, only the change is
/// added to what the persister holds.
const SHORT_LOG: usize = 1000;

/// What the persister holds. Invariant: the persister's entries up to `last_index` are those of the log; its
/// entries after `last_index`, up to `end`, are no longer in the log.
#[derive(Default)]
pub(super) struct Saved {
    current_term: u64,
    voted_for: Option<usize>,
    last_index: usize,
    end: usize,
}

impl Saved {
    pub(super) fn current_term(&self) -> u64 {
        self.current_term
    }

    pub(super) fn voted_for(&self) -> Option<usize> {
        self.voted_for
    }

    /// The index up to which the persister has the log.
    pub(super) fn last_index(&self) -> usize {
        self.last_index
    }

    /// Records that the entries from index `first` on are no longer in the log.
    pub(super) fn note_deleted(&mut self, first: usize) {
        self.last_index = self.last_index.min(first - 1);
    }

    /// Saves what has changed, if anything has. This takes time in proportion to the number of new entries. When
    /// the term or the vote has changed, a short log is written anew: the saved state then holds no deleted entries
    /// and no old heads.
    pub(super) fn save(
        &mut self,
        persister: &Persister,
        term: u64,
        vote: Option<usize>,
        log: &Log,
    ) {
        let needs_head =
            (self.current_term, self.voted_for) != (term, vote) || self.last_index < self.end;
        if needs_head && log.len() <= SHORT_LOG {
            let head = encode_head(term, vote, log, log.base_index());
            persister.save_raft_state(encode_entries(head, log.from(log.first_index())));
        } else if needs_head || self.last_index < log.last_index() {
            let head = if needs_head {
                encode_head(term, vote, log, self.last_index)
            } else {
                Vec::new()
            };
            persister.append_raft_state(&encode_entries(head, log.from(self.last_index + 1)));
        }
        self.mark_saved(term, vote, log);
    }

    /// Saves everything, together with the snapshot, which ends at the log's base. Both are saved in one step: a
    /// crash cannot come between them.
    pub(super) fn save_with_snapshot(
        &mut self,
        persister: &Persister,
        term: u64,
        vote: Option<usize>,
        log: &Log,
        snapshot: Bytes,
    ) {
        let head = encode_head(term, vote, log, log.base_index());
        persister
            .save_state_and_snapshot(encode_entries(head, log.from(log.first_index())), snapshot);
        self.mark_saved(term, vote, log);
    }

    fn mark_saved(&mut self, term: u64, vote: Option<usize>, log: &Log) {
        let last_index = log.last_index();
        *self = Saved {
            current_term: term,
            voted_for: vote,
            last_index,
            end: last_index,
        };
    }

    /// Reads what was saved: what the persister holds, and the log.
    pub(super) fn read(bytes: &[u8]) -> Result<(Saved, Log), labgob::Error> {
        let mut saved = Saved::default();
        let mut log = Log::default();
        let mut d = LabDecoder::new(bytes);
        while let Some(value) = d.decode_next_or_end::<Option<Entry>>()? {
            if let Some(entry) = value {
                log.push(entry);
                continue;
            }
            let (term, vote, base_index, base_term, kept): (_, _, _, _, usize) = d.decode_next()?;
            (saved.current_term, saved.voted_for) = (term, vote);
            if log.base() != (base_index, base_term) {
                log = Log::after(base_index, base_term);
            }
            log.truncate(kept + 1);
        }
        saved.mark_saved(saved.current_term, saved.voted_for, &log);
        Ok((saved, log))
    }
}

/// An encoded head. The entries before it stay up to index `kept`; the rest is deleted.
fn encode_head(term: u64, vote: Option<usize>, log: &Log, kept: usize) -> Vec<u8> {
    let (base_index, base_term) = log.base();
    let mut bytes = Vec::new();
    let mut e = LabEncoder::new(&mut bytes);
    e.encode(&None::<Entry>)
        .and_then(|()| e.encode(&(term, vote, base_index, base_term, kept)))
        .unwrap_or_else(|e| panic!("raft: persist: {e}"));
    bytes
}

/// `bytes`, followed by the encoded entries.
fn encode_entries(mut bytes: Vec<u8>, entries: &[Entry]) -> Vec<u8> {
    let mut e = LabEncoder::new(&mut bytes);
    entries
        .iter()
        .try_for_each(|entry| e.encode(&Some(entry)))
        .unwrap_or_else(|e| panic!("raft: persist: {e}"));
    bytes
}
