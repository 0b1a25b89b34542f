//! The term and role that a server provably had within some interval.

use super::raft_rpc::RaftRpc;
use std::time::Duration;

/// The term and the role in which a server was at some moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fact<'a> {
    pub(crate) server: usize,
    /// Which of its lives the server was in.
    pub(crate) life: usize,
    /// It held at some moment between these times.
    pub(crate) from: Duration,
    pub(crate) at: Duration,
    pub(crate) term: u64,
    pub(crate) role: Role,
    /// The message that tells it. None: the server was asked for its state.
    pub(crate) told: Option<&'a RaftRpc>,
    /// Whether it was saved by the second time.
    pub(crate) is_saved: bool,
    /// Whether the server was in this life and in this term for certain. What is not sure is told, and proves nothing.
    pub(crate) is_sure: bool,
}

/// A role in a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    /// The server asks for votes.
    Candidate,
    /// The server accepts what the leader of the term sends.
    Follower,
    /// A follower or a candidate: the harness asks whether a server leads, and nothing else.
    Other,
}
