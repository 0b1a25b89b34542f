//! Infers what each server promised to the others, and must therefore remember after a crash.
//!
//! The hunt's persistence audit compares these promises with the persisted state. Only the `judge`
//! crate uses this module. `report` compiles it just to run its tests.

use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use record::CommandStage;
use std::time::Duration;

/// A handler that takes longer than this was probably stalled.
const SLOW_HANDLER_THRESHOLD: Duration = Duration::from_millis(25);

/// A moment at which a server persisted its state or started.
#[derive(Clone, Copy, Debug)]
pub struct Save {
    /// The server's number.
    pub server: usize,
    /// The time on the recording's clock.
    pub at: Duration,
}

/// The promises that a server had made while one [`Save`] was its latest.
#[derive(Clone, Copy, Debug, Default)]
pub struct Promises {
    /// The newest term in which the server acted.
    pub term: Option<TermPromise>,
    /// The server's newest vote.
    pub vote: Option<VotePromise>,
    /// The last log entry that others may rely on the server to have.
    pub entry: Option<EntryPromise>,
    /// What happened while the save was the latest.
    pub circumstances: Circumstances,
}

/// The server granted a vote, accepted AppendEntries or was the leader in a term.
#[derive(Clone, Copy, Debug)]
pub struct TermPromise {
    /// The term.
    pub term: u64,
    /// When the server first did so.
    pub at: Duration,
}

/// The server granted its vote.
#[derive(Clone, Copy, Debug)]
pub struct VotePromise {
    /// The term of the election.
    pub term: u64,
    /// The server that received the vote.
    pub candidate: usize,
    /// Another server, which was never the leader in this term and so must not get the vote.
    pub rival: usize,
    /// The position of the RequestVote among all recorded RPCs.
    pub rpc_number: usize,
    /// When the server replied.
    pub at: Duration,
}

/// The server acknowledged an entry, or counted itself toward the majority that committed it.
#[derive(Clone, Copy, Debug)]
pub struct EntryPromise {
    /// The entry's index.
    pub index: u64,
    /// The entry's term.
    pub term: u64,
    /// Whether the server counted itself as the leader, instead of acknowledging the entry.
    pub is_as_leader: bool,
    /// When the server did so.
    pub at: Duration,
}

/// A set of `Circumstance` values. Saves with equal sets probably ran the same code, so they tend
/// to be right or wrong together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Circumstances(u16);

#[derive(Clone, Copy)]
enum Circumstance {
    NewTerm,
    NewVote,
    AcknowledgedEntry,
    CountedItself,
    /// A handler made a new promise, and nothing was persisted since its request arrived.
    PromisedWithoutSave,
    SavedBySnapshotHandler,
    SavedBySlowHandler,
    SavedByHandlerOfOldTerm,
    /// The handler's request ended before the promised entry.
    SavedByHandlerOfOldEntries,
    SavedByRejectingHandler,
}

impl Circumstances {
    fn insert(&mut self, circumstance: Circumstance) {
        self.0 |= 1 << circumstance as u16;
    }
}

/// Returns the promises for each of `saves`, which must be in chronological order. The recording
/// must be complete.
pub(crate) fn promises_per_save(analysis: &Analysis<'_>, saves: &[Save]) -> Vec<Promises> {
    let server_count = analysis.servers.count;
    let indexes_match_tests = analysis.indexes_match_tests();
    let mut trackers: Vec<PromiseTracker<'_, '_>> = (0..server_count)
        .map(|server| PromiseTracker::new(analysis, server, indexes_match_tests))
        .collect();
    let mut latest_saves: Vec<Option<usize>> = vec![None; server_count];
    let mut result: Vec<Promises> = Vec::with_capacity(saves.len());

    for event in analysis.server_events() {
        while let Some(save) = saves.get(result.len())
            && save.at <= event.at
        {
            latest_saves[save.server] = Some(result.len());
            result.push(trackers[save.server].current_promises());
        }
        let tracker = &mut trackers[event.server];
        let latest_save = latest_saves[event.server];
        tracker.observe(event, latest_save.map(|position| saves[position].at));
        if let Some(position) = latest_save {
            tracker.add_promises_to(&mut result[position]);
        }
    }
    for save in &saves[result.len()..] {
        result.push(trackers[save.server].current_promises());
    }
    result
}

/// A leader and the term in which it was elected.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Leader {
    term: u64,
    server: usize,
}

/// Follows the events of one server, and keeps its promises up to date.
struct PromiseTracker<'a, 'rpc> {
    analysis: &'a Analysis<'rpc>,
    server: usize,
    /// Whether the log indexes in RPCs can be compared with those of applied commands.
    indexes_match_tests: bool,
    term: Option<TermPromise>,
    vote: Option<VotePromise>,
    entry: Option<EntryPromise>,
    /// The newest term whose leader is known to have `entry`. Older leaders cannot overwrite it.
    entry_confirmed_in: u64,
    /// The circumstances of the latest event.
    circumstances: Circumstances,
    /// The leaders from which the server has received a request.
    known_leaders: Vec<Leader>,
    /// An upper bound for the commit index that the server has learned from others.
    learned_commit_index: u64,
    /// The newest term in which the server was the leader.
    leader_term: u64,
    /// For each follower, an upper bound for its `matchIndex` in `leader_term`.
    match_indexes: Vec<u64>,
}

impl<'a, 'rpc> PromiseTracker<'a, 'rpc> {
    fn new(analysis: &'a Analysis<'rpc>, server: usize, indexes_match_tests: bool) -> Self {
        PromiseTracker {
            analysis,
            server,
            indexes_match_tests,
            term: None,
            vote: None,
            entry: None,
            entry_confirmed_in: 0,
            circumstances: Circumstances::default(),
            known_leaders: Vec::new(),
            learned_commit_index: 0,
            leader_term: 0,
            match_indexes: vec![0; analysis.servers.count],
        }
    }

    fn current_promises(&self) -> Promises {
        Promises {
            term: self.term,
            vote: self.vote,
            entry: self.entry,
            circumstances: Circumstances::default(),
        }
    }

    /// Adds the effect of the latest event to the promises of the server's latest save.
    fn add_promises_to(&self, promises: &mut Promises) {
        promises.term = self.term;
        promises.vote = self.vote;
        // A promise that has lapsed still applied to this save until then.
        promises.entry = self.entry.or(promises.entry);
        promises.circumstances.0 |= self.circumstances.0;
    }

    fn observe(&mut self, event: &ServerEvent<'_>, saved_at: Option<Duration>) {
        self.circumstances = Circumstances::default();
        match event.kind {
            ServerEventKind::ReceivedRequest(rpc) if rpc.is_from_leader() => {
                self.observe_leader_contact(rpc);
            }
            ServerEventKind::SentRequest(rpc) if rpc.is_from_leader() => {
                self.observe_own_leadership(rpc);
            }
            ServerEventKind::Command(command)
                if matches!(command.step, CommandStage::Applied) && self.indexes_match_tests =>
            {
                self.observe_commit(command.index, event.at);
            }
            ServerEventKind::ReceivedReply(rpc) => self.observe_received_reply(rpc),
            ServerEventKind::SentReply(rpc) => self.observe_sent_reply(rpc, event.at, saved_at),
            _ => {}
        }
    }

    /// A newer leader may overwrite the promised entry, unless it is known to have that entry too.
    fn observe_leader_contact(&mut self, rpc: &RaftRpc) {
        let commit_index = match rpc.kind {
            RpcKind::Snapshot => rpc.index.map(|index| index.max(rpc.commit.unwrap_or(0))),
            _ => rpc.commit,
        };
        self.learn_commit_index(commit_index.unwrap_or(u64::MAX));

        let leader = Leader {
            term: rpc.term.unwrap_or(u64::MAX),
            server: rpc.from,
        };
        if !self
            .known_leaders
            .iter()
            .rev()
            .any(|known| *known == leader)
        {
            self.known_leaders.push(leader);
        }
        if let Some(entry) = self.entry
            && self.may_overwrite(leader, entry, self.entry_confirmed_in)
        {
            self.entry = None;
        }
    }

    fn learn_commit_index(&mut self, index: u64) {
        self.learned_commit_index = self.learned_commit_index.max(index);
    }

    /// Whether `leader` may overwrite an entry that was in the log of the leader of `confirmed_in`.
    fn may_overwrite(&self, leader: Leader, entry: EntryPromise, confirmed_in: u64) -> bool {
        if leader.term <= confirmed_in {
            return false;
        }
        // All entries of a term come from one leader, so a log with a later one has this one too.
        let log = self.analysis.leader_logs.get(&(leader.term, leader.server));
        let next_known = log.and_then(|log| log.range(entry.index..).next());
        next_known.is_none_or(|(_, known)| known.term != entry.term)
    }

    fn observe_own_leadership(&mut self, rpc: &RaftRpc) {
        let Some(term) = rpc.term else { return };
        self.promise_term(term, rpc.sent);
        if term > self.leader_term {
            self.leader_term = term;
            self.match_indexes.fill(0);
        }
        if let Some(commit_index) = rpc.commit
            && term == self.leader_term
        {
            self.observe_commit(commit_index, rpc.sent);
        }
    }

    /// If a leader commits an entry of its term that too few followers have acknowledged, it must
    /// have counted itself. Until then, it may replicate entries that it has not persisted.
    fn observe_commit(&mut self, index: u64, at: Duration) {
        let term = self.leader_term;
        let own_log = self.analysis.leader_logs.get(&(term, self.server));
        let is_from_own_term = own_log
            .and_then(|log| log.get(&index))
            .is_some_and(|entry| entry.term == term);
        let replicas = self.match_indexes.iter().filter(|last| **last >= index);
        if is_from_own_term
            && self.learned_commit_index < index
            && !self.analysis.is_majority(replicas.count())
        {
            let entry = EntryPromise {
                index,
                term,
                is_as_leader: true,
                at,
            };
            self.promise_entry(entry, term);
        }
    }

    fn observe_received_reply(&mut self, rpc: &RaftRpc) {
        self.learn_commit_index(rpc.reply_commit.unwrap_or(0));
        if rpc.is_from_leader() && rpc.term == Some(self.leader_term) && rpc.to != self.server {
            // A number in the reply may acknowledge more than the request contained.
            let acknowledged = match (rpc.accepted_up_to, rpc.last_index()) {
                (None, Some(last_index)) => last_index,
                _ => u64::MAX,
            };
            self.match_indexes[rpc.to] = self.match_indexes[rpc.to].max(acknowledged);
        }
    }

    fn observe_sent_reply(&mut self, rpc: &RaftRpc, at: Duration, saved_at: Option<Duration>) {
        let has_saved = saved_at >= rpc.arrived;
        if has_saved {
            self.note_unusual_handler(rpc, at);
        }
        let Some(term) = rpc.term.filter(|_| rpc.is_accepted()) else {
            return;
        };
        match rpc.kind {
            RpcKind::Vote => {
                self.promise_term(term, at);
                self.promise_vote(rpc, term, at);
            }
            RpcKind::Append => {
                self.promise_term(term, at);
                if let Some(entry) = self.acknowledged_entry(rpc, term, at) {
                    self.promise_entry(entry, term);
                }
            }
            RpcKind::PreVote | RpcKind::Snapshot | RpcKind::Unknown => {}
        }
        if !has_saved && self.circumstances != Circumstances::default() {
            self.circumstances.insert(Circumstance::PromisedWithoutSave);
        }
    }

    /// Returns the last entry with a known term that the reply to `rpc` acknowledges.
    fn acknowledged_entry(&self, rpc: &RaftRpc, term: u64, at: Duration) -> Option<EntryPromise> {
        let last_index = rpc.confirmed_index()?;
        let log = self.analysis.leader_logs.get(&(term, rpc.from))?;
        let (index, entry) = log.range(..=last_index).next_back()?;
        Some(EntryPromise {
            index: *index,
            term: entry.term,
            is_as_leader: false,
            at,
        })
    }

    fn note_unusual_handler(&mut self, rpc: &RaftRpc, answered: Duration) {
        let duration = answered.saturating_sub(rpc.arrived.unwrap_or(answered));
        let has_old_term = rpc.term < self.term.map(|promise| promise.term);
        let has_old_entries =
            rpc.is_from_leader() && rpc.last_index() < self.entry.map(|promise| promise.index);
        let observations = [
            (
                rpc.kind == RpcKind::Snapshot,
                Circumstance::SavedBySnapshotHandler,
            ),
            (
                duration > SLOW_HANDLER_THRESHOLD,
                Circumstance::SavedBySlowHandler,
            ),
            (has_old_term, Circumstance::SavedByHandlerOfOldTerm),
            (has_old_entries, Circumstance::SavedByHandlerOfOldEntries),
            (
                rpc.is_granted == Some(false),
                Circumstance::SavedByRejectingHandler,
            ),
        ];
        for (applies, circumstance) in observations {
            if applies {
                self.circumstances.insert(circumstance);
            }
        }
    }

    fn promise_term(&mut self, term: u64, at: Duration) {
        if self.term.is_none_or(|promise| promise.term < term) {
            self.term = Some(TermPromise { term, at });
            self.circumstances.insert(Circumstance::NewTerm);
        }
    }

    fn promise_vote(&mut self, rpc: &RaftRpc, term: u64, at: Duration) {
        if self.vote.is_some_and(|promise| promise.term >= term) {
            return;
        }
        // A correct solution may set `votedFor` to the leader of the term, so that is no rival.
        let is_rival = |other: &usize| {
            ![self.server, rpc.from].contains(other)
                && !self.analysis.leader_logs.contains_key(&(term, *other))
        };
        // The search starts at a varying server, so that each one is sometimes the rival.
        let count = self.analysis.servers.count;
        let rival = (0..count).map(|i| (i + rpc.number) % count).find(is_rival);
        self.vote = rival.map(|rival| VotePromise {
            term,
            candidate: rpc.from,
            rival,
            rpc_number: rpc.number,
            at,
        });
        self.circumstances.insert(Circumstance::NewVote);
    }

    /// Records that the server vouched for `entry` to the leader of `confirmed_in`.
    fn promise_entry(&mut self, entry: EntryPromise, confirmed_in: u64) {
        let is_later_entry = self.entry.is_none_or(|promise| promise.index < entry.index);
        let is_news = is_later_entry || self.entry_confirmed_in < confirmed_in;
        if !is_news {
            return;
        }
        // A stalled handler may reply after a newer leader has already overwritten the entry.
        let mut leaders = self.known_leaders.iter();
        if leaders.any(|leader| self.may_overwrite(*leader, entry, confirmed_in)) {
            return;
        }
        self.entry_confirmed_in = confirmed_in;
        if is_later_entry {
            self.entry = Some(entry);
            self.circumstances.insert(if entry.is_as_leader {
                Circumstance::CountedItself
            } else {
                Circumstance::AcknowledgedEntry
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};

    /// Returns the promises that apply to a save that `server` makes at `millis`, and never
    /// replaces.
    fn promises_at(script: &str, server: usize, millis: u32) -> Promises {
        let recording = recording_from_script(script);
        let at = millis * MILLISECOND;
        promises_per_save(&Analysis::new(&recording), &[Save { server, at }])[0]
    }

    fn promised_entry(script: &str, server: usize, millis: u32) -> Option<(u64, u64)> {
        let entry = promises_at(script, server, millis).entry?;
        Some((entry.index, entry.term))
    }

    #[test]
    fn only_a_granted_vote_is_a_promise() {
        let granted = promises_at("10 0>1 vote 3 0/0 yes", 1, 0);
        let vote = granted.vote.unwrap();
        assert_eq!((vote.term, vote.candidate, vote.rival), (3, 0, 2));
        assert_eq!(granted.term.unwrap().term, 3);

        let denied = promises_at("10 0>1 vote 3 0/0 no", 1, 0);
        assert!(denied.vote.is_none() && denied.term.is_none());
        // A candidate may ask for votes before it persists its term.
        assert!(promises_at("10 0>1 vote 3 0/0 yes", 0, 0).term.is_none());
    }

    #[test]
    fn the_leader_of_the_term_is_no_rival() {
        let script = "10 0>1 vote 3 0/0 yes; 20 2>1 append 3 0/0 yes";
        assert!(promises_at(script, 1, 0).vote.is_none());
    }

    #[test]
    fn entry_promise_lapses_only_if_a_newer_leader_may_lack_the_entry() {
        let acknowledged = "10 0>1 append 1 0/0 [1,1] yes";
        assert_eq!(promised_entry(acknowledged, 1, 30), Some((2, 1)));
        let with_entry = format!("{acknowledged}; 20 2>1 append 2 2/1 yes");
        assert_eq!(promised_entry(&with_entry, 1, 30), Some((2, 1)));
        let without_entry = format!("{acknowledged}; 20 2>1 append 2 1/1 yes");
        assert_eq!(promised_entry(&without_entry, 1, 30), None);
        // Until the newer leader's request arrived, the promise applied.
        assert_eq!(promised_entry(&without_entry, 1, 0), Some((2, 1)));
    }

    #[test]
    fn stalled_reply_promises_no_overwritten_entry() {
        let script = "10 0>1 append 1 0/0 [1,1] yes ~50; 20 2>1 append 2 0/0 [2] yes";
        assert_eq!(promised_entry(script, 1, 100), Some((1, 2)));
    }

    #[test]
    fn leader_promises_an_entry_only_if_it_counted_itself() {
        let sent = "10 0>1 append 1 0/0 [1] yes";
        let committed = "30 0>1 append 1 1/1 c1 yes";
        assert_eq!(promised_entry(sent, 0, 0), None);
        assert_eq!(
            promised_entry(&format!("{sent}; {committed}"), 0, 0),
            Some((1, 1))
        );
        let by_followers = format!("{sent}; 11 0>2 append 1 0/0 [1] yes; {committed}");
        assert_eq!(promised_entry(&by_followers, 0, 0), None);
    }
}
