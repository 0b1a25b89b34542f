//! A key/value server, which applies the commands in Raft's log in order (Go: server.go).
//!
//! The code follows the steps in docs/lab3.md. An RPC handler passes its request to Raft and waits.
//! `apply_loop` applies each committed request to the [`Store`], and passes the result to the
//! handler that waits for that log index, if there is one.
//!
//! # Locking
//! `KVServer::state` guards all mutable state. A thread may call Raft while it holds this lock,
//! because Raft never waits for the service while it holds its own.

use crate::common::{GetArgs, GetReply, PutAppendArgs, PutAppendReply, PutOrAppend, RequestId};
use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister, Raft};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How often a waiting handler checks that its server is still the leader.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// A command in Raft's log. Gets go through the log too, because a server that believes it is the
/// leader may have been deposed, and may have missed newer writes (section 8).
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Op {
    Get(GetArgs),
    PutAppend(PutAppendArgs),
}

impl Op {
    fn id(&self) -> RequestId {
        match self {
            Op::Get(args) => args.id,
            Op::PutAppend(args) => args.id,
        }
    }
}

/// The replicated state. It depends only on the log, so it is the same on every server.
#[derive(Default, Serialize, Deserialize)]
struct Store {
    data: HashMap<String, String>,
    /// The duplicate table: the sequence number of each clerk's latest write. A clerk runs one
    /// operation at a time, so it has no use for the results of its earlier ones.
    last_seq: HashMap<u64, u64>,
}

impl Store {
    /// Applies a command. Returns the value for a get, and an empty string for a write.
    fn apply(&mut self, op: Op) -> String {
        match op {
            // A duplicate get may read again, because its clerk has not seen a result yet.
            Op::Get(args) => self.data.get(&args.key).cloned().unwrap_or_default(),
            Op::PutAppend(args) => {
                self.write(args);
                String::new()
            }
        }
    }

    fn write(&mut self, args: PutAppendArgs) {
        // Check for a duplicate here and not in the handler, because two leaders can each put the
        // same request into the log before either copy is applied.
        let last_seq = self.last_seq.entry(args.id.client_id).or_default();
        if args.id.seq <= *last_seq {
            return;
        }
        *last_seq = args.id.seq;
        let value = self.data.entry(args.key).or_default();
        match args.op {
            PutOrAppend::Put => *value = args.value,
            PutOrAppend::Append => value.push_str(&args.value),
        }
    }
}

/// The request that was applied at a log index, and its result.
struct Applied {
    id: RequestId,
    value: String,
}

/// A server's mutable state.
#[derive(Default)]
struct State {
    store: Store,
    /// The handler that waits for each log index. Dropping the sender makes that handler give up.
    waiting: HashMap<usize, Sender<Applied>>,
}

/// A key/value server, built on a Raft server.
pub struct KVServer {
    rf: Arc<Raft>,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
    state: Mutex<State>,
}

/// Starts a server and returns immediately (Go: `StartKVServer`).
///
/// `servers` holds the endpoints of all servers, in the same order on every server, and `me` is
/// this server's index among them. `persister` holds Raft's persisted state.
///
/// The server takes a snapshot when that state reaches `maxraftstate` bytes, if that is set.
pub fn start_kv_server(
    servers: Vec<ClientEnd>,
    me: usize,
    persister: Arc<Persister>,
    maxraftstate: Option<usize>,
) -> Arc<KVServer> {
    let (apply_ch, committed) = bounded(0);
    let kv = Arc::new(KVServer {
        rf: Raft::make(servers, me, persister.clone(), apply_ch),
        persister,
        maxraftstate,
        state: Mutex::new(State::default()),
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

    /// Stops this server. A killed Raft server closes the apply channel and is not the leader, so
    /// `apply_loop` and the waiting handlers return.
    pub fn kill(&self) {
        self.rf.kill();
    }

    /// Handles the KVServer.Get RPC.
    fn get(&self, args: &GetArgs, reply: &mut GetReply) {
        match self.submit(&Op::Get(args.clone())) {
            Some(value) => reply.value = value,
            None => reply.wrong_leader = true,
        }
    }

    /// Handles the KVServer.PutAppend RPC.
    fn put_append(&self, args: &PutAppendArgs, reply: &mut PutAppendReply) {
        reply.wrong_leader = self.submit(&Op::PutAppend(args.clone())).is_none();
    }

    /// Passes a command to Raft, and waits for its result. Returns `None` if the clerk must retry.
    fn submit(&self, op: &Op) -> Option<String> {
        // The entry can be committed before `start` returns. Holding the lock keeps `apply_loop`
        // from applying it until this handler is registered.
        let mut state = self.state.lock();
        let (index, term, is_leader) = self.rf.start(op);
        if !is_leader {
            return None;
        }
        let (sender, result) = bounded(1);
        state.waiting.insert(index, sender);
        drop(state);

        loop {
            match result.recv_timeout(LEADER_CHECK_INTERVAL) {
                // A newer leader may have put a different entry at this index.
                Ok(applied) => return (applied.id == op.id()).then_some(applied.value),
                Err(RecvTimeoutError::Disconnected) => return None,
                // After a change of leader, nothing may be committed at this index for a long time.
                Err(RecvTimeoutError::Timeout) => {
                    if self.rf.get_state() != (term, true) {
                        return None;
                    }
                }
            }
        }
    }

    /// Receives Raft's messages until the channel is closed, which `Raft::kill` does.
    fn apply_loop(&self, committed: &Receiver<ApplyMsg>) {
        for msg in committed {
            let mut state = self.state.lock();
            if msg.command_valid {
                state.apply_entry(msg.command_index, &msg.command);
                self.snapshot_if_due(&state.store, msg.command_index);
            } else if msg.snapshot_valid {
                state.restore_snapshot(msg.snapshot_index, &msg.snapshot);
            }
        }
    }

    /// Takes a snapshot if Raft's state is too large. `index` is the last entry that was applied.
    fn snapshot_if_due(&self, store: &Store, index: usize) {
        let size = self.persister.raft_state_size();
        let is_too_large = self.maxraftstate.is_some_and(|max| size >= max);
        if is_too_large && self.rf.is_snapshot_worthwhile(index) {
            // The snapshot includes the duplicate table, because a retry can arrive after the
            // original request has left the log.
            let snapshot = labgob::encode(store).expect("the store can be encoded");
            self.rf.snapshot(index, snapshot);
        }
    }
}

impl State {
    fn apply_entry(&mut self, index: usize, command: &[u8]) {
        let op: Op = labgob::decode(command).expect("every command is an Op");
        let id = op.id();
        let value = self.store.apply(op);
        if let Some(handler) = self.waiting.remove(&index) {
            // The channel has room, so this never waits. It fails if the handler has given up.
            let _ = handler.send(Applied { id, value });
        }
    }

    /// Replaces the store with a snapshot that covers the entries up to `index`.
    fn restore_snapshot(&mut self, index: usize, snapshot: &[u8]) {
        self.store = labgob::decode(snapshot).expect("every snapshot is a Store");
        // The results of those entries are unknown, so their clerks must retry.
        self.waiting.retain(|awaited, _| *awaited > index);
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
