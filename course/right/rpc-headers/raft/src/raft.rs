//! A Raft server: the threads and RPC endpoints around a `RaftNode`.
//!
//! # Locking
//! `node` guards the protocol state and `apply_ch` guards the apply channel. They are never nested.

mod node;
mod protocol;
mod raft_log;
mod storage;
mod tracker;
mod transport;

use crate::persister::Persister;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use node::RaftNode;
use parking_lot::Mutex;
use protocol::*;
use serde::Serialize;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::RaftStorage;
use transport::{Event, RpcTransport};

const TICK_INTERVAL: Duration = Duration::from_millis(10);
const UPDATER_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A message from Raft to the service: a committed entry or a snapshot.
#[derive(Clone, Debug, Default)]
pub struct ApplyMsg {
    pub command_valid: bool,
    pub command: Bytes,
    pub command_index: usize,
    pub snapshot: Option<(usize, Bytes)>,
}

impl ApplyMsg {
    fn of_command(command_index: usize, command: Bytes) -> ApplyMsg {
        ApplyMsg { command_valid: true, command, command_index, snapshot: None }
    }

    fn of_snapshot(index: usize, data: Bytes) -> ApplyMsg {
        ApplyMsg { snapshot: Some((index, data)), ..ApplyMsg::default() }
    }
}

pub struct Raft {
    node: Mutex<RaftNode>,
    events: Sender<Event>,
    apply_ch: Mutex<Option<Sender<ApplyMsg>>>,
    running: AtomicBool,
}

impl Raft {
    pub fn make(peers: Vec<ClientEnd>, me: usize, persister: Arc<Persister>, apply_ch: Sender<ApplyMsg>) -> Arc<Raft> {
        let (events, event_queue) = unbounded();
        let (commit_signal, commits) = bounded(1);
        let node = RaftNode::recover(me, peers.len(), RaftStorage::new(persister), commit_signal);
        let transport = RpcTransport::new(peers, events.clone());
        let rf = Arc::new(Raft {
            node: Mutex::new(node),
            events,
            apply_ch: Mutex::new(Some(apply_ch)),
            running: AtomicBool::new(true),
        });
        labrpc::go(format!("node-{me}-EventLoop"), {
            let rf = rf.clone();
            move || rf.run_event_loop(&event_queue, &transport)
        });
        labrpc::go(format!("node-{me}-StateMachineUpdater"), {
            let rf = rf.clone();
            move || rf.run_updater(&commits)
        });
        rf
    }

    pub fn start(&self, command: &impl Serialize) -> (usize, u64, bool) {
        let payload: Bytes = labgob::encode(command).expect("failed to encode command").into();
        let mut node = self.node.lock();
        match node.propose(payload) {
            Some(index) => {
                let _ = self.events.send(Event::Proposed);
                (index, node.term(), true)
            }
            None => (0, node.term(), false),
        }
    }

    pub fn get_state(&self) -> (u64, bool) {
        let node = self.node.lock();
        (node.term(), node.is_leader())
    }

    pub fn kill(&self) {
        self.running.store(false, Ordering::SeqCst);
        *self.apply_ch.lock() = None;
    }

    pub fn is_worth_compacting(&self, index: usize) -> bool {
        self.node.lock().is_worth_compacting(index)
    }

    /// Replaces the entries up to `index` with a snapshot.
    pub fn compact(&self, index: usize, data: Vec<u8>) {
        self.node.lock().compact(index, data.into());
    }

    fn is_running(&self) -> bool {
        self.running.load(Ordering::SeqCst)
    }

    fn run_event_loop(&self, event_queue: &Receiver<Event>, transport: &RpcTransport) {
        loop {
            let first = event_queue.recv_timeout(TICK_INTERVAL).ok();
            if !self.is_running() {
                return;
            }
            let mut node = self.node.lock();
            for event in first.into_iter().chain(event_queue.try_iter()) {
                node.step(event);
            }
            let outbox = node.tick();
            drop(node);
            for message in outbox {
                transport.send(message);
            }
        }
    }

    fn run_updater(&self, commits: &Receiver<()>) {
        while self.is_running() {
            let ready = self.node.lock().take_ready();
            for message in ready {
                self.deliver(message);
            }
            let _ = commits.recv_timeout(UPDATER_POLL_INTERVAL);
        }
    }

    fn deliver(&self, message: ApplyMsg) {
        let apply_ch = self.apply_ch.lock().clone();
        if let Some(apply_ch) = apply_ch {
            let _ = apply_ch.send(message);
        }
    }

    fn request_vote(&self, request: &VoteRequest, response: &mut VoteResponse) {
        *response = self.node.lock().handle_vote(request);
    }

    fn append_entries(&self, request: &AppendRequest, response: &mut AppendResponse) {
        *response = self.node.lock().handle_append(request);
    }

    fn install_snapshot(&self, request: &SnapshotRequest, response: &mut SnapshotResponse) {
        *response = self.node.lock().handle_snapshot(request);
    }
}

impl labrpc::Receiver for Raft {
    fn service(self: Arc<Raft>) -> Service {
        Service::new("Raft")
            .method("RequestVote", &self, Raft::request_vote)
            .method("AppendEntries", &self, Raft::append_entries)
            .method("InstallSnapshot", &self, Raft::install_snapshot)
    }
}
