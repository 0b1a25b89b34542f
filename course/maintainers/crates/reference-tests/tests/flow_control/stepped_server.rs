//! A Raft server without threads, and the replies that a test gives it.

use crate::persister::Persister;
use crate::sources::raft::{
    AppendEntriesArgs, AppendEntriesReply, Event, InstallSnapshotArgs, Raft, Request,
    RequestVoteArgs, RequestVoteReply, Timing,
};
use crossbeam_channel::unbounded;
use labrpc::Network;
use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A Raft server that has no threads, and acts only when the test steps it. It is server 0 of five.
/// The test simulates the clock, the network and the other servers.
pub struct SteppedServer {
    pub rf: Raft,
    /// The requests that have no reply yet, each with the index of its receiver.
    pub pending: Vec<(usize, Request)>,
}

thread_local! {
    static FAKE_NOW: Cell<Instant> = Cell::new(Instant::now());
}

impl SteppedServer {
    pub fn new() -> SteppedServer {
        let net = Network::new();
        let timing = Timing {
            clock: || FAKE_NOW.get(),
            ..Timing::default()
        };
        let rf = Raft::new(
            timing,
            (0..5)
                .map(|peer| net.make_end(format!("0 to {peer}")))
                .collect(),
            0,
            Arc::new(Persister::new()),
            unbounded().0,
        );
        SteppedServer {
            rf,
            pending: Vec::new(),
        }
    }

    /// Creates a leader whose first heartbeats all followers have accepted.
    pub fn new_leader() -> SteppedServer {
        let mut server = SteppedServer::new();
        server.advance_clock(600);
        server.reply_from([1, 2, 3, 4], Some(true));
        server.reply_from([1, 2, 3, 4], Some(true));
        server
    }

    /// Starts a small command and steps the server. Returns the receiver and kind of each request
    /// that it sends.
    pub fn start_command(&mut self) -> Vec<(usize, &'static str)> {
        self.rf.start(&0_usize);
        self.advance_clock(0)
    }

    /// Advances the clock by `ms` milliseconds and steps the server. Returns the receiver and kind
    /// of each request that it sends.
    pub fn advance_clock(&mut self, ms: u64) -> Vec<(usize, &'static str)> {
        FAKE_NOW.set(FAKE_NOW.get() + Duration::from_millis(ms));
        self.step([])
    }

    /// Replies to the latest request to each of `peers`, and steps the server. Returns the receiver
    /// and kind of each request that it sends.
    ///
    /// `is_accepted` says whether the peers accept or reject the requests. `None` means that the
    /// requests were lost.
    pub fn reply_from<const N: usize>(
        &mut self,
        peers: [usize; N],
        is_accepted: Option<bool>,
    ) -> Vec<(usize, &'static str)> {
        let events = peers.map(|peer| {
            let last = self
                .pending
                .iter()
                .rposition(|(to, _)| *to == peer)
                .expect("the peer has a pending request");
            reply_event(peer, &self.pending.remove(last).1, is_accepted)
        });
        self.step(events)
    }

    /// Like `reply_from`, but replies to the oldest pending request to `peer`.
    pub fn reply_to_oldest(
        &mut self,
        peer: usize,
        is_accepted: Option<bool>,
    ) -> Vec<(usize, &'static str)> {
        let first = self
            .pending
            .iter()
            .position(|(to, _)| *to == peer)
            .expect("the peer has a pending request");
        let (_, request) = self.pending.remove(first);
        self.step([reply_event(peer, &request, is_accepted)])
    }

    /// Steps the server. Returns the receiver and kind of each request that it sends.
    pub fn step(&mut self, events: impl IntoIterator<Item = Event>) -> Vec<(usize, &'static str)> {
        let (requests, _) = self.rf.step(events.into_iter());
        self.rf.persist_new_entries();
        let summarize = |(peer, request): &(usize, Request)| match request {
            Request::Vote(_) => (*peer, "vote"),
            Request::Append(args, _) if args.entries.is_empty() => (*peer, "heartbeat"),
            Request::Append(..) => (*peer, "append"),
            Request::Snapshot(..) => (*peer, "snapshot"),
        };
        let sent = requests.iter().map(summarize).collect();
        self.pending.extend(requests);
        sent
    }
}

/// Returns the event for `peer`'s reply to `request`, or for its loss if `is_accepted` is `None`.
pub fn reply_event(peer: usize, request: &Request, is_accepted: Option<bool>) -> Event {
    match *request {
        Request::Vote(RequestVoteArgs { term, .. }) => {
            let reply = is_accepted.map(|vote_granted| RequestVoteReply { term, vote_granted });
            Event::Vote { peer, term, reply }
        }
        Request::Append(AppendEntriesArgs { term, .. }, sent)
        | Request::Snapshot(InstallSnapshotArgs { term, .. }, sent) => {
            let reply = is_accepted.map(|success| AppendEntriesReply {
                term,
                success,
                // The log of a peer that rejects a request is empty.
                conflict_index: 1,
                ..AppendEntriesReply::default()
            });
            Event::Append { peer, sent, reply }
        }
    }
}
