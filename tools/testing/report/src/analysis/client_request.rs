//! An RPC from a client to a key/value server.

use record::Scalar;
use std::time::Duration;

/// An RPC that a client sent for one of its operations.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClientRequest {
    /// The RPC's position among all recorded RPCs. The failure report identifies it by this
    /// number.
    pub(crate) number: usize,
    /// The RPC's ID, by which a recorded call of `start` refers to it.
    pub(crate) rpc_id: u64,
    /// The client's name.
    pub(crate) client: String,
    /// The position of the operation in the recording's list of operations.
    pub(crate) operation: usize,
    pub(crate) server: Option<usize>,
    /// When the request was sent.
    pub(crate) sent: Duration,
    /// When the handler started.
    pub(crate) arrived: Option<Duration>,
    /// When the handler returned.
    pub(crate) answered: Option<Duration>,
    /// When the client's call returned, with or without a reply.
    pub(crate) ended: Option<Duration>,
    pub(crate) has_reply: bool,
    /// Whether the reply reports success, or `None` if its meaning could not be inferred.
    pub(crate) is_success: Option<bool>,
    /// Whether this reply completed a write, but differs from the replies that completed most other
    /// writes. The clerk may have mistaken an error for a success, in which case `is_success` is
    /// wrong too.
    pub(crate) has_unusual_reply: bool,
    /// The strings in the reply to a Get, unless the reply may have the non-empty result.
    pub(crate) other_texts: Vec<String>,
    /// Whether the request contains the value that its operation writes. If not, it was matched by
    /// time alone and may really belong to an earlier operation.
    pub(crate) is_matched_by_value: bool,
    /// The fields that may identify the request, or `None` if it was not recorded in full.
    pub(crate) id_fields: Option<IdFields>,
    /// Whether the request has another purpose than its operation, such as opening a session.
    pub(crate) is_auxiliary: bool,
    /// The calls of `start` that were made for this request, as positions among the recorded ones.
    pub(crate) start_calls: Vec<usize>,
}

/// The names and values of the request fields other than the operation's kind, key and value. They
/// are typically a client ID and a sequence number.
pub(crate) type IdFields = Vec<(String, Scalar)>;
