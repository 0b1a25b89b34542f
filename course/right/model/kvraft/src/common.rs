//! The arguments and replies of the RPCs between clerks and servers (Go: common.go).

use serde::{Deserialize, Serialize};

/// Identifies a request. A retry has the same ID as the original.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestId {
    pub(crate) client_id: u64,
    /// The request's number among those of its clerk, starting at 1.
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
    /// True if the server is not the leader, or stopped being the leader before the request was
    /// applied. The request may still take effect, so the clerk must retry it with the same ID.
    pub(crate) wrong_leader: bool,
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
    /// The key's value, or an empty string if the key does not exist.
    pub(crate) value: String,
}
