//! What the test observed without reading any RPC: the results of `get_state()` and `start()`.

use super::entries::digest_encoded;
use crate::analysis::incarnations::Incarnations;
use crate::analysis::raft_rpc::{RaftRpc, SentEntry};
use record::{ClusterEvents, CommandStage, ObservedState};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::time::Duration;

/// The results of the test's calls of `get_state()` and `start()`, indexed for lookup.
pub(super) struct Observations<'a> {
    pub(super) events: &'a ClusterEvents,
    /// Whether the RPCs go back to the start of the test, when all logs were empty.
    pub(super) has_all_rpcs: bool,
    /// The first observation of each term's leader.
    pub(super) leaders: BTreeMap<u64, &'a ObservedState>,
    /// The leaders that sent AppendEntries but were never seen by `get_state()`, keyed by term.
    unobserved_leaders: BTreeMap<u64, usize>,
    pub(super) incarnations: Incarnations,
    /// Each server's states, in chronological order.
    states: Vec<Vec<&'a ObservedState>>,
    /// The indexes that `start` returned, keyed by the term and the command's hash.
    starts: OnceCell<BTreeMap<(u64, u64), Vec<u64>>>,
}

impl<'a> Observations<'a> {
    pub(super) fn new(events: &'a ClusterEvents, has_all_rpcs: bool) -> Observations<'a> {
        let mut states = vec![Vec::new(); events.count];
        let mut leaders = BTreeMap::new();
        for state in events.states.iter() {
            if let Some(states) = states.get_mut(state.server) {
                states.push(state);
            }
            if state.is_leader {
                leaders.entry(state.term).or_insert(state);
            }
        }
        Observations {
            events,
            has_all_rpcs,
            leaders,
            unobserved_leaders: BTreeMap::new(),
            incarnations: Incarnations::new(events),
            states,
            starts: OnceCell::new(),
        }
    }

    /// Records that `server` sent AppendEntries in `term`.
    pub(super) fn add_leader(&mut self, term: u64, server: usize) {
        if !self.leaders.contains_key(&term) {
            self.unobserved_leaders.entry(term).or_insert(server);
        }
    }

    /// Returns the server that is known to be the leader of `term`.
    pub(super) fn leader_of(&self, term: u64) -> Option<usize> {
        let observed = self.leaders.get(&term).map(|state| state.server);
        observed.or_else(|| self.unobserved_leaders.get(&term).copied())
    }

    /// Returns the newest term that any server is known to have reached.
    pub(super) fn newest_term(&self) -> Option<u64> {
        let observed = self.events.states.iter().map(|state| state.term);
        observed
            .chain(self.unobserved_leaders.keys().copied())
            .max()
    }

    pub(super) fn states_of(&self, server: usize) -> &[&'a ObservedState] {
        self.states.get(server).map_or(&[], Vec::as_slice)
    }

    /// Returns the last term that `get_state()` returned on `server` before `time`, unless the
    /// server crashed in between.
    pub(super) fn term_before(&self, server: usize, time: Duration) -> Option<u64> {
        let states = self.states_of(server);
        let state = states[..states.partition_point(|state| state.at <= time)].last()?;
        let began = if state.asked.is_zero() {
            state.at
        } else {
            state.asked
        };
        let is_same_incarnation = self.incarnations.ran_without_crash(server, began, time);
        is_same_incarnation.then_some(state.term)
    }

    /// Returns the first term that `get_state()` returned on `server` after `time`, unless the
    /// server crashed in between.
    pub(super) fn term_after(&self, server: usize, time: Duration) -> Option<u64> {
        let states = self.states_of(server);
        let state = states.get(states.partition_point(|state| state.at <= time))?;
        let is_same_incarnation = self.incarnations.ran_without_crash(server, time, state.at);
        is_same_incarnation.then_some(state.term)
    }

    /// Whether the receiver answered `rpc` without having crashed since it was sent. The reply of a
    /// killed server cannot be trusted.
    pub(super) fn is_answered(&self, rpc: &RaftRpc) -> bool {
        let is_same_incarnation = |at| self.incarnations.ran_without_crash(rpc.to, rpc.sent, at);
        rpc.answered.is_some_and(is_same_incarnation)
    }

    /// Returns the index that `start` returned for an entry's command, if it returned only one in
    /// the entry's term.
    pub(super) fn index_returned_by_start(&self, entry: &SentEntry) -> Option<u64> {
        let starts = self.starts.get_or_init(|| {
            let mut starts: BTreeMap<_, Vec<u64>> = BTreeMap::new();
            for event in self.events.marks.iter() {
                if let CommandStage::Started(term) = event.step {
                    let key = (term, command_hash_of_label(&event.command));
                    starts.entry(key).or_default().push(event.index);
                }
            }
            starts
        });
        match starts.get(&(entry.term?, command_hash(entry)?))?[..] {
            [index] => Some(index),
            _ => None,
        }
    }
}

/// Returns a hash of the entry's command, or `None` if the entry has no command.
pub(crate) fn command_hash(entry: &SentEntry) -> Option<u64> {
    let of_text = || (!entry.command.is_empty()).then(|| record::digest(entry.command.as_bytes()));
    entry.digest.or_else(of_text)
}

/// Returns the [`command_hash`] of the command that a test displays as `label`.
pub(crate) fn command_hash_of_label(label: &str) -> u64 {
    let integer: Option<i64> = label.parse().ok();
    integer
        .and_then(|integer| digest_encoded(&labgob::encode(&integer).ok()?))
        .unwrap_or_else(|| record::digest(label.as_bytes()))
}
