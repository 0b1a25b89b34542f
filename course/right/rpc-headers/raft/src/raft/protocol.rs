//! The messages that peers exchange.

use labgob::Bytes;
use serde::{Deserialize, Serialize};

pub type PeerId = usize;

/// A position in the log. The derived order is the "up-to-date" order of section 5.4.1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TermIndex {
    pub term: u64,
    pub index: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LogEntryProto {
    pub term: u64,
    pub payload: Bytes,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct RpcHeader {
    pub sender_id: PeerId,
    pub sender_term: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct VoteRequest {
    pub header: RpcHeader,
    pub candidate_last_entry: TermIndex,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct VoteResponse {
    pub header: RpcHeader,
    pub reject: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AppendRequest {
    pub header: RpcHeader,
    pub previous: TermIndex,
    pub batch: Vec<LogEntryProto>,
    pub committed: usize,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub enum AppendResult {
    #[default]
    NotLeader,
    Success,
    Inconsistency {
        reject_hint: usize,
    },
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AppendResponse {
    pub header: RpcHeader,
    pub result: AppendResult,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SnapshotRequest {
    pub header: RpcHeader,
    pub metadata: TermIndex,
    pub data: Bytes,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SnapshotResponse {
    pub header: RpcHeader,
}
