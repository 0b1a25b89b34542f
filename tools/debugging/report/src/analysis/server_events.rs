//! The events at each server, merged into one sequence.

use super::raft_rpc::RaftRpc;
use record::Mark;
use std::time::Duration;

/// Something that happened at a server.
#[derive(Clone, Copy)]
pub(crate) struct ServerEvent<'a> {
    pub(crate) at: Duration,
    pub(crate) server: usize,
    pub(crate) kind: ServerEventKind<'a>,
}

/// The kinds of [`ServerEvent`].
#[derive(Clone, Copy)]
pub(crate) enum ServerEventKind<'a> {
    /// The server started or restarted.
    Started,
    Crashed,
    /// The server accepted a command in `start`, or applied one.
    Command(&'a Mark),
    SentRequest(&'a RaftRpc),
    ReceivedRequest(&'a RaftRpc),
    SentReply(&'a RaftRpc),
    ReceivedReply(&'a RaftRpc),
}
