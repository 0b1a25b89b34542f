//! Writes and reads the persisted state, which is a header followed by the entries.

use super::design::DESIGN;
use super::log::{Entry, Log};
use super::{Bug, Raft, State};
use labgob::{Bytes, LabDecoder, LabEncoder};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Header {
    current_term: u64,
    voted_for: Option<usize>,
    snapshot_index: usize,
    /// The indexes and the term of the last discarded entry.
    first_index: usize,
    first_service_index: usize,
    first_term: u64,
}

impl Raft {
    pub(super) fn persist(&self, state: &mut State) {
        state.persisted_index = state.log.last_index();
        self.persister.save_raft_state(state.encode());
    }

    pub(super) fn persist_with_snapshot(&self, state: &mut State, snapshot: Bytes) {
        state.persisted_index = state.log.last_index();
        self.persister
            .save_state_and_snapshot(state.encode(), snapshot);
    }

    /// Persists the entries that were appended since the last save, if there are any.
    pub(super) fn persist_new_entries(&self, state: &mut State) {
        if state.persisted_index < state.log.last_index() {
            self.save_after_persisted_state(state);
        }
    }

    /// Ends an RPC handler. A server in term 0 has no header yet that entries could follow.
    pub(super) fn persist_after_handler(&self, state: &mut State) {
        if DESIGN.persists_in_every_handler && state.current_term > 0 {
            self.save_after_persisted_state(state);
        }
    }

    fn save_after_persisted_state(&self, state: &mut State) {
        let new_bytes = encode_entries(state.log.entries_from(state.persisted_index + 1));
        state.persisted_index = state.log.last_index();
        if DESIGN.rewrites_state {
            // Reusing the old bytes has the same effect as encoding the log again, but is faster.
            let mut bytes = self.persister.read_raft_state();
            bytes.extend(new_bytes);
            self.persister.save_raft_state(bytes);
        } else {
            self.persister.append_raft_state(&new_bytes);
        }
    }
}

impl State {
    fn encode(&self) -> Vec<u8> {
        let first_index = self.log.first_index();
        let header = Header {
            current_term: self.current_term,
            voted_for: self
                .voted_for
                .filter(|_| !Bug::VoteNotPersisted.is_planted()),
            snapshot_index: self.snapshot_index,
            first_index,
            first_service_index: self.log.service_index(first_index),
            first_term: self.log.term_at(first_index),
        };
        let mut bytes = labgob::encode(&header).expect("numbers can be encoded");
        bytes.extend(encode_entries(self.log.entries_from(first_index + 1)));
        bytes
    }

    /// Restores the persisted state, unless this server has never run.
    pub(super) fn read_persist(&mut self, bytes: &[u8]) {
        if bytes.is_empty() {
            return;
        }
        let mut decoder = LabDecoder::new(bytes);
        let header: Header = decoder.decode_next().expect("the state is intact");
        self.current_term = header.current_term;
        self.voted_for = header.voted_for;
        self.snapshot_index = header.snapshot_index;
        self.log = Log::after(
            header.first_index,
            header.first_service_index,
            header.first_term,
        );
        while let Some(entry) = decoder.decode_next_or_end().expect("the log is intact") {
            self.log.push(entry);
        }
        self.persisted_index = self.log.last_index();
        self.commit_index = self.snapshot_index;
        if DESIGN.service_reads_snapshot {
            self.last_applied = self.snapshot_index;
        }
    }
}

fn encode_entries(entries: &[Entry]) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut encoder = LabEncoder::new(&mut bytes);
    for entry in entries {
        encoder.encode(entry).expect("an entry can be encoded");
    }
    bytes
}
