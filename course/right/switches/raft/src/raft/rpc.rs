//! The RPCs, and the three ways of sending them. The adapters in `wire` translate the paper's three
//! RPCs to other formats, so their fields are those of `right/frozen`.

use super::design::DESIGN;
use super::log::Entry;
use super::wire::{Arguments, WireEnd};
use super::{Bug, Raft, State};
use crossbeam_channel::{Sender, unbounded};
use labgob::Bytes;
use labrpc::ClientEnd;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RequestVoteArgs {
    pub term: u64,
    pub candidate_id: usize,
    pub last_log_index: usize,
    pub last_log_term: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct RequestVoteReply {
    pub term: u64,
    pub vote_granted: bool,
}

/// The RequestVote that a server would send if it started the next term.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct PreVoteArgs(pub RequestVoteArgs);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct AppendEntriesArgs {
    pub term: u64,
    pub leader_id: usize,
    pub prev_log_index: usize,
    pub prev_log_term: u64,
    pub entries: Vec<Entry>,
    pub leader_commit: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct AppendEntriesReply {
    pub term: u64,
    pub success: bool,
    /// The index that the leader should try next. It is 0 if the whole request succeeded.
    pub conflict_index: usize,
    /// The follower's term at `prev_log_index`, if it has that entry.
    pub conflict_term: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct InstallSnapshotArgs {
    pub term: u64,
    pub leader_id: usize,
    pub last_included_index: usize,
    pub last_included_term: u64,
    pub data: Bytes,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct InstallSnapshotReply {
    pub term: u64,
}

/// InstallSnapshot as in Figure 13, which sends a snapshot in chunks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChunkArgs {
    pub term: u64,
    pub leader_id: usize,
    pub last_included_index: usize,
    pub last_included_term: u64,
    pub offset: usize,
    pub data: Bytes,
    pub done: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ChunkReply {
    pub term: u64,
    /// False if the follower lacks an earlier chunk, for example because it has restarted.
    pub success: bool,
}

/// The code that handles the outcome of a call.
pub type FinishedCall = Box<dyn FnOnce(&Raft) + Send>;

type WrapReply<R> = Box<dyn FnOnce(Option<R>) -> FinishedCall + Send>;

/// The arguments of any RPC.
pub(super) trait Request: Clone + Send + 'static {
    type Reply: Send + 'static;

    /// Sends the request, and waits for the reply.
    fn call(&self, end: &ClientEnd) -> Option<Self::Reply>;

    /// Like [`ClientEnd::go_to`].
    fn go_to(&self, end: &ClientEnd, done: &Sender<FinishedCall>, wrap: WrapReply<Self::Reply>);
}

impl<A: Arguments<Reply: Default + Send> + Send + 'static> Request for A {
    type Reply = A::Reply;

    fn call(&self, end: &ClientEnd) -> Option<Self::Reply> {
        let mut reply = Self::Reply::default();
        end.wire_call(self, &mut reply).then_some(reply)
    }

    fn go_to(&self, end: &ClientEnd, done: &Sender<FinishedCall>, wrap: WrapReply<Self::Reply>) {
        end.wire_go_to(self, done, wrap);
    }
}

impl Request for PreVoteArgs {
    type Reply = RequestVoteReply;

    fn call(&self, end: &ClientEnd) -> Option<Self::Reply> {
        let mut reply = Self::Reply::default();
        end.call("Raft.PreVote", self, &mut reply).then_some(reply)
    }

    fn go_to(&self, end: &ClientEnd, done: &Sender<FinishedCall>, wrap: WrapReply<Self::Reply>) {
        end.go_to("Raft.PreVote", self, done, wrap);
    }
}

impl Request for ChunkArgs {
    type Reply = ChunkReply;

    fn call(&self, end: &ClientEnd) -> Option<Self::Reply> {
        let mut reply = Self::Reply::default();
        end.call("Raft.InstallSnapshot", self, &mut reply)
            .then_some(reply)
    }

    fn go_to(&self, end: &ClientEnd, done: &Sender<FinishedCall>, wrap: WrapReply<Self::Reply>) {
        end.go_to("Raft.InstallSnapshot", self, done, wrap);
    }
}

impl Raft {
    /// Starts an RPC without waiting for it. `on_reply` later runs with the lock held, and gets
    /// `None` if a message was lost.
    pub(super) fn send<A: Request>(
        self: &Arc<Raft>,
        peer: usize,
        args: A,
        on_reply: impl FnOnce(&Raft, &mut State, Option<A::Reply>) + Send + 'static,
    ) {
        let wrap: WrapReply<A::Reply> =
            Box::new(|reply| Box::new(|rf| on_reply(rf, &mut rf.state.lock(), reply)));
        if Bug::LockAcrossRpc.is_planted() {
            // Every caller holds the lock.
            let reply = args.call(&self.peers[peer]);
            let _ = self.finished_calls.send(wrap(reply));
            return;
        }
        let rf = self.clone();
        if DESIGN.handles_replies_in_closure {
            let handle_now: WrapReply<A::Reply> = Box::new(move |reply| {
                wrap(reply)(&rf);
                rf.work_added.notify_all();
                Box::new(|_| {})
            });
            return args.go_to(&self.peers[peer], &self.finished_calls, handle_now);
        }
        if !DESIGN.has_thread_per_rpc {
            return args.go_to(&self.peers[peer], &self.finished_calls, wrap);
        }
        self.spawn(&format!("call to {peer}"), move || {
            if DESIGN.retries_calls {
                wrap(rf.call_until_term_ends(peer, &args))(&rf);
            } else {
                let (done, finished) = unbounded();
                args.go_to(&rf.peers[peer], &done, wrap);
                finished.recv().expect("this thread holds a sender")(&rf);
            }
            rf.wake_main_loop();
        });
    }

    fn call_until_term_ends<A: Request>(&self, peer: usize, args: &A) -> Option<A::Reply> {
        let term = self.state.lock().current_term;
        loop {
            let reply = args.call(&self.peers[peer]);
            if reply.is_some() || self.is_killed() || self.state.lock().current_term != term {
                return reply;
            }
        }
    }
}
