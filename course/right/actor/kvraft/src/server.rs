//! A key/value server (Go: server.go): executes the commands in Raft's log, in the log's order.
//!
//! # Locking
//! `KVServer::state` guards everything that changes. A handler holds it while it calls Raft; Raft
//! never waits for the service.

use crate::common::{Err, GetArgs, GetReply, PutAppendArgs, PutAppendReply, PutOrAppend};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use labgob::{Bytes, decode, encode};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister, Raft};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Op {
    Get(GetArgs),
    Write(PutAppendArgs),
}

/// What a snapshot holds.
#[derive(Default, Serialize, Deserialize)]
struct Data {
    store: HashMap<String, String>,
    /// The last request of each client that was executed.
    executed: HashMap<u64, u64>,
}

#[derive(Default)]
struct State {
    data: Data,
    applied: usize,
    /// The bytes of log that were applied since the last snapshot.
    applied_bytes: usize,
    /// The handlers that wait for an index, with the term in which it was theirs.
    waiting: BTreeMap<usize, (u64, Sender<Option<String>>)>,
    killed: bool,
}

/// A key/value server, with the Raft server under it.
pub struct KVServer {
    rf: Arc<Raft>,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
    state: Mutex<State>,
}

pub fn start_kv_server(
    servers: Vec<ClientEnd>,
    me: usize,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
) -> Arc<KVServer> {
    let (apply_ch, committed) = bounded(0);
    let rf = Raft::make(servers, me, persister.clone(), apply_ch);
    let kv = Arc::new(KVServer {
        rf,
        persister,
        maxraftstate,
        state: Mutex::default(),
    });
    labrpc::go(format!("server {me}: loop over applied entries"), {
        let kv = kv.clone();
        move || kv.apply_loop(&committed)
    });
    kv
}

impl KVServer {
    pub fn raft(&self) -> Arc<Raft> {
        self.rf.clone()
    }

    pub fn kill(&self) {
        self.rf.kill();
        let mut state = self.state.lock();
        state.killed = true;
        state.waiting.clear();
    }

    fn apply_loop(&self, committed: &Receiver<ApplyMsg>) {
        for msg in committed {
            let mut state = self.state.lock();
            if msg.snapshot_valid {
                state.data = decode(&msg.snapshot).expect("a server encoded this snapshot");
                state.applied = msg.snapshot_index;
                // What became of these operations, only a repeated request can tell.
                state.waiting = state.waiting.split_off(&(msg.snapshot_index + 1));
            } else if msg.command_valid {
                let value = state
                    .data
                    .execute(decode(&msg.command).expect("a server encoded this command"));
                state.applied = msg.command_index;
                state.applied_bytes += msg.command.len() + 2;
                if let Some((term, handler)) = state.waiting.remove(&msg.command_index) {
                    // Another leader's entry may have taken the place.
                    let mine = self.rf.get_state() == (term, true);
                    let _ = handler.send(mine.then_some(value));
                }
                self.compact(&mut state);
            }
        }
    }

    /// Takes a snapshot when the log is too long, and the snapshot would make it much shorter.
    fn compact(&self, state: &mut State) {
        if let Some(max) = self.maxraftstate
            && self.persister.raft_state_size() >= max
            && state.applied_bytes >= max / 2
        {
            let snapshot: Bytes = encode(&state.data).expect("the data can be encoded").into();
            self.rf.snapshot(state.applied, snapshot);
            state.applied_bytes = 0;
        }
    }

    /// Puts the operation into the log, and waits until it is executed. None: ask another server.
    fn submit(&self, op: &Op) -> Option<String> {
        let (handler, result) = bounded(1);
        let mut state = self.state.lock();
        let (index, term, leads) = self.rf.start(op);
        if !leads || state.killed {
            return None;
        }
        state.waiting.insert(index, (term, handler));
        drop(state);
        loop {
            match result.recv_timeout(Duration::from_millis(50)) {
                Ok(value) => return value,
                Err(RecvTimeoutError::Disconnected) => return None,
                Err(RecvTimeoutError::Timeout) if self.rf.get_state() != (term, true) => {
                    return None;
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    fn get(&self, args: &GetArgs, reply: &mut GetReply) {
        match self.submit(&Op::Get(args.clone())) {
            Some(value) => {
                reply.err = if value.is_empty() {
                    Err::ErrNoKey
                } else {
                    Err::OK
                };
                reply.value = value;
            }
            None => reply.wrong_leader = true,
        }
    }

    fn put_append(&self, args: &PutAppendArgs, reply: &mut PutAppendReply) {
        reply.wrong_leader = self.submit(&Op::Write(args.clone())).is_none();
    }
}

impl Data {
    fn execute(&mut self, op: Op) -> String {
        match op {
            Op::Get(args) => self.store.get(&args.key).cloned().unwrap_or_default(),
            Op::Write(args) => {
                let last = self.executed.entry(args.id.client).or_default();
                if args.id.seq > *last {
                    *last = args.id.seq;
                    let value = self.store.entry(args.key).or_default();
                    if args.op == PutOrAppend::Put {
                        value.clear();
                    }
                    value.push_str(&args.value);
                }
                String::new()
            }
        }
    }
}

impl labrpc::Receiver for KVServer {
    fn service(self: Arc<KVServer>) -> Service {
        let service = Service::new("KVServer");
        service
            .method("Get", &self, KVServer::get)
            .method("PutAppend", &self, KVServer::put_append)
    }
}
