//! Checkers for Raft's rules about log entries.

use super::diagnosis::Diagnosis;
use super::log_evidence::{CheckerInput, PrefixProofKind, RequiredEntry, update_max};
use crate::analysis::event::{Event, format_time};
use crate::analysis::inference::{Analysis, distinct_leader_requests};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use crate::analysis::vec_map::{VecMap, VecSet};
use record::{CommandEvent, CommandStage};
use std::cmp::Reverse;
use std::time::Duration;

const PERSIST_ENTRIES_RULE: &str = "A server saves entries before it confirms them.";

/// Finds a server that campaigned or voted as if it lacked an entry that it must have.
pub(super) fn find_lost_entry(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let rpcs = input.complete_rpcs()?;
    if !vote_indexes_match_append_indexes(rpcs) {
        return None;
    }
    let uses_pre_vote = rpcs.iter().any(|rpc| rpc.kind == RpcKind::PreVote);
    rpcs.iter()
        .filter(|rpc| rpc.kind == RpcKind::Vote)
        .find_map(|vote| check_logs_in_vote(input, vote, uses_pre_vote))
}

/// Whether RequestVote and AppendEntries seem to number the log entries in the same way.
///
/// If they do, the `prevLogIndex` of a new leader's first AppendEntries normally equals the
/// `lastLogIndex` of its RequestVote. Without any evidence, the result is true.
fn vote_indexes_match_append_indexes(rpcs: &[RaftRpc]) -> bool {
    // The first RequestVote of each candidate and term, until the candidate sends something else.
    let mut pending_votes: VecMap<(usize, Option<u64>), Option<&RaftRpc>> = VecMap::default();
    let mut has_mismatch = false;
    for rpc in rpcs {
        if rpc.kind == RpcKind::Vote {
            pending_votes.get_or_insert_with((rpc.from, rpc.term), || Some(rpc));
            continue;
        }
        let Some(vote) = pending_votes
            .get_mut(&(rpc.from, rpc.term))
            .and_then(Option::take)
        else {
            continue;
        };
        if rpc.kind == RpcKind::Append {
            if vote.index != rpc.index {
                has_mismatch = true;
            } else if vote.index > Some(0) {
                return true;
            }
        }
    }
    !has_mismatch
}

/// Compares the last entry in a RequestVote RPC with the entries that the candidate must have, and
/// then with those that the voter must have.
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
        // A stalled thread may describe the log as it was in an earlier election or Pre-Vote round
        // of the same incarnation.
        let describes_current_log = entry.proof.incarnation < incarnation
            || (vote.index_term == entry.proof.rpc.term && !uses_pre_vote);
        let lacks_entry =
            last_index < entry.index || vote.index_term.is_some_and(|term| term < entry.term);
        if describes_current_log && lacks_entry {
            return diagnose_zero_last_term(input, vote)
                .or_else(|| diagnose_candidate_log(input, vote, entry));
        }
    }

    if !vote.is_accepted() {
        return None;
    }
    let entry = required_entry(vote.to, vote.receiver_incarnation?, vote.answered?)?;
    let is_behind_voter =
        |rpc: &RaftRpc| (rpc.index_term, rpc.index) < (Some(entry.term), Some(entry.index));
    // A request with an older log may arrive after another one has already won the vote.
    let mut requests_to_voter = input.rpcs.iter().filter(|rpc| {
        rpc.kind == RpcKind::Vote && (rpc.from, rpc.to, rpc.term) == (vote.from, vote.to, vote.term)
    });
    if !is_behind_voter(vote) || !requests_to_voter.all(is_behind_voter) {
        return None;
    }
    diagnose_zero_last_term(input, vote).or_else(|| diagnose_voter_log(input, vote, entry))
}

/// Returns a diagnosis if a candidate with a non-empty log sent 0 as its `lastLogTerm`. This
/// happens when a solution forgets the term of the last entry in its snapshot.
fn diagnose_zero_last_term(analysis: &Analysis<'_>, vote: &RaftRpc) -> Option<Diagnosis> {
    let index = vote.index?;
    if vote.index_term != Some(0) || index == 0 || !analysis.indexes_match_tests() {
        return None;
    }
    let cause = format!(
        "server {} asks for votes, and gives its last entry, {index}, the term 0",
        vote.from
    );
    let rule = "The first term is 1: the last entry of a log keeps its term when it goes into a \
                snapshot.";
    Some(Diagnosis::new(
        vote.request_event(cause).with_index(index),
        "",
        rule,
        [],
    ))
}

/// Explains that the log in a candidate's RequestVote cannot contain `entry`, which it must have.
fn diagnose_candidate_log(
    analysis: &Analysis<'_>,
    vote: &RaftRpc,
    entry: RequiredEntry<'_>,
) -> Option<Diagnosis> {
    let candidate = vote.from;
    let index = vote.index?;
    if index < entry.index {
        let cause =
            format!("server {candidate} asks for votes with a log that ends at index {index}");
        return diagnose_missing_entry(
            analysis,
            vote.request_event(cause),
            ", although",
            entry,
            "",
        );
    }
    let cause = format!(
        "server {candidate} asks for votes with a log that ends with entry {index} of term {}",
        vote.index_term?
    );
    let details = format!(
        ", although it had entry {} of term {} at {}",
        entry.index,
        entry.term,
        format_time(entry.proof.at)
    );
    let rule = "No entry in a log has a later term than the last one, also after a restart or a \
                snapshot.";
    Some(Diagnosis::new(
        vote.request_event(cause).with_index(index),
        &details,
        rule,
        [],
    ))
}

/// Explains that a server voted for a candidate whose log is less up to date than the voter's
/// `entry`. The voter either lost the entry or did not compare the logs correctly.
fn diagnose_voter_log(
    analysis: &Analysis<'_>,
    vote: &RaftRpc,
    entry: RequiredEntry<'_>,
) -> Option<Diagnosis> {
    let &RaftRpc {
        from: candidate,
        to: voter,
        ..
    } = vote;
    let index = vote.index?;
    let index_term = vote.index_term?;
    if find_loss_cause(analysis, voter, entry.proof.at, vote.answered?).is_some() {
        let cause =
            format!("server {voter} has lost an entry when it votes for server {candidate}");
        return diagnose_missing_entry(analysis, vote.reply_event(cause), ":", entry, "");
    }
    let cause = format!("server {voter} votes for server {candidate}, whose log is behind its own");
    let details = format!(": the candidate's ends with entry {index} of term {index_term}, and");
    let rule = "A server votes only for a candidate whose log is at least as up to date as its \
                own: first the last terms count, then the lengths. And it keeps what it has \
                confirmed until a newer leader replaces it.";
    diagnose_missing_entry(analysis, vote.reply_event(cause), &details, entry, rule)
}

/// Explains that `cause` is inconsistent with an `entry` that its server must have.
///
/// `lead_in` precedes the description of the proof. If a restart or a snapshot could explain the
/// loss of the entry, the rule for that replaces `default_rule`.
fn diagnose_missing_entry(
    analysis: &Analysis<'_>,
    cause: Event,
    lead_in: &str,
    entry: RequiredEntry<'_>,
    default_rule: &str,
) -> Option<Diagnosis> {
    let RequiredEntry { index, term, proof } = entry;
    let server = cause.server(&analysis.servers)?;
    let (verb, evidence) = match proof.kind {
        PrefixProofKind::Sent => {
            let description = format!("server {server} sends entry {index}");
            ("sent", proof.rpc.request_event(description))
        }
        PrefixProofKind::Confirmed => {
            let description = format!("server {server} confirms entry {index}");
            ("confirmed", proof.rpc.reply_event(description))
        }
        PrefixProofKind::CountedSelf => {
            let description = format!("server {server} takes entry {index} for committed");
            ("counted itself for", proof.rpc.request_event(description))
        }
    };
    let mut details = format!(
        "{lead_in} it had {verb} entry {index} of term {term} at {}",
        format_time(proof.at)
    );
    let mut rule = default_rule;
    if let Some(loss) = find_loss_cause(analysis, server, proof.at, cause.at) {
        details += &loss.details;
        rule = loss.rule;
    }
    Some(Diagnosis::new(
        cause.with_index(index),
        &details,
        rule,
        [evidence.with_index(index)],
    ))
}

/// A restart or snapshot installation in which a server may have lost log entries.
struct LossCause {
    /// A clause such as ", and restarted at 1.2000 s".
    details: String,
    /// The rule that the server violated if it lost entries in this way.
    rule: &'static str,
}

/// Looks for a restart of `server` between `begin` and `end`, or else for a snapshot installation.
fn find_loss_cause(
    analysis: &Analysis<'_>,
    server: usize,
    begin: Duration,
    end: Duration,
) -> Option<LossCause> {
    if let Some(restart) = analysis.last_restart(server, begin, end) {
        let details = format!(", and restarted at {}", format_time(restart));
        return Some(LossCause {
            details,
            rule: PERSIST_ENTRIES_RULE,
        });
    }
    let snapshot = analysis.rpcs.iter().rfind(|rpc| {
        rpc.kind == RpcKind::Snapshot
            && rpc.to == server
            && rpc
                .answered
                .is_some_and(|answered| begin < answered && answered < end)
    })?;
    let details = format!(
        ", and took a snapshot up to index {} at {}",
        snapshot.index?,
        format_time(snapshot.answered?)
    );
    Some(LossCause {
        details,
        rule: "A snapshot replaces the entries up to its end alone.",
    })
}

/// Finds a follower that rejected AppendEntries although it must have the entry at `prevLogIndex`.
pub(super) fn find_rejected_matching_append(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let rpcs = input.complete_rpcs()?;
    let mut rejections = rpcs
        .iter()
        .filter(|rpc| rpc.kind == RpcKind::Append && input.is_rejected_in_same_term(rpc));
    rejections.find_map(|rpc| {
        let &RaftRpc { from, to, .. } = rpc;
        let index = rpc.index?;
        let answered = rpc.answered?;
        let incarnation = rpc.receiver_incarnation?;
        let entry =
            input.last_required_entry(to, incarnation, rpc.term?, rpc.arrived?, answered)?;
        let own_term = input.sender_entry_term(entry.proof.rpc, index);
        let has_prev_entry =
            entry.index >= index && own_term.is_some() && own_term == rpc.index_term;
        // A follower may reject entries that it knows are committed. They could be in its snapshot.
        if !has_prev_entry || input.may_know_committed(to, index + 1, answered) {
            return None;
        }
        let cause = format!("server {to} refuses what leader {from} sends to follow entry {index}");
        let rule = "A server keeps what it has confirmed until a newer leader replaces it; but it \
                    may have another reason to refuse.";
        diagnose_missing_entry(input, rpc.reply_event(cause), ", although", entry, rule)
    })
}

/// An upper bound for the entries that one server can have in its log.
#[derive(Clone, Default)]
struct PossibleEntries {
    /// The `(index, term)` of each entry that a leader sent to the server.
    received: VecSet<(u64, u64)>,
    /// The highest index covered by a snapshot or by a request whose entries are not all known.
    /// The server may have any entry up to this index.
    unknown_up_to: u64,
    /// The terms in which the server may have been the leader, and so may have created entries.
    leader_terms: VecSet<u64>,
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
            update_max(
                &mut self.unknown_up_to,
                Some(rpc.last_index().unwrap_or(u64::MAX)),
            );
        }
    }

    /// Whether the server may have the entry with this index and term.
    fn may_contain(&self, index: u64, term: u64) -> bool {
        self.received.contains_key(&(index, term))
            || self.leader_terms.contains_key(&term)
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
    if !analysis.is_complete || !analysis.indexes_match_tests() {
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
fn check_prev_entry(
    analysis: &Analysis<'_>,
    rpc: &RaftRpc,
    follower_entries: &PossibleEntries,
) -> Option<Diagnosis> {
    let &RaftRpc { from, to, .. } = rpc;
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
    let cause = format!(
        "server {to} accepts entries of leader {from} that follow entry {index} of term {term}"
    );
    let details = ", although nobody has sent it this entry";
    let rule = "A follower refuses an append if its log has no entry at the index before the new \
                ones, or has one of another term there.";
    Some(Diagnosis::new(
        rpc.reply_event(cause).with_index(index),
        details,
        rule,
        [],
    ))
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
        let &RaftRpc { from, to, .. } = rpc;
        let request = if rpc.kind == RpcKind::Snapshot {
            "a snapshot"
        } else {
            "an append"
        };
        let cause = format!(
            "leader {from} sends server {to} {request}, with term {term} for entry {index}"
        );
        let details = format!(
            ", after it has sent this entry with term {} at {}",
            original.term,
            format_time(original.first_rpc.sent)
        );
        let rule = "While a server leads, nothing in its log is replaced, and each entry keeps the \
                    term in which a leader got it. A handler that was called before must look at \
                    the term under the lock under which it changes the log.";
        let evidence = format!(
            "leader {from} sends entry {index} with term {}",
            original.term
        );
        let evidence = original.first_rpc.request_event(evidence).with_index(index);
        Some(Diagnosis::new(
            rpc.request_event(cause).with_index(index),
            &details,
            rule,
            [evidence],
        ))
    })
}

/// Finds a request that mentions an entry whose term is too new. A leader has no entries from later
/// terms, and a candidate has none from its own term either.
pub(super) fn find_entry_from_future_term(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let rpcs = analysis.complete_rpcs()?;
    rpcs.iter()
        .filter(|rpc| rpc.sender_incarnation.is_some())
        .find_map(|rpc| {
            let (entry_term, action) = match rpc.kind {
                RpcKind::Vote if rpc.index_term >= rpc.term => (rpc.index_term?, "asks for votes"),
                RpcKind::Append => {
                    let newest_term = rpc.known_entries().map(|(_, term)| term).max();
                    (
                        newest_term.filter(|term| Some(*term) > rpc.term)?,
                        "sends an append",
                    )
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
            let cause = format!(
                "server {server} {action} in term {}, and tells of an entry of term {entry_term}",
                rpc.term?
            );
            let rule = "An entry keeps the term in which a leader got it; a message tells of one \
                    moment: of a term, and of the log in this term.";
            Some(Diagnosis::new(rpc.request_event(cause), "", rule, []))
        })
}

/// Finds a server that committed an entry before a majority had it, or that applied an entry
/// without having matched it against a leader's log.
pub(super) fn find_premature_commit(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let rpcs = input.complete_rpcs()?;
    let mut leader_requests = rpcs.iter().filter(|rpc| rpc.is_from_leader()).peekable();
    // The bounds hold only if every request was fully decoded. A commit index beyond the end of the
    // leader's log suggests that the solution defines it differently from the paper.
    let is_understood = |rpc: &RaftRpc| {
        let log_end = input
            .sender_log(rpc)
            .and_then(VecMap::last_key)
            .copied()
            .unwrap_or(0);
        let is_commit_within_log = rpc.commit.unwrap_or(0) <= log_end;
        rpc.last_index().is_some()
            && rpc.term.is_some()
            && (rpc.sender_incarnation.is_none() || is_commit_within_log)
    };
    if leader_requests.peek().is_none()
        || !leader_requests.all(is_understood)
        || !input.indexes_match_tests()
    {
        return None;
    }
    input.log_evidence().premature_commit.clone()
}

/// Finds a follower that accepted AppendEntries, but then applied an old entry that conflicts with
/// that leader's log.
pub(super) fn find_conflicting_apply(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if !analysis.is_complete {
        return None;
    }
    let commands = &analysis.servers.marks;
    let applies = || commands.iter().filter(|event| event.is_applied());
    let mut first_applied = VecMap::default();
    let mut conflicting_indexes = VecSet::default();
    for apply in applies() {
        if *first_applied.get_or_insert_with(apply.index, || &apply.command) != &apply.command {
            conflicting_indexes.insert(apply.index);
        }
    }
    if conflicting_indexes.is_empty() || commands.dropped() > 0 || !analysis.indexes_match_tests() {
        return None;
    }

    // The term in which each `(index, command)` was started, or `None` if there were several.
    let mut start_terms: VecMap<(u64, &str), Option<u64>> = VecMap::default();
    for event in commands.iter() {
        if let CommandStage::Started(term) = event.step {
            let known =
                start_terms.get_or_insert_with((event.index, &event.command), || Some(term));
            if *known != Some(term) {
                *known = None;
            }
        }
    }
    applies()
        .filter(|apply| conflicting_indexes.contains_key(&apply.index))
        .find_map(|apply| {
            let applied_term = (*start_terms.get(&(apply.index, &apply.command))?)?;
            check_applied_entry(analysis, apply, applied_term)
        })
}

/// Returns a diagnosis if the entry in `apply`, whose term is `applied_term`, should have been
/// replaced by the newest leader whose AppendEntries the server had accepted.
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
    let append = received_requests()
        .filter(|rpc| rpc.kind == RpcKind::Append && rpc.is_accepted())
        .filter(|rpc| rpc.last_index() >= Some(index))
        .max_by_key(|rpc| (rpc.term, Reverse(rpc.answered)))?;
    let leader_entry_term = analysis.sender_entry_term(append, index)?;
    // If the handler was still running, the server may have applied the entry before it saw the
    // request.
    if append.answered > Some(at) || leader_entry_term == applied_term {
        return None;
    }

    // The server is not to blame if a newer leader restored the entry, if another leader told it
    // that the index is committed, or if it had the index as a leader itself.
    let may_restore_entry = |rpc: &RaftRpc| {
        rpc.term > append.term
            && analysis
                .sender_entry_term(rpc, index)
                .is_none_or(|term| term == applied_term)
    };
    let is_commit_from_elsewhere = |(rpc, commit): (&RaftRpc, u64)| {
        commit >= index && (rpc.from, rpc.term) != (append.from, append.term)
    };
    let sent_index_as_leader = |rpc: &RaftRpc| {
        rpc.from == server
            && rpc.is_from_leader()
            && rpc.sent <= at
            && rpc.last_index().max(rpc.commit) >= Some(index)
    };
    if received_requests().any(may_restore_entry)
        || analysis
            .received_commit_indexes(server, at)
            .any(is_commit_from_elsewhere)
        || analysis.rpcs.iter().any(sent_index_as_leader)
    {
        return None;
    }

    let cause = format!(
        "server {server} accepts an append of leader {}, whose entry {index} is of term \
         {leader_entry_term}",
        append.from
    );
    let mut details = String::new();
    let mut rule = "An entry with another term than the leader's is no match: the leader's entries \
                    replace it and all that follow it.";
    if let Some(restart) = analysis.last_restart(server, append.answered?, at) {
        details = format!(", restarts at {}", format_time(restart));
        rule = PERSIST_ENTRIES_RULE;
    }
    details += &format!(
        ", and applies entry {index} of term {applied_term} at {}",
        format_time(at)
    );
    let evidence = format!("server {server} applies entry {index} of term {applied_term}");
    let evidence = Event::for_command(apply, evidence).with_index(index);
    Some(Diagnosis::new(
        append.reply_event(cause).with_index(index),
        &details,
        rule,
        [evidence],
    ))
}
