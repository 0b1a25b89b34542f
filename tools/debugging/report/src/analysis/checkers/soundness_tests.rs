//! Random histories of a small model of Raft: no server that keeps the rules may be accused, and if one server breaks a rule, no other.
//!
//! Each step of a server takes a moment, and a thread may stand still before it and after it: before a message leaves, before its receiver looks
//! at it, before the answer leaves, and before its sender looks at that. Candidates and leaders send before they save. Servers crash at any
//! moment, messages are lost, and a server may take snapshots, ask for trial votes, and refuse what it need not take. In half of the histories, some
//! names in the messages are not understood.

use super::{Evidence, SLOW, ask, unsafe_deed};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use lines::State;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use record::{CommandStage, Servers};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

macro_rules! rules {
    ($($rule:ident)*) => {
        /// The rule that server 0 breaks.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        enum Breaks { Nothing, $($rule),* }
        const ALL: &[Breaks] = &[$(Breaks::$rule),*];
    };
}

rules! { OneVote SavesVotes SavesTerms SavesLogs RefusesOldTerms ComparesLogs KeepsEntries NeedsVotes CountsMajorities CountsOwnTerm }

/// What a server saves. The log has the terms of its entries, also of those in the snapshot.
#[derive(Clone, Default)]
struct Stored {
    term: u64,
    vote: Option<usize>,
    log: Vec<u64>,
    snapshot: usize,
}

impl Stored {
    /// The term of an entry; 0 before the first one.
    fn term_of(&self, index: usize) -> Option<u64> {
        index
            .checked_sub(1)
            .map_or(Some(0), |place| self.log.get(place).copied())
    }

    /// The term and the index of the last entry, by which voters compare logs.
    fn end(&self) -> (Option<u64>, Option<u64>) {
        (self.term_of(self.log.len()), Some(self.log.len() as u64))
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Role {
    #[default]
    Follower,
    Candidate,
    Leader,
}

#[derive(Clone, Default)]
struct Server {
    life: usize,
    is_up: bool,
    now: Stored,
    disk: Stored,
    role: Role,
    votes: BTreeSet<usize>,
    /// For each follower, up to where its log is the same, and the next index that it is sent.
    same: BTreeMap<usize, usize>,
    next: BTreeMap<usize, usize>,
    commit: usize,
    applied: usize,
    /// Up to where its log is the same as that of its term's leader, and up to where somebody has told it that entries are committed.
    matched: usize,
    told: usize,
    heard_at: u64,
    /// What the harness is told: the server's state when its timer was over last.
    published: Option<State>,
}

/// What happens at some time.
type Happens = Box<dyn FnOnce(&mut World)>;

/// Times are in microseconds.
struct World {
    random: StdRng,
    breaks: Breaks,
    /// Whether followers accept appends without entries whatever their logs are, and leaders do not count these answers.
    is_blind: bool,
    /// Whether candidates ask first who would vote for them.
    has_trials: bool,
    /// How many of a hundred requests are lost.
    loss: u32,
    now: u64,
    servers: Vec<Server>,
    /// What happens next, by its time and its number.
    steps: BTreeMap<(u64, usize), Happens>,
    planned: usize,
    rpcs: Vec<RaftRpc>,
    /// The logs that are in snapshots, by the numbers of their exchanges.
    snapshots: BTreeMap<usize, Vec<u64>>,
    record: Servers,
    /// The last time in the record, in nanoseconds.
    last: u64,
    /// The term of the entry that was applied first at each index.
    applied: BTreeMap<usize, u64>,
}

const MILLI: u64 = 1000;

impl World {
    fn chance(&mut self, percent: u32) -> bool {
        self.random.random_ratio(percent, 100)
    }

    fn after(&mut self, micros: Range<u64>, step: impl FnOnce(&mut World) + 'static) {
        let at = self.now + self.random.random_range(micros);
        self.planned += 1;
        self.steps.insert((at, self.planned), Box::new(step));
    }

    /// After a thread has stood still, or not.
    fn soon(&mut self, step: impl FnOnce(&mut World) + 'static) {
        let longest = if self.chance(8) { 500 * MILLI } else { MILLI };
        self.after(0..longest, step);
    }

    /// A time that nothing else in the record has.
    fn moment(&mut self) -> Duration {
        self.last = (self.now * 1000).max(self.last + 1);
        Duration::from_nanos(self.last)
    }

    fn breaks(&self, server: usize, rule: Breaks) -> bool {
        server == 0 && self.breaks == rule
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.servers.len()
    }

    fn others(&self, server: usize) -> impl Iterator<Item = usize> + use<> {
        (0..self.servers.len()).filter(move |other| *other != server)
    }

    fn is_in(&self, server: usize, life: Option<usize>) -> bool {
        self.servers[server].is_up && life == Some(self.servers[server].life)
    }

    fn start(&mut self, server: usize) {
        let at = self.moment();
        self.record.live(at, server, true);
        let Server { life, disk, .. } = self.servers[server].clone();
        self.servers[server] = Server {
            life: life + 1,
            is_up: true,
            commit: disk.snapshot,
            applied: disk.snapshot,
            published: Some(State {
                term: disk.term,
                is_leader: false,
            }),
            now: disk.clone(),
            disk,
            ..Server::default()
        };
        self.sleep(server);
        self.after(0..self.pace(server, 3000), move |world| world.crash(server));
    }

    fn crash(&mut self, server: usize) {
        let at = self.moment();
        self.record.live(at, server, false);
        self.servers[server].is_up = false;
        self.after(0..self.pace(server, 300), move |world| world.start(server));
    }

    /// At most how long a server stays up or down. Who forgets its vote must restart within an election.
    fn pace(&self, server: usize, millis: u64) -> u64 {
        millis * MILLI
            / if self.breaks(server, Breaks::SavesVotes) {
                20
            } else {
                1
            }
    }

    /// The harness asks a server for its state. A server that has crashed may still answer.
    fn ask(&mut self, server: usize) {
        let (asked, life) = (self.moment(), self.servers[server].life);
        if self.servers[server].is_up {
            self.soon(move |world| {
                let Server {
                    published,
                    life: now,
                    ..
                } = world.servers[server];
                if let Some(published) = published.filter(|_| now == life) {
                    world.soon(move |world| {
                        let at = world.moment();
                        world.record.see(asked, at, server, published);
                    });
                }
            });
        }
        self.after(50 * MILLI..51 * MILLI, move |world| world.ask(server));
    }

    fn save(&mut self, server: usize) {
        let [votes, terms, logs] = [Breaks::SavesVotes, Breaks::SavesTerms, Breaks::SavesLogs]
            .map(|rule| self.breaks(server, rule));
        let Server { now, disk, .. } = &mut self.servers[server];
        let old = std::mem::replace(disk, now.clone());
        disk.vote = disk.vote.filter(|_| !votes);
        disk.term = if terms { old.term } else { disk.term };
        if logs && now.snapshot == 0 {
            disk.log = old.log;
        }
    }

    fn save_later(&mut self, server: usize) {
        let life = Some(self.servers[server].life);
        self.soon(move |world| {
            if world.is_in(server, life) {
                world.save(server);
                world.count_votes(server);
                world.count_entries(server);
            }
        });
    }

    fn sleep(&mut self, server: usize) {
        let Server { life, role, .. } = self.servers[server];
        let timeout = if role == Role::Leader {
            50 * MILLI..51 * MILLI
        } else {
            100 * MILLI..300 * MILLI
        };
        self.after(timeout, move |world| {
            if world.is_in(server, Some(life)) {
                world.wake(server);
                world.sleep(server);
            }
        });
    }

    /// What a server does when its timer is over.
    fn wake(&mut self, server: usize) {
        let own = &mut self.servers[server];
        own.published = Some(State {
            term: own.now.term,
            is_leader: own.role == Role::Leader,
        });
        if own.role == Role::Leader {
            // A client may have sent a command.
            if self.chance(20) {
                let (index, term) = self.add(server);
                let at = self.moment();
                self.record.mark(
                    at,
                    server,
                    CommandStage::Started(term),
                    index as u64,
                    command(index, term),
                );
            }
            self.replicate(server);
            // It may take itself for deposed, because too few others have answered.
            if self.chance(3) {
                self.servers[server].role = Role::Follower;
            }
        } else if self.now >= own.heard_at + 90 * MILLI {
            let asks = if self.has_trials && self.chance(20) {
                RpcKind::PreVote
            } else {
                RpcKind::Vote
            };
            let own = &mut self.servers[server];
            if asks == RpcKind::Vote {
                own.now.term += 1;
                (own.now.vote, own.role) = (Some(server), Role::Candidate);
                own.votes.clear();
            }
            let end = own.now.log.len();
            for to in self.others(server) {
                // Some requests come twice.
                for _ in 0..=usize::from(self.chance(20)) {
                    self.send(server, to, asks, end);
                }
            }
            self.save_later(server);
        }
    }

    /// A leader adds an entry to its log.
    fn add(&mut self, server: usize) -> (usize, u64) {
        let Stored { log, term, .. } = &mut self.servers[server].now;
        log.push(*term);
        (log.len(), *term)
    }

    fn replicate(&mut self, server: usize) {
        for to in self.others(server) {
            let Server { now, next, .. } = &self.servers[server];
            let before = next.get(&to).map_or(now.log.len(), |next| next - 1);
            if before < now.snapshot {
                self.snapshots
                    .insert(self.rpcs.len(), now.log[..now.snapshot].to_vec());
                self.send(server, to, RpcKind::Snapshot, now.snapshot);
            } else {
                self.send(server, to, RpcKind::Append, before);
                // It need not wait for the answer before it sends what follows.
                if self.chance(20) {
                    let own = &mut self.servers[server];
                    own.next.insert(to, own.now.log.len() + 1);
                }
            }
        }
        self.save_later(server);
    }

    /// `index`: with which entry the sender's log or snapshot ends, or which one an append follows.
    fn send(&mut self, from: usize, to: usize, asks: RpcKind, index: usize) {
        let (
            Server {
                life, now, commit, ..
            },
            number,
        ) = (&self.servers[from], self.rpcs.len());
        let entries = if asks == RpcKind::Append {
            &now.log[index..]
        } else {
            &[]
        };
        self.rpcs.push(RaftRpc {
            number,
            from,
            to,
            life: Some(*life),
            kind: asks,
            term: Some(now.term + u64::from(asks == RpcKind::PreVote)),
            index: Some(index as u64),
            index_term: now.term_of(index),
            entry_count: Some(entries.len() as u64),
            entries: entries
                .iter()
                .map(|term| (Some(*term), String::new()))
                .collect(),
            commit: Some(*commit as u64),
            ..RaftRpc::default()
        });
        self.soon(move |world| world.leave(number));
    }

    fn leave(&mut self, i: usize) {
        let at = self.moment();
        let RaftRpc {
            from,
            to,
            life,
            kind: asks,
            ..
        } = self.rpcs[i];
        let is_late = !self.is_in(from, life);
        // A thread that asks for a vote may look at the log or the term only now. The vote counts only if the server is still a candidate.
        let [looks_now, has_new_term] =
            [50, 20].map(|chance| !is_late && asks == RpcKind::Vote && self.chance(chance));
        let (now, one) = (&self.servers[from].now, &mut self.rpcs[i]);
        if looks_now {
            (one.index_term, one.index) = now.end();
        }
        if has_new_term {
            one.term = Some(now.term);
        }
        (one.sent, one.life, one.receiver_incarnation) =
            (at, life.filter(|_| !is_late), Some(self.servers[to].life));
        if !is_late && self.servers[to].is_up && !self.chance(self.loss) {
            let longest = if self.chance(5) { 300 } else { 10 };
            self.after(MILLI..longest * MILLI, move |world| world.arrive(i));
        }
    }

    fn arrive(&mut self, i: usize) {
        self.rpcs[i].arrived = Some(self.moment());
        self.rpcs[i].reply_term = Some(self.servers[self.rpcs[i].to].now.term);
        self.soon(move |world| {
            if world.is_in(world.rpcs[i].to, world.rpcs[i].receiver_incarnation) {
                world.decide(i);
            }
            world.soon(move |world| world.answer(i));
        });
    }

    fn answer(&mut self, i: usize) {
        self.rpcs[i].answered = Some(self.moment());
        let RaftRpc {
            to,
            receiver_incarnation,
            is_granted,
            ..
        } = self.rpcs[i];
        let Some(is_granted) = is_granted.filter(|_| self.is_in(to, receiver_incarnation)) else {
            return;
        };
        // It may look at its term only now.
        if self.chance(10) {
            self.rpcs[i].reply_term = Some(self.servers[to].now.term);
        }
        // A refusal promises nothing.
        if is_granted || self.chance(50) {
            self.save(to);
        }
        if !self.chance(10) {
            self.after(MILLI..10 * MILLI, move |world| {
                (world.rpcs[i].ended, world.rpcs[i].has_reply) = (Some(world.moment()), true);
                world.soon(move |world| {
                    if world.is_in(world.rpcs[i].from, world.rpcs[i].life) {
                        world.learn(i);
                    }
                });
            });
        }
    }

    /// A server may forget what it has applied.
    fn compact(&mut self, server: usize) {
        if self.record.has_snapshots && self.chance(10) {
            let own = &mut self.servers[server];
            own.now.snapshot = own.now.snapshot.max(own.applied);
            // It saves the snapshot with its state.
            self.save(server);
        }
    }

    fn observe(&mut self, server: usize, term: Option<u64>) {
        let own = &mut self.servers[server];
        if let Some(term) = term.filter(|term| *term > own.now.term) {
            (own.now.term, own.now.vote, own.role, own.matched) = (term, None, Role::Follower, 0);
        }
    }

    /// A server hears up to where entries are committed. A leader has them all; a follower has what it has compared with its leader.
    fn hear(&mut self, server: usize, commit: Option<u64>) {
        let own = &mut self.servers[server];
        own.told = own.told.max(commit.unwrap_or(0) as usize);
        let same = if own.role == Role::Leader {
            own.now.log.len()
        } else {
            own.matched
        };
        own.commit = own.commit.max(own.told.min(same));
        self.apply(server);
    }

    /// A server handles a request.
    fn decide(&mut self, i: usize) {
        let one = self.rpcs[i].clone();
        let server = one.to;
        // A server that has a leader may ignore candidates.
        let is_led = self.now < self.servers[server].heard_at + 90 * MILLI;
        let ignores =
            one.kind == RpcKind::PreVote || one.kind == RpcKind::Vote && is_led && self.chance(50);
        if !ignores {
            self.observe(server, one.term);
        }
        let is_old = one.term < Some(self.servers[server].now.term)
            && !self.breaks(server, Breaks::RefusesOldTerms);
        if one.is_from_leader() && !is_old {
            (self.servers[server].heard_at, self.servers[server].role) = (self.now, Role::Follower);
        }
        // A follower may take only some of the entries, and says so.
        let taken = if self.chance(10) {
            one.entries.len() / 2
        } else {
            one.entries.len()
        };
        let is_granted = !is_old
            && match one.kind {
                RpcKind::PreVote => true,
                RpcKind::Vote => !ignores && self.votes(&one),
                // It may be busy.
                _ if self.chance(10) => false,
                RpcKind::Append => {
                    self.is_blind && one.entries.is_empty() || self.appends(&one, taken)
                }
                _ => self.installs(&one),
            };
        self.hear(server, one.commit.filter(|_| !ignores));
        let Server {
            now: Stored { term, .. },
            commit,
            ..
        } = self.servers[server];
        // A refusal may tell the term in which the request was, or the term in which the server was when it came.
        let said = match self.random.random_range(0..10) {
            _ if is_granted && one.kind != RpcKind::PreVote => one.term,
            0 => one.term,
            1 => one.reply_term,
            _ => Some(term),
        };
        self.rpcs[i] = RaftRpc {
            reply_term: said,
            reply_commit: (said == Some(term)).then_some(commit as u64),
            taken: (taken < one.entries.len()).then(|| one.index.unwrap() + taken as u64),
            is_granted: Some(is_granted),
            ..one
        };
    }

    fn votes(&mut self, one: &RaftRpc) -> bool {
        // It may give the same candidate its vote again, whatever its log is by now.
        let may_repeat = self.chance(30);
        let [anything, any_log] =
            [Breaks::OneVote, Breaks::ComparesLogs].map(|rule| self.breaks(one.to, rule));
        let own = &mut self.servers[one.to];
        let is_again = own.now.vote == Some(one.from);
        let votes = (own.now.vote.is_none() || is_again || anything)
            && (any_log || is_again && may_repeat || (one.index_term, one.index) >= own.now.end());
        if votes {
            (own.now.vote, own.heard_at) = (Some(one.from), self.now);
        }
        votes
    }

    fn appends(&mut self, one: &RaftRpc, taken: usize) -> bool {
        let (may_refuse, truncates) = (self.chance(30), self.breaks(one.to, Breaks::KeepsEntries));
        let (index, own) = (one.index.unwrap() as usize, &mut self.servers[one.to]);
        let differs = index >= own.now.snapshot && own.now.term_of(index) != one.index_term;
        if differs && may_refuse && index > own.commit {
            // It may remove the entry that differs.
            own.now.log.truncate(index - 1);
        }
        if differs || may_refuse && index < own.commit {
            return false;
        }
        for (at, (term, _)) in (index..).zip(&one.entries[..taken]) {
            if at >= own.now.snapshot && own.now.log.get(at).copied() != *term {
                own.now.log.truncate(at);
                own.now.log.extend(*term);
            }
        }
        let last = index + taken;
        if truncates && last >= own.commit {
            own.now.log.truncate(last);
        }
        own.matched = own.matched.max(last);
        true
    }

    fn installs(&mut self, one: &RaftRpc) -> bool {
        let (index, own) = (one.index.unwrap() as usize, &mut self.servers[one.to]);
        if index > own.commit {
            if own.now.term_of(index) != one.index_term {
                own.now.log = self.snapshots[&one.number].clone();
            }
            (own.now.snapshot, own.commit, own.applied) = (index, index, index);
        }
        own.matched = own.matched.max(index);
        true
    }

    /// A server handles a reply.
    fn learn(&mut self, i: usize) {
        let one = self.rpcs[i].clone();
        let (server, to) = (one.from, one.to);
        if one.kind == RpcKind::PreVote {
            return;
        }
        self.observe(server, one.reply_term);
        self.hear(server, one.reply_commit);
        let own = &mut self.servers[server];
        let is_granted = one.is_granted == Some(true);
        match own.role {
            _ if Some(own.now.term) != one.term => {}
            Role::Candidate if one.kind == RpcKind::Vote && is_granted => {
                own.votes.insert(to);
                self.count_votes(server);
            }
            Role::Leader if one.is_from_leader() => {
                let same = own.same.entry(to).or_default();
                if !is_granted {
                    own.next
                        .insert(to, (one.index.unwrap() as usize).max(*same + 1));
                } else if !self.is_blind
                    || one.entry_count > Some(0)
                    || one.kind == RpcKind::Snapshot
                {
                    *same = (one.taken.or(one.last_index()).unwrap() as usize).max(*same);
                    own.next.insert(to, *same + 1);
                    self.count_entries(server);
                }
            }
            _ => {}
        }
    }

    fn count_votes(&mut self, server: usize) {
        let own = &self.servers[server];
        let is_saved = (own.disk.term, own.disk.vote) == (own.now.term, Some(server));
        let few = usize::from(self.breaks(server, Breaks::NeedsVotes));
        if own.role == Role::Candidate
            && self.is_majority(own.votes.len() + usize::from(is_saved) + few)
        {
            let own = &mut self.servers[server];
            own.role = Role::Leader;
            own.same.clear();
            own.next.clear();
            if self.chance(50) {
                self.add(server);
            }
            self.replicate(server);
        }
    }

    fn count_entries(&mut self, server: usize) {
        let own = &self.servers[server];
        let few = usize::from(self.breaks(server, Breaks::CountsMajorities));
        let saved = own
            .disk
            .log
            .iter()
            .zip(&own.now.log)
            .take_while(|(one, other)| one == other)
            .count();
        let is_committed = |index: &usize| {
            let holders = own.same.values().filter(|same| *same >= index).count()
                + usize::from(saved >= *index);
            // An entry that all servers have stays, whatever its term is.
            let may_count =
                own.now.term_of(*index) == Some(own.now.term) || holders == self.servers.len();
            (may_count || self.breaks(server, Breaks::CountsOwnTerm))
                && self.is_majority(holders + few)
        };
        let committed = (own.commit + 1..=own.now.log.len())
            .rev()
            .find(is_committed);
        if let Some(index) = committed.filter(|_| own.role == Role::Leader) {
            self.servers[server].commit = index;
            self.apply(server);
        }
    }

    fn apply(&mut self, server: usize) {
        while self.servers[server].applied
            < self.servers[server]
                .commit
                .min(self.servers[server].now.log.len())
        {
            let at = self.moment();
            let own = &mut self.servers[server];
            own.applied += 1;
            let (index, term) = (own.applied, own.now.log[own.applied - 1]);
            let is_same = *self.applied.entry(index).or_insert(term) == term;
            assert!(
                is_same || self.breaks != Breaks::Nothing,
                "this model of Raft is wrong"
            );
            self.record.mark(
                at,
                server,
                CommandStage::Applied,
                index as u64,
                command(index, term),
            );
            self.compact(server);
        }
    }
}

fn command(index: usize, term: u64) -> String {
    format!("{index} of term {term}")
}

/// Two seconds of some servers.
fn history(seed: u64, breaks: Breaks) -> Recording {
    let mut random = StdRng::seed_from_u64(seed);
    let count = if random.random_ratio(3, 4) { 3 } else { 5 };
    let mut record = Servers::default();
    (record.count, record.has_snapshots) = (count, random.random_ratio(1, 2));
    let mut world = World {
        random,
        breaks,
        is_blind: seed.is_multiple_of(3),
        has_trials: seed.is_multiple_of(2),
        loss: if seed % 5 < 3 { 10 } else { 50 },
        now: 0,
        servers: vec![Server::default(); count],
        steps: BTreeMap::new(),
        planned: 0,
        rpcs: Vec::new(),
        snapshots: BTreeMap::new(),
        record,
        last: 0,
        applied: BTreeMap::new(),
    };
    for server in 0..count {
        world.start(server);
        world.ask(server);
    }
    while let Some(((at, _), step)) = world
        .steps
        .pop_first()
        .filter(|((at, _), _)| *at < 2000 * MILLI)
    {
        world.now = at;
        step(&mut world);
    }
    let mut exchanges = world.rpcs;
    exchanges.retain(|one| one.sent > Duration::ZERO);
    exchanges.sort_by_key(|one| one.sent);
    Recording::new(world.record, exchanges, true)
}

/// Whom the judges accuse, and of what.
fn accused(seed: u64, breaks: Breaks, is_blurred: bool) -> Option<(Option<usize>, String)> {
    let trace = history(seed, breaks);
    let trace = if is_blurred {
        blurred(seed, trace)
    } else {
        trace
    };
    let trace = Recording {
        end: Duration::from_secs(2),
        ..trace
    };
    let case = Analysis::new(&trace);
    let (_, verdict) = unsafe_deed(&case).or_else(|| {
        SLOW.iter()
            .find_map(|judge| ask(judge, &Evidence::of(&case)))
    })?;
    let server = verdict.why.split(' ').find_map(|word| word.parse().ok());
    Some((server, verdict.why))
}

#[test]
fn no_innocent_server_is_accused() {
    let accused =
        (0..4000).filter_map(|seed| Some((seed, accused(seed, Breaks::Nothing, seed % 2 == 1)?.1)));
    let accused: Vec<_> = accused.collect();
    assert!(
        accused.is_empty(),
        "{} histories: {:#?}",
        accused.len(),
        &accused[..accused.len().min(9)]
    );
}

#[test]
fn who_breaks_a_rule_is_accused_and_nobody_else() {
    let (mut found, mut wrong): (BTreeMap<Breaks, usize>, Vec<_>) = (BTreeMap::new(), Vec::new());
    for (seed, breaks) in (0..3000).zip(ALL.iter().cycle()) {
        if let Some((server, why)) = accused(seed, *breaks, false) {
            wrong.extend((server != Some(0)).then_some((seed, breaks, why)));
            *found.entry(*breaks).or_default() += 1;
        }
    }
    println!("{found:?}");
    assert!(
        wrong.is_empty(),
        "{} histories: {:#?}",
        wrong.len(),
        &wrong[..wrong.len().min(9)]
    );
    assert_eq!(
        found.len(),
        ALL.len(),
        "each broken rule is found in some history: {found:?}"
    );
}

/// The same messages, as if nobody understood some of their names.
fn blurred(seed: u64, mut trace: Recording) -> Recording {
    let mut random = StdRng::seed_from_u64(seed);
    // Some logs begin with entry 0, and some servers count so in requests for votes alone.
    let from_0 = random.random_range(0..12);
    for asks in [RpcKind::Vote, RpcKind::Append, RpcKind::Snapshot] {
        let known: [bool; 9] = std::array::from_fn(|_| random.random_ratio(5, 6));
        for one in trace.rpcs.iter_mut().filter(|one| one.kind == asks) {
            let numbers = [
                &mut one.term,
                &mut one.index,
                &mut one.index_term,
                &mut one.entry_count,
                &mut one.commit,
                &mut one.reply_term,
                &mut one.reply_commit,
            ];
            numbers
                .into_iter()
                .zip(known)
                .for_each(|(number, known)| *number = number.filter(|_| known));
            one.is_granted = one.is_granted.filter(|_| known[7]);
            if from_0 == 0 || from_0 == 1 && asks == RpcKind::Vote {
                for number in [
                    &mut one.index,
                    &mut one.commit,
                    &mut one.reply_commit,
                    &mut one.taken,
                ] {
                    *number = number.and_then(|number| number.checked_sub(1));
                }
            }
            if !known[8] {
                one.entries = one
                    .entries
                    .iter()
                    .map(|(_, command)| (None, command.clone()))
                    .collect();
            }
        }
    }
    Recording::new(trace.servers, trace.rpcs, trace.is_whole)
}
