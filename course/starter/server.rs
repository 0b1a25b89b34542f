//! A key/value server, which applies the commands in Raft's log in order (Go: server.go).
//!
//! - [`start_kv_server`] starts a [`KVServer`], which contains a Raft server.
//! - [`KVServer::raft`] returns that Raft server.
//! - [`KVServer::kill`] stops both servers and their threads.
//! - Clerks call the "Get" and "PutAppend" handlers.
//!
//! This file is yours to write. Keep the names, arguments and results of the public functions.
//! Everything else may change. So far, the handlers reply without doing anything. The assignment is
//! in docs/lab3.md.
//!
//! # Locking
//! `KVServer::state` guards all mutable state. If you add locks, document here which data each one
//! guards and the order in which to take them. Never wait for anything while holding a lock.
#![expect(dead_code, reason = "delete this once all of the code is in use")]

use crate::common::{GetArgs, GetReply, PutAppendArgs, PutAppendReply};
use crossbeam_channel::{Receiver, bounded};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister, Raft, dprintf};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A command in Raft's log.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Op {
    // Your data here: everything that a server needs to apply the command.
}

/// A server's mutable state.
#[derive(Default)]
struct State {
    // Your data here.
}

/// A key/value server, built on a Raft server.
pub struct KVServer {
    me: usize,
    rf: Arc<Raft>,
    state: Mutex<State>,
    killed: AtomicBool,
}

/// Starts a server and returns immediately (Go: `StartKVServer`).
///
/// `servers` holds the endpoints of all servers, in the same order on every server, and `me` is
/// this server's index among them. `persister` holds Raft's persisted state. The server should take
/// a snapshot when that state reaches `maxraftstate` bytes. If `maxraftstate` is `None` (-1 in Go),
/// it does not need to take any.
///
/// # Panics
/// If `maxraftstate` is set. Delete this check when you implement snapshots in Lab 3B.
pub fn start_kv_server(
    servers: Vec<ClientEnd>,
    me: usize,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
) -> Arc<KVServer> {
    assert!(
        maxraftstate.is_none(),
        "kvraft: snapshots are not implemented yet (Lab 3B)"
    );
    let (apply_ch, committed) = bounded(0);
    let rf = Raft::make(servers, me, persister, apply_ch);

    // 3B: also store `maxraftstate` and the persister, which knows the size of Raft's state.
    let kv = Arc::new(KVServer {
        me,
        rf,
        state: Mutex::new(State::default()),
        killed: AtomicBool::new(false),
    });
    labrpc::go(format!("server {me}: loop over applied entries"), {
        let kv = kv.clone();
        move || kv.apply_loop(&committed)
    });
    kv
}

impl KVServer {
    /// Returns the underlying Raft server.
    pub fn raft(&self) -> Arc<Raft> {
        self.rf.clone()
    }

    /// Stops this server, its Raft server and all their threads. Like `Raft::kill`, it may wait
    /// for them.
    pub fn kill(&self) {
        self.rf.kill();
        self.killed.store(true, Ordering::SeqCst);
        // Your code here: make waiting handlers return.
    }

    fn is_killed(&self) -> bool {
        self.killed.load(Ordering::SeqCst)
    }

    /// Receives committed entries until the channel is closed, which `Raft::kill` does.
    fn apply_loop(&self, committed: &Receiver<ApplyMsg>) {
        for msg in committed {
            // Your code here: apply the command, and pass the result to the waiting handler.
            dprintf!("server {}: {msg:?} is committed", self.me);
        }
    }

    /// Handles the KVServer.Get RPC.
    ///
    /// Handlers run concurrently on the network's threads. `reply` starts out with its default
    /// value and is sent back when the handler returns.
    fn get(&self, args: &GetArgs, reply: &mut GetReply) {
        // Your code here.
        dprintf!("server {}: {args:?}, {reply:?}", self.me);
    }

    /// Handles the KVServer.PutAppend RPC.
    fn put_append(&self, args: &PutAppendArgs, reply: &mut PutAppendReply) {
        // Your code here.
        dprintf!("server {}: {args:?}, {reply:?}", self.me);
    }
}

/// Registers the RPC handlers under the names that clerks call.
impl labrpc::Receiver for KVServer {
    fn service(self: Arc<KVServer>) -> Service {
        Service::new("KVServer")
            .handler("Get", &self, KVServer::get)
            .handler("PutAppend", &self, KVServer::put_append)
    }
}
