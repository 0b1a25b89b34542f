//! Derives which entries each server must have, and which entries can be committed.
//!
//! The failure report also reconstructs the logs from [`Analysis::server_events`], but it shows the
//! most likely log of each server. This module gives only bounds that hold under any schedule. The
//! checkers rely on them, and so does the hunt's persistence audit.

use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::{AdvertisedLog, Analysis, distinct_leader_requests};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::running_max::RunningMax;
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use record::CommandEvent;
use std::cell::OnceCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::time::Duration;

/// How many of a server's most recent terms [`CheckerInput::last_required_entry`] searches.
const MAX_TERMS_SEARCHED: usize = 8;

const COMMIT_INDEX_AT_STARTUP_HELP: &str =
    "after a restart, commitIndex starts at 0, or at the end of the snapshot";

const FOLLOWER_COMMIT_RULE: &str = "a follower commits only up to leaderCommit (Figure 2, \
    AppendEntries, step 5)";

const FOLLOWER_COMMIT_HELP: &str =
    "in AppendEntries, raise commitIndex to the lower of leaderCommit and the last new entry";

const APPLY_COMMITTED_HELP: &str = "apply an entry only once commitIndex has reached it";

/// An [`Analysis`] plus its lazily computed [`LogEvidence`], which is expensive and which several
/// checkers need.
pub(crate) struct CheckerInput<'r, 'a> {
    analysis: &'r Analysis<'a>,
    log_evidence: OnceCell<LogEvidence<'a>>,
}

impl<'a> Deref for CheckerInput<'_, 'a> {
    type Target = Analysis<'a>;

    fn deref(&self) -> &Analysis<'a> {
        self.analysis
    }
}

impl<'r, 'a> CheckerInput<'r, 'a> {
    pub(crate) fn new(analysis: &'r Analysis<'a>) -> CheckerInput<'r, 'a> {
        CheckerInput {
            analysis,
            log_evidence: OnceCell::new(),
        }
    }

    pub(super) fn log_evidence(&self) -> &LogEvidence<'a> {
        self.log_evidence
            .get_or_init(|| LogEvidence::new(self.analysis))
    }

    /// Returns the last entry that an incarnation of `server` must still have at time `until`,
    /// because the server had it earlier and no leader can have replaced it.
    ///
    /// Suppose that server 1 accepted entry 7 in term 2. It must keep that entry, even across a
    /// restart, until a request arrives from a later leader that may lack it. A leader that merely
    /// sent entry 7 may lose it in a restart. Only evidence from before `proved_before`, and from
    /// terms up to `max_term`, is considered.
    pub(crate) fn last_required_entry(
        &self,
        server: usize,
        incarnation: usize,
        max_term: u64,
        proved_before: Duration,
        until: Duration,
    ) -> Option<RequiredEntry<'a>> {
        let newest_term = self.log_evidence().overwriting_terms.by(until).unwrap_or(0);
        let matched_by_term = self
            .log_evidence()
            .matched
            .range((server, 0)..=(server, max_term));
        for (_, prefixes) in matched_by_term.rev().take(MAX_TERMS_SEARCHED) {
            let earlier_count = prefixes.partition_point(|proof| proof.at < proved_before);
            for &proof in prefixes[..earlier_count].iter().rev() {
                let survives_restarts = proof.incarnation == incarnation
                    || (proof.incarnation < incarnation && proof.kind.is_persisted());
                if survives_restarts
                    && let Some(entry) = self.last_entry_proved_by(proof)
                    && self
                        .earliest_overwrite(server, &entry, newest_term)
                        .is_none_or(|overwritten| until < overwritten)
                {
                    return Some(entry);
                }
            }
        }
        None
    }

    /// Returns the entries that `server` must have persisted, in the order in which it showed that
    /// it had them.
    pub(crate) fn entries_that_must_be_persisted(&self, server: usize) -> Vec<RequiredEntry<'a>> {
        let matched = &self.log_evidence().matched;
        let mut entries: Vec<RequiredEntry<'a>> = matched
            .range((server, 0)..=(server, u64::MAX))
            .flat_map(|(_, prefixes)| prefixes)
            .filter(|proof| proof.kind.is_persisted())
            .filter_map(|proof| self.last_entry_proved_by(*proof))
            .collect();
        entries.sort_by_key(|entry| entry.proof.at);
        entries
    }

    /// Returns the last entry in the matched prefix whose term is known. Long requests are
    /// truncated when they are recorded, so that may not be the prefix's last entry.
    fn last_entry_proved_by(&self, proof: MatchedPrefix<'a>) -> Option<RequiredEntry<'a>> {
        let leader_log = self.sender_log(proof.rpc)?;
        let (&index, advertised) = leader_log.range(..=proof.last_index).next_back()?;
        Some(RequiredEntry {
            index,
            term: advertised.term,
            proof,
        })
    }

    /// Returns the earliest time at which a newer leader, of a term up to `max_term`, may have
    /// replaced `entry` in the log of `server`.
    ///
    /// Suppose that entry 7 has term 2, and the leader of term 3 sends entries from index 6 on.
    /// They may replace entry 7, unless that leader is known to have entry 7, or a later one, of
    /// term 2.
    pub(crate) fn earliest_overwrite(
        &self,
        server: usize,
        entry: &RequiredEntry<'_>,
        max_term: u64,
    ) -> Option<Duration> {
        // All entries of a term come from one leader, so a log with a later one has this one too.
        let has_same_entry = |log: &AdvertisedLog<'_>| {
            let next_known = log.range(entry.index..).next();
            next_known.is_some_and(|(_, advertised)| advertised.term == entry.term)
        };
        let first_term = Some(entry.proof.rpc.term? + 1).filter(|term| *term <= max_term)?;
        let later_terms = (server, first_term)..=(server, max_term);
        self.log_evidence()
            .overwrites
            .range(later_terms)
            .filter(|&(&(_, term), overwrite)| {
                let mut leader_logs = self.leader_logs.range((term, 0)..=(term, usize::MAX));
                overwrite.first_index <= entry.index
                    && !leader_logs.any(|(_, log)| has_same_entry(log))
            })
            .map(|(_, overwrite)| overwrite.since)
            .min()
    }
}

/// An entry that a server must have in its log.
#[derive(Clone, Copy)]
pub(crate) struct RequiredEntry<'a> {
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) proof: MatchedPrefix<'a>,
}

/// Proof that a server's log matched a leader's log at least up to `last_index`.
#[derive(Clone, Copy)]
pub(crate) struct MatchedPrefix<'a> {
    last_index: u64,
    /// The leader's RPC whose request or reply proves the match. For
    /// [`PrefixProofKind::AppliedAsLeader`], the apply is the proof, and this RPC only identifies
    /// the leader's log.
    pub(crate) rpc: &'a RaftRpc,
    /// When the server sent that request or reply, or applied the entry.
    pub(crate) at: Duration,
    /// The server's incarnation at that time.
    pub(crate) incarnation: usize,
    pub(crate) kind: PrefixProofKind,
}

/// The ways in which a server can reveal that it has a prefix of a leader's log.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PrefixProofKind {
    /// As the leader, the server sent these entries.
    Sent,
    /// As a follower, the server accepted these entries.
    Confirmed,
    /// As the leader, the server committed these entries, and needed its own copy for a majority.
    CountedSelf,
    /// Like `CountedSelf`, but the server showed it by applying the last of the entries.
    AppliedAsLeader(Citation),
}

impl PrefixProofKind {
    /// Whether the server must have persisted the entries. A leader may send them before it does.
    fn is_persisted(self) -> bool {
        self != PrefixProofKind::Sent
    }
}

/// The suffix of a follower's log that one leader may have replaced.
#[derive(Clone, Copy)]
struct PossibleOverwrite {
    first_index: u64,
    /// When the first request that could have replaced entries arrived.
    since: Duration,
}

/// Bounds on the servers' logs and on the commit index, derived from the RPCs.
#[derive(Default)]
pub(super) struct LogEvidence<'a> {
    /// The proofs for each `(server, leader's term)`, in chronological order.
    matched: BTreeMap<(usize, u64), Vec<MatchedPrefix<'a>>>,
    /// The possible overwrite for each `(server, leader's term)`.
    overwrites: BTreeMap<(usize, u64), PossibleOverwrite>,
    /// The terms of those overwrites, each from the time at which it became possible.
    overwriting_terms: RunningMax<u64>,
    /// For each term, the highest index that each follower may have accepted from the leader.
    max_replicated: BTreeMap<u64, Vec<u64>>,
    /// For each term, an upper bound for the leader's `matchIndex` of each follower.
    max_match_index: BTreeMap<u64, Vec<u64>>,
    /// For each term, the highest index that its leader may have committed.
    max_committed: BTreeMap<u64, u64>,
    /// For each server, the highest commit index that it has received.
    received_commit: Vec<u64>,
    /// The servers that have received a leader's request whose commit index is unknown.
    has_unknown_commit: Vec<bool>,
    /// For each server, its latest request as the leader of its newest term.
    last_leader_request: Vec<Option<&'a RaftRpc>>,
    /// For each server, the newest term in which it may have been the leader.
    max_leader_term: Vec<u64>,
    /// The diagnosis for the first event in which a server committed an entry too soon, or applied
    /// an entry that it had not matched against a leader's log.
    pub(super) premature_commit: Option<Diagnosis>,
}

/// Raises `maximum` to `value` if that is higher, and returns whether it was.
fn update_max(maximum: &mut u64, value: Option<u64>) -> bool {
    match value {
        Some(value) if value > *maximum => {
            *maximum = value;
            true
        }
        _ => false,
    }
}

impl<'a> LogEvidence<'a> {
    fn new(analysis: &Analysis<'a>) -> LogEvidence<'a> {
        let mut evidence = LogEvidence {
            received_commit: vec![0; analysis.servers.count],
            has_unknown_commit: vec![false; analysis.servers.count],
            last_leader_request: vec![None; analysis.servers.count],
            max_leader_term: vec![0; analysis.servers.count],
            ..LogEvidence::default()
        };
        let indexes_match_tests = analysis.indexes_match_tests();
        for event in analysis.server_events() {
            match event.kind {
                ServerEventKind::SentRequest(rpc) => evidence.on_sent_request(analysis, rpc),
                ServerEventKind::ReceivedRequest(rpc) => {
                    evidence.on_received_request(analysis, rpc, event.at);
                }
                ServerEventKind::SentReply(rpc) => evidence.on_sent_reply(rpc, event.at),
                ServerEventKind::ReceivedReply(rpc) => evidence.on_received_reply(analysis, rpc),
                ServerEventKind::Command(command)
                    if command.is_applied() && indexes_match_tests =>
                {
                    evidence.on_applied(analysis, command);
                }
                ServerEventKind::Started
                | ServerEventKind::Crashed
                | ServerEventKind::Command(_) => {}
            }
            // A solution that hides its blank entries applies commands at other indexes.
            let is_comparable =
                indexes_match_tests || !matches!(event.kind, ServerEventKind::Command(_));
            if is_comparable && evidence.premature_commit.is_none() {
                evidence.premature_commit = evidence.check_commit(analysis, event);
            }
        }
        let overwrites = evidence.overwrites.iter();
        let terms = overwrites.map(|((_, term), overwrite)| (overwrite.since, *term));
        evidence.overwriting_terms = RunningMax::new(terms.collect());
        evidence
    }

    /// Records that a leader has the entries that it sends, and possibly those that it commits.
    fn on_sent_request(&mut self, analysis: &Analysis<'a>, rpc: &'a RaftRpc) {
        let (Some(term), Some(incarnation)) = (rpc.term, rpc.sender_incarnation) else {
            return;
        };
        if !rpc.is_from_leader() {
            return;
        }
        let leader = rpc.from;
        update_max(&mut self.max_leader_term[leader], Some(term));
        let prefix = |last_index, kind| MatchedPrefix {
            last_index,
            rpc,
            at: rpc.sent,
            incarnation,
            kind,
        };
        if let Some(last_index) = rpc.last_index() {
            self.add_matched_prefix(leader, term, prefix(last_index, PrefixProofKind::Sent));
        }
        if self.last_leader_request[leader].is_none_or(|last| last.term <= rpc.term) {
            self.last_leader_request[leader] = Some(rpc);
        }
        if let Some(commit) = rpc.commit
            && self.needed_own_copy_to_commit(analysis, rpc, commit)
        {
            self.add_matched_prefix(leader, term, prefix(commit, PrefixProofKind::CountedSelf));
        }
    }

    /// Records that a leader has persisted an entry that it applied, if it needed its own copy for
    /// a majority.
    fn on_applied(&mut self, analysis: &Analysis<'a>, apply: &CommandEvent) {
        if let Some(rpc) = self.last_leader_request[apply.server]
            && let Some(term) = rpc.term
            && let Some(incarnation) = analysis.incarnations.running_at(apply.server, apply.at)
            && self.needed_own_copy_to_commit(analysis, rpc, apply.index)
        {
            let prefix = MatchedPrefix {
                last_index: apply.index,
                rpc,
                at: apply.at,
                incarnation,
                kind: PrefixProofKind::AppliedAsLeader(Citation::of_command(apply)),
            };
            self.add_matched_prefix(apply.server, term, prefix);
        }
    }

    /// Whether the leader that sent `rpc` needed its own copy to commit entry `index`.
    ///
    /// If leader 0 of three commits entry 7 of its own term when only server 1 has confirmed it, it
    /// counted itself. That does not follow if server 2 has confirmed the entry too, or if another
    /// server may have told server 0 that entry 7 is committed.
    fn needed_own_copy_to_commit(
        &self,
        analysis: &Analysis<'a>,
        rpc: &RaftRpc,
        index: u64,
    ) -> bool {
        rpc.term.is_some_and(|term| {
            self.received_commit[rpc.from] < index
                && !self.has_unknown_commit[rpc.from]
                && !analysis.is_majority(self.max_confirming_followers(term, index))
                && analysis.sender_entry_term(rpc, index) == Some(term)
        })
    }

    /// Returns how many followers may have confirmed entry `index` to the leader of `term`.
    fn max_confirming_followers(&self, term: u64, index: u64) -> usize {
        let match_indexes = self.max_match_index.get(&term).into_iter().flatten();
        match_indexes
            .filter(|match_index| **match_index >= index)
            .count()
    }

    /// Records how a request that arrived at time `at` may have changed the receiver's log.
    fn on_received_request(&mut self, analysis: &Analysis<'a>, rpc: &RaftRpc, at: Duration) {
        let Some(term) = rpc.term else {
            return;
        };
        update_max(&mut self.received_commit[rpc.to], rpc.commit);
        if !rpc.is_from_leader() || rpc.from == rpc.to {
            return;
        }
        // A snapshot has only committed entries.
        let commit = match rpc.kind {
            RpcKind::Snapshot => rpc.index,
            _ => rpc.commit,
        };
        update_max(&mut self.received_commit[rpc.to], commit);
        self.has_unknown_commit[rpc.to] |= commit.is_none();
        // An accepted heartbeat replaces nothing. Any other request may, even if its reply has a
        // newer term, because the term could have changed just before the reply was sent.
        let is_accepted_heartbeat = rpc.is_accepted() && rpc.entry_count == Some(0);
        if !is_accepted_heartbeat {
            // A follower that rejects `prevLogIndex` 7 may delete entry 7 itself.
            let first_index = match rpc.kind {
                RpcKind::Append if rpc.is_accepted() => rpc.index.map_or(0, |index| index + 1),
                RpcKind::Append => rpc.index.unwrap_or(0),
                _ => 0,
            };
            let overwrite =
                self.overwrites
                    .entry((rpc.to, term))
                    .or_insert_with(|| PossibleOverwrite {
                        first_index,
                        since: at,
                    });
            overwrite.first_index = overwrite.first_index.min(first_index);
        }
        if rpc.is_granted != Some(false) && !rpc.is_heartbeat_without_log_position() {
            self.update_replication_bounds(analysis, term, rpc);
        }
    }

    /// Raises `max_replicated` and `max_committed` for a request that may have been accepted.
    fn update_replication_bounds(&mut self, analysis: &Analysis<'a>, term: u64, rpc: &RaftRpc) {
        let server_count = analysis.servers.count;
        let replicated = self
            .max_replicated
            .entry(term)
            .or_insert_with(|| vec![0; server_count]);
        let committed = self.max_committed.entry(term).or_default();
        // A snapshot has only committed entries.
        if rpc.kind == RpcKind::Snapshot {
            update_max(committed, rpc.index);
        }
        if !update_max(
            &mut replicated[rpc.to],
            Some(rpc.last_index().unwrap_or(u64::MAX)),
        ) {
            return;
        }
        let mut descending = replicated.clone();
        descending.sort_unstable_by_key(|index| Reverse(*index));
        // The leader's own element stays 0, so five servers may give [9, 7, 4, 4, 0]. A majority
        // needs two followers, so entry 7 (position 1) may be committed, unless it is known to be
        // from an older term. Entry 4 (position 3) may be on all servers, and could then never be
        // replaced, whatever its term.
        let on_majority = descending
            .get((server_count / 2).saturating_sub(1))
            .copied()
            .filter(|index| {
                analysis
                    .sender_entry_term(rpc, *index)
                    .is_none_or(|entry_term| entry_term == term)
            });
        let on_all = descending.get(server_count.saturating_sub(2)).copied();
        update_max(committed, on_majority.max(on_all));
    }

    /// Records that a follower has the entries that it confirmed at time `at`.
    fn on_sent_reply(&mut self, rpc: &'a RaftRpc, at: Duration) {
        if let Some(term) = rpc.term
            && let Some(last_index) = rpc.confirmed_index()
            && let Some(incarnation) = rpc.receiver_incarnation
        {
            let kind = PrefixProofKind::Confirmed;
            let prefix = MatchedPrefix {
                last_index,
                rpc,
                at,
                incarnation,
                kind,
            };
            self.add_matched_prefix(rpc.to, term, prefix);
        }
    }

    /// Records the commit index, `matchIndex` or vote that a server may have learned from a reply.
    fn on_received_reply(&mut self, analysis: &Analysis<'a>, rpc: &RaftRpc) {
        let Some(term) = rpc.term else {
            return;
        };
        update_max(&mut self.received_commit[rpc.from], rpc.reply_commit);
        let is_rejected = rpc.is_granted == Some(false);
        if rpc.is_from_leader() && rpc.from != rpc.to {
            let replicated = self.max_replicated.get(&term);
            let replicated = replicated.map_or(0, |indexes| indexes[rpc.to]);
            // A reply with `match_index: 9` may also confirm the entries of other requests, even if
            // it rejects this one. So it counts for all that the follower may have accepted.
            let match_index = match rpc.accepted_up_to {
                Some(_) if is_rejected || replicated > 0 => replicated,
                Some(_) => u64::MAX,
                None if is_rejected => 0,
                None => rpc.last_index().unwrap_or(u64::MAX),
            };
            let match_indexes = self
                .max_match_index
                .entry(term)
                .or_insert_with(|| vec![0; analysis.servers.count]);
            update_max(&mut match_indexes[rpc.to], Some(match_index));
        }
        if rpc.kind == RpcKind::Vote && !is_rejected {
            update_max(&mut self.max_leader_term[rpc.from], Some(term));
        }
    }

    /// Stores `prefix`, unless an earlier proof implies it. That a leader sent entry 9 does not
    /// imply that it persisted entry 7, so a later proof of that is stored.
    fn add_matched_prefix(&mut self, server: usize, term: u64, prefix: MatchedPrefix<'a>) {
        let prefixes = self.matched.entry((server, term)).or_default();
        let comparable = prefixes
            .iter()
            .rfind(|other| other.kind.is_persisted() || !prefix.kind.is_persisted());
        if comparable.is_none_or(|other| other.last_index < prefix.last_index) {
            prefixes.push(prefix);
        }
    }

    /// Returns a diagnosis if `event` shows that a server considered an entry committed too early.
    /// A server shows this by applying the entry or, as the leader, by sending its commit index.
    ///
    /// Suppose that server 1 applies entry 7. If no leader can have committed that index, it is too
    /// early. If the leader of term 3 may have, server 1 must also have that leader's entry 7, and
    /// not an older one. So it must have led term 3 or a later term, or have accepted a request
    /// that reaches index 7 from the leader of such a term.
    fn check_commit(&self, analysis: &Analysis<'a>, event: &ServerEvent<'a>) -> Option<Diagnosis> {
        let &ServerEvent { at, server, kind } = event;
        let (index, cause) = match kind {
            ServerEventKind::SentRequest(rpc) if rpc.is_from_leader() => {
                let index = rpc.commit.filter(|index| *index > 0)?;
                // Any term will do for a leader, and the newest is the most likely.
                if self
                    .max_committed
                    .iter()
                    .rev()
                    .any(|(_, last)| *last >= index)
                {
                    return None;
                }
                (index, rpc.cite_request().with_index(index))
            }
            ServerEventKind::Command(command) if command.is_applied() => {
                (command.index, Citation::of_command(command))
            }
            _ => return None,
        };

        let Some((&commit_term, _)) = self.max_committed.iter().find(|(_, last)| **last >= index)
        else {
            // If another server sent this commit index, that server is to blame.
            if self.received_commit[server] >= index {
                return None;
            }
            return Some(self.diagnose_early_commit(analysis, server, cause, index, None));
        };

        if self.max_leader_term[server] >= commit_term {
            return None;
        }
        let replicated = self
            .max_replicated
            .range(commit_term..)
            .map(|(_, indexes)| indexes[server]);
        let matched_index = replicated.max().unwrap_or(0);
        // A handler may store the entries, stall, and then report failure because of a newer term.
        let may_have_matched = |rpc: &RaftRpc| {
            rpc.is_from_leader()
                && rpc.to == server
                && rpc.has_arrived_by(at)
                && rpc.term >= Some(commit_term)
                && rpc.last_index() >= Some(index)
                && rpc.reply_term > rpc.term
                && analysis.proof_of_newer_receiver_term(rpc).is_none()
        };
        if matched_index >= index || analysis.rpcs.iter().any(may_have_matched) {
            return None;
        }
        // A former leader that never heard of this commit must have counted the replicas itself.
        if self.last_leader_request[server].is_some()
            && self.received_commit[server] < index
            && !self.has_unknown_commit[server]
        {
            let commit_term = Some(commit_term);
            return Some(self.diagnose_early_commit(analysis, server, cause, index, commit_term));
        }
        let rpc = analysis
            .rpcs
            .iter()
            .rfind(|rpc| rpc.to == server && rpc.has_arrived_by(at) && rpc.commit >= Some(index))?;
        // A leader of an earlier term cannot have committed the entry, so it misled its follower.
        if rpc.term < Some(commit_term) {
            return None;
        }
        let summary = format!(
            "unchecked commit. Server {server} applied an entry that may differ \
                               from the leader's."
        );
        let rule = "a follower commits only up to the last new entry of an AppendEntries that it \
                    accepts (Figure 2, AppendEntries, step 5)";
        let restart = analysis.last_restart(server, rpc.sent, at);
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(server)
            .help_if(restart.is_some(), COMMIT_INDEX_AT_STARTUP_HELP)
            .with_cause(cause)
            .with_evidence(rpc.cite_handler_at(at))
            .with_context(restart)
            .note(format!(
                "its log was known to match the leader's only up to index {matched_index}"
            ))
            .help(
                "advance commitIndex only after the consistency check passes, and no further \
                   than prevLogIndex plus the number of entries",
            );
        Some(diagnosis)
    }

    /// Explains why `server` could not have committed entry `index` yet. `commit_term` is the first
    /// term in which another leader may have committed that index, unknown to `server`.
    ///
    /// A server that has just restarted, or a follower that never sent the entry, cannot have
    /// counted replicas. A leader whose entry 7 was on two of three servers counted an entry of an
    /// old term. Otherwise the server miscounted.
    fn diagnose_early_commit(
        &self,
        analysis: &Analysis<'a>,
        server: usize,
        cause: Citation,
        index: u64,
        commit_term: Option<u64>,
    ) -> Diagnosis {
        let follower_count = self
            .max_replicated
            .range(..commit_term.unwrap_or(u64::MAX))
            .map(|(_, indexes)| indexes.iter().filter(|last| **last >= index).count())
            .max()
            .unwrap_or(0);
        // A server that was never elected since it started cannot have counted any replicas.
        let restart = analysis
            .last_restart(server, Duration::ZERO, cause.time())
            .filter(|restart| {
                !analysis.rpcs.iter().any(|rpc| {
                    rpc.from == server
                        && rpc.sent >= restart.time()
                        && rpc.may_have_succeeded_by(cause.time())
                })
            });
        let summary = format!(
            "early commit. Server {server} treated entry {index} as committed \
                               too soon."
        );
        let majority_rule = "an entry is committed only once a majority has it (section 5.3)";
        let has_newer_leader = analysis.rpcs.iter().any(|rpc| {
            rpc.kind == RpcKind::Append
                && rpc.to == server
                && rpc.has_arrived_by(cause.time())
                && rpc.arrived >= restart.map(|restart| restart.time())
                && rpc.term > Some(self.max_leader_term[server])
        });
        // If leaderCommit is unknown, the follower may have done as it was told.
        let is_follower = has_newer_leader && !self.has_unknown_commit[server];
        // A leader may have been deposed between committing the entry and applying it.
        let has_sent_entry = distinct_leader_requests(analysis).any(|rpc| {
            rpc.from == server && rpc.sent <= cause.time() && rpc.last_index() >= Some(index)
        });
        if restart.is_some() || (is_follower && !has_sent_entry) {
            let rule = if restart.is_some() {
                majority_rule
            } else {
                FOLLOWER_COMMIT_RULE
            };
            return Diagnosis::new(summary, rule)
                .with_offender(server)
                .with_cause(cause)
                .with_context(restart)
                .note(format!(
                    "no leader had told it that entry {index} was committed"
                ))
                .help_if(restart.is_some(), COMMIT_INDEX_AT_STARTUP_HELP)
                .help_if(is_follower, FOLLOWER_COMMIT_HELP)
                .help(APPLY_COMMITTED_HELP);
        }
        let may_have_led = self.max_leader_term[server] > 0;
        if may_have_led && analysis.is_majority(follower_count + 1) {
            let rule = "a leader commits by counting replicas only for entries from its current \
                        term (Figure 8)";
            return Diagnosis::new(summary, rule)
                .with_offender(server)
                .with_cause(cause)
                .note("no entry from the leader's own term was on a majority yet".to_string())
                .help(
                    "advance commitIndex to N only if a majority has entry N and log[N].term \
                     equals currentTerm",
                )
                .help_if(is_follower, FOLLOWER_COMMIT_HELP);
        }
        let no_leader = match commit_term {
            Some(term) => format!("no leader before term {term}"),
            None => "no leader".to_string(),
        };
        let replicas = format!(
            "{no_leader} had replicated entry {index} on more than {} of the {} servers",
            follower_count + 1,
            analysis.servers.count
        );
        Diagnosis::new(summary, majority_rule)
            .with_offender(server)
            .with_cause(cause)
            .note(replicas)
            .help_if(
                may_have_led,
                "check the majority calculation where the leader advances commitIndex",
            )
            .help_if(is_follower, FOLLOWER_COMMIT_HELP)
            .help_if(!may_have_led, APPLY_COMMITTED_HELP)
            .help_if(
                may_have_led,
                "reset matchIndex to 0 after an election; then set it from the request that \
                   succeeded, and ignore replies from earlier terms",
            )
    }
}
