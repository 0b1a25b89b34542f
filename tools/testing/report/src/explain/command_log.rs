//! Follows each call of `start` to its log entry, and each entry to the servers that applied it.
//!
//! A command is recognized by its digest. An index is the one in Raft's RPCs, so it counts any
//! no-op entries, even if Raft hides those from the service.

use super::applied_logs::{AppliedLogs, Apply, SentCopy, SentLog};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::inference::Analysis;
use crate::explain::fast_hash::{FastHashMap, FastHashSet};
use record::{ServiceEvent, StartCall};
use std::collections::{BTreeMap, VecDeque};
use std::iter;
use std::time::Duration;

/// How long a server can be the leader before a poll of `get_state` shows it.
pub(super) const MAX_ROLE_DELAY: Duration = Duration::from_millis(20);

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

/// An event in which a server applied a command.
#[derive(Clone, Copy)]
pub(crate) struct AppliedEntry<'a> {
    pub(crate) event: &'a ServiceEvent,
    /// The most likely index, if there is one.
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
    applied_digests: Option<FastHashSet<u64>>,
    /// The applied commands that no recorded RPC carried.
    unsent_digests: FastHashSet<u64>,
}

/// The copy of a command that a server most likely applied.
#[derive(Clone, Copy)]
struct CopyChoice<'s> {
    copy: &'s SentCopy,
    /// Whether no other recorded copy is possible.
    is_only_candidate: bool,
}

impl<'a> CommandLog<'a> {
    pub(super) fn new(analysis: &Analysis<'a>, logs: &AppliedLogs<'a>) -> CommandLog<'a> {
        let mut log = CommandLog {
            entries: find_entries(analysis, &logs.sent),
            applies: Vec::new(),
            committed_terms: collect_announced_terms(analysis),
            applied_digests: None,
            unsent_digests: FastHashSet::default(),
        };
        let has_all_applies = analysis.covers(Source::Conversions, TEST_START);
        let mut last_indexes: FastHashMap<_, Option<u64>> = FastHashMap::default();
        let mut sent_so_far: FastHashMap<u64, Vec<&SentCopy>> = FastHashMap::default();
        for apply in &logs.applies {
            let event = apply.command;
            let all_copies = logs.sent.copies_of(event.digest);
            if all_copies.is_empty() {
                log.unsent_digests.insert(event.digest);
            }
            let copies = sent_so_far.entry(event.digest).or_default();
            while let Some(copy) = all_copies.get(copies.len())
                && copy.sent <= event.at
            {
                copies.insert(copies.partition_point(|c| c.index <= copy.index), copy);
            }
            let incarnation = analysis.incarnations.running_at(event.server, event.at);
            let last_index = last_indexes.entry((event.server, incarnation)).or_default();
            let choice = log
                .choose_copy(apply, copies, *last_index)
                .filter(|choice| {
                    let lacks_start = !has_all_applies && last_index.is_none();
                    choice.is_only_candidate || !lacks_start
                });
            if let Some(CopyChoice { copy, .. }) = choice {
                log.committed_terms.entry(copy.index).or_insert(copy.term);
            }
            let index = choice.map(|choice| choice.copy.index);
            *last_index = index;
            log.applies.push(AppliedEntry { event, index });
        }
        if !log.applies.is_empty() && has_all_applies {
            log.applied_digests = Some(log.applies.iter().map(|one| one.event.digest).collect());
        }
        log
    }

    /// Chooses among the `copies` that were sent before `apply`, which are sorted by index.
    /// `last_index` is the index that the same server applied before.
    fn choose_copy<'s>(
        &self,
        apply: &Apply<'_>,
        copies: &[&'s SentCopy],
        last_index: Option<u64>,
    ) -> Option<CopyChoice<'s>> {
        let bounds = apply.index_bounds.as_ref()?;
        let copies = &copies[..copies.partition_point(|copy| copy.index <= *bounds.end())];
        let copies = &copies[copies.partition_point(|copy| copy.index < *bounds.start())..];
        let is_possible = |copy: &&&SentCopy| self.fate_at(copy.index, copy.term) != Fate::Replaced;
        let mut from_highest = copies.iter().rev().filter(is_possible);
        let mut copy = from_highest.next()?;
        let is_only_candidate = from_highest.next().is_none();
        if !is_only_candidate && !apply.follows_snapshot {
            // Copies of a command that are next to each other are applied one after another.
            let later = &copies[copies.partition_point(|copy| Some(copy.index) <= last_index)..];
            let mut by_index = later.chunk_by(|one, next| one.index == next.index);
            let next = by_index.find_map(|rivals| rivals.iter().rfind(is_possible));
            copy = next.unwrap_or(copy);
        }
        Some(CopyChoice {
            copy,
            is_only_candidate,
        })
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
        match self.committed_terms.get(&index) {
            Some(committed) if *committed == term => return Fate::Committed,
            Some(_) => return Fate::Replaced,
            None => {}
        }
        let before = self.committed_terms.range(..=index).next_back();
        let after = self.committed_terms.range(index..).next();
        match (before, after) {
            (_, Some((_, later))) if *later == term => Fate::Committed,
            (Some((_, earlier)), _) if *earlier > term => Fate::Replaced,
            _ => Fate::Open,
        }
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
    let mut commit_indexes = FastHashMap::default();
    for rpc in analysis.rpcs.iter().filter(|rpc| rpc.is_from_leader()) {
        let highest = commit_indexes.entry((rpc.term, rpc.from)).or_insert(None);
        *highest = rpc.commit.max(*highest);
    }
    let mut terms = BTreeMap::new();
    for ((term, leader), log) in analysis.leader_logs.iter() {
        let commit = commit_indexes[&(Some(*term), *leader)];
        for (index, entry) in log.iter().filter(|(index, _)| Some(**index) <= commit) {
            terms.entry(*index).or_insert(entry.term);
        }
    }
    terms
}

/// Gives each sent entry to one of the calls that passed its command to the leader of its term.
fn find_entries<'a>(analysis: &Analysis<'a>, sent: &SentLog) -> Vec<Option<LogEntry<'a>>> {
    let calls = Vec::from_iter(analysis.recording.servers.start_calls.iter());
    let mut last_accepted = BTreeMap::new();
    for rpc in analysis.rpcs.iter().filter(|rpc| rpc.is_accepted()) {
        *last_accepted.entry((rpc.term, rpc.from)).or_default() = rpc.sent;
    }
    let unsent = calls
        .iter()
        .map(|call| unsent_entry(analysis, call, &last_accepted));
    let mut entries = Vec::from_iter(unsent);
    let elections = analysis.role_changes().iter().filter(|c| c.is_leader());
    let leaders: FastHashMap<u64, usize> = elections.map(|c| (c.term, c.server)).collect();
    let mut calls_by_digest: FastHashMap<u64, Vec<usize>> = FastHashMap::default();
    for (number, call) in calls.iter().enumerate() {
        calls_by_digest.entry(call.digest).or_default().push(number);
    }
    for (digest, numbers) in calls_by_digest {
        let mut numbers = numbers.into_iter().peekable();
        // The calls before the current copy. A matched one is removed when it is next reached.
        let mut by_server: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        let mut by_term: BTreeMap<(u64, usize), VecDeque<usize>> = BTreeMap::new();
        for copy in sent.copies_of(digest) {
            while let Some(number) = numbers.next_if(|number| calls[*number].at <= copy.sent) {
                let StartCall { server, at, .. } = *calls[number];
                by_server.entry(server).or_default().push(number);
                // The entry of a call from before the first recorded RPC was probably sent then.
                if let Some(term) = entries[number].and_then(|entry| entry.term)
                    && (at >= analysis.rpcs[0].sent || analysis.covers(Source::Entries, at))
                {
                    by_term.entry((term, server)).or_default().push_back(number);
                }
            }
            let leader = *leaders.get(&copy.term).unwrap_or(&copy.sender);
            let is_unmatched = |number: &usize| entries[*number].is_none_or(|e| e.index.is_none());
            let oldest_in_term =
                iter::from_fn(|| by_term.get_mut(&(copy.term, leader))?.pop_front());
            // A call may have begun before its server was seen as the leader.
            let newest = iter::from_fn(|| by_server.get_mut(&leader)?.pop());
            if let Some(number) = oldest_in_term.chain(newest).find(is_unmatched) {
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
/// not the leader. `last_accepted` says when each `(term, sender)` last sent an accepted request.
fn unsent_entry<'a>(
    analysis: &Analysis<'_>,
    call: &'a StartCall,
    last_accepted: &BTreeMap<(Option<u64>, usize), Duration>,
) -> Option<LogEntry<'a>> {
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
    let has_follower = last_accepted.get(&(Some(term), call.server)) > Some(&soon);
    let was_refused = has_follower && analysis.covers(Source::Entries, call.at);
    (!was_refused).then(|| entry(None))
}
