//! Merges the starts, crashes, commands and messages of all servers into one sequence.

use super::raft_rpc::RaftRpc;
use super::recording::Recording;
use record::CommandEvent;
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
    Command(&'a CommandEvent),
    SentRequest(&'a RaftRpc),
    ReceivedRequest(&'a RaftRpc),
    SentReply(&'a RaftRpc),
    ReceivedReply(&'a RaftRpc),
}

/// Returns the events of all servers in chronological order. Messages that a server sent after it
/// had crashed, and replies to such a server, are left out.
pub(super) fn collect_server_events(recording: &Recording) -> Vec<ServerEvent<'_>> {
    let mut events = Vec::new();
    let mut push = |at, server, kind| {
        if server < recording.servers.count {
            events.push(ServerEvent { at, server, kind });
        }
    };
    for event in recording.servers.lives.iter() {
        let kind = if event.is_up {
            ServerEventKind::Started
        } else {
            ServerEventKind::Crashed
        };
        push(event.at, event.server, kind);
    }
    for event in recording.servers.marks.iter() {
        push(event.at, event.server, ServerEventKind::Command(event));
    }
    for rpc in &recording.rpcs {
        if rpc.sender_incarnation.is_some() {
            push(rpc.sent, rpc.from, ServerEventKind::SentRequest(rpc));
        }
        if let Some(arrived) = rpc.arrived {
            push(arrived, rpc.to, ServerEventKind::ReceivedRequest(rpc));
        }
        if let Some(answered) = rpc.answered
            && rpc.receiver_incarnation.is_some()
        {
            push(answered, rpc.to, ServerEventKind::SentReply(rpc));
        }
        if let Some(ended) = rpc.ended
            && rpc.sender_incarnation.is_some()
            && rpc.has_reply
        {
            push(ended, rpc.from, ServerEventKind::ReceivedReply(rpc));
        }
    }
    events.sort_by_key(|event| event.at);
    events
}
