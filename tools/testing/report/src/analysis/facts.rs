//! Derives the term and role of each server from its messages and from `get_state()`.
//!
//! A thread can stall for any length of time between making a decision and sending it, so a request
//! of term 3 may leave a server that is already in term 5. A [`Fact`] therefore claims only that it
//! was true at *some* moment in an interval:
//!
//! - A request shows the sender's state at some time before it was sent. That state need not have
//!   been persisted.
//! - A reply shows the receiver's state at some time after the request arrived. If the reply
//!   grants a vote or accepts AppendEntries, that state was persisted before the reply was sent. A
//!   rejection promises nothing. Nor does a reply to InstallSnapshot, because a server that has
//!   committed entry 9 acknowledges a snapshot up to entry 5 without installing it.
//!
//! Facts with different terms became true in the order of their terms, whatever their times.

use super::incarnations::Incarnations;
use super::raft_rpc::{RaftRpc, RpcKind};
use super::recording::Recording;
use record::ObservedState;
use std::time::Duration;

/// How stale the result of `get_state()` may be. A server may publish its state only periodically.
const MAX_STATE_AGE: Duration = Duration::from_millis(1200);

/// The term and role that a server had at some moment between `earliest` and `latest`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fact<'a> {
    pub(crate) server: usize,
    pub(crate) incarnation: usize,
    pub(crate) earliest: Duration,
    pub(crate) latest: Duration,
    pub(crate) term: u64,
    pub(crate) role: Role,
    /// The RPC that reveals this fact, or `None` if it came from `get_state()`.
    pub(crate) source: Option<&'a RaftRpc>,
    /// Whether the server must have persisted the term by `latest`.
    pub(crate) is_persisted: bool,
    /// Whether the term and incarnation are certain. An uncertain fact is displayed, but it cannot
    /// serve as proof.
    pub(crate) is_certain: bool,
}

/// A server's role in a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    /// The server requested votes.
    Candidate,
    /// The server accepted AppendEntries from the leader of the term.
    Follower,
    /// A follower or a candidate. `get_state()` and most replies do not distinguish the two.
    NonLeader,
}

/// Returns all facts about the servers' terms and roles, sorted by [`Fact::latest`].
pub(super) fn collect_facts(recording: &Recording) -> Vec<Fact<'_>> {
    let incarnations = &recording.incarnations;
    let mut facts = Vec::new();
    for rpc in &recording.rpcs {
        facts.extend(Fact::from_request(rpc, incarnations));
        facts.extend(Fact::from_reply(rpc));
    }
    for state in recording.servers.states.iter() {
        facts.extend(Fact::from_observed_state(state, incarnations));
    }
    facts.sort_by_key(|fact| fact.latest);
    facts
}

impl<'a> Fact<'a> {
    /// Returns the fact that a request reveals about its sender.
    fn from_request(rpc: &'a RaftRpc, incarnations: &Incarnations) -> Option<Fact<'a>> {
        let role = match rpc.kind {
            RpcKind::Vote => Role::Candidate,
            RpcKind::Append | RpcKind::Snapshot => Role::Leader,
            RpcKind::PreVote | RpcKind::Unknown => return None,
        };
        let incarnation = rpc.sender_incarnation?;
        let term = rpc.term?;
        Some(Fact {
            server: rpc.from,
            incarnation,
            earliest: incarnations.start_time(rpc.from, incarnation),
            latest: rpc.sent,
            term,
            role,
            source: Some(rpc),
            is_persisted: false,
            is_certain: true,
        })
    }

    /// Returns the fact that a reply reveals about the server that handled the request.
    fn from_reply(rpc: &'a RaftRpc) -> Option<Fact<'a>> {
        if matches!(rpc.kind, RpcKind::PreVote | RpcKind::Unknown) {
            return None;
        }
        let is_persisted = rpc.is_accepted() && rpc.kind != RpcKind::Snapshot;
        let is_follower = is_persisted && rpc.kind == RpcKind::Append;
        // A rejection may just echo the request's term, which proves nothing about the receiver.
        let reports_own_term = rpc.term.is_some() && rpc.reply_term != rpc.term;
        Some(Fact {
            server: rpc.to,
            incarnation: rpc.receiver_incarnation?,
            earliest: rpc.arrived?,
            latest: rpc.answered?,
            term: if is_persisted {
                rpc.term?
            } else {
                rpc.reply_term?
            },
            role: if is_follower {
                Role::Follower
            } else {
                Role::NonLeader
            },
            source: Some(rpc),
            is_persisted,
            is_certain: is_persisted || reports_own_term,
        })
    }

    /// Returns the fact that a call of `get_state()` reveals.
    fn from_observed_state(state: &ObservedState, incarnations: &Incarnations) -> Option<Fact<'a>> {
        let incarnation = incarnations.running_at(state.server, state.at)?;
        let start_time = incarnations.start_time(state.server, incarnation);
        Some(Fact {
            server: state.server,
            incarnation,
            earliest: state.asked.saturating_sub(MAX_STATE_AGE).max(start_time),
            latest: state.at,
            term: state.term,
            role: if state.is_leader {
                Role::Leader
            } else {
                Role::NonLeader
            },
            source: None,
            is_persisted: false,
            // If the server restarted during the call, the old incarnation may have answered.
            is_certain: incarnations.running_at(state.server, state.asked) == Some(incarnation),
        })
    }
}
