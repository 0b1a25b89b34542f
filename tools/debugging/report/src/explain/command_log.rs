//! Follows each call of `start` to its log entry, and each entry to the servers that applied it.
//!
//! A command is recognized by its digest. An index is the one in Raft's RPCs, so it counts any
//! no-op entries, even if Raft hides those from the service.

use super::applied_logs::{AppliedLogs, SentLog};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::inference::Analysis;
use record::{ServiceEvent, StartCall};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

/// How long a server can be the leader before a poll of `get_state` shows it.
const MAX_ROLE_DELAY: Duration = Duration::from_millis(20);

/// The entry that a call of `start` added to a log, or may have added.
#[derive(Clone, Copy)]
pub(crate) struct LogEntry<'a> {
    pub(crate) call: &'a StartCall,
    pub(crate) term: Option<u64>,
    /// The index, or `None` if no recorded RPC carried the entry. It may then not exist.
    pub(crate) index: Option<u64>,
}

/// What became of a [`LogEntry`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Committed,
    /// Another leader's entries were committed in its place.
    Replaced,
    /// Nothing shows that it was committed or replaced.
    Open,
}

/// An event in which a server applied a command, with the index if that is known.
#[derive(Clone, Copy)]
pub(crate) struct AppliedEntry<'a> {
    pub(crate) event: &'a ServiceEvent,
    pub(crate) index: Option<u64>,
}

/// The entries of all calls of `start`, and the committed log.
pub(crate) struct CommandLog<'a> {
    /// The entry of each recorded call, or `None` if `start` refused the command.
    pub(crate) entries: Vec<Option<LogEntry<'a>>>,
    /// The commands that running servers applied, in chronological order.
    pub(crate) applies: Vec<AppliedEntry<'a>>,
    /// The term of each entry that a leader announced as committed, or that a server applied.
    committed_terms: BTreeMap<u64, u64>,
    /// The applied commands, or `None` if some may not have been recorded.
    applied_digests: Option<HashSet<u64>>,
    /// The applied commands that no recorded RPC carried.
    unsent_digests: HashSet<u64>,
}

impl<'a> CommandLog<'a> {
    pub(super) fn new(analysis: &Analysis<'a>, logs: &AppliedLogs<'a>) -> CommandLog<'a> {
        let mut log = CommandLog {
            entries: find_entries(analysis, &logs.sent),
            applies: Vec::new(),
            committed_terms: collect_announced_terms(analysis),
            applied_digests: None,
            unsent_digests: HashSet::new(),
        };
        let has_all_applies = analysis.covers(Source::Conversions, TEST_START);
        let mut last_indexes: HashMap<_, Option<u64>> = HashMap::new();
        for apply in &logs.applies {
            let event = apply.command;
            let mut candidates = Vec::from_iter(logs.sent.copies_of(event.digest));
            if candidates.is_empty() {
                log.unsent_digests.insert(event.digest);
            }
            candidates.retain(|copy| {
                copy.sent <= event.at
                    && apply.indexes.binary_search(&copy.index).is_ok()
                    && log.fate_at(copy.index, copy.term) != Fate::Replaced
            });
            // Copies of a command that are next to each other are applied one after another.
            let incarnation = analysis.incarnations.running_at(event.server, event.at);
            let last_index = last_indexes.entry((event.server, incarnation)).or_default();
            let indexes = candidates.iter().map(|copy| copy.index);
            let next_index = indexes.clone().filter(|i| Some(*i) > *last_index).min();
            let is_ambiguous = !has_all_applies && last_index.is_none() && candidates.len() > 1;
            let index = next_index
                .filter(|_| !apply.follows_snapshot)
                .or(indexes.max())
                .filter(|_| !is_ambiguous);
            if let Some(copy) = candidates.iter().rfind(|copy| Some(copy.index) == index) {
                log.committed_terms.entry(copy.index).or_insert(copy.term);
            }
            *last_index = index;
            log.applies.push(AppliedEntry { event, index });
        }
        if !log.applies.is_empty() && has_all_applies {
            log.applied_digests = Some(log.applies.iter().map(|one| one.event.digest).collect());
        }
        log
    }

    pub(crate) fn fate(&self, entry: &LogEntry<'_>) -> Fate {
        if let (Some(index), Some(term)) = (entry.index, entry.term) {
            return self.fate_at(index, term);
        }
        let digest = entry.call.digest;
        let newest_term = self.committed_terms.values().next_back();
        let is_outdated = entry.term.is_some_and(|term| newest_term > Some(&term));
        match &self.applied_digests {
            _ if self.unsent_digests.contains(&digest) => Fate::Committed,
            Some(applied) if is_outdated && !applied.contains(&digest) => Fate::Replaced,
            _ => Fate::Open,
        }
    }

    /// Terms never decrease along a log, so the committed entries around `index` can decide too.
    fn fate_at(&self, index: u64, term: u64) -> Fate {
        let before = self.committed_terms.range(..=index).next_back();
        let after = self.committed_terms.range(index..).next();
        match (before, after) {
            (_, Some((_, later))) if *later == term => Fate::Committed,
            (Some((other, earlier)), _) if *other == index || *earlier > term => Fate::Replaced,
            _ => Fate::Open,
        }
    }

    /// Returns the number of the call whose entry was committed at `index`, and that entry.
    pub(crate) fn committed_call(&self, index: u64) -> Option<(usize, LogEntry<'a>)> {
        let numbered = self.entries.iter().enumerate();
        let mut entries = numbered.filter_map(|(number, entry)| Some((number, (*entry)?)));
        entries.find(|(_, entry)| entry.index == Some(index) && self.fate(entry) == Fate::Committed)
    }

    pub(crate) fn highest_applied_index(&self) -> Option<u64> {
        self.applies.iter().filter_map(|apply| apply.index).max()
    }

    /// Returns the commands that `server` applied between its last start and `time`.
    pub(crate) fn applies_until(
        &self,
        analysis: &Analysis<'_>,
        server: usize,
        time: Duration,
    ) -> Vec<AppliedEntry<'a>> {
        let started = analysis.incarnation_start_time(server, time);
        let period = started.unwrap_or(time)..=time;
        let applies = self.applies.iter().copied();
        applies
            .filter(|apply| apply.event.server == server && period.contains(&apply.event.at))
            .collect()
    }
}

/// Returns the terms of the entries that a leader's commit index covered, by index.
fn collect_announced_terms(analysis: &Analysis<'_>) -> BTreeMap<u64, u64> {
    let mut commit_indexes = BTreeMap::new();
    for rpc in analysis.rpcs.iter().filter(|rpc| rpc.is_from_leader()) {
        let highest = commit_indexes.entry((rpc.term, rpc.from)).or_insert(None);
        *highest = rpc.commit.max(*highest);
    }
    let mut terms = BTreeMap::new();
    for ((term, leader), log) in analysis.leader_logs.iter() {
        let commit = commit_indexes[&(Some(*term), *leader)];
        for (index, entry) in log.iter().filter(|(index, _)| Some(*index) <= commit) {
            terms.entry(*index).or_insert(entry.term);
        }
    }
    terms
}

/// Gives each sent entry to one of the calls that passed its command to the leader of its term.
fn find_entries<'a>(analysis: &Analysis<'a>, sent: &SentLog) -> Vec<Option<LogEntry<'a>>> {
    let calls = Vec::from_iter(analysis.recording.servers.start_calls.iter());
    let mut entries = Vec::from_iter(calls.iter().map(|call| unsent_entry(analysis, call)));
    let mut unmatched: HashMap<(usize, u64), Vec<usize>> = HashMap::new();
    for (number, call) in calls.iter().enumerate() {
        let key = (call.server, call.digest);
        unmatched.entry(key).or_default().push(number);
    }
    let elections = analysis.role_changes().iter().filter(|c| c.is_leader());
    let leaders: HashMap<u64, usize> = elections.map(|c| (c.term, c.server)).collect();
    for (digest, copies) in &sent.copies {
        for copy in copies {
            let leader = leaders.get(&copy.term).unwrap_or(&copy.sender);
            let numbers = unmatched.entry((*leader, *digest)).or_default();
            let earlier = &numbers[..numbers.partition_point(|n| calls[*n].at <= copy.sent)];
            let is_in_term = |n: &usize| entries[*n].is_some_and(|e| e.term == Some(copy.term));
            // A call may have begun before its server was seen as the leader.
            let last = earlier.len().checked_sub(1);
            if let Some(position) = earlier.iter().position(is_in_term).or(last) {
                let number = numbers.remove(position);
                entries[number] = Some(LogEntry {
                    call: calls[number],
                    term: Some(copy.term),
                    index: Some(copy.index),
                });
            }
        }
    }
    entries
}

/// Returns the entry that `call` may have added if no RPC shows one, or `None` if its server was
/// not the leader.
fn unsent_entry<'a>(analysis: &Analysis<'_>, call: &'a StartCall) -> Option<LogEntry<'a>> {
    let entry = |term| LogEntry {
        call,
        term,
        index: None,
    };
    let soon = call.at + MAX_ROLE_DELAY;
    // Once `get_state` hangs, the roles are unknown, and `start` may hang too.
    let is_stuck = analysis
        .unresponsive
        .is_some_and(|(_, since)| since <= soon);
    if is_stuck
        || analysis
            .incarnations
            .running_at(call.server, call.at)
            .is_none()
    {
        return Some(entry(None));
    }
    // A server starts as a follower, and an election takes longer than the first poll.
    let Some(role) = analysis.role_at(call.server, call.at) else {
        return (!analysis.covers(Source::RaftRpcs, TEST_START)).then(|| entry(None));
    };
    if role.is_leader() {
        return Some(entry(Some(role.term)));
    }
    // The server may just have won an election. It would then have sent the entry to a follower
    // that kept accepting its requests.
    let mut changes = analysis.role_changes_of(call.server, call.at, soon);
    let term = changes.find(|change| change.is_leader())?.term;
    let mut later = analysis.rpcs.iter().filter(|rpc| rpc.sent > soon);
    let has_follower =
        later.any(|rpc| rpc.from == call.server && rpc.term == Some(term) && rpc.is_accepted());
    (!has_follower).then(|| entry(None))
}
