//! Defines [`Analysis`], which combines a recording with everything that is inferred from it.

use super::coverage::{Source, TEST_START};
use super::decode::{command_hash, command_hash_of_label};
use super::facts::{Fact, collect_facts};
use super::raft_rpc::{RaftRpc, RpcKind};
use super::recording::Recording;
use super::roles::{RoleChange, collect_role_changes};
use super::running_max::RunningMax;
use super::server_events::{ServerEvent, collect_server_events};
use record::CommandStage;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::time::Duration;

/// The entries of a leader's log that its RPCs revealed, keyed by log index.
pub(crate) type AdvertisedLog<'a> = BTreeMap<u64, AdvertisedEntry<'a>>;

/// The term of an entry in a leader's log, and the first RPC that revealed it.
#[derive(Clone, Copy)]
pub(crate) struct AdvertisedEntry<'a> {
    pub(crate) term: u64,
    pub(crate) first_rpc: &'a RaftRpc,
}

/// A [`Recording`] and the facts inferred from it. This is the input for the diagnosis, the event
/// history and the failure report.
pub struct Analysis<'a> {
    pub(crate) recording: &'a Recording,
    /// The servers' terms and roles, sorted by the time at which they became known.
    pub(crate) facts: Vec<Fact<'a>>,
    /// Each leader's log, keyed by `(term, leader)`. A leader never changes an entry in its term.
    pub(crate) leader_logs: BTreeMap<(u64, usize), AdvertisedLog<'a>>,
    server_events: OnceCell<Vec<ServerEvent<'a>>>,
    role_changes: OnceCell<Vec<RoleChange>>,
    indexes_match_tests: OnceCell<bool>,
    first_fact_by_term: OnceCell<BTreeMap<(usize, usize, u64), Fact<'a>>>,
    highest_terms: OnceCell<Vec<RunningMax<u64>>>,
    vote_requests: OnceCell<BTreeMap<u64, Vec<&'a RaftRpc>>>,
}

impl Deref for Analysis<'_> {
    type Target = Recording;

    fn deref(&self) -> &Recording {
        self.recording
    }
}

impl<'a> Analysis<'a> {
    /// Analyzes a recording.
    pub fn new(recording: &'a Recording) -> Analysis<'a> {
        Analysis {
            recording,
            facts: collect_facts(recording),
            leader_logs: collect_leader_logs(recording),
            server_events: OnceCell::new(),
            role_changes: OnceCell::new(),
            indexes_match_tests: OnceCell::new(),
            first_fact_by_term: OnceCell::new(),
            highest_terms: OnceCell::new(),
            vote_requests: OnceCell::new(),
        }
    }

    /// Returns the RPCs between servers, but only if none is missing or unrecognized.
    pub(crate) fn complete_rpcs(&self) -> Option<&'a [RaftRpc]> {
        self.covers(Source::Rpcs, TEST_START)
            .then_some(&self.recording.rpcs)
    }

    /// Like [`complete_rpcs`](Self::complete_rpcs), but allows RPCs that only forward something.
    pub(crate) fn complete_raft_rpcs(&self) -> Option<&'a [RaftRpc]> {
        self.covers(Source::RaftRpcs, TEST_START)
            .then_some(&self.recording.rpcs)
    }

    /// Returns the term and role changes of all servers in chronological order.
    pub(crate) fn role_changes(&self) -> &[RoleChange] {
        self.role_changes
            .get_or_init(|| collect_role_changes(self.recording, &self.facts))
    }

    /// Returns the running servers that acted as leaders at `time`.
    pub fn leaders_at(&self, time: Duration) -> Vec<usize> {
        let is_leader = |server: &usize| {
            let mut lives = self.servers.lives.iter();
            let life = lives.rfind(|event| event.server == *server && event.at < time);
            let mut changes = self.role_changes().iter();
            let change = changes.rfind(|change| change.server == *server && change.at <= time);
            life.zip(change).is_some_and(|(life, change)| {
                life.is_up && life.at <= change.at && change.is_leader()
            })
        };
        (0..self.servers.count).filter(is_leader).collect()
    }

    /// Returns the starts, crashes, commands and messages of all servers in chronological order.
    pub(crate) fn server_events(&self) -> &[ServerEvent<'a>] {
        self.server_events
            .get_or_init(|| collect_server_events(self.recording))
    }

    /// Returns the first certain fact for each `(server, incarnation, term)`.
    pub(crate) fn first_fact_by_term(&self) -> &BTreeMap<(usize, usize, u64), Fact<'a>> {
        self.first_fact_by_term.get_or_init(|| {
            let mut first_facts = BTreeMap::new();
            for fact in self.facts.iter().filter(|fact| fact.is_certain) {
                let key = (fact.server, fact.incarnation, fact.term);
                first_facts.entry(key).or_insert(*fact);
            }
            first_facts
        })
    }

    /// Returns the highest term that any incarnation of `server` had certainly reached by `time`.
    pub(crate) fn highest_term_by(&self, server: usize, time: Duration) -> Option<u64> {
        let by_server = self.highest_terms.get_or_init(|| {
            let mut terms = vec![Vec::new(); self.servers.count];
            for fact in self.first_fact_by_term().values() {
                terms[fact.server].push((fact.latest, fact.term));
            }
            terms.into_iter().map(RunningMax::new).collect()
        });
        by_server[server].by(time)
    }

    /// Returns the RequestVote RPCs of `term`, in the order in which they were sent.
    pub(crate) fn vote_requests_in(&self, term: u64) -> &[&'a RaftRpc] {
        let by_term = self.vote_requests.get_or_init(|| {
            let mut by_term: BTreeMap<u64, Vec<&RaftRpc>> = BTreeMap::new();
            for rpc in &self.recording.rpcs {
                if let (RpcKind::Vote, Some(term)) = (rpc.kind, rpc.term) {
                    by_term.entry(term).or_default().push(rpc);
                }
            }
            by_term
        });
        by_term.get(&term).map_or(&[], Vec::as_slice)
    }

    /// Whether the log indexes in RPCs are consistent with those that `start` returned to the test.
    /// They are not if, for example, a solution hides its blank entries from the service.
    pub(crate) fn indexes_match_tests(&self) -> bool {
        *self
            .indexes_match_tests
            .get_or_init(|| self.compare_indexes_with_tests())
    }

    /// Suppose that `start(x)` returned index 5 and term 2. The indexes differ if that leader's
    /// RPCs show an entry 5 of another term, or with another command.
    fn compare_indexes_with_tests(&self) -> bool {
        let mut started = Vec::new();
        let mut has_other_command = false;
        for event in self.servers.marks.iter() {
            let CommandStage::Started(term) = event.step else {
                continue;
            };
            let command = Some(command_hash_of_label(&event.command));
            started.push(command);
            let log = self.leader_logs.get(&(term, event.server));
            let Some(advertised) = log.and_then(|log| log.get(&event.index)) else {
                continue;
            };
            if advertised.term != term {
                return false;
            }
            let sent = advertised.first_rpc.entry_at(event.index);
            has_other_command |= sent.is_some_and(|entry| command_hash(entry) != command);
        }
        if !has_other_command {
            return true;
        }
        // If no command is ever recognized, Raft may merely encode them in its own way.
        started.sort_unstable();
        let mut entries = distinct_leader_requests(self).flat_map(|rpc| rpc.entries.iter());
        !entries.any(|entry| started.binary_search(&command_hash(entry)).is_ok())
    }

    /// Returns the log of the leader that sent `rpc`, as far as its RPCs in that term revealed it.
    pub(crate) fn sender_log(&self, rpc: &RaftRpc) -> Option<&AdvertisedLog<'a>> {
        self.leader_logs.get(&(rpc.term?, rpc.from))
    }

    /// Returns the term of entry `index` in the log of the leader that sent `rpc`, if any of that
    /// leader's RPCs revealed it.
    pub(crate) fn sender_entry_term(&self, rpc: &RaftRpc, index: u64) -> Option<u64> {
        Some(self.sender_log(rpc)?.get(&index)?.term)
    }
}

/// Iterates over the requests that running leaders sent, skipping consecutive copies of a request.
/// Most requests are sent to several followers.
pub(crate) fn distinct_leader_requests(recording: &Recording) -> impl Iterator<Item = &RaftRpc> {
    let mut previous: Option<&RaftRpc> = None;
    recording.leader_requests().filter(move |rpc| {
        let is_copy = previous.is_some_and(|previous| previous.is_same_request(rpc));
        previous = Some(rpc);
        !is_copy
    })
}

/// Reconstructs each leader's log from its requests. The result is keyed by `(term, leader)`.
fn collect_leader_logs(recording: &Recording) -> BTreeMap<(u64, usize), AdvertisedLog<'_>> {
    let mut logs: BTreeMap<(u64, usize), AdvertisedLog<'_>> = BTreeMap::new();
    for rpc in distinct_leader_requests(recording) {
        let Some(leader_term) = rpc.term else {
            continue;
        };
        let log = logs.entry((leader_term, rpc.from)).or_default();
        rpc.known_entries().for_each(|(index, term)| {
            log.entry(index).or_insert_with(|| AdvertisedEntry {
                term,
                first_rpc: rpc,
            });
        });
    }
    logs
}
