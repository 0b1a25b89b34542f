//! A small randomized model of a Raft cluster, which generates recordings for the soundness tests.
//!
//! The model includes as much unusual but correct behavior as possible:
//!
//! - A thread may stall before a request is sent or handled, and before a reply is sent or handled.
//! - Candidates and leaders send requests before they persist their state.
//! - Servers crash at any time, and messages are lost.
//! - Servers may take snapshots, use Pre-Vote, and reject requests that they need not accept.
//!
//! Optionally, server 0 has one [`InjectedBug`].

use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use crate::analysis::recording::Recording;
use line_formats::ServerState;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use record::{ClusterEvents, CommandStage};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// How much virtual time one run of the model covers.
const MODEL_RUN_TIME: Duration = Duration::from_secs(2);

/// The server that has the injected bug.
pub(crate) const BUGGY_SERVER: usize = 0;

const MICROS_PER_MILLI: u64 = 1000;

/// For this long after hearing from a leader or granting a vote, a server starts no election and
/// may ignore candidates.
const LEADER_LEASE_MICROS: u64 = 90 * MICROS_PER_MILLI;

/// A violation of Raft's rules that the model can build into [`BUGGY_SERVER`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum InjectedBug {
    VotesTwice,
    DoesNotPersistVote,
    DoesNotPersistTerm,
    DoesNotPersistLog,
    AcceptsStaleTerms,
    VotesWithoutComparingLogs,
    TruncatesMatchingEntries,
    LeadsWithTooFewVotes,
    CommitsWithTooFewReplicas,
    CommitsEntriesOfOldTerms,
}

impl InjectedBug {
    pub(crate) const ALL: [InjectedBug; 10] = [
        InjectedBug::VotesTwice,
        InjectedBug::DoesNotPersistVote,
        InjectedBug::DoesNotPersistTerm,
        InjectedBug::DoesNotPersistLog,
        InjectedBug::AcceptsStaleTerms,
        InjectedBug::VotesWithoutComparingLogs,
        InjectedBug::TruncatesMatchingEntries,
        InjectedBug::LeadsWithTooFewVotes,
        InjectedBug::CommitsWithTooFewReplicas,
        InjectedBug::CommitsEntriesOfOldTerms,
    ];
}

/// Runs a cluster of three or five servers for [`MODEL_RUN_TIME`], and returns the recording.
pub(crate) fn run_model(seed: u64, bug: Option<InjectedBug>) -> Recording {
    let mut rng = StdRng::seed_from_u64(seed);
    let server_count = if rng.random_ratio(3, 4) { 3 } else { 5 };
    let mut events = ClusterEvents::default();
    events.count = server_count;
    events.has_snapshots = rng.random_ratio(1, 2);
    let mut cluster = ModelCluster {
        rng,
        bug,
        skips_heartbeat_check: seed.is_multiple_of(3),
        uses_pre_vote: seed.is_multiple_of(2),
        request_loss_percent: if seed % 5 < 3 { 10 } else { 50 },
        now_micros: 0,
        servers: vec![ModelServer::default(); server_count],
        queue: BTreeMap::new(),
        scheduled_count: 0,
        rpcs: Vec::new(),
        snapshots: BTreeMap::new(),
        events,
        last_timestamp_nanos: 0,
        applied_terms: BTreeMap::new(),
    };
    for server in 0..server_count {
        cluster.start(server);
        cluster.poll_state(server);
    }
    while let Some(((at, _), callback)) = cluster.queue.pop_first()
        && Duration::from_micros(at) < MODEL_RUN_TIME
    {
        cluster.now_micros = at;
        callback(&mut cluster);
    }
    let mut rpcs = cluster.rpcs;
    // Some requests were prepared but not yet sent.
    rpcs.retain(|rpc| rpc.sent > Duration::ZERO);
    rpcs.sort_by_key(|rpc| rpc.sent);
    Recording {
        end: MODEL_RUN_TIME,
        ..Recording::new(cluster.events, rpcs, true)
    }
}

/// The state that a Raft server persists.
#[derive(Clone, Default)]
struct PersistentState {
    term: u64,
    voted_for: Option<usize>,
    /// The term of each entry, including the entries in the snapshot.
    log: Vec<u64>,
    snapshot_index: usize,
}

impl PersistentState {
    /// Returns the term of the entry at `index`. Index 0 has term 0.
    fn term_at(&self, index: usize) -> Option<u64> {
        match index {
            0 => Some(0),
            _ => self.log.get(index - 1).copied(),
        }
    }

    /// Returns the term and index of the last entry, in the order in which voters compare them.
    fn last_term_and_index(&self) -> (Option<u64>, Option<u64>) {
        (self.term_at(self.log.len()), Some(self.log.len() as u64))
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

/// One Raft server in the model.
#[derive(Clone, Default)]
struct ModelServer {
    incarnation: usize,
    is_up: bool,
    /// The state in memory, which may be ahead of `disk`.
    state: PersistentState,
    disk: PersistentState,
    role: Role,
    votes_received: BTreeSet<usize>,
    match_index: BTreeMap<usize, usize>,
    next_index: BTreeMap<usize, usize>,
    commit_index: usize,
    last_applied: usize,
    /// The index up to which the log is known to match that of the current term's leader.
    verified_index: usize,
    /// The highest commit index that another server has reported.
    received_commit: usize,
    /// When the server last heard from a leader or granted a vote.
    last_contact_micros: u64,
    /// The result of `get_state()`. It is refreshed only when the server's timer fires.
    published_state: Option<ServerState>,
}

/// A scheduled step of the model.
type Callback = Box<dyn FnOnce(&mut ModelCluster)>;

/// A discrete-event simulation of the servers and their network.
struct ModelCluster {
    rng: StdRng,
    bug: Option<InjectedBug>,
    /// Whether followers accept heartbeats without a consistency check, and leaders ignore the
    /// replies to them.
    skips_heartbeat_check: bool,
    uses_pre_vote: bool,
    request_loss_percent: u32,
    now_micros: u64,
    servers: Vec<ModelServer>,
    /// The pending callbacks, keyed by time and then by the order in which they were scheduled.
    queue: BTreeMap<(u64, usize), Callback>,
    scheduled_count: usize,
    /// All RPCs, indexed by their numbers.
    rpcs: Vec<RaftRpc>,
    /// The log that each InstallSnapshot RPC carries, keyed by RPC number.
    snapshots: BTreeMap<usize, Vec<u64>>,
    events: ClusterEvents,
    last_timestamp_nanos: u64,
    /// The term of the first entry that was applied at each index.
    applied_terms: BTreeMap<usize, u64>,
}

/// Returns the command of the entry with this index and term.
pub(crate) fn command_name(index: usize, term: u64) -> String {
    format!("{index} of term {term}")
}

// Scheduling, crashes and persistence.
impl ModelCluster {
    /// Returns true with a probability of `percent`.
    fn percent_chance(&mut self, percent: u32) -> bool {
        self.rng.random_ratio(percent, 100)
    }

    /// Runs `callback` after a random delay from the range `millis`.
    fn schedule(&mut self, millis: Range<u64>, callback: impl FnOnce(&mut Self) + 'static) {
        let delay_micros = millis.start * MICROS_PER_MILLI..millis.end * MICROS_PER_MILLI;
        let at = self.now_micros + self.rng.random_range(delay_micros);
        self.scheduled_count += 1;
        self.queue
            .insert((at, self.scheduled_count), Box::new(callback));
    }

    /// Runs `callback` almost immediately, or occasionally after a long stall.
    fn schedule_with_stall(&mut self, callback: impl FnOnce(&mut Self) + 'static) {
        let max_millis = if self.percent_chance(8) { 500 } else { 1 };
        self.schedule(0..max_millis, callback);
    }

    /// Returns the current time, plus enough nanoseconds to make it unique in the recording.
    fn next_timestamp(&mut self) -> Duration {
        self.last_timestamp_nanos = (self.now_micros * 1000).max(self.last_timestamp_nanos + 1);
        Duration::from_nanos(self.last_timestamp_nanos)
    }

    fn has_bug(&self, server: usize, bug: InjectedBug) -> bool {
        server == BUGGY_SERVER && self.bug == Some(bug)
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.servers.len()
    }

    fn peers(&self, server: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.servers.len()).filter(move |peer| *peer != server)
    }

    fn is_running(&self, server: usize, incarnation: Option<usize>) -> bool {
        self.servers[server].is_up && incarnation == Some(self.servers[server].incarnation)
    }

    fn is_sender_running(&self, number: usize) -> bool {
        self.is_running(self.rpcs[number].from, self.rpcs[number].sender_incarnation)
    }

    fn is_receiver_running(&self, number: usize) -> bool {
        self.is_running(self.rpcs[number].to, self.rpcs[number].receiver_incarnation)
    }

    /// Starts a server from its persisted state, and schedules its next crash.
    fn start(&mut self, server: usize) {
        let at = self.next_timestamp();
        self.events.record_lifecycle(at, server, true);
        let ModelServer {
            incarnation, disk, ..
        } = self.servers[server].clone();
        self.servers[server] = ModelServer {
            incarnation: incarnation + 1,
            is_up: true,
            commit_index: disk.snapshot_index,
            last_applied: disk.snapshot_index,
            published_state: Some(ServerState {
                term: disk.term,
                is_leader: false,
            }),
            state: disk.clone(),
            disk,
            ..ModelServer::default()
        };
        self.set_timer(server);
        let uptime = self.uptime_or_downtime_range(server, 3000);
        self.schedule(uptime, move |cluster| cluster.crash(server));
    }

    /// Crashes a server, and schedules its restart.
    fn crash(&mut self, server: usize) {
        let at = self.next_timestamp();
        self.events.record_lifecycle(at, server, false);
        self.servers[server].is_up = false;
        let downtime = self.uptime_or_downtime_range(server, 300);
        self.schedule(downtime, move |cluster| cluster.start(server));
    }

    /// Returns the range, in milliseconds, from which a server's uptime or downtime is drawn. The
    /// range is much shorter for a server that does not persist its vote, because that bug shows
    /// only if the server restarts during an election.
    fn uptime_or_downtime_range(&self, server: usize, max_millis: u64) -> Range<u64> {
        let speedup = if self.has_bug(server, InjectedBug::DoesNotPersistVote) {
            20
        } else {
            1
        };
        0..max_millis / speedup
    }

    /// Models the harness's periodic call of `get_state()`. A crashed server may still answer.
    fn poll_state(&mut self, server: usize) {
        let asked = self.next_timestamp();
        let incarnation = self.servers[server].incarnation;
        if self.servers[server].is_up {
            self.schedule_with_stall(move |cluster| {
                let node = &cluster.servers[server];
                if let Some(state) = node.published_state
                    && node.incarnation == incarnation
                {
                    cluster.schedule_with_stall(move |cluster| {
                        let at = cluster.next_timestamp();
                        cluster.events.record_state(asked, at, server, state);
                    });
                }
            });
        }
        self.schedule(50..51, move |cluster| cluster.poll_state(server));
    }

    fn persist(&mut self, server: usize) {
        let node = &self.servers[server];
        let mut saved = node.state.clone();
        if self.has_bug(server, InjectedBug::DoesNotPersistVote) {
            saved.voted_for = None;
        }
        if self.has_bug(server, InjectedBug::DoesNotPersistTerm) {
            saved.term = node.disk.term;
        }
        if self.has_bug(server, InjectedBug::DoesNotPersistLog) && saved.snapshot_index == 0 {
            saved.log = node.disk.log.clone();
        }
        self.servers[server].disk = saved;
    }

    /// Persists in the background. Only then may the server count its own vote or its own entries.
    fn persist_later(&mut self, server: usize) {
        let incarnation = self.servers[server].incarnation;
        self.schedule_with_stall(move |cluster| {
            if cluster.is_running(server, Some(incarnation)) {
                cluster.persist(server);
                cluster.become_leader_if_elected(server);
                cluster.advance_commit_index(server);
            }
        });
    }
}

// Timers, and the life cycle of an RPC.
impl ModelCluster {
    /// Schedules the next heartbeat or election timeout.
    fn set_timer(&mut self, server: usize) {
        let ModelServer {
            incarnation, role, ..
        } = self.servers[server];
        let timeout = if role == Role::Leader {
            50..51
        } else {
            100..300
        };
        self.schedule(timeout, move |cluster| {
            if cluster.is_running(server, Some(incarnation)) {
                cluster.on_timer(server);
                cluster.set_timer(server);
            }
        });
    }

    fn on_timer(&mut self, server: usize) {
        let node = &mut self.servers[server];
        let is_leader = node.role == Role::Leader;
        node.published_state = Some(ServerState {
            term: node.state.term,
            is_leader,
        });
        if is_leader {
            self.on_heartbeat_timer(server);
        } else if self.now_micros >= node.last_contact_micros + LEADER_LEASE_MICROS {
            self.start_election(server);
        }
    }

    fn on_heartbeat_timer(&mut self, server: usize) {
        // A client may have submitted a command.
        if self.percent_chance(20) {
            let (index, term) = self.append_new_entry(server);
            let at = self.next_timestamp();
            let stage = CommandStage::Started(term);
            self.events
                .record_command(at, server, stage, index as u64, command_name(index, term));
        }
        self.replicate(server);
        // A leader may step down on its own, for example because too few followers answer.
        if self.percent_chance(3) {
            self.servers[server].role = Role::Follower;
        }
    }

    /// Starts an election, or sometimes only a Pre-Vote round.
    fn start_election(&mut self, server: usize) {
        let is_pre_vote = self.uses_pre_vote && self.percent_chance(20);
        let kind = if is_pre_vote {
            RpcKind::PreVote
        } else {
            RpcKind::Vote
        };
        let node = &mut self.servers[server];
        if !is_pre_vote {
            node.state.term += 1;
            node.state.voted_for = Some(server);
            node.role = Role::Candidate;
            node.votes_received.clear();
        }
        let last_index = node.state.log.len();
        for peer in self.peers(server) {
            let copies = if self.percent_chance(20) { 2 } else { 1 };
            for _ in 0..copies {
                self.prepare_request(server, peer, kind, last_index);
            }
        }
        self.persist_later(server);
    }

    /// Appends an entry to a leader's log, and returns its index and term.
    fn append_new_entry(&mut self, server: usize) -> (usize, u64) {
        let PersistentState { log, term, .. } = &mut self.servers[server].state;
        log.push(*term);
        (log.len(), *term)
    }

    /// Sends AppendEntries or InstallSnapshot to each follower.
    fn replicate(&mut self, server: usize) {
        for peer in self.peers(server) {
            let ModelServer {
                state, next_index, ..
            } = &self.servers[server];
            let prev_index = next_index
                .get(&peer)
                .map_or(state.log.len(), |next| next - 1);
            if prev_index < state.snapshot_index {
                self.snapshots
                    .insert(self.rpcs.len(), state.log[..state.snapshot_index].to_vec());
                self.prepare_request(server, peer, RpcKind::Snapshot, state.snapshot_index);
                continue;
            }
            self.prepare_request(server, peer, RpcKind::Append, prev_index);
            // A leader may pipeline, and advance `nextIndex` without waiting for the reply.
            if self.percent_chance(20) {
                let node = &mut self.servers[server];
                node.next_index.insert(peer, node.state.log.len() + 1);
            }
        }
        self.persist_later(server);
    }

    /// Builds a request and schedules its sending. `index` becomes [`RaftRpc::index`].
    fn prepare_request(&mut self, from: usize, to: usize, kind: RpcKind, index: usize) {
        let ModelServer {
            incarnation,
            state,
            commit_index,
            ..
        } = &self.servers[from];
        let number = self.rpcs.len();
        let entry_terms = if kind == RpcKind::Append {
            &state.log[index..]
        } else {
            &[]
        };
        let to_entry = |term: &u64| SentEntry {
            term: Some(*term),
            ..SentEntry::default()
        };
        self.rpcs.push(RaftRpc {
            number,
            from,
            to,
            sender_incarnation: Some(*incarnation),
            kind,
            term: Some(state.term + u64::from(kind == RpcKind::PreVote)),
            index: Some(index as u64),
            index_term: state.term_at(index),
            entry_count: Some(entry_terms.len() as u64),
            entries: entry_terms.iter().map(to_entry).collect(),
            commit: Some(*commit_index as u64),
            ..RaftRpc::default()
        });
        self.schedule_with_stall(move |cluster| cluster.send_request(number));
    }

    fn send_request(&mut self, number: usize) {
        let sent = self.next_timestamp();
        let RaftRpc { from, to, kind, .. } = self.rpcs[number];
        let is_sender_running = self.is_sender_running(number);
        // The thread that sends RequestVote may read the log or the term only now. That is safe
        // because the vote counts only if the server is still a candidate in that term.
        let may_read_late = is_sender_running && kind == RpcKind::Vote;
        let reads_log_late = may_read_late && self.percent_chance(50);
        let reads_term_late = may_read_late && self.percent_chance(20);
        let state = &self.servers[from].state;
        let rpc = &mut self.rpcs[number];
        if reads_log_late {
            (rpc.index_term, rpc.index) = state.last_term_and_index();
        }
        if reads_term_late {
            rpc.term = Some(state.term);
        }
        if !is_sender_running {
            rpc.sender_incarnation = None;
        }
        rpc.sent = sent;
        rpc.receiver_incarnation = Some(self.servers[to].incarnation);
        if is_sender_running
            && self.servers[to].is_up
            && !self.percent_chance(self.request_loss_percent)
        {
            let max_delay = if self.percent_chance(5) { 300 } else { 10 };
            self.schedule(1..max_delay, move |cluster| cluster.deliver_request(number));
        }
    }

    fn deliver_request(&mut self, number: usize) {
        let to = self.rpcs[number].to;
        self.rpcs[number].arrived = Some(self.next_timestamp());
        self.rpcs[number].reply_term = Some(self.servers[to].state.term);
        self.schedule_with_stall(move |cluster| {
            if cluster.is_receiver_running(number) {
                cluster.handle_request(number);
            }
            cluster.schedule_with_stall(move |cluster| cluster.send_reply(number));
        });
    }

    fn send_reply(&mut self, number: usize) {
        self.rpcs[number].answered = Some(self.next_timestamp());
        let RaftRpc { to, is_granted, .. } = self.rpcs[number];
        if is_granted.is_none() || !self.is_receiver_running(number) {
            return;
        }
        // The handler may read its term only now.
        if self.percent_chance(10) {
            self.rpcs[number].reply_term = Some(self.servers[to].state.term);
        }
        // A rejection promises nothing, so the server need not persist before sending one.
        if is_granted == Some(true) || self.percent_chance(50) {
            self.persist(to);
        }
        let is_reply_lost = self.percent_chance(10);
        if !is_reply_lost {
            self.schedule(1..10, move |cluster| cluster.deliver_reply(number));
        }
    }

    fn deliver_reply(&mut self, number: usize) {
        self.rpcs[number].ended = Some(self.next_timestamp());
        self.rpcs[number].has_reply = true;
        self.schedule_with_stall(move |cluster| {
            if cluster.is_sender_running(number) {
                cluster.handle_reply(number);
            }
        });
    }
}

// The rules of Figure 2.
impl ModelCluster {
    /// Makes `server` a follower in `term` if that is newer than its own.
    fn observe_term(&mut self, server: usize, term: Option<u64>) {
        let node = &mut self.servers[server];
        if let Some(term) = term
            && term > node.state.term
        {
            node.state.term = term;
            node.state.voted_for = None;
            node.role = Role::Follower;
            node.verified_index = 0;
        }
    }

    /// Processes a commit index from another server. A leader has all committed entries, but a
    /// follower may commit only those that it has matched against its leader.
    fn observe_commit_index(&mut self, server: usize, commit: Option<u64>) {
        let node = &mut self.servers[server];
        node.received_commit = node.received_commit.max(commit.unwrap_or(0) as usize);
        let limit = if node.role == Role::Leader {
            node.state.log.len()
        } else {
            node.verified_index
        };
        node.commit_index = node.commit_index.max(node.received_commit.min(limit));
        self.apply_committed(server);
    }

    fn handle_request(&mut self, number: usize) {
        let rpc = self.rpcs[number].clone();
        let server = rpc.to;
        let has_leader =
            self.now_micros < self.servers[server].last_contact_micros + LEADER_LEASE_MICROS;
        let ignores_sender = rpc.kind == RpcKind::PreVote
            || (rpc.kind == RpcKind::Vote && has_leader && self.percent_chance(50));
        if !ignores_sender {
            self.observe_term(server, rpc.term);
        }
        let is_stale = rpc.term < Some(self.servers[server].state.term)
            && !self.has_bug(server, InjectedBug::AcceptsStaleTerms);
        if rpc.is_from_leader() && !is_stale {
            self.servers[server].last_contact_micros = self.now_micros;
            self.servers[server].role = Role::Follower;
        }
        // A follower may accept only some of the entries, and report that in its reply.
        let accepted_count = if self.percent_chance(10) {
            rpc.entries.len() / 2
        } else {
            rpc.entries.len()
        };
        let is_granted = match rpc.kind {
            _ if is_stale => false,
            RpcKind::PreVote => true,
            RpcKind::Vote => !ignores_sender && self.handle_request_vote(&rpc),
            // A busy follower may reject any request.
            _ if self.percent_chance(10) => false,
            RpcKind::Append if self.skips_heartbeat_check && rpc.entries.is_empty() => true,
            RpcKind::Append => self.handle_append_entries(&rpc, accepted_count),
            _ => self.handle_install_snapshot(&rpc),
        };
        self.observe_commit_index(server, if ignores_sender { None } else { rpc.commit });

        let current_term = self.servers[server].state.term;
        let commit_index = self.servers[server].commit_index as u64;
        // A rejection may echo the request's term, or have the term from when the request arrived.
        let reply_term = match self.rng.random_range(0..10) {
            _ if is_granted && rpc.kind != RpcKind::PreVote => rpc.term,
            0 => rpc.term,
            1 => rpc.reply_term,
            _ => Some(current_term),
        };
        let is_partial = accepted_count < rpc.entries.len();
        self.rpcs[number] = RaftRpc {
            reply_term,
            reply_commit: (reply_term == Some(current_term)).then_some(commit_index),
            accepted_up_to: is_partial.then(|| rpc.index.unwrap() + accepted_count as u64),
            is_granted: Some(is_granted),
            ..rpc
        };
    }

    /// Handles RequestVote, and returns whether the vote was granted.
    fn handle_request_vote(&mut self, rpc: &RaftRpc) -> bool {
        // A server may repeat its vote for the same candidate without comparing the logs again.
        let repeats_blindly = self.percent_chance(30);
        let votes_twice = self.has_bug(rpc.to, InjectedBug::VotesTwice);
        let ignores_logs = self.has_bug(rpc.to, InjectedBug::VotesWithoutComparingLogs);
        let node = &mut self.servers[rpc.to];
        let is_repeat = node.state.voted_for == Some(rpc.from);
        let is_vote_available = node.state.voted_for.is_none() || is_repeat || votes_twice;
        let is_log_acceptable = ignores_logs
            || (is_repeat && repeats_blindly)
            || (rpc.index_term, rpc.index) >= node.state.last_term_and_index();
        let is_granted = is_vote_available && is_log_acceptable;
        if is_granted {
            node.state.voted_for = Some(rpc.from);
            node.last_contact_micros = self.now_micros;
        }
        is_granted
    }

    /// Handles the first `accepted_count` entries of AppendEntries, and returns `success`.
    fn handle_append_entries(&mut self, rpc: &RaftRpc, accepted_count: usize) -> bool {
        // A strict follower drops a conflicting entry at once, and rejects requests that start
        // before its commit index. Both are allowed.
        let is_strict = self.percent_chance(30);
        let always_truncates = self.has_bug(rpc.to, InjectedBug::TruncatesMatchingEntries);
        let prev_index = rpc.index.unwrap() as usize;
        let node = &mut self.servers[rpc.to];
        let state = &mut node.state;
        let is_conflict =
            prev_index >= state.snapshot_index && state.term_at(prev_index) != rpc.index_term;
        if is_conflict && is_strict && prev_index > node.commit_index {
            state.log.truncate(prev_index - 1);
        }
        if is_conflict || (is_strict && prev_index < node.commit_index) {
            return false;
        }
        for (position, entry) in (prev_index..).zip(&rpc.entries[..accepted_count]) {
            if position >= state.snapshot_index && state.log.get(position).copied() != entry.term {
                state.log.truncate(position);
                state.log.extend(entry.term);
            }
        }
        let last_index = prev_index + accepted_count;
        if always_truncates && last_index >= node.commit_index {
            state.log.truncate(last_index);
        }
        node.verified_index = node.verified_index.max(last_index);
        true
    }

    /// Handles InstallSnapshot, which always succeeds.
    fn handle_install_snapshot(&mut self, rpc: &RaftRpc) -> bool {
        let index = rpc.index.unwrap() as usize;
        let node = &mut self.servers[rpc.to];
        if index > node.commit_index {
            if node.state.term_at(index) != rpc.index_term {
                node.state.log = self.snapshots[&rpc.number].clone();
            }
            node.state.snapshot_index = index;
            node.commit_index = index;
            node.last_applied = index;
        }
        node.verified_index = node.verified_index.max(index);
        true
    }

    fn handle_reply(&mut self, number: usize) {
        let rpc = self.rpcs[number].clone();
        let server = rpc.from;
        let peer = rpc.to;
        if rpc.kind == RpcKind::PreVote {
            return;
        }
        self.observe_term(server, rpc.reply_term);
        self.observe_commit_index(server, rpc.reply_commit);
        let node = &mut self.servers[server];
        if rpc.term != Some(node.state.term) {
            return;
        }
        let is_granted = rpc.is_granted == Some(true);
        if node.role == Role::Candidate && rpc.kind == RpcKind::Vote && is_granted {
            node.votes_received.insert(peer);
            self.become_leader_if_elected(server);
        } else if node.role == Role::Leader && rpc.is_from_leader() {
            let match_index = node.match_index.entry(peer).or_default();
            let is_heartbeat = rpc.kind == RpcKind::Append && rpc.entries.is_empty();
            if !is_granted {
                node.next_index
                    .insert(peer, (rpc.index.unwrap() as usize).max(*match_index + 1));
            } else if !(is_heartbeat && self.skips_heartbeat_check) {
                let accepted = rpc.accepted_up_to.or(rpc.last_index()).unwrap() as usize;
                *match_index = accepted.max(*match_index);
                node.next_index.insert(peer, *match_index + 1);
                self.advance_commit_index(server);
            }
        }
    }

    fn become_leader_if_elected(&mut self, server: usize) {
        let node = &self.servers[server];
        let is_own_vote_persisted =
            node.disk.term == node.state.term && node.disk.voted_for == Some(server);
        let vote_count = node.votes_received.len()
            + usize::from(is_own_vote_persisted)
            + usize::from(self.has_bug(server, InjectedBug::LeadsWithTooFewVotes));
        if node.role != Role::Candidate || !self.is_majority(vote_count) {
            return;
        }
        let node = &mut self.servers[server];
        node.role = Role::Leader;
        node.match_index.clear();
        node.next_index.clear();
        // A new leader may append a no-op entry.
        if self.percent_chance(50) {
            self.append_new_entry(server);
        }
        self.replicate(server);
    }

    /// If `server` is a leader, commits the entries that enough servers have.
    fn advance_commit_index(&mut self, server: usize) {
        let node = &self.servers[server];
        if node.role != Role::Leader {
            return;
        }
        let phantom_replicas =
            usize::from(self.has_bug(server, InjectedBug::CommitsWithTooFewReplicas));
        let ignores_terms = self.has_bug(server, InjectedBug::CommitsEntriesOfOldTerms);
        let entry_pairs = node.disk.log.iter().zip(&node.state.log);
        let persisted_index = entry_pairs
            .take_while(|(on_disk, current)| on_disk == current)
            .count();
        let is_committed = |index: &usize| {
            let replicas = node
                .match_index
                .values()
                .filter(|matched| *matched >= index)
                .count()
                + usize::from(persisted_index >= *index);
            let is_from_own_term = node.state.term_at(*index) == Some(node.state.term);
            // An entry that all servers have can never be replaced, whatever its term.
            let is_on_all_servers = replicas == self.servers.len();
            (is_from_own_term || is_on_all_servers || ignores_terms)
                && self.is_majority(replicas + phantom_replicas)
        };
        if let Some(index) = (node.commit_index + 1..=node.state.log.len()).rfind(is_committed) {
            self.servers[server].commit_index = index;
            self.apply_committed(server);
        }
    }

    /// Applies all committed entries, and occasionally takes a snapshot.
    fn apply_committed(&mut self, server: usize) {
        loop {
            let node = &mut self.servers[server];
            if node.last_applied >= node.commit_index.min(node.state.log.len()) {
                return;
            }
            node.last_applied += 1;
            let index = node.last_applied;
            let term = node.state.log[index - 1];
            let first_applied_term = *self.applied_terms.entry(index).or_insert(term);
            assert!(
                first_applied_term == term || self.bug.is_some(),
                "the model of Raft is unsafe"
            );
            let at = self.next_timestamp();
            let command = command_name(index, term);
            self.events
                .record_command(at, server, CommandStage::Applied, index as u64, command);
            if self.events.has_snapshots && self.percent_chance(10) {
                let state = &mut self.servers[server].state;
                state.snapshot_index = state.snapshot_index.max(index);
                self.persist(server);
            }
        }
    }
}
