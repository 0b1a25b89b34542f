//! The arguments and replies of the RPCs between clerks and servers (Go: common.go).
//!
//! - "KVServer.Get" uses [`GetArgs`] and [`GetReply`].
//! - "KVServer.PutAppend" uses [`PutAppendArgs`] and [`PutAppendReply`].
//!
//! This file is yours to write, and these types are only a starting point. Add the fields that a
//! server needs to detect a duplicate request.

use serde::{Deserialize, Serialize};

/// The status of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Err {
    /// No status was set, like the empty string in Go.
    #[default]
    Unset,
    OK,
    /// A get asked for a key that does not exist.
    ErrNoKey,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PutOrAppend {
    Put,
    Append,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PutAppendArgs {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) op: PutOrAppend,
    // Your data here.
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct PutAppendReply {
    /// True if the server is not the leader. The clerk should try another server.
    pub(crate) wrong_leader: bool,
    pub(crate) err: Err,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) key: String,
    // Your data here.
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct GetReply {
    /// See [`PutAppendReply::wrong_leader`].
    pub(crate) wrong_leader: bool,
    pub(crate) err: Err,
    pub(crate) value: String,
}
