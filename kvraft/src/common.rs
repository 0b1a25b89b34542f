//! The arguments and replies of the RPCs between clerks and servers (Go: common.go).
//!
//! - "KVServer.Get" uses [`GetArgs`] and [`GetReply`].
//! - "KVServer.PutAppend" uses [`PutAppendArgs`] and [`PutAppendReply`].
#![warn(clippy::all, clippy::unwrap_used)]

use serde::{Deserialize, Serialize};

/// The status of a request that the leader applied. It means nothing if `wrong_leader` is set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Err {
    #[default]
    OK,
    /// A get asked for a key that does not exist.
    ErrNoKey,
}

/// Identifies a request, so that a server can detect duplicates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestId {
    /// The clerk's random ID.
    pub(crate) client: u64,
    /// The request's sequence number, starting at 1. A clerk has only one request outstanding, so a
    /// server needs to remember only each clerk's latest number.
    pub(crate) seq: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PutOrAppend {
    Put,
    Append,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PutAppendArgs {
    pub(crate) id: RequestId,
    pub(crate) op: PutOrAppend,
    pub(crate) key: String,
    pub(crate) value: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PutAppendReply {
    /// True if the server is not the leader, or lost its leadership while the request was pending.
    /// The request may still be applied later.
    pub(crate) wrong_leader: bool,
    pub(crate) err: Err,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) id: RequestId,
    pub(crate) key: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct GetReply {
    /// See [`PutAppendReply::wrong_leader`].
    pub(crate) wrong_leader: bool,
    pub(crate) err: Err,
    /// Empty unless `err` is OK.
    pub(crate) value: String,
}
