//! A Raft server (the extended Raft paper, Figure 2; Go: raft.go).
//!
//! This file is yours to write. The tests and the key/value service rely on this interface:
//!
//! - [`Raft::make`] starts a server.
//! - [`Raft::start`] asks it to agree on a new log entry.
//! - [`Raft::get_state`] returns its term and whether it thinks it is the leader.
//! - [`Raft::kill`] stops the server and its threads.
//! - Each time an entry is committed, the server sends an [`ApplyMsg`] to its service.
//!
//! Keep the names, arguments and results of these functions. Everything else may change, and a
//! method or handler may take `self: &Arc<Raft>` instead of `&self` (see docs/rust-primer.md). So
//! far, this file shows how to start a thread, send an RPC, handle an RPC and persist state. It
//! does not yet elect a leader or replicate anything. The assignment is in docs/lab2.md.
//!
//! # Locking
//! `Raft::state` guards all mutable state except the apply channel, which has its own lock. If you
//! add locks, document here which data each one guards and the order in which to take them. Never
//! hold a lock across an RPC, a send on the apply channel, or a sleep.
#![expect(dead_code, reason = "delete this once all of the code is in use")]

use crate::dprintf;
use crate::persister::Persister;
use crossbeam_channel::Sender;
use labgob::{Bytes, LabDecoder, LabEncoder};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// A message from Raft to the service, announcing a committed entry or a snapshot.
#[derive(Clone, Debug, Default)]
pub struct ApplyMsg {
    /// Whether the message carries a committed entry. A service must ignore any kind of message
    /// that it does not know.
    pub command_valid: bool,
    /// The entry's command, encoded with labgob. `labgob::decode` returns the value that was passed
    /// to [`Raft::start`].
    pub command: Bytes,
    /// The entry's log index, starting at 1. Entries arrive in order, without gaps.
    pub command_index: usize,
    /// Whether the message carries a snapshot, which replaces the service's whole state (2D or 3B).
    /// Until then, fill in the snapshot's fields with `..ApplyMsg::default()`.
    pub snapshot_valid: bool,
    /// The bytes that a service passed to [`Raft::snapshot`], on this server or another one.
    pub snapshot: Bytes,
    /// The index of the last entry that the snapshot covers.
    pub snapshot_index: usize,
}

/// How often the main loop checks whether there is something to do.
const TICK_INTERVAL: Duration = Duration::from_millis(10);

/// A server's mutable state.
struct State {
    current_term: u64,
    // Your data here (2A, 2B, 2C). See "State" in Figure 2.
}

impl State {
    /// Returns the state of a server that has never run.
    fn new() -> State {
        State { current_term: 0 }
    }
}

/// A Raft server.
pub struct Raft {
    /// The RPC endpoints of all servers.
    peers: Vec<ClientEnd>,
    /// This server's index in `peers`.
    me: usize,
    persister: Arc<Persister>,
    /// The sending side of the apply channel. `kill` sets it to `None`, which closes the channel.
    /// That ends the service's receive loop, even though the service still holds this server.
    apply_ch: Mutex<Option<Sender<ApplyMsg>>>,
    state: Mutex<State>,
    killed: AtomicBool,
}

impl Raft {
    /// Starts a server and returns immediately. The other servers cannot be reached yet.
    ///
    /// `peers` holds the endpoints of all servers, in the same order on every server, and
    /// `peers[me]` is this server's own. The server restores its state from `persister`, if there
    /// is any, and persists its state there. It sends committed entries on `apply_ch`. The service
    /// must keep receiving from that channel.
    pub fn make(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply_ch: Sender<ApplyMsg>,
    ) -> Arc<Raft> {
        let mut state = State::new();
        state.read_persist(&persister.read_raft_state());
        let rf = Arc::new(Raft {
            peers,
            me,
            persister,
            apply_ch: Mutex::new(Some(apply_ch)),
            state: Mutex::new(state),
            killed: AtomicBool::new(false),
        });

        // Your code here (2A, 2B): start more threads if you need them. Each thread needs its own
        // clone of the `Arc`, and must exit soon after `kill`.
        labrpc::go(format!("server {me}: raft main loop"), {
            let rf = rf.clone();
            move || rf.run()
        });
        rf
    }

    /// Starts agreement on a command and returns immediately.
    ///
    /// Returns the index that the command will have if it is ever committed, the current term, and
    /// whether this server is the leader. A server that is not the leader ignores the command. Even
    /// a leader may never commit it, because the leader may fail or lose an election.
    ///
    /// # Panics
    /// If the command cannot be encoded.
    pub fn start(&self, command: &impl Serialize) -> (usize, u64, bool) {
        let command: Bytes = labgob::encode(command)
            .unwrap_or_else(|e| panic!("raft: start: {e}"))
            .into();
        let state = self.state.lock();
        dprintf!(
            "server {}, term {}: rejects {command:?}",
            self.me,
            state.current_term
        );
        // Your code here (2B). Start the agreement, but do not wait for it to finish.
        (0, state.current_term, false)
    }

    /// Returns the current term and whether this server thinks it is the leader.
    ///
    /// The tests call this often, so it must return quickly. Like `start`, it may still be called
    /// after `kill`.
    pub fn get_state(&self) -> (u64, bool) {
        let state = self.state.lock();
        // Your code here (2A).
        (state.current_term, false)
    }

    /// Replaces the entries up to and including `index` with `snapshot`, which holds the service's
    /// state after it applied that entry.
    ///
    /// If you skip 2D, you may design another interface for 3B.
    pub fn snapshot(&self, index: usize, snapshot: impl Into<Bytes>) {
        let snapshot: Bytes = snapshot.into();
        dprintf!(
            "server {}: ignores a snapshot of {} bytes up to {index}",
            self.me,
            snapshot.len()
        );
        // Your code here (2D or 3B).
    }

    /// Stops this server and its threads.
    ///
    /// The tests call this on a thread of its own, so it may wait for the other threads, and so may
    /// a `Drop`. Do not hold `state` meanwhile, because a pending RPC can take seconds to fail.
    pub fn kill(&self) {
        self.killed.store(true, Ordering::SeqCst);
        *self.apply_ch.lock() = None;
        // Your code here: wake any threads that are waiting. If they wait on a condition variable,
        // set `killed` while holding `state`. Otherwise a thread that has just checked `killed`,
        // but has not started waiting yet, will miss the wake-up.
    }

    /// Sends a message to the service and waits until the service receives it (Go:
    /// `rf.applyCh <- msg`). Does nothing once the server has been killed.
    ///
    /// Do not call this while holding `state`, because the service may be waiting for that lock.
    fn apply(&self, msg: ApplyMsg) {
        // Clone the sender, so that `kill` does not have to wait for the send.
        let apply_ch = self.apply_ch.lock().clone();
        if let Some(apply_ch) = apply_ch {
            // An error only means that the service has stopped.
            let _ = apply_ch.send(msg);
        }
    }

    fn is_killed(&self) -> bool {
        self.killed.load(Ordering::SeqCst)
    }

    /// Runs the main loop. `self` is an `Arc`, so you can give a clone to any thread that you start
    /// here.
    fn run(self: &Arc<Raft>) {
        while !self.is_killed() {
            sleep(TICK_INTERVAL);
            let state = self.state.lock();
            // Your code here (2A): is it time for an election, or for a heartbeat?
            drop(state);
            // Your code here (2A): send the RPCs, now that the lock is released.
        }
    }
}

// Persistence.

impl Raft {
    /// Persists the state that must survive a crash.
    ///
    /// Call this with the lock held, after each change to that state and before you send any
    /// request or reply that depends on the change.
    fn persist(&self, state: &State) {
        let mut bytes = Vec::new();
        let mut encoder = LabEncoder::new(&mut bytes);
        // Your code here (2C): the rest of the state that Figure 2 calls persistent.
        encoder
            .encode(&state.current_term)
            .unwrap_or_else(|e| panic!("raft: persist: {e}"));
        // 2D or 3B: call `save_state_and_snapshot` instead when there is a new snapshot.
        self.persister.save_raft_state(bytes);
    }
}

impl State {
    /// Restores the state that `persist` saved.
    fn read_persist(&mut self, bytes: &[u8]) {
        if bytes.is_empty() {
            // This server has never run before.
            return;
        }
        let mut decoder = LabDecoder::new(bytes);
        // Your code here (2C): decode the same values that `persist` encodes, in the same order.
        decoder
            .decode(&mut self.current_term)
            .unwrap_or_else(|e| panic!("raft: read_persist: {e}"));
    }
}

// Elections.

/// Arguments of Raft.RequestVote.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RequestVoteArgs {
    /// The candidate's term.
    term: u64,
    // Your data here (2A, 2B). See Figure 2.
}

/// Reply to Raft.RequestVote.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct RequestVoteReply {
    /// The receiver's term.
    term: u64,
    // Your data here (2A).
}

impl Raft {
    /// Handles the Raft.RequestVote RPC.
    ///
    /// Handlers run concurrently on the network's threads. `reply` starts out with its default
    /// value and is sent back when the handler returns.
    fn request_vote(&self, args: &RequestVoteArgs, reply: &mut RequestVoteReply) {
        let state = self.state.lock();
        dprintf!(
            "server {}, term {}: got {args:?}",
            self.me,
            state.current_term
        );
        // Your code here (2A, 2B).
        reply.term = state.current_term;
    }

    /// Sends a RequestVote to server `peer` and waits for the reply.
    ///
    /// Returns true if the handler ran and `reply` holds its reply. Returns false if the request or
    /// the reply was lost, or the server is down. In that case the handler may or may not have run.
    ///
    /// The call always returns, so you do not need your own timeout. It can take seconds if the
    /// server is unreachable, though, and other work must continue in the meantime. Either call
    /// each server on its own thread (`labrpc::go`), or start all the calls and wait for the first
    /// reply (`ClientEnd::go`, `ClientEnd::go_to`).
    fn send_request_vote(
        &self,
        peer: usize,
        args: &RequestVoteArgs,
        reply: &mut RequestVoteReply,
    ) -> bool {
        self.peers[peer].call("Raft.RequestVote", args, reply)
    }
}

// Replication.

// Your code here (2A for heartbeats, 2B for entries): the AppendEntries RPC, with its arguments,
// reply, handler and sender.

// Snapshots.

// Only the full handout has tests for 2D. There, uncomment the next line to turn them on.
// crate::enable_2d_tests!();

// Your code here (2D or 3B): the InstallSnapshot RPC. See Figure 13.

/// Registers the RPC handlers under the names that other servers call.
impl labrpc::Receiver for Raft {
    fn service(self: Arc<Raft>) -> Service {
        Service::new("Raft").handler("RequestVote", &self, Raft::request_vote)
    }
}
