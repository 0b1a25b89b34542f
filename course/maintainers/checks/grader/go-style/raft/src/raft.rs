//! Raft as a direct port of a Go solution: a thread for each RPC, blocking calls, timers that poll.
//! As in many of them, elections and the replication of the log have files of their own.

mod election;
mod replication;

use crate::persister::Persister;
use crossbeam_channel::Sender;
use labgob::{Bytes, LabDecoder, LabEncoder};
use labrpc::{ClientEnd, Service};
use parking_lot::{Condvar, Mutex};
use rand::RngExt;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A committed entry, for the service.
#[derive(Clone, Debug)]
pub struct ApplyMsg {
    /// True: an entry.
    pub command_valid: bool,
    /// Its command.
    pub command: Bytes,
    /// Its index.
    pub command_index: usize,
}

const HEARTBEAT: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct LogEntry {
    term: u64,
    command: Bytes,
}

#[derive(Clone, Copy, PartialEq)]
enum Role {
    Follower,
    Candidate,
    Leader,
}

struct State {
    current_term: u64,
    voted_for: Option<usize>,
    /// Index 0 is a dummy.
    log: Vec<LogEntry>,
    commit_index: usize,
    last_applied: usize,
    next_index: Vec<usize>,
    match_index: Vec<usize>,
    role: Role,
    deadline: Instant,
    next_heartbeat: Instant,
}

/// A Raft server.
pub struct Raft {
    mu: Mutex<State>,
    apply_cond: Condvar,
    peers: Vec<ClientEnd>,
    persister: Arc<Persister>,
    me: usize,
    apply_ch: Sender<ApplyMsg>,
    dead: AtomicBool,
}

impl Raft {
    /// Starts a server.
    pub fn make(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply_ch: Sender<ApplyMsg>,
    ) -> Arc<Raft> {
        let n = peers.len();
        let mut state = State {
            current_term: 0,
            voted_for: None,
            log: vec![LogEntry::default()],
            commit_index: 0,
            last_applied: 0,
            next_index: vec![1; n],
            match_index: vec![0; n],
            role: Role::Follower,
            deadline: Instant::now(),
            next_heartbeat: Instant::now(),
        };
        read_persist(&mut state, &persister.read_raft_state());
        reset_deadline(&mut state);
        let (mu, apply_cond, dead) = (Mutex::new(state), Condvar::new(), AtomicBool::new(false));
        let rf = Arc::new(Raft {
            mu,
            apply_cond,
            peers,
            persister,
            me,
            apply_ch,
            dead,
        });
        let ticker = rf.clone();
        labrpc::go(format!("server {me}: ticker"), move || ticker.ticker());
        let applier = rf.clone();
        labrpc::go(format!("server {me}: applier"), move || applier.applier());
        rf
    }

    /// Starts agreement on a command.
    pub fn start(self: &Arc<Raft>, command: &impl Serialize) -> (usize, u64, bool) {
        let mut state = self.mu.lock();
        if state.role != Role::Leader || self.killed() {
            return (0, state.current_term, false);
        }
        let term = state.current_term;
        let command = labgob::encode(command)
            .expect("a command can be encoded")
            .into();
        state.log.push(LogEntry { term, command });
        self.persist(&state);
        let index = state.log.len() - 1;
        self.broadcast(&mut state);
        (index, term, true)
    }

    /// The term, and whether this server leads.
    pub fn get_state(&self) -> (u64, bool) {
        let state = self.mu.lock();
        (state.current_term, state.role == Role::Leader)
    }

    /// Ends this server.
    pub fn kill(&self) {
        self.dead.store(true, Ordering::SeqCst);
        self.apply_cond.notify_all();
    }

    fn killed(&self) -> bool {
        self.dead.load(Ordering::SeqCst)
    }

    fn persist(&self, state: &State) {
        let mut w = Vec::new();
        let mut e = LabEncoder::new(&mut w);
        e.encode(&state.current_term)
            .expect("a term can be encoded");
        e.encode(&state.voted_for).expect("a vote can be encoded");
        e.encode(&state.log).expect("a log can be encoded");
        self.persister.save_raft_state(w);
    }

    fn ticker(self: Arc<Raft>) {
        while !self.killed() {
            {
                let mut state = self.mu.lock();
                let now = Instant::now();
                if state.role == Role::Leader {
                    if now >= state.next_heartbeat {
                        self.broadcast(&mut state);
                    }
                } else if now >= state.deadline {
                    self.elect(&mut state);
                }
            }
            sleep(Duration::from_millis(10));
        }
    }

    fn applier(&self) {
        loop {
            let msg = {
                let mut state = self.mu.lock();
                while !self.killed() && state.last_applied == state.commit_index {
                    // The kill may come between the look and the wait.
                    let _ = self.apply_cond.wait_for(&mut state, HEARTBEAT);
                }
                if self.killed() {
                    return;
                }
                state.last_applied += 1;
                let command_index = state.last_applied;
                ApplyMsg {
                    command_valid: true,
                    command: state.log[command_index].command.clone(),
                    command_index,
                }
            };
            if self.apply_ch.send(msg).is_err() {
                return;
            }
        }
    }

    fn step_down(&self, state: &mut State, term: u64) {
        if term > state.current_term {
            state.current_term = term;
            state.voted_for = None;
            state.role = Role::Follower;
            self.persist(state);
        }
    }
}

fn reset_deadline(state: &mut State) {
    state.deadline = Instant::now() + Duration::from_millis(rand::rng().random_range(300..600));
}

fn read_persist(state: &mut State, data: &[u8]) {
    if data.is_empty() {
        return;
    }
    let mut d = LabDecoder::new(data);
    d.decode(&mut state.current_term)
        .expect("the term was saved");
    d.decode(&mut state.voted_for).expect("the vote was saved");
    d.decode(&mut state.log).expect("the log was saved");
}

impl labrpc::Receiver for Raft {
    fn service(self: Arc<Raft>) -> Service {
        Service::new("Raft")
            .method("RequestVote", &self, Raft::request_vote)
            .method("AppendEntries", &self, Raft::append_entries)
    }
}
