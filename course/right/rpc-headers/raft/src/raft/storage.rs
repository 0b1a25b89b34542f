//! The persisted format: the hard state, the log's base, and then one record per entry.

use super::protocol::{LogEntryProto, PeerId, TermIndex};
use super::raft_log::RaftLog;
use crate::persister::Persister;
use labgob::{Bytes, LabDecoder, LabEncoder};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct HardState {
    pub term: u64,
    pub vote: Option<PeerId>,
}

pub struct RaftStorage {
    persister: Arc<Persister>,
}

impl RaftStorage {
    pub fn new(persister: Arc<Persister>) -> RaftStorage {
        RaftStorage { persister }
    }

    pub fn load(&self) -> (HardState, RaftLog) {
        let bytes = self.persister.read_raft_state();
        if bytes.is_empty() {
            return Default::default();
        }
        let mut decoder = LabDecoder::new(&bytes[..]);
        let hard_state: HardState = decoder.decode_next().expect("corrupt hard state");
        let base: TermIndex = decoder.decode_next().expect("corrupt log base");
        let mut entries: Vec<LogEntryProto> = Vec::new();
        while let Some(entry) = decoder.decode_next_or_end().expect("corrupt log entry") {
            entries.push(entry);
        }
        (hard_state, RaftLog::new(base, entries))
    }

    pub fn load_snapshot(&self) -> Bytes {
        self.persister.read_snapshot()
    }

    pub fn save(&self, hard_state: &HardState, log: &RaftLog) {
        self.persister.save_raft_state(Self::serialize(hard_state, log));
    }

    pub fn save_with_snapshot(&self, hard_state: &HardState, log: &RaftLog, snapshot: Bytes) {
        let state = Self::serialize(hard_state, log);
        self.persister.save_state_and_snapshot(state, snapshot);
    }

    pub fn append(&self, entries: &[LogEntryProto]) {
        let mut bytes = Vec::new();
        Self::write_entries(&mut LabEncoder::new(&mut bytes), entries);
        self.persister.append_raft_state(&bytes);
    }

    fn serialize(hard_state: &HardState, log: &RaftLog) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut encoder = LabEncoder::new(&mut bytes);
        encoder.encode(hard_state).expect("failed to encode hard state");
        encoder.encode(&log.base()).expect("failed to encode log base");
        Self::write_entries(&mut encoder, log.tail_from(log.base().index + 1));
        bytes
    }

    fn write_entries(encoder: &mut LabEncoder<&mut Vec<u8>>, entries: &[LogEntryProto]) {
        for entry in entries {
            encoder.encode(entry).expect("failed to encode log entry");
        }
    }
}
