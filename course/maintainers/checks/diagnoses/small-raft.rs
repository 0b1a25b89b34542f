//! A small Raft for checks. It is correct but slow, because it sends entries only with heartbeats.

/// Adds a bug. The dummy entry has term -1, and a snapshot overwrites that term with 0.
const MINUS_ONE: bool = false;

use crate::persister::Persister;
use crossbeam_channel::Sender;
use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub struct ApplyMsg {
    pub command_valid: bool,
    pub command: Bytes,
    pub command_index: usize,
}
#[derive(Clone, Default, Serialize, Deserialize)]
struct Entry {
    term: i64,
    command: Bytes,
}
#[derive(Default, Serialize, Deserialize)]
struct Disk {
    term: i64,
    vote: Option<usize>,
    log: Vec<Entry>,
}
#[derive(Clone, Serialize, Deserialize)]
struct VoteArgs {
    term: i64,
    candidate_id: usize,
    last_log_index: usize,
    last_log_term: i64,
}
#[derive(Default, Serialize, Deserialize)]
struct VoteReply {
    term: i64,
    vote_granted: bool,
}
#[derive(Serialize, Deserialize)]
struct AppendArgs {
    term: i64,
    prev_log_index: usize,
    prev_log_term: i64,
    entries: Vec<Entry>,
    leader_commit: usize,
}
#[derive(Default, Serialize, Deserialize)]
struct AppendReply {
    term: i64,
    success: bool,
}
#[derive(Serialize, Deserialize)]
struct SnapArgs {
    term: i64,
    last_included_index: usize,
    last_included_term: i64,
    data: Bytes,
}
#[derive(Default, Serialize, Deserialize)]
struct SnapReply {
    term: i64,
}

struct State {
    d: Disk,
    leader: bool,
    votes: usize,
    due: Instant,
    commit: usize,
    next: Vec<usize>,
    acked: Vec<usize>,
}
pub struct Raft {
    peers: Vec<ClientEnd>,
    me: usize,
    disk: Arc<Persister>,
    out: Mutex<Option<Sender<ApplyMsg>>>,
    s: Mutex<State>,
}

fn timeout() -> Instant {
    Instant::now() + Duration::from_millis(rand::random_range(500..800))
}

impl Raft {
    pub fn make(
        peers: Vec<ClientEnd>,
        me: usize,
        disk: Arc<Persister>,
        out: Sender<ApplyMsg>,
    ) -> Arc<Raft> {
        let saved = disk.read_raft_state();
        let dummy = Entry {
            term: if MINUS_ONE { -1 } else { 0 },
            ..Entry::default()
        };
        let d = if saved.is_empty() {
            Disk {
                log: vec![dummy],
                ..Disk::default()
            }
        } else {
            labgob::decode(&saved).unwrap()
        };
        let s = State {
            d,
            leader: false,
            votes: 0,
            due: timeout(),
            commit: 0,
            next: vec![],
            acked: vec![],
        };
        let rf = Arc::new(Raft {
            peers,
            me,
            disk,
            out: Mutex::new(Some(out)),
            s: Mutex::new(s),
        });
        let this = rf.clone();
        labrpc::go("main loop", move || this.run());
        rf
    }
    pub fn get_state(&self) -> (u64, bool) {
        let s = self.s.lock();
        (s.d.term as u64, s.leader)
    }
    pub fn kill(&self) {
        *self.out.lock() = None;
    }
    pub fn start(&self, command: &impl Serialize) -> (usize, u64, bool) {
        let s = &mut *self.s.lock();
        if s.leader {
            s.d.log.push(Entry {
                term: s.d.term,
                command: labgob::encode(command).unwrap().into(),
            });
            self.save(s);
        }
        (s.d.log.len() - 1, s.d.term as u64, s.leader)
    }
    fn save(&self, s: &State) {
        self.disk.save_raft_state(labgob::encode(&s.d).unwrap());
    }
    /// Returns whether `term` is now the current term.
    fn see(&self, s: &mut State, term: i64) -> bool {
        if term > s.d.term {
            if s.leader {
                s.due = timeout();
            }
            (s.d.term, s.d.vote, s.leader) = (term, None, false);
            self.save(s);
        }
        term == s.d.term
    }
    fn run(self: &Arc<Raft>) {
        let mut applied = 0;
        while self.out.lock().is_some() {
            std::thread::sleep(Duration::from_millis(20));
            let mut s = self.s.lock();
            if Instant::now() >= s.due {
                if s.leader {
                    s.due = Instant::now() + Duration::from_millis(120);
                } else {
                    s.d.term += 1;
                    (s.d.vote, s.votes, s.due) = (Some(self.me), 1, timeout());
                    self.save(&s);
                }
                for p in (0..self.peers.len()).filter(|p| *p != self.me) {
                    let (this, leader, term) = (self.clone(), s.leader, s.d.term);
                    labrpc::go("rpc", move || {
                        if leader {
                            this.push(p, term)
                        } else {
                            this.ask(p, term)
                        }
                    });
                }
            }
            let ready = s.d.log[applied + 1..=s.commit].to_vec();
            drop(s);
            for e in ready {
                applied += 1;
                let out = self.out.lock().clone();
                if let Some(out) = out {
                    let _ = out.send(ApplyMsg {
                        command_valid: true,
                        command: e.command,
                        command_index: applied,
                    });
                }
            }
        }
    }
    fn ask(&self, p: usize, term: i64) {
        let s = self.s.lock();
        if s.d.term != term {
            return;
        }
        let last = s.d.log.len() - 1;
        let args = VoteArgs {
            term,
            candidate_id: self.me,
            last_log_index: last,
            last_log_term: s.d.log[last].term.max(0),
        };
        drop(s);
        let mut r = VoteReply::default();
        if !self.peers[p].call("Raft.RequestVote", &args, &mut r) {
            return;
        }
        let (s, n) = (&mut *self.s.lock(), self.peers.len());
        if self.see(s, r.term) && s.d.term == term && r.vote_granted {
            s.votes += 1;
            if s.votes == n / 2 + 1 {
                (s.leader, s.due, s.next, s.acked) =
                    (true, Instant::now(), vec![s.d.log.len(); n], vec![0; n]);
            }
        }
    }
    fn push(&self, p: usize, term: i64) {
        let s = self.s.lock();
        if s.d.term != term {
            return;
        }
        let prev = s.next[p] - 1;
        let args = AppendArgs {
            term,
            prev_log_index: prev,
            prev_log_term: s.d.log[prev].term,
            entries: s.d.log[prev + 1..].to_vec(),
            leader_commit: s.commit,
        };
        drop(s);
        let mut r = AppendReply::default();
        if !self.peers[p].call("Raft.AppendEntries", &args, &mut r) {
            return;
        }
        let mut s = self.s.lock();
        if !self.see(&mut s, r.term) || s.d.term != term {
            return;
        }
        if r.success {
            s.acked[p] = s.acked[p].max(prev + args.entries.len());
        }
        s.next[p] = s.acked[p] + 1;
        let mut acked = s.acked.clone();
        acked[self.me] = s.d.log.len() - 1;
        acked.sort();
        let n = acked[(acked.len() - 1) / 2];
        if n > s.commit && s.d.log[n].term == term {
            s.commit = n;
        }
        drop(s);
        if MINUS_ONE && !r.success {
            let args = SnapArgs {
                term,
                last_included_index: 0,
                last_included_term: 0,
                data: Bytes::default(),
            };
            self.peers[p].call("Raft.InstallSnapshot", &args, &mut SnapReply::default());
        }
    }
    fn request_vote(&self, a: &VoteArgs, r: &mut VoteReply) {
        let s = &mut *self.s.lock();
        let last = s.d.log.len() - 1;
        if self.see(s, a.term)
            && s.d.vote.is_none_or(|v| v == a.candidate_id)
            && (a.last_log_term, a.last_log_index) >= (s.d.log[last].term, last)
        {
            (s.d.vote, s.due, r.vote_granted) = (Some(a.candidate_id), timeout(), true);
            self.save(s);
        }
        r.term = s.d.term;
    }
    fn append_entries(&self, a: &AppendArgs, r: &mut AppendReply) {
        let s = &mut *self.s.lock();
        let current = self.see(s, a.term);
        r.term = s.d.term;
        if !current {
            return;
        }
        s.due = timeout();
        if s.d
            .log
            .get(a.prev_log_index)
            .is_none_or(|e| e.term != a.prev_log_term)
        {
            return;
        }
        for (e, i) in a.entries.iter().zip(a.prev_log_index + 1..) {
            if s.d.log.get(i).is_none_or(|own| own.term != e.term) {
                s.d.log.truncate(i);
                s.d.log.push(e.clone());
            }
        }
        self.save(s);
        s.commit = s
            .commit
            .max(a.leader_commit.min(a.prev_log_index + a.entries.len()));
        r.success = true;
    }
    fn install_snapshot(&self, a: &SnapArgs, r: &mut SnapReply) {
        let s = &mut *self.s.lock();
        if self.see(s, a.term) {
            s.d.log[0].term = a.last_included_term;
            self.save(s);
        }
        r.term = s.d.term;
    }
}

impl labrpc::Receiver for Raft {
    fn service(self: Arc<Raft>) -> Service {
        Service::new("Raft")
            .handler("RequestVote", &self, Raft::request_vote)
            .handler("AppendEntries", &self, Raft::append_entries)
            .handler("InstallSnapshot", &self, Raft::install_snapshot)
    }
}
