//! Infers what each server promised to the others, and must therefore remember after a crash.
//!
//! The hunt's persistence audit compares these promises with the persisted state. Only the
//! `optimized-checkers` crate uses this module. Its tests run as part of `report`.

use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::safety::log_evidence::{CheckerInput, PrefixProofKind, RequiredEntry};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use std::iter::Peekable;
use std::time::Duration;
use std::vec;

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

/// What a server's persisted state must contain, because of the messages that the server had sent.
/// This applies to the state from one [`Save`], until the server's next save.
#[derive(Clone, Copy, Debug, Default)]
pub struct Promises {
    /// The newest term in which the server acted.
    pub term: Option<TermPromise>,
    /// The server's newest vote.
    pub vote: Option<VotePromise>,
    /// The last log entry that others may rely on the server to have.
    pub entry: Option<EntryPromise>,
    /// What the server did between this save and its next one.
    pub circumstances: Circumstances,
}

/// A term that a server must remember, because it granted a vote, accepted AppendEntries or was the
/// leader in that term.
#[derive(Clone, Copy, Debug)]
pub struct TermPromise {
    /// The term.
    pub term: u64,
    /// When the server first did so.
    pub at: Duration,
}

/// A vote that a server granted, and must therefore remember.
#[derive(Clone, Copy, Debug)]
pub struct VotePromise {
    /// The term of the election.
    pub term: u64,
    /// The server that received the vote.
    pub candidate: usize,
    /// Another server, which was never the leader in this term and so must not get the vote.
    pub rival: usize,
    /// The position of the RequestVote among all recorded RPCs.
    pub(crate) rpc_number: usize,
    /// When the server replied.
    pub at: Duration,
}

/// A log entry that a server must keep, because it acknowledged the entry or counted itself toward
/// the majority that committed it.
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

/// A set of flags that describe the situation around a [`Save`], such as "granted a vote" or "saved
/// by a slow handler". Saves with equal flags probably ran the same code, so the audit need not
/// check all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Circumstances(u16);

/// One of the flags in [`Circumstances`].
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
    /// The state was saved by the handler of a request whose entries end before the promised entry.
    SavedByHandlerOfOldEntries,
    SavedByRejectingHandler,
}

impl Circumstances {
    fn insert(&mut self, circumstance: Circumstance) {
        self.0 |= 1 << circumstance as u16;
    }
}

/// Returns the promises for each of `saves`, which must be in chronological order.
///
/// Suppose that server 1 saves at 1 s and at 3 s, and grants a vote at 2 s. Both saves must contain
/// the vote, because a crash at 2.5 s would restore the first.
///
/// If the purpose of an RPC is unknown, only terms are promised. That RPC could replace an entry,
/// or announce a leader that the server then records in `votedFor`.
pub(crate) fn promises_per_save(analysis: &CheckerInput<'_, '_>, saves: &[Save]) -> Vec<Promises> {
    let server_count = analysis.servers.count;
    let mut trackers: Vec<PromiseTracker<'_, '_>> = (0..server_count)
        .map(|server| PromiseTracker::new(analysis, server))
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
    if !analysis.covers(Source::RaftRpcs, TEST_START) {
        for promises in &mut result {
            promises.vote = None;
            promises.entry = None;
        }
    }
    result
}

/// Follows the events of one server, and keeps its promises up to date.
struct PromiseTracker<'a, 'rpc> {
    analysis: &'a CheckerInput<'a, 'rpc>,
    server: usize,
    term: Option<TermPromise>,
    vote: Option<VotePromise>,
    entry: Option<EntryPromise>,
    /// When a newer leader may first have overwritten `entry`.
    entry_lapses_at: Option<Duration>,
    /// The entries that the server has yet to promise, in chronological order.
    future_entries: Peekable<vec::IntoIter<RequiredEntry<'rpc>>>,
    /// The circumstances of the latest event.
    circumstances: Circumstances,
}

impl<'a, 'rpc> PromiseTracker<'a, 'rpc> {
    fn new(analysis: &'a CheckerInput<'a, 'rpc>, server: usize) -> Self {
        PromiseTracker {
            analysis,
            server,
            term: None,
            vote: None,
            entry: None,
            entry_lapses_at: None,
            future_entries: analysis
                .entries_that_must_be_persisted(server)
                .into_iter()
                .peekable(),
            circumstances: Circumstances::default(),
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
        // If a newer leader may now have replaced the entry, this save still had to contain it.
        promises.entry = self.entry.or(promises.entry);
        promises.circumstances.0 |= self.circumstances.0;
    }

    fn observe(&mut self, event: &ServerEvent<'_>, saved_at: Option<Duration>) {
        self.circumstances = Circumstances::default();
        if self.entry_lapses_at.is_some_and(|lapse| lapse <= event.at) {
            self.entry = None;
        }
        // Only these events make promises. Others may have the same time.
        if matches!(
            event.kind,
            ServerEventKind::SentRequest(_)
                | ServerEventKind::SentReply(_)
                | ServerEventKind::Command(_)
        ) {
            let is_due = |entry: &RequiredEntry<'_>| entry.proof.at <= event.at;
            while let Some(entry) = self.future_entries.next_if(is_due) {
                self.promise_entry(&entry);
            }
        }
        match event.kind {
            ServerEventKind::SentRequest(rpc) if rpc.is_from_leader() => {
                if let Some(term) = rpc.term {
                    self.promise_term(term, rpc.sent);
                }
            }
            ServerEventKind::SentReply(rpc) => self.observe_sent_reply(rpc, event.at, saved_at),
            _ => {}
        }
    }

    fn observe_sent_reply(&mut self, rpc: &RaftRpc, at: Duration, saved_at: Option<Duration>) {
        let has_saved = saved_at >= rpc.arrived;
        if has_saved {
            self.record_handler_circumstances(rpc, at);
        }
        let Some(term) = rpc.term.filter(|_| rpc.is_accepted()) else {
            return;
        };
        match rpc.kind {
            RpcKind::Vote => {
                self.promise_term(term, at);
                self.promise_vote(rpc, term, at);
            }
            RpcKind::Append => self.promise_term(term, at),
            RpcKind::PreVote | RpcKind::Snapshot | RpcKind::Unknown => {}
        }
        if !has_saved && self.circumstances != Circumstances::default() {
            self.circumstances.insert(Circumstance::PromisedWithoutSave);
        }
    }

    fn record_handler_circumstances(&mut self, rpc: &RaftRpc, answered: Duration) {
        let duration = answered.saturating_sub(rpc.arrived.unwrap_or(answered));
        let flags = &mut self.circumstances;
        if rpc.kind == RpcKind::Snapshot {
            flags.insert(Circumstance::SavedBySnapshotHandler);
        }
        if duration > SLOW_HANDLER_THRESHOLD {
            flags.insert(Circumstance::SavedBySlowHandler);
        }
        if rpc.term < self.term.map(|promise| promise.term) {
            flags.insert(Circumstance::SavedByHandlerOfOldTerm);
        }
        if rpc.is_from_leader() && rpc.last_index() < self.entry.map(|promise| promise.index) {
            flags.insert(Circumstance::SavedByHandlerOfOldEntries);
        }
        if rpc.is_granted == Some(false) {
            flags.insert(Circumstance::SavedByRejectingHandler);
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

    /// Records that others rely on the server to have `entry`, unless it promised a later one.
    fn promise_entry(&mut self, entry: &RequiredEntry<'_>) {
        if self
            .entry
            .is_some_and(|promise| promise.index >= entry.index)
        {
            return;
        }
        // A stalled handler may reply after a newer leader has already overwritten the entry.
        let lapses_at = self
            .analysis
            .earliest_overwrite(self.server, entry, u64::MAX);
        if lapses_at.is_some_and(|lapse| lapse <= entry.proof.at) {
            return;
        }
        let is_as_leader = entry.proof.kind != PrefixProofKind::Confirmed;
        self.entry_lapses_at = lapses_at;
        self.entry = Some(EntryPromise {
            index: entry.index,
            term: entry.term,
            is_as_leader,
            at: entry.proof.at,
        });
        self.circumstances.insert(if is_as_leader {
            Circumstance::CountedItself
        } else {
            Circumstance::AcknowledgedEntry
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};

    /// Returns the promises that apply to a save that `server` makes at `millis`, and never
    /// replaces.
    fn promises_at(script: &str, server: usize, millis: u32) -> Promises {
        let recording = recording_from_script(script);
        let at = millis * MILLISECOND;
        let analysis = Analysis::new(&recording);
        promises_per_save(&CheckerInput::new(&analysis), &[Save { server, at }])[0]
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
    fn only_terms_are_promised_if_an_rpc_is_unknown() {
        let script = "10 0>1 vote 3 0/0 yes; 20 0>1 append 3 0/0 [3] yes";
        let mut recording = recording_from_script(script);
        recording.coverage.add_gap(Source::RaftRpcs, Duration::MAX);
        let analysis = Analysis::new(&recording);
        let save = Save {
            server: 1,
            at: Duration::ZERO,
        };
        let promises = promises_per_save(&CheckerInput::new(&analysis), &[save])[0];
        assert_eq!(promises.term.unwrap().term, 3);
        assert!(promises.vote.is_none() && promises.entry.is_none());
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
        // An accepted heartbeat replaces nothing.
        let heartbeat = format!("{acknowledged}; 20 2>1 append 2 1/1 yes");
        assert_eq!(promised_entry(&heartbeat, 1, 30), Some((2, 1)));
        let without_entry = format!("{acknowledged}; 20 2>1 append 2 2/2 no");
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
