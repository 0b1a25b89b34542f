//! The servers' logs at each time of a test, replayed from what the servers did with commands and from what they told each other. The
//! student's code is not asked.
//!
//! A leader has the entries that it was given and those that it sends. A follower that accepts an append has changed its log as Figure 2
//! says; one that refuses an append of its own term lacks the entry before. What no message tells is unknown: after a request that is not
//! understood, or that is never answered, a server has for certain only what it has applied.

#[cfg(test)]
mod truth;

use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use record::{CommandStage, Mark};
use serde_json::{Value, json};
use std::collections::HashMap;

/// The number of an entry in [`Logs::entries`].
type Entry = u32;

/// Stands for all entries of which nothing is known.
const UNKNOWN: Entry = 0;

/// No test comes this far: a higher index is a mistake of the student's code, such as -1.
const MOST: u64 = 1 << 20;

/// What the page has of the logs.
pub(super) struct Logs {
    /// [term, command]
    pub(super) entries: Vec<Value>,
    /// [time, server, how many of its entries stay, the entries after these, the last index in its snapshot, the last index that it takes
    /// for committed, the last index that it has applied, 1 if there may be more entries]
    pub(super) changes: Vec<Value>,
    /// Why some entries are not known, for a student who can mend it.
    pub(super) unclear: Vec<String>,
}

/// The log of a server.
#[derive(Default)]
struct Log {
    /// From index 1 on; those up to the snapshot's end are in the snapshot.
    entries: Vec<Entry>,
    /// How many entries the last change has left as they were.
    same: usize,
    /// Up to which index there may be more entries.
    open: u64,
    snapshot: u64,
    commit: u64,
    applied: u64,
    /// The newest term in which the server has led, or has answered a leader.
    term: Option<u64>,
}

/// The entries that are known. Each stands for one that a leader has made: several logs can have it.
struct Known<'a> {
    /// Their terms and commands. None and "": unknown.
    list: Vec<(Option<u64>, &'a str)>,
    /// Which of them are at an index.
    at: HashMap<u64, Vec<Entry>>,
}

pub(super) fn replay(case: &Analysis<'_>) -> Logs {
    let mut known = Known {
        list: vec![(None, "")],
        at: HashMap::new(),
    };
    let mut logs: Vec<Log> = (0..case.servers.count).map(|_| Log::default()).collect();
    // The entries in the requests that are on their way. When the answers come, their leaders can have others.
    let mut brought: HashMap<usize, Vec<Entry>> = HashMap::new();
    let mut changes = Vec::new();
    // Of indexes that are not those of the tests, nobody knows which entries they mean.
    let has_indexes = case.indexes_match_tests();
    let has_starts = case
        .servers
        .marks
        .iter()
        .any(|mark| matches!(mark.step, CommandStage::Started(_)));
    let place = |one: &RaftRpc| {
        one.index.filter(|before| {
            has_indexes && one.is_from_leader() && before + one.entry_count.unwrap_or(0) <= MOST
        })
    };
    for &ServerEvent {
        at,
        server,
        kind: news,
    } in case.server_events()
    {
        let mut log = std::mem::take(&mut logs[server]);
        let before = log.state();
        log.same = log.entries.len();
        match news {
            ServerEventKind::Crashed => {}
            ServerEventKind::Started => (log.commit, log.applied) = (log.snapshot, log.snapshot),
            ServerEventKind::Command(mark) => match mark.step {
                CommandStage::Started(term) => log.start(mark, term, &mut known),
                CommandStage::Applied => log.apply(mark, &mut known),
            },
            ServerEventKind::SentRequest(one) => {
                if let Some(before) = place(one) {
                    brought.insert(one.number, log.send(one, before, &mut known));
                } else if case.naming.may_carry_entries(one)
                    && (log.entries.is_empty() || !has_starts)
                {
                    // It has entries, and nobody knows where.
                    log.open = MOST;
                }
            }
            ServerEventKind::ReceivedReply(one) => log.count(one, &logs, &known),
            ServerEventKind::ReceivedRequest(one) if one.receiver_incarnation.is_some() => {}
            ServerEventKind::ReceivedRequest(one) | ServerEventKind::SentReply(one)
                if place(one).is_some() || case.naming.may_carry_entries(one) =>
            {
                let entries = place(one).map(|before| {
                    // Nobody was left to know what a server that had crashed still sent.
                    let sent = brought.remove(&one.number);
                    (
                        before,
                        sent.unwrap_or_else(|| Log::default().send(one, before, &mut known)),
                    )
                });
                log.answer(one, entries, &logs[one.from], &mut known);
            }
            ServerEventKind::ReceivedRequest(_) | ServerEventKind::SentReply(_) => {}
        }
        let after = log.state();
        if after != before || log.same < log.entries.len() {
            let (_, [snapshot, commit, applied], is_open) = after;
            let (at, new) = (at.as_micros() as u64, &log.entries[log.same..]);
            changes.push(json!([
                at,
                server,
                log.same,
                new,
                snapshot,
                commit,
                applied,
                u8::from(is_open)
            ]));
        }
        logs[server] = log;
    }
    let mut unclear = case.naming.hints.clone();
    if !has_indexes {
        unclear.push("Leaders send other indexes than start() has returned".to_string());
    }
    Logs {
        entries: known.list.iter().map(|entry| json!(entry)).collect(),
        changes,
        unclear,
    }
}

impl<'a> Known<'a> {
    /// The entry at an index with this term and command, as far as they are known.
    fn entry(&mut self, index: u64, term: Option<u64>, command: &'a str) -> Entry {
        let at = self.at.entry(index).or_default();
        // A term has one leader, which puts one entry there. Without a term, several entries can have the command.
        let fits = |entry: &&Entry| {
            let (own_term, own) = self.list[**entry as usize];
            let may_be = own.is_empty() || command.is_empty() || own == command;
            if term.is_some() {
                own_term == term && may_be
            } else {
                !command.is_empty() && own == command
            }
        };
        let mut fitting = at.iter().filter(fits);
        if let (Some(&entry), None) = (fitting.next(), fitting.next().filter(|_| term.is_none())) {
            self.learn(entry, term, command);
            return entry;
        }
        self.list.push((term, command));
        at.push(self.list.len() as Entry - 1);
        self.list.len() as Entry - 1
    }

    /// Notes what more is known of an entry.
    fn learn(&mut self, entry: Entry, term: Option<u64>, command: &'a str) {
        let (own_term, own) = &mut self.list[entry as usize];
        *own_term = own_term.or(term);
        *own = if own.is_empty() { command } else { own };
    }

    /// Whether an entry has this term and command. None: that is not known.
    fn is(&self, entry: Entry, term: Option<u64>, command: &str) -> Option<bool> {
        let (own_term, own) = self.list[entry as usize];
        let has_other = !own.is_empty() && !command.is_empty() && own != command;
        if has_other {
            Some(false)
        } else {
            own_term.zip(term).map(|(own, other)| own == other)
        }
    }

    /// Whether two entries at an index are the same. None: that is not known.
    fn are_same(&self, one: Entry, other: Entry) -> Option<bool> {
        let (term, command) = self.list[other as usize];
        if one == other && one != UNKNOWN {
            Some(true)
        } else {
            self.is(one, term, command)
        }
    }
}

impl Log {
    /// What can change, but for the entries themselves.
    fn state(&self) -> (usize, [u64; 3], bool) {
        (
            self.entries.len(),
            [self.snapshot, self.commit, self.applied],
            self.open > self.last(),
        )
    }

    fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    fn get(&self, index: u64) -> Entry {
        let place = index
            .checked_sub(1)
            .and_then(|place| usize::try_from(place).ok());
        place
            .and_then(|place| self.entries.get(place).copied())
            .unwrap_or(UNKNOWN)
    }

    fn set(&mut self, index: u64, entry: Entry) {
        let Some(place) = index
            .checked_sub(1)
            .filter(|_| index <= MOST)
            .map(|place| place as usize)
        else {
            return;
        };
        if self.entries.len() <= place {
            self.same = self.same.min(self.entries.len());
            self.entries.resize(place + 1, UNKNOWN);
        }
        if self.entries[place] != entry {
            self.same = self.same.min(place);
            self.entries[place] = entry;
        }
    }

    /// Drops the entries from an index on. Up to `open`, there may be others.
    fn cut(&mut self, index: u64, open: u64) {
        self.entries.truncate(index.saturating_sub(1) as usize);
        self.same = self.same.min(self.entries.len());
        self.open = open;
    }

    /// From an index on, nobody knows what there is: what was there, or up to `last` something else.
    fn forget(&mut self, index: u64, last: u64) {
        self.cut(index, last.max(self.open).max(self.last()));
    }

    /// A leader was given a command, which stands at the end of its log.
    fn start<'a>(&mut self, mark: &'a Mark, term: u64, known: &mut Known<'a>) {
        self.lead(mark.index, Some(term), &mark.command, known);
        if self.last() == mark.index {
            self.open = 0;
        }
    }

    /// The server leads, and has this entry at an index.
    fn lead<'a>(
        &mut self,
        index: u64,
        term: Option<u64>,
        command: &'a str,
        known: &mut Known<'a>,
    ) -> Entry {
        let old = self.get(index);
        if old != UNKNOWN && known.is(old, term, command) != Some(false) {
            known.learn(old, term, command);
            return old;
        }
        if old != UNKNOWN {
            self.forget(index, 0);
        }
        let entry = known.entry(index, term, command);
        self.set(index, entry);
        entry
    }

    /// What a server applies is in its log, whatever it should have there.
    fn apply<'a>(&mut self, mark: &'a Mark, known: &mut Known<'a>) {
        (self.commit, self.applied) = (self.commit.max(mark.index), mark.index);
        let old = self.get(mark.index);
        if old != UNKNOWN && known.is(old, None, &mark.command) != Some(false) {
            known.learn(old, None, &mark.command);
        } else {
            let entry = known.entry(mark.index, None, &mark.command);
            self.set(mark.index, entry);
        }
    }

    /// A leader has what it sends. Returns the entries of an append, which follow the one at `before`.
    fn send<'a>(&mut self, one: &'a RaftRpc, before: u64, known: &mut Known<'a>) -> Vec<Entry> {
        self.term = self.term.max(one.term);
        // Of an entry in its snapshot, a leader may say that it is of term 0.
        if let Some(term) = one
            .index_term
            .filter(|term| *term > 0 && before > self.snapshot)
        {
            self.lead(before, Some(term), "", known);
        }
        if one.kind == RpcKind::Snapshot {
            self.install(before);
            return Vec::new();
        }
        self.commit = self.commit.max(one.commit.unwrap_or(0));
        // The record has only the beginning of a long message.
        let entry = |i: u64| {
            one.entries
                .get(i as usize)
                .map_or((None, ""), |(term, command)| (*term, &**command))
        };
        let entries = (0..one.entry_count.unwrap_or(0)).map(|i| (before + 1 + i, entry(i)));
        entries
            .map(|(index, (term, command))| self.lead(index, term, command, known))
            .collect()
    }

    /// The log up to an index is in a snapshot.
    fn install(&mut self, index: u64) {
        self.snapshot = self.snapshot.max(index);
        (self.commit, self.applied) = (self.commit.max(index), self.applied.max(index));
    }

    /// Commits what a majority has confirmed of the leader's own term.
    fn count(&mut self, one: &RaftRpc, logs: &[Log], known: &Known<'_>) {
        let Some(last) = one
            .last_index()
            .filter(|_| one.kind == RpcKind::Append && one.is_accepted())
        else {
            return;
        };
        let entry = self.get(last);
        let others = logs.iter().filter(|log| log.get(last) == entry).count();
        if entry != UNKNOWN
            && known.list[entry as usize].0 == one.term
            && 2 * (others + 1) > logs.len()
        {
            self.commit = self.commit.max(last);
        }
    }

    /// The server answers a request, or has got one that it never answers. `brought`: the index before its entries, and these; None: no name
    /// tells.
    fn answer<'a>(
        &mut self,
        one: &'a RaftRpc,
        brought: Option<(u64, Vec<Entry>)>,
        leader: &Log,
        known: &mut Known<'a>,
    ) {
        let is_newer = self.term.is_some() && one.term < self.term;
        // A thread may stand still before it answers: what it accepts then was in the log before a newer leader changed it.
        if one.term.is_some() && (is_newer || one.reply_term > one.term) {
            return;
        }
        self.term = self.term.max(one.term);
        let is_accepted = one.kind == RpcKind::Snapshot || one.is_granted == Some(true);
        match brought {
            Some((before, _))
                if one.receiver_incarnation.is_some() && one.is_granted == Some(false) =>
            {
                // The log lacks the entry before, although it was known to have it.
                let own = known.list[self.get(before) as usize].0;
                if before > self.commit && own.is_some() && own == one.index_term {
                    self.forget(before, 0);
                }
            }
            Some((before, entries))
                if one.receiver_incarnation.is_some() && one.term.is_some() && is_accepted =>
            {
                self.accept(one, before, &entries, leader, known);
            }
            Some((before, entries)) if one.kind == RpcKind::Append => {
                let last = before + entries.len() as u64;
                let is_new = |(index, entry): &(u64, Entry)| {
                    known.are_same(self.get(*index), *entry) != Some(true)
                };
                let first = (before + 1..).zip(entries).find(is_new);
                if let Some((index, _)) = first {
                    self.forget(index, last);
                }
            }
            _ if one.receiver_incarnation.is_some() && one.is_granted == Some(false) => {}
            _ => self.forget(self.applied + 1, MOST),
        }
    }

    /// Changes the log as Figure 2 says, or Figure 13.
    fn accept<'a>(
        &mut self,
        one: &'a RaftRpc,
        before: u64,
        entries: &[Entry],
        leader: &Log,
        known: &mut Known<'a>,
    ) {
        let last = before + entries.len() as u64;
        let is_snapshot = one.kind == RpcKind::Snapshot;
        if is_snapshot && before > self.snapshot {
            let entry = known.entry(before, one.index_term.filter(|term| *term > 0), "");
            let is_same = known.are_same(self.get(before), entry);
            if is_same == Some(false) {
                self.cut(before, 0);
            } else if is_same.is_none() && self.open.max(self.last()) > before {
                self.forget(before + 1, 0);
            }
            self.set(before, entry);
            self.install(before);
        }
        // A follower need not compare its log with an append that brings nothing.
        if !entries.is_empty() {
            // Up to there, both logs are the same.
            for index in (self.snapshot + 1..=before)
                .rev()
                .filter(|_| leader.term == one.term)
            {
                let entry = leader.get(index);
                if entry == self.get(index) && index <= self.last() {
                    break;
                }
                self.set(
                    index,
                    if entry == UNKNOWN {
                        self.get(index)
                    } else {
                        entry
                    },
                );
            }
            let (mut is_end_known, snapshot) = (true, self.snapshot);
            for (index, entry) in (before + 1..)
                .zip(entries)
                .filter(|(index, _)| *index > snapshot)
            {
                let is_same = if index > self.last() {
                    None
                } else {
                    known.are_same(self.get(index), *entry)
                };
                match is_same {
                    Some(true) => {}
                    Some(false) => {
                        self.cut(index, 0);
                        is_end_known = true;
                    }
                    None => is_end_known &= index > self.last().max(self.open),
                }
                self.set(index, *entry);
            }
            if !is_end_known && self.open.max(self.last()) > last {
                self.forget(last + 1, 0);
            }
        }
        self.commit = self.commit.max(one.commit.unwrap_or(0).min(last));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn a_late_answer_brings_no_replaced_entry_back() {
        let script = "10 0>1 append 3 1/1 [3,3] yes; 20 0>1 append 3 3/3 yes ~20; 30 2>1 append 6 1/1 [2] yes";
        let changes = replay(&Analysis::new(&recording_from_script(script))).changes;
        let last = changes.iter().rfind(|change| change[1] == 1).unwrap();
        assert_eq!(
            (&last[0], &last[2], last[3].as_array().unwrap().len()),
            (&json!(31000), &json!(1), 1)
        );
    }

    #[test]
    fn a_leader_whose_indexes_are_unknown_has_no_empty_log() {
        let mut trace = recording_from_script("10 0>1 append 1 0/0 [1] yes");
        trace.rpcs[0].index = None;
        let changes = replay(&Analysis::new(&trace)).changes;
        let open: Vec<Value> = changes
            .iter()
            .filter(|change| change[7] == 1)
            .map(|change| change[1].clone())
            .collect();
        assert_eq!(open, [0, 1]);
    }

    #[test]
    fn logs_follow_from_what_servers_told_each_other() {
        // Another leader has other entries from index 2 on. An old append that arrives late takes nothing away. After a restart, the server
        // lacks what it had confirmed.
        let script = "10 0>2 append 0 0/0 [1,1,1] c1 yes; 20 1>2 append 0 3/2 c1 no; \
                      30 1>2 append 0 1/1 [2,2] c1 yes; 40 1>2 append 0 1/1 [2] c2 yes; \
                      45 down 2; 50 up 2; 60 1>2 append 0 3/2 c2 no; 70 1>2 snapshot 0 6/2 yes; \
                      80 1>2 append 0 6/2 [2] c7 yes";
        let logs = replay(&Analysis::new(&recording_from_script(script)));
        let of_2: Vec<Value> = logs
            .changes
            .into_iter()
            .filter(|change| change[1] == 2)
            .collect();
        // Entries have numbers in the order in which they are first heard of: 1 to 3 are of term 1, the others of term 2.
        let expected = json!([
            [11000, 2, 0, [1, 2, 3], 0, 1, 0, 0],
            [31000, 2, 1, [5, 4], 0, 1, 0, 0],
            [41000, 2, 3, [], 0, 2, 0, 0],
            [50000, 2, 3, [], 0, 0, 0, 0],
            [61000, 2, 2, [], 0, 0, 0, 1],
            [71000, 2, 2, [0, 0, 0, 6], 6, 6, 6, 0],
            [81000, 2, 6, [7], 6, 7, 6, 0]
        ]);
        assert_eq!(json!(of_2), expected);
    }
}
