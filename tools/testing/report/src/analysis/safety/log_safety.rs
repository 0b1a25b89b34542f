//! Checkers for Raft's rules about log entries.

use super::log_evidence::{CheckerInput, PrefixProofKind, RequiredEntry};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::{Analysis, distinct_leader_requests};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use record::{CommandEvent, CommandStage};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long an AppendEntries handler takes to return after it has woken the thread that applies
/// entries, unless the handler is stalled.
const MAX_HANDLER_RETURN_DELAY: Duration = Duration::from_millis(1);

/// How long a handler that is not stalled takes to wake the applier.
const MAX_TIME_TO_WAKE_APPLIER: Duration = Duration::from_millis(5);

const PERSIST_ENTRIES_RULE: &str =
    "a server persists its log before it acknowledges or commits entries (Figure 2, State)";

const PERSIST_ENTRIES_HELP: &str =
    "persist after every change to the log, before you reply or count the leader's own copy";

const KEEP_ENTRIES_RULE: &str = "a server removes an entry only if it conflicts with a leader's \
                                 (Figure 2, AppendEntries, step 3)";

pub(crate) const TRUNCATION_HELP: &str = "truncate the log only at a conflicting entry, and \
    always at one; a request can arrive late";

const STOP_IN_NEW_TERM_HELP: &str =
    "stop sending or retrying a request once currentTerm has changed";

const LAST_LOG_TERM_RULE: &str = "lastLogTerm is the term of the candidate's last entry (Figure \
                                  2, RequestVote)";

const CONSISTENCY_CHECK_RULE: &str = "a follower accepts AppendEntries only if its entry at \
    prevLogIndex has prevLogTerm (Figure 2, AppendEntries, step 2)";

/// Finds a server that campaigned or voted as if it lacked an entry that it must have.
pub(super) fn find_lost_entry(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let rpcs = input.complete_raft_rpcs()?;
    let uses_pre_vote = rpcs.iter().any(|rpc| rpc.kind == RpcKind::PreVote);
    rpcs.iter()
        .filter(|rpc| rpc.kind == RpcKind::Vote)
        .find_map(|vote| check_logs_in_vote(input, vote, uses_pre_vote))
}

/// Compares the last entry in a RequestVote RPC with the entries that the candidate must have, and
/// then with those that the voter must have.
///
/// Suppose that server 1 accepted entry 7 in term 2. If it campaigns in term 3 with `lastLogIndex`
/// 6 and `lastLogTerm` 2, it lost that entry. If it votes for a candidate with such a log, it lost
/// the entry or compared the logs wrongly.
fn check_logs_in_vote(
    input: &CheckerInput<'_, '_>,
    vote: &RaftRpc,
    uses_pre_vote: bool,
) -> Option<Diagnosis> {
    let last_index = vote.index?;
    // Entries from the election's own term do not count. A voter may repeat its vote without
    // comparing the logs again, and a stalled thread may send a request late.
    let previous_term = vote.term?.checked_sub(1)?;
    let required_entry = |server, incarnation, until| {
        input.last_required_entry(server, incarnation, previous_term, Duration::MAX, until)
    };

    if let Some(incarnation) = vote.sender_incarnation
        && let Some(entry) = required_entry(vote.from, incarnation, vote.sent)
    {
        // A thread may have read the log for an earlier election, before entry 7 arrived, and then
        // stalled. A restart rules that out. So does `lastLogTerm` 2, because an election that
        // follows an entry of term 2 has a later term. A Pre-Vote round need not.
        let describes_current_log = entry.proof.incarnation < incarnation
            || (vote.index_term == entry.proof.rpc.term && !uses_pre_vote);
        let lacks_entry =
            last_index < entry.index || vote.index_term.is_some_and(|term| term < entry.term);
        if describes_current_log && lacks_entry {
            return diagnose_proof_with_future_term(input, entry)
                .or_else(|| diagnose_zero_last_term(input, vote))
                .or_else(|| diagnose_candidate_log(input, vote, entry));
        }
    }

    if !vote.is_accepted() {
        return None;
    }
    let entry = required_entry(vote.to, vote.receiver_incarnation?, vote.answered?)?;
    let is_behind_voter = |rpc: &RaftRpc| {
        let last_entry = rpc.index_term.zip(rpc.index);
        last_entry.is_some_and(|last_entry| last_entry < (entry.term, entry.index))
    };
    // A request with an older log may arrive after another one has already won the vote.
    let mut requests_to_voter = input.rpcs.iter().filter(|rpc| {
        rpc.kind == RpcKind::Vote && (rpc.from, rpc.to, rpc.term) == (vote.from, vote.to, vote.term)
    });
    if !is_behind_voter(vote) || !requests_to_voter.all(is_behind_voter) {
        return None;
    }
    diagnose_proof_with_future_term(input, entry)
        .or_else(|| diagnose_zero_last_term(input, vote))
        .or_else(|| diagnose_voter_log(input, vote, entry))
}

/// Returns a diagnosis if `entry` has term 3, say, but came in a request of term 2. The entry may
/// then not have existed at the time of the vote, so that request is the violation.
fn diagnose_proof_with_future_term(
    analysis: &Analysis<'_>,
    entry: RequiredEntry<'_>,
) -> Option<Diagnosis> {
    let leader_log = analysis.sender_log(entry.proof.rpc)?;
    let request = leader_log.get(&entry.index)?.first_rpc;
    if Some(entry.term) <= request.term {
        return None;
    }
    diagnose_future_term(request, entry.term)
}

/// Returns a diagnosis if a candidate with a non-empty log sent 0 as its `lastLogTerm`. This
/// happens when a solution forgets the term of the last entry in its snapshot.
fn diagnose_zero_last_term(analysis: &Analysis<'_>, vote: &RaftRpc) -> Option<Diagnosis> {
    let index = vote.index?;
    if vote.index_term != Some(0) || index == 0 || !analysis.indexes_match_tests() {
        return None;
    }
    let term = match vote.index_term_as_sent() {
        Some(term) => format!("term {term}"),
        None => "no valid term".to_string(),
    };
    let summary = format!(
        "wrong lastLogTerm. Server {} requested votes with {term} for its last entry.",
        vote.from
    );
    let diagnosis = Diagnosis::new(summary, LAST_LOG_TERM_RULE)
        .with_offender(vote.from)
        .with_cause(vote.cite_request())
        .help_if(
            analysis.servers.has_snapshots,
            "if the log is empty after a snapshot, use lastIncludedTerm",
        )
        .help("check how you fill in lastLogTerm");
    Some(diagnosis)
}

/// Explains that the log in a candidate's RequestVote cannot contain `entry`, which it must have.
fn diagnose_candidate_log(
    analysis: &Analysis<'_>,
    vote: &RaftRpc,
    entry: RequiredEntry<'_>,
) -> Option<Diagnosis> {
    let candidate = vote.from;
    let cause = vote.cite_request();
    if vote.index? < entry.index {
        return Some(diagnose_lost_entry(analysis, candidate, cause, entry));
    }
    let summary = format!(
        "wrong lastLogTerm. Server {candidate} sent a lastLogTerm below the term of its entry {}.",
        entry.index
    );
    let restart = analysis.last_restart(candidate, entry.proof.at, vote.sent);
    let diagnosis = Diagnosis::new(summary, LAST_LOG_TERM_RULE)
        .with_offender(candidate)
        .with_cause(cause)
        .with_evidence(cite_required_entry(entry))
        .help_to_persist(restart.is_some(), PERSIST_ENTRIES_HELP)
        .help("check that conflicting entries are replaced, and how you fill in lastLogTerm")
        .with_context(restart);
    Some(diagnosis)
}

/// Explains that a server voted for a candidate whose log is less up to date than the voter's
/// `entry`. The voter either lost the entry or did not compare the logs correctly.
fn diagnose_voter_log(
    analysis: &Analysis<'_>,
    vote: &RaftRpc,
    entry: RequiredEntry<'_>,
) -> Option<Diagnosis> {
    let voter = vote.to;
    let cause = vote.cite_reply();
    let answered = vote.answered?;
    let index = entry.index;
    let behavior = match analysis.last_restart(voter, entry.proof.at, answered) {
        Some(_) => format!("had lost entry {index} in a restart"),
        None => format!("lacked entry {index}"),
    };
    let summary = format!("vote for an outdated log. Server {voter} voted as if it {behavior}.");
    let rule = "a server votes only for a candidate whose log is at least as up-to-date as its \
                own (section 5.4.1)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(voter)
        .with_cause(cause.with_index(entry.index))
        .with_evidence(cite_required_entry(entry))
        .help(
            "in RequestVote, compare the last terms first, and the last indexes only if those are \
             equal",
        );
    let diagnosis = add_possible_causes_of_lost_entry(diagnosis, analysis, voter, entry, answered);
    Some(diagnosis)
}

/// Cites the event that proves that a server had `entry`.
pub(crate) fn cite_required_entry(entry: RequiredEntry<'_>) -> Citation {
    let proof = entry.proof;
    let citation = match proof.kind {
        PrefixProofKind::Sent | PrefixProofKind::CountedSelf => proof.rpc.cite_request(),
        PrefixProofKind::Confirmed => proof.rpc.cite_reply(),
        PrefixProofKind::AppliedAsLeader(apply) => apply,
    };
    citation.with_index(entry.index)
}

/// Explains that `server` acted in `cause` as if it no longer had `entry`. It may instead have
/// misread its own log.
pub(crate) fn diagnose_lost_entry(
    analysis: &Analysis<'_>,
    server: usize,
    cause: Citation,
    entry: RequiredEntry<'_>,
) -> Diagnosis {
    let end = cause.time();
    let has_restarted = analysis.last_restart(server, entry.proof.at, end).is_some();
    let summary = format!(
        "lost entry. Server {server} acted as if it no longer had entry {}.",
        entry.index
    );
    let rule = if has_restarted {
        PERSIST_ENTRIES_RULE
    } else {
        KEEP_ENTRIES_RULE
    };
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(cause.with_index(entry.index))
        .with_evidence(cite_required_entry(entry));
    add_possible_causes_of_lost_entry(diagnosis, analysis, server, entry, end)
}

/// Adds each restart, snapshot or late AppendEntries in which `server` may have lost `entry` before
/// time `end`. This adds one help for a restart, and at most one other.
pub(crate) fn add_possible_causes_of_lost_entry(
    diagnosis: Diagnosis,
    analysis: &Analysis<'_>,
    server: usize,
    entry: RequiredEntry<'_>,
    end: Duration,
) -> Diagnosis {
    let restart = analysis.last_restart(server, entry.proof.at, end);
    let snapshot = analysis
        .last_installed_snapshot(server, end)
        .filter(|snapshot| snapshot.answered > Some(entry.proof.at));
    let late_append = find_late_append(analysis, server, entry, end);
    let may_have_truncated = late_append.is_some() || restart.is_none();
    diagnosis
        .help_to_persist(restart.is_some(), PERSIST_ENTRIES_HELP)
        .help_if(
            snapshot.is_some(),
            "in AppendEntries and InstallSnapshot, keep the later entries if the log matches the \
             request, and discard them at a conflict; ignore a snapshot that commitIndex covers",
        )
        .help_if(snapshot.is_none() && may_have_truncated, TRUNCATION_HELP)
        .help_if(
            snapshot.is_none() && !may_have_truncated && analysis.servers.has_snapshots,
            "with a snapshot, persist the current log and state in the same call",
        )
        .with_context(late_append)
        .with_context(restart)
        .with_context(snapshot.map(RaftRpc::cite_reply))
}

/// Finds a delayed AppendEntries that may have made `server` truncate `entry` from its log.
///
/// That is the last one that it accepted after it had `entry` and before time `end`, if the request
/// ends too early. For example, it accepted entry 7, and then entries 4 and 5 again.
pub(crate) fn find_late_append(
    analysis: &Analysis<'_>,
    server: usize,
    entry: RequiredEntry<'_>,
    end: Duration,
) -> Option<Citation> {
    let accepted = analysis
        .rpcs
        .iter()
        .filter(|rpc| rpc.kind == RpcKind::Append && rpc.to == server && rpc.is_accepted());
    let last = accepted
        .filter(|rpc| rpc.answered > Some(entry.proof.at) && rpc.answered <= Some(end))
        .max_by_key(|rpc| rpc.answered)?;
    last.last_index()
        .filter(|index| *index < entry.index)
        .map(|_| last.cite_reply())
}

/// An upper bound for the entries that one server can have in its log.
#[derive(Clone, Default)]
struct PossibleEntries {
    /// The `(index, term)` of each entry that a leader sent to the server.
    received: BTreeSet<(u64, u64)>,
    /// The highest index covered by a snapshot or by a request whose entries are not all known.
    /// The server may have any entry up to this index.
    unknown_up_to: u64,
    /// The terms in which the server may have been the leader, and so may have created entries.
    leader_terms: BTreeSet<u64>,
}

impl PossibleEntries {
    /// Adds the entries that a leader's request may have delivered.
    fn add_request(&mut self, rpc: &RaftRpc) {
        rpc.known_entries().for_each(|(index, term)| {
            if Some(index) > rpc.index {
                self.received.insert((index, term));
            }
        });
        let known_count = rpc
            .entries
            .iter()
            .filter(|entry| entry.term.is_some())
            .count() as u64;
        let are_all_known = rpc.kind == RpcKind::Append
            && rpc.index.is_some()
            && rpc.entry_count == Some(known_count);
        if !are_all_known {
            self.unknown_up_to = self.unknown_up_to.max(rpc.last_index().unwrap_or(u64::MAX));
        }
    }

    /// Whether the server may have the entry with this index and term.
    fn may_contain(&self, index: u64, term: u64) -> bool {
        self.received.contains(&(index, term))
            || self.leader_terms.contains(&term)
            || self.unknown_up_to >= index
    }

    /// Whether the server received an entry of any term at `index`, or may have created one.
    fn may_reach_index(&self, index: u64) -> bool {
        let mut received_at_index = self.received.range((index, 0)..=(index, u64::MAX));
        received_at_index.next().is_some() || !self.leader_terms.is_empty()
    }
}

/// Finds a follower that accepted entries although it cannot have the entry at `prevLogIndex`.
pub(super) fn find_skipped_consistency_check(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.covers(Source::RaftRpcs, TEST_START) {
        return None;
    }
    let mut possible_entries = vec![PossibleEntries::default(); analysis.servers.count];
    // A request that arrives at the same instant as a reply leaves may have been handled first, so
    // the replies of each instant are checked last.
    for simultaneous in analysis
        .server_events()
        .chunk_by(|event, next| event.at == next.at)
    {
        for &ServerEvent { server, kind, .. } in simultaneous {
            match kind {
                ServerEventKind::ReceivedRequest(rpc) if rpc.is_from_leader() => {
                    possible_entries[server].add_request(rpc);
                }
                ServerEventKind::SentRequest(rpc) | ServerEventKind::ReceivedReply(rpc) => {
                    let may_be_elected = rpc.kind == RpcKind::Vote && rpc.is_granted != Some(false);
                    if let Some(term) = rpc.term
                        && (rpc.is_from_leader() || may_be_elected)
                    {
                        possible_entries[server].leader_terms.insert(term);
                    }
                }
                _ => {}
            }
        }
        for &ServerEvent { server, kind, .. } in simultaneous {
            if let ServerEventKind::SentReply(rpc) = kind
                && rpc.confirmed_index() > rpc.index
                && let Some(diagnosis) = check_prev_entry(analysis, rpc, &possible_entries[server])
            {
                return Some(diagnosis);
            }
        }
    }
    None
}

/// Returns a diagnosis if the follower that accepted `rpc` cannot have had its `prevLogIndex`
/// entry.
///
/// Suppose that server 1 accepted entries after `prevLogIndex` 7 with `prevLogTerm` 2. It can have
/// that entry only if it led term 2, or if a request or a snapshot may have delivered it.
fn check_prev_entry(
    analysis: &Analysis<'_>,
    rpc: &RaftRpc,
    follower_entries: &PossibleEntries,
) -> Option<Diagnosis> {
    let to = rpc.to;
    let (index, term) = rpc.known_entries().next()?;
    if Some(index) != rpc.index || follower_entries.may_contain(index, term) {
        return None;
    }
    // A follower need not compare an entry that it knows is committed, but it must have one there.
    if follower_entries.may_reach_index(index)
        && analysis.may_know_committed(to, index, rpc.answered?)
    {
        return None;
    }
    let summary = format!(
        "wrong acceptance. Server {to} accepted entries after one that no leader had sent it."
    );
    let diagnosis = Diagnosis::new(summary, CONSISTENCY_CHECK_RULE)
        .with_offender(to)
        .with_cause(rpc.cite_reply().with_index(index))
        .note(format!(
            "no leader had sent it entry {index} with term {term}"
        ))
        .help(
            "reply false if the log has no entry at prevLogIndex, or if that entry's term \
               differs",
        )
        .help_if(
            rpc.receiver_incarnation > Some(0),
            "check that a restarted server restores each entry at its own index",
        );
    Some(diagnosis)
}

/// Finds a leader that sent two different terms for the same log index during one term.
pub(super) fn find_changed_entry_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    distinct_leader_requests(analysis.recording).find_map(|rpc| {
        let log = analysis.sender_log(rpc)?;
        let (index, term) = rpc.known_entries().find(|(index, term)| {
            log.get(index)
                .is_some_and(|original| original.term != *term)
        })?;
        let original = log.get(&index)?;
        // The request mixes two terms, so it does not show the log of one leader.
        if Some(term) > rpc.term {
            return diagnose_future_term(rpc, term);
        }
        let from = rpc.from;
        let summary = format!(
            "changed entry. Leader {from} sent entry {index} with two different \
                               terms."
        );
        let rule = "a leader never overwrites or deletes entries in its log (Leader Append-Only, \
                    Figure 3)";
        let involves_snapshot =
            rpc.kind == RpcKind::Snapshot || original.first_rpc.kind == RpcKind::Snapshot;
        let is_previous_entry =
            |rpc: &RaftRpc| rpc.kind == RpcKind::Append && rpc.index == Some(index);
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(from)
            .with_cause(rpc.cite_request().with_index(index))
            .with_evidence(original.first_rpc.cite_request().with_index(index))
            .help_if(
                involves_snapshot || analysis.servers.has_snapshots,
                "lastIncludedTerm must be the term of the snapshot's last entry",
            )
            .help_if(
                is_previous_entry(rpc) || is_previous_entry(original.first_rpc),
                "prevLogTerm must be the term of the entry at prevLogIndex, also after a retry",
            )
            .help(
                "check the term and the role under the same lock under which you read or change \
                   the log",
            );
        Some(diagnosis)
    })
}

/// Finds AppendEntries or RequestVote that mentions an entry whose term is too new. In term 3, that
/// is an entry of term 4, or `lastLogTerm` 3. InstallSnapshot is not checked.
pub(super) fn find_entry_from_future_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_raft_rpcs()?;
    rpcs.iter()
        .filter(|rpc| rpc.sender_incarnation.is_some())
        .find_map(|rpc| {
            let entry_term = match rpc.kind {
                RpcKind::Vote if rpc.index_term >= rpc.term => rpc.index_term?,
                RpcKind::Append => {
                    let newest_term = rpc.known_entries().map(|(_, term)| term).max();
                    newest_term.filter(|term| Some(*term) > rpc.term)?
                }
                _ => return None,
            };
            // A stalled thread may read the log only when it finally sends the request. By then the
            // server may have received the entry as a follower, or created it as a leader.
            let server = rpc.from;
            let may_explain_entry = |other: &RaftRpc| {
                let was_follower =
                    other.is_from_leader() && other.to == server && other.has_arrived_by(rpc.sent);
                let may_be_leader = other.kind == RpcKind::Vote
                    && other.from == server
                    && other.may_have_succeeded_by(rpc.sent);
                (was_follower || may_be_leader) && other.term >= Some(entry_term)
            };
            if rpcs.iter().any(may_explain_entry) {
                return None;
            }
            diagnose_future_term(rpc, entry_term)
        })
}

/// Explains that `rpc` describes an entry from `entry_term`, which is too new for that request.
fn diagnose_future_term(rpc: &RaftRpc, entry_term: u64) -> Option<Diagnosis> {
    let server = rpc.from;
    let request = rpc.kind.name();
    let summary = format!(
        "impossible entry. Server {server} sent {request} with a term that is too old for its log."
    );
    let rule = "an entry has the term in which a leader received it (section 5.3)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(rpc.cite_request())
        .help_if(
            rpc.kind == RpcKind::Vote,
            "increment currentTerm before an election, and send it as the request's term",
        )
        .help_if(
            rpc.kind == RpcKind::Vote && entry_term > 0,
            "lastLogTerm is the term of the last entry, not currentTerm",
        )
        .help_if(rpc.is_from_leader(), STOP_IN_NEW_TERM_HELP)
        .help("build the whole request under one lock, with copies of the entries");
    Some(diagnosis)
}

/// Finds a server that committed an entry before a majority had it, or that applied an entry
/// without having matched it against a leader's log.
pub(super) fn find_premature_commit(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let diagnosis = input.log_evidence().premature_commit.as_ref()?;
    can_check_commit_indexes(input).then(|| diagnosis.clone())
}

/// Whether the leaders' requests were decoded well enough to tell if a commit index is too high.
pub(crate) fn can_check_commit_indexes(input: &Analysis<'_>) -> bool {
    let rpcs = input.complete_raft_rpcs().unwrap_or_default();
    let mut leader_requests = rpcs.iter().filter(|rpc| rpc.is_from_leader()).peekable();
    // Every request must have been fully decoded. `leaderCommit` 8 from a leader that showed only
    // seven entries suggests that the solution means something else by it, such as the next index.
    let is_understood = |rpc: &RaftRpc| {
        let log_end = input
            .sender_log(rpc)
            .and_then(BTreeMap::last_key_value)
            .map_or(0, |(index, _)| *index);
        let is_commit_within_log = rpc.commit.unwrap_or(0) <= log_end;
        (rpc.last_index().is_some() || rpc.is_heartbeat_without_log_position())
            && rpc.term.is_some()
            && (rpc.sender_incarnation.is_none() || is_commit_within_log)
    };
    leader_requests.peek().is_some() && leader_requests.all(is_understood)
}

/// Finds a follower that accepted AppendEntries, but then applied an old entry that conflicts with
/// that leader's log.
pub(super) fn find_conflicting_apply(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.covers(Source::RaftRpcs, TEST_START) {
        return None;
    }
    let commands = &analysis.servers.marks;
    let applies = || commands.iter().filter(|event| event.is_applied());
    let mut first_applied = BTreeMap::new();
    let mut conflicting_indexes = BTreeSet::new();
    for apply in applies() {
        if *first_applied
            .entry(apply.index)
            .or_insert_with(|| &apply.command)
            != &apply.command
        {
            conflicting_indexes.insert(apply.index);
        }
    }
    if conflicting_indexes.is_empty()
        || !analysis.covers(Source::Commands, TEST_START)
        || !analysis.indexes_match_tests()
    {
        return None;
    }

    // The term in which each `(index, command)` was started, or `None` if there were several.
    let mut start_terms: BTreeMap<(u64, &str), Option<u64>> = BTreeMap::new();
    for event in commands.iter() {
        if let CommandStage::Started(term) = event.step {
            let known = start_terms
                .entry((event.index, &event.command))
                .or_insert_with(|| Some(term));
            if *known != Some(term) {
                *known = None;
            }
        }
    }
    applies()
        .filter(|apply| conflicting_indexes.contains(&apply.index))
        .find_map(|apply| {
            let applied_term = (*start_terms.get(&(apply.index, &apply.command))?)?;
            check_applied_entry(analysis, apply, applied_term)
                .or_else(|| check_entry_restored_by_restart(analysis, apply, applied_term))
        })
}

/// Returns a diagnosis if a server applied an entry of `applied_term` that it should have replaced.
///
/// Suppose that server 1 has command x at index 7, from term 2. It accepts a request that reaches
/// index 7 from the leader of term 3, whose own entry 7 has term 3. It must then not apply x.
fn check_applied_entry(
    analysis: &Analysis<'_>,
    apply: &CommandEvent,
    applied_term: u64,
) -> Option<Diagnosis> {
    let &CommandEvent {
        server, index, at, ..
    } = apply;
    let received_requests = || {
        let rpcs = analysis.rpcs.iter();
        rpcs.filter(|rpc| rpc.is_from_leader() && rpc.to == server && rpc.has_arrived_by(at))
    };
    // A wrong apply ends the test at once, often before the handler that caused it has returned.
    let is_running = |rpc: &RaftRpc| {
        rpc.answered.is_none()
            && rpc.commit >= Some(index)
            && rpc.arrived >= Some(at.saturating_sub(MAX_TIME_TO_WAKE_APPLIER))
    };
    let append = received_requests()
        .filter(|rpc| rpc.kind == RpcKind::Append && (rpc.is_accepted() || is_running(rpc)))
        .filter(|rpc| rpc.last_index() >= Some(index))
        .max_by_key(|rpc| (rpc.term, rpc.is_accepted(), Reverse(rpc.answered)))?;
    let leader_entry_term = analysis.sender_entry_term(append, index)?;
    // If the handler was still running, the server may have applied the entry before it saw the
    // request. But a handler that was about to return had already advanced commitIndex.
    let is_handled = append.answered <= Some(at)
        || (append.commit >= Some(index) && append.answered <= Some(at + MAX_HANDLER_RETURN_DELAY));
    if !is_handled || leader_entry_term == applied_term {
        return None;
    }
    // An entry from a later term was created after the request.
    if Some(applied_term) > append.term {
        return None;
    }
    // If the request has `prevLogIndex` 8 with `prevLogTerm` 2, although the leader's entry 7 has
    // term 3, the leader's log is broken. A correct follower may then accept it and keep x.
    let carried_entry = append.index < Some(index);
    if !carried_entry
        && append
            .index_term
            .is_some_and(|term| term < leader_entry_term)
    {
        return None;
    }

    // The server is not to blame if a newer leader restored the entry, if another leader told it
    // that the index is committed, or if it may have committed the index as a leader itself.
    let may_restore_entry = |rpc: &RaftRpc| {
        rpc.term > append.term
            && analysis
                .sender_entry_term(rpc, index)
                .is_none_or(|term| term == applied_term)
    };
    let is_commit_from_elsewhere = |(rpc, commit): (&RaftRpc, u64)| {
        commit >= index && (rpc.from, rpc.term) != (append.from, append.term)
    };
    if received_requests().any(may_restore_entry)
        || analysis
            .received_commit_indexes(server, at)
            .any(is_commit_from_elsewhere)
        || may_have_committed_as_leader(analysis, apply)
    {
        return None;
    }

    let summary = format!(
        "conflicting entry. Server {server} applied an entry that it should have replaced."
    );

    let restart = analysis.last_restart(server, append.answered.unwrap_or(at), at);
    let rule = if restart.is_some() && carried_entry {
        PERSIST_ENTRIES_RULE
    } else if carried_entry {
        "a follower deletes a conflicting entry and all that follow it (Figure 2, AppendEntries, \
         step 3)"
    } else {
        CONSISTENCY_CHECK_RULE
    };
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .with_cause(append.cite_reply().with_index(index))
        .with_evidence(Citation::of_command(apply))
        .note(format!(
            "its entry has term {applied_term}, but the leader's has term {leader_entry_term}"
        ))
        .help_to_persist(restart.is_some(), PERSIST_ENTRIES_HELP)
        .help_if(
            is_running(append),
            "advance commitIndex only after the consistency check has passed",
        )
        .help_if(
            !carried_entry,
            "check prevLogIndex and prevLogTerm in every AppendEntries, even a heartbeat",
        )
        .help(
            "compare the term of every new entry with the one in your log, and replace from the \
               first that differs",
        )
        .with_context(restart);
    Some(diagnosis)
}

/// Whether a server may have committed the entry of `apply` while it was the leader, rightly or
/// not.
///
/// Suppose that it led term 2, and heard that a further follower had accepted entry 7. It may have
/// committed the entry then, unless a later request of term 2 still had `leaderCommit` 6 or less.
fn may_have_committed_as_leader(analysis: &Analysis<'_>, apply: &CommandEvent) -> bool {
    let requests = || {
        let rpcs = analysis.rpcs.iter();
        rpcs.filter(|rpc| rpc.from == apply.server && rpc.is_from_leader() && rpc.sent <= apply.at)
    };
    let index = Some(apply.index);
    if requests().any(|rpc| rpc.commit >= index) {
        return true;
    }
    let mut first_acceptances = BTreeMap::new();
    for rpc in requests() {
        if rpc.last_index() >= index && rpc.may_have_succeeded_by(apply.at) {
            first_acceptances
                .entry((rpc.term, rpc.to))
                .or_insert_with(|| rpc.ended);
        }
    }
    first_acceptances.iter().any(|(&(term, _), &ended)| {
        !requests().any(|rpc| rpc.term == term && rpc.commit.is_some() && Some(rpc.sent) > ended)
    })
}

/// Returns a diagnosis if a server replaced an entry, restarted, and then applied the old entry
/// although no leader had sent it again. `applied_term` is the term of the applied entry.
///
/// Suppose that server 1 has command x at index 7, from term 2, and confirms entry 7 of term 3. If
/// it restarts and applies x, it did not persist the new entry, or never stored it.
fn check_entry_restored_by_restart(
    analysis: &Analysis<'_>,
    apply: &CommandEvent,
    applied_term: u64,
) -> Option<Diagnosis> {
    let &CommandEvent {
        server, index, at, ..
    } = apply;
    let carrying_requests = || {
        analysis.rpcs.iter().filter(move |rpc| {
            rpc.is_from_leader()
                && rpc.to == server
                && rpc.has_arrived_by(at)
                && rpc.may_carry_entries()
                && rpc.last_index().is_none_or(|last| last >= index)
                && (rpc.kind == RpcKind::Snapshot || rpc.index < Some(index))
        })
    };
    let replacement = carrying_requests().rfind(|rpc| {
        rpc.confirmed_index() >= Some(index)
            && rpc.term > Some(applied_term)
            && analysis
                .last_restart(server, rpc.answered.unwrap_or(at), at)
                .is_some()
    })?;
    analysis.sender_entry_term(replacement, index)?;
    let may_restore_entry = |rpc: &RaftRpc| {
        rpc.term >= replacement.term
            && analysis
                .sender_entry_term(rpc, index)
                .is_none_or(|term| term == applied_term)
    };
    if carrying_requests().any(may_restore_entry) {
        return None;
    }
    let summary = format!(
        "lost entry. After a restart, server {server} applied an entry {index} that it should have \
         replaced."
    );
    let diagnosis = Diagnosis::new(summary, PERSIST_ENTRIES_RULE)
        .with_offender(server)
        .with_cause(replacement.cite_reply().with_index(index))
        .with_evidence(Citation::of_command(apply))
        .note(format!(
            "the command that it applied is from term {applied_term}"
        ))
        .with_context(analysis.last_restart(server, replacement.answered?, at))
        .help_to_persist(
            true,
            "persist the log when entries are replaced, not only when it grows",
        )
        .help("check that the handler replaces every conflicting entry");
    Some(diagnosis)
}
