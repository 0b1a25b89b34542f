//! Records what five servers and their clerks would do, without running any of them.

use labgob::Bytes;
use labrpc::{Describers, Step};
use record::{Focus, OpKind, Operation, Sender, ServiceEvent};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use std::time::Duration;

pub const SERVER_COUNT: usize = 5;
pub const LEADER: usize = 0;
pub const FOLLOWERS: Range<usize> = 1..SERVER_COUNT;

const TIME_PER_EVENT: Duration = Duration::from_nanos(10);

const REQUEST_VOTE: &str = "Raft.RequestVote";
const APPEND_ENTRIES: &str = "Raft.AppendEntries";
const PUT: &str = "KVServer.Put";
const GET: &str = "KVServer.Get";

#[derive(Serialize, Deserialize)]
struct RequestVoteArgs {
    term: u64,
    candidate_id: usize,
    last_log_index: u64,
    last_log_term: u64,
}

#[derive(Serialize, Deserialize)]
struct RequestVoteReply {
    term: u64,
    vote_granted: bool,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    term: u64,
    command: Bytes,
}

#[derive(Serialize, Deserialize)]
struct AppendEntriesArgs {
    term: u64,
    leader_id: usize,
    prev_log_index: u64,
    prev_log_term: u64,
    leader_commit: u64,
    entries: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct AppendEntriesReply {
    term: u64,
    success: bool,
}

/// A clerk's request, which is also the command in the log.
#[derive(Serialize, Deserialize)]
pub struct PutArgs {
    client_id: usize,
    seq: u64,
    key: String,
    value: String,
}

#[derive(Serialize, Deserialize)]
struct PutReply {
    wrong_leader: bool,
}

#[derive(Serialize, Deserialize)]
struct GetReply {
    wrong_leader: bool,
    value: String,
}

/// Writes to the process's recording, with a clock of its own.
pub struct ScriptedCluster {
    now: Duration,
    term: u64,
    commit_index: u64,
    commit_term: u64,
    pending: Vec<Operation>,
}

impl ScriptedCluster {
    /// Starts the servers, and elects [`LEADER`].
    pub fn new() -> ScriptedCluster {
        record::start_clock();
        record::enable();
        record::set_server_count(SERVER_COUNT);
        record::declare_no_snapshots();
        register_method::<RequestVoteArgs, RequestVoteReply>(REQUEST_VOTE);
        register_method::<AppendEntriesArgs, AppendEntriesReply>(APPEND_ENTRIES);
        register_method::<PutArgs, PutReply>(PUT);
        register_method::<PutArgs, GetReply>(GET);
        for server in 0..SERVER_COUNT {
            record::server_started(server);
            record::with_rpcs(|rpcs, _| {
                rpcs.register_endpoint(&server.to_string(), Sender::Server(server))
            });
            for other in 0..server {
                record::link_changed(server, other, true);
            }
        }
        let mut cluster = ScriptedCluster {
            now: Duration::ZERO,
            term: 0,
            commit_index: 0,
            commit_term: 0,
            pending: Vec::new(),
        };
        cluster.hold_election(LEADER, true);
        cluster
    }

    pub fn now(&self) -> Duration {
        self.now
    }

    /// Returns the oldest pending operation, or else the last one.
    pub fn focus(&self) -> Option<Focus> {
        let oldest = self.pending.first();
        let oldest = oldest.map(|operation| Focus::Operation(operation.id()));
        oldest.or_else(|| record::failure_focus(None))
    }

    pub fn sleep_until(&mut self, time: Duration) {
        self.now = self.now.max(time);
    }

    /// Makes an idle client call a put.
    pub fn begin_put(&mut self, value: &str) -> PutArgs {
        let put = PutArgs {
            client_id: self.pending.len(),
            seq: self.commit_index + 1,
            key: "k".to_string(),
            value: value.to_string(),
        };
        let kind = OpKind::Put(put.key.clone(), put.value.clone());
        self.pending
            .push(record::begin_operation(client_name(&put), kind));
        put
    }

    /// Delivers a request to `server`, and returns the RPC's ID.
    pub fn send_put(&mut self, put: &PutArgs, server: usize) -> u64 {
        self.send(&client_name(put), server, PUT, put)
    }

    /// Replies with success, which ends the newest operation.
    pub fn complete_put(&mut self, rpc_id: u64) {
        self.reply(
            rpc_id,
            &PutReply {
                wrong_leader: false,
            },
        );
        self.pending.pop();
    }

    /// Runs a whole put through the leader, and returns the operation's ID.
    pub fn put(&mut self, value: &str) -> u64 {
        let put = self.begin_put(value);
        let id = self.pending[put.client_id].id();
        let request = self.send_put(&put, LEADER);
        self.call_start(&put, LEADER, request);
        self.commit(&put);
        self.complete_put(request);
        id
    }

    /// Runs a whole get, which returns `result`. Returns the operation's ID.
    pub fn get(&mut self, result: &str) -> u64 {
        let args = PutArgs {
            client_id: self.pending.len(),
            seq: self.commit_index + 1,
            key: "k".to_string(),
            value: String::new(),
        };
        let operation = record::begin_operation(client_name(&args), OpKind::Get(args.key.clone()));
        let id = operation.id();
        let request = self.send(&client_name(&args), LEADER, GET, &args);
        self.call_start(&args, LEADER, request);
        self.commit(&args);
        let reply = GetReply {
            wrong_leader: false,
            value: result.to_string(),
        };
        self.reply(request, &reply);
        operation.returned(result);
        id
    }

    pub fn reject_put(&mut self, rpc_id: u64) {
        self.reply(rpc_id, &PutReply { wrong_leader: true });
    }

    pub fn call_start(&mut self, put: &PutArgs, server: usize, rpc_id: u64) {
        let at = self.tick();
        let command = encode_without_length(put);
        record::with_cluster_events(|events| {
            events.record_start_call(at, server, Some(rpc_id), &command)
        });
    }

    pub fn hold_election(&mut self, candidate: usize, vote_granted: bool) {
        self.term += 1;
        let term = self.term;
        let args = RequestVoteArgs {
            term,
            candidate_id: candidate,
            last_log_index: self.commit_index,
            last_log_term: self.commit_term,
        };
        for voter in (0..SERVER_COUNT).filter(|voter| *voter != candidate) {
            let rpc_id = self.send(&candidate.to_string(), voter, REQUEST_VOTE, &args);
            self.reply(rpc_id, &RequestVoteReply { term, vote_granted });
        }
    }

    /// Sends `put` to `follower`, as the entry after the committed ones.
    pub fn append(&mut self, put: &PutArgs, follower: usize, success: bool) {
        let term = self.term;
        let args = AppendEntriesArgs {
            term,
            leader_id: LEADER,
            prev_log_index: self.commit_index,
            prev_log_term: self.commit_term,
            leader_commit: self.commit_index,
            entries: vec![Entry {
                term,
                command: encode(put).into(),
            }],
        };
        let rpc_id = self.send(&LEADER.to_string(), follower, APPEND_ENTRIES, &args);
        self.reply(rpc_id, &AppendEntriesReply { term, success });
    }

    /// Replicates `put`, and applies it on every server.
    pub fn commit(&mut self, put: &PutArgs) {
        for follower in FOLLOWERS {
            self.append(put, follower, true);
        }
        self.commit_index += 1;
        self.commit_term = self.term;
        let digest = record::digest(&encode_without_length(put));
        for server in 0..SERVER_COUNT {
            let event = ServiceEvent {
                at: self.tick(),
                server,
                thread: std::thread::current().id(),
                is_encoding: false,
                type_name: "PutArgs",
                digest,
                file: file!(),
                line: line!(),
            };
            record::with_cluster_events(|events| events.record_service_event(event));
        }
    }

    fn tick(&mut self) -> Duration {
        // Operations are timed by the real clock, so this one must not fall behind it.
        self.now = record::elapsed().max(self.now + TIME_PER_EVENT);
        self.now
    }

    fn send(&mut self, endpoint: &str, to: usize, method: &str, args: &impl Serialize) -> u64 {
        record::with_rpcs(|rpcs, _| {
            let id =
                rpcs.record_request(self.tick(), endpoint, Some(to), method, &encode(args), None);
            rpcs.record_progress(self.tick(), id, Step::Arrives);
            id
        })
    }

    fn reply(&mut self, rpc_id: u64, reply: &impl Serialize) {
        record::with_rpcs(|rpcs, _| {
            rpcs.record_progress(self.tick(), rpc_id, Step::Answers(&encode(reply)));
            rpcs.record_progress(self.tick(), rpc_id, Step::Ends(true));
        });
    }
}

fn client_name(put: &PutArgs) -> String {
    format!("client {}", put.client_id)
}

fn register_method<A: DeserializeOwned, R: DeserializeOwned>(name: &str) {
    record::with_rpcs(|rpcs, _| rpcs.register_describers(name, Describers::for_types::<A, R>()));
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    labgob::encode(value).expect("a message can be encoded")
}

/// Encodes a command as the recording holds it.
fn encode_without_length(put: &PutArgs) -> Vec<u8> {
    let mut bytes = encode(put);
    // The length prefix ends with the first byte whose highest bit is clear.
    bytes.split_off(bytes.iter().take_while(|byte| **byte >= 0x80).count() + 1)
}
