//! A key/value server.
//!
//! # Locking
//! `context` guards all mutable state. It is taken before Raft's lock.

mod pending;
mod state_machine;

use crate::common::{ClientRequest, ClientResponse, StatusCode};
use crossbeam_channel::{Receiver, RecvTimeoutError, bounded};
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use pending::PendingRequests;
use raft::{ApplyMsg, Persister, Raft};
use state_machine::KvStateMachine;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const LEADERSHIP_CHECK_INTERVAL: Duration = Duration::from_millis(50);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
struct ServerContext {
    state_machine: KvStateMachine,
    pending: PendingRequests,
}

struct SnapshotPolicy {
    persister: Arc<Persister>,
    threshold_bytes: Option<usize>,
}

impl SnapshotPolicy {
    fn is_exceeded(&self) -> bool {
        self.threshold_bytes.is_some_and(|limit| self.persister.raft_state_size() >= limit)
    }
}

pub struct KVServer {
    rf: Arc<Raft>,
    context: Mutex<ServerContext>,
    snapshot_policy: SnapshotPolicy,
    closed: AtomicBool,
}

pub fn start_kv_server(servers: Vec<ClientEnd>, me: usize, persister: Arc<Persister>, maxraftstate: Option<usize>) -> Arc<KVServer> {
    let (apply_ch, committed) = bounded(0);
    let kv = Arc::new(KVServer {
        rf: Raft::make(servers, me, persister.clone(), apply_ch),
        context: Mutex::default(),
        snapshot_policy: SnapshotPolicy { persister, threshold_bytes: maxraftstate },
        closed: AtomicBool::new(false),
    });
    labrpc::go(format!("kv-{me}-ApplyWorker"), {
        let kv = kv.clone();
        move || kv.run_apply_worker(&committed)
    });
    kv
}

impl KVServer {
    pub fn raft(&self) -> Arc<Raft> {
        self.rf.clone()
    }

    pub fn kill(&self) {
        self.rf.kill();
        self.closed.store(true, Ordering::SeqCst);
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst)
    }

    fn run_apply_worker(&self, committed: &Receiver<ApplyMsg>) {
        for message in committed {
            if let Some((index, data)) = &message.snapshot {
                self.on_snapshot(*index, data);
            } else if message.command_valid {
                self.on_committed(message.command_index, &message.command);
            }
        }
    }

    fn on_snapshot(&self, index: usize, data: &[u8]) {
        let mut context = self.context.lock();
        context.state_machine.restore(data);
        context.pending.fail_up_to(index);
    }

    fn on_committed(&self, index: usize, command: &[u8]) {
        let request: ClientRequest = labgob::decode(command).expect("corrupt command");
        let invocation = request.invocation;
        let mut context = self.context.lock();
        let result = context.state_machine.apply_transaction(request);
        context.pending.complete(index, invocation, result);
        if self.snapshot_policy.is_exceeded() && self.rf.is_worth_compacting(index) {
            self.rf.compact(index, context.state_machine.take_snapshot());
        }
    }

    fn submit(&self, request: &ClientRequest, response: &mut ClientResponse) {
        *response = self.process(request);
    }

    fn process(&self, request: &ClientRequest) -> ClientResponse {
        let mut context = self.context.lock();
        let (index, term, is_leader) = self.rf.start(request);
        if !is_leader {
            return ClientResponse::failure(StatusCode::NotLeader);
        }
        let future = context.pending.register(index, request.invocation);
        drop(context);
        self.await_result(&future, term)
    }

    fn await_result(&self, future: &Receiver<String>, term: u64) -> ClientResponse {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        while Instant::now() < deadline {
            match future.recv_timeout(LEADERSHIP_CHECK_INTERVAL) {
                Ok(result) => return ClientResponse::success(result),
                Err(RecvTimeoutError::Timeout) if !self.is_closed() && self.rf.get_state() == (term, true) => {}
                Err(_) => return ClientResponse::failure(StatusCode::NotLeader),
            }
        }
        ClientResponse::failure(StatusCode::Timeout)
    }
}

impl labrpc::Receiver for KVServer {
    fn service(self: Arc<KVServer>) -> Service {
        Service::new("KVServer").method("Submit", &self, KVServer::submit)
    }
}
