//! Sends RPCs asynchronously and turns their responses into events.

use super::protocol::*;
use crossbeam_channel::Sender;
use labrpc::ClientEnd;

/// What the sender remembers about a request until the response arrives.
#[derive(Clone, Copy)]
pub struct CallContext {
    pub peer: PeerId,
    pub term: u64,
    pub last_index: usize,
}

pub enum Outbound {
    Vote(PeerId, VoteRequest),
    Append(PeerId, AppendRequest),
    Snapshot(PeerId, SnapshotRequest),
}

pub enum Event {
    Proposed,
    Vote(CallContext, Option<VoteResponse>),
    Append(CallContext, Option<AppendResponse>),
    Snapshot(CallContext, Option<SnapshotResponse>),
}

pub struct RpcTransport {
    peers: Vec<ClientEnd>,
    events: Sender<Event>,
}

impl RpcTransport {
    pub fn new(peers: Vec<ClientEnd>, events: Sender<Event>) -> RpcTransport {
        RpcTransport { peers, events }
    }

    pub fn send(&self, message: Outbound) {
        match message {
            Outbound::Vote(peer, request) => {
                let term = request.header.sender_term;
                let context = CallContext { peer, term, last_index: 0 };
                let wrap = move |response| Event::Vote(context, response);
                self.peers[peer].go_to("Raft.RequestVote", &request, &self.events, wrap);
            }
            Outbound::Append(peer, request) => {
                let term = request.header.sender_term;
                let last_index = request.previous.index + request.batch.len();
                let context = CallContext { peer, term, last_index };
                let wrap = move |response| Event::Append(context, response);
                self.peers[peer].go_to("Raft.AppendEntries", &request, &self.events, wrap);
            }
            Outbound::Snapshot(peer, request) => {
                let term = request.header.sender_term;
                let context = CallContext { peer, term, last_index: request.metadata.index };
                let wrap = move |response| Event::Snapshot(context, response);
                self.peers[peer].go_to("Raft.InstallSnapshot", &request, &self.events, wrap);
            }
        }
    }
}
