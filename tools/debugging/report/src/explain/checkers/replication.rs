//! Checkers for liveness bugs that keep entries from being replicated, committed or applied.

use super::applies::delivered_snapshot_index;
use super::catch_up::{count_streak, diagnose_wrong_rejection, may_have_prev_entry};
use super::elections::last_request_in_term;
use super::thresholds::{
    MAX_HEARTBEAT_INTERVAL, MAX_REACTION_TIME, MAX_REJECTION_AGE, MIN_REPEATED_REJECTIONS,
    MIN_REPEATED_ROUNDS,
};
use crate::analysis::citation::{CitableRpc, Citation, Entry, RpcStage};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::text::format_time;
use record::{CommandEvent, CommandStage};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

/// Backing up one entry at a time is harmless if it takes less time than this.
const MIN_SLOW_BACKTRACKING_TIME: Duration = Duration::from_secs(2);

/// How long the lab's tests wait for agreement on a command.
const AGREEMENT_TIMEOUT: Duration = Duration::from_secs(10);

const BACK_UP_HELP: &str =
    "lower nextIndex on a rejection, but not below matchIndex + 1 (1 in a new term)";

const FOLLOWER_HINT_HELP: &str =
    "if a rejection has a hint, check that the follower's hint leads to an earlier prevLogIndex";

const SEND_SNAPSHOT_HELP: &str =
    "send InstallSnapshot if the entry before nextIndex is no longer in the log";

const BACK_UP_RULE: &str =
    "after a rejection, a leader decrements nextIndex and retries (Figure 2, Leaders)";

/// Returns each long streak of AppendEntries RPCs from one leader that one follower rejected.
fn rejection_streaks<'a>(analysis: &'a Analysis<'_>) -> impl Iterator<Item = Vec<&'a RaftRpc>> {
    let mut open_streaks: BTreeMap<(usize, usize), Vec<&RaftRpc>> = BTreeMap::new();
    let mut ended_streaks = Vec::new();
    for rpc in &analysis.rpcs {
        if !rpc.has_reply || rpc.kind != RpcKind::Append || rpc.index.is_none() {
            continue;
        }
        let streak = open_streaks.entry((rpc.from, rpc.to)).or_default();
        let is_rejected = analysis.is_rejected_in_same_term(rpc);
        if !is_rejected || streak.last().is_some_and(|last| last.term != rpc.term) {
            ended_streaks.push(std::mem::take(streak));
        }
        if is_rejected {
            streak.push(rpc);
        }
    }
    let streaks = ended_streaks.into_iter().chain(open_streaks.into_values());
    streaks.filter(|streak| streak.len() >= MIN_REPEATED_REJECTIONS)
}

/// Finds a leader that keeps sending later entries to a follower that rejects them, instead of
/// backing up `nextIndex`.
pub(super) fn find_next_index_advancing_on_rejection(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut requests_by_follower: BTreeMap<_, Vec<&RaftRpc>> = BTreeMap::new();
    for rpc in analysis.complete_rpcs()? {
        let is_bare_heartbeat = rpc.index.is_none() && rpc.entry_count.unwrap_or(0) == 0;
        if rpc.is_from_leader() && rpc.sender_incarnation.is_some() && !is_bare_heartbeat {
            requests_by_follower
                .entry((rpc.from, rpc.to, rpc.term))
                .or_default()
                .push(rpc);
        }
    }
    requests_by_follower
        .values()
        .find_map(|requests| check_leader_backs_up(analysis, requests))
}

/// Returns a diagnosis if the leader never backed up after a rejection. `requests` are those that
/// it sent to one follower in one term.
fn check_leader_backs_up(analysis: &Analysis<'_>, requests: &[&RaftRpc]) -> Option<Diagnosis> {
    // A leader need not back up if it sends the missing entries in a snapshot.
    if requests
        .iter()
        .any(|rpc| rpc.kind == RpcKind::Snapshot || rpc.index.is_none())
    {
        return None;
    }
    let last_backup = requests
        .windows(2)
        .rposition(|pair| pair[1].index < pair[0].index);
    let last_success = requests
        .iter()
        .rposition(|rpc| rpc.is_granted == Some(true));
    let stuck = &requests[last_backup
        .max(last_success)
        .map_or(0, |position| position + 1)..];
    let rejections = || {
        stuck
            .iter()
            .filter(|rpc| rpc.has_reply && analysis.is_rejected_in_same_term(rpc))
    };
    let rejection_count = rejections().count();

    // A leader may ignore a rejection if it has sent a different `prevLogIndex` in the meantime.
    let first = rejections().find(|rejected| {
        let sent_before_reply =
            &stuck[..stuck.partition_point(|rpc| Some(rpc.sent) <= rejected.ended)];
        sent_before_reply
            .last()
            .is_some_and(|newest| newest.index == rejected.index)
    })?;
    let index = first.index.filter(|index| *index > 0)?;
    let reply_received = first.ended?;
    let later = stuck.iter().find(|rpc| {
        rpc.sent > reply_received && rpc.index > Some(index) && rpc.entry_count > Some(0)
    })?;
    let last_sent = stuck.last()?.sent;
    if rejection_count < MIN_REPEATED_ROUNDS
        || last_sent < reply_received + MAX_REACTION_TIME
        || last_sent + MAX_REJECTION_AGE < analysis.end
        || analysis.find_proof_of_prev_entry(first).is_some()
        || may_have_prev_entry(analysis, first)
    {
        return None;
    }

    let &RaftRpc { from, to, .. } = *first;
    let summary = format!(
        "nextIndex not decremented. Leader {from} did not back up, although server {to} kept \
         rejecting."
    );
    let diagnosis = Diagnosis::new(summary, BACK_UP_RULE)
        .with_offender(from)
        .with_cause(later.cite_request().with_index(index))
        .with_evidence(first.cite_result())
        .note(format!(
            "server {to} rejected {} requests in a row",
            count_streak(analysis, rejection_count)
        ))
        .help("lower nextIndex when a reply has success false and your own term")
        .help(FOLLOWER_HINT_HELP);
    Some(diagnosis)
}

/// Finds a leader that keeps sending the same `prevLogIndex` although the follower rejects it.
pub(super) fn find_repeatedly_rejected_append(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    // Which side is wrong depends on the entries that the follower had received.
    if !analysis.covers(Source::Entries, TEST_START) {
        return None;
    }
    rejection_streaks(analysis).find_map(|streak| {
        let repeats = streak
            .chunk_by(|one, next| one.index == next.index)
            .next_back()?;
        let first = repeats[0];
        let last = *repeats.last()?;
        let prev_index = first.index?;
        let first_reply_received = repeats.iter().filter_map(|repeat| repeat.ended).min()?;
        let is_prev_entry_known = prev_index == 0 || last.index_term.is_some();
        if repeats.len() < MIN_REPEATED_REJECTIONS
            || !is_prev_entry_known
            || last.sent < first_reply_received + MAX_REACTION_TIME
            || last.sent + MAX_REJECTION_AGE < analysis.end
        {
            return None;
        }

        let &RaftRpc { from, to, .. } = first;

        let repetitions = format!(
            "server {to} rejected {} requests with this prevLogIndex",
            analysis.count_rpcs(TEST_START, |rpc| rpc.kind == RpcKind::Append
                && (rpc.to, rpc.term, rpc.index) == (to, first.term, first.index)
                && rpc.is_rejected())
        );
        if let Some(proof) = analysis.find_proof_of_prev_entry(first) {
            // If the follower really received the entry, either side could be at fault.
            if proof.entry_count != Some(0) || proof.kind != RpcKind::Append {
                return None;
            }
            let summary = format!(
                "inconsistent replies. Server {to} accepted a heartbeat, but then denied that its \
                 log matched."
            );
            let rule = "the consistency check applies to heartbeats too (Figure 2, AppendEntries, \
                        step 2)";
            let diagnosis = Diagnosis::new(summary, rule)
                .with_offender(to)
                .with_cause(first.cite_reply())
                .with_evidence(proof.cite_reply().with_index(prev_index))
                .note(repetitions)
                .help("check prevLogIndex and prevLogTerm even if there are no entries");
            return Some(diagnosis);
        }
        if prev_index == 0 && !analysis.knows_committed(to, 1, last.sent) {
            let diagnosis = diagnose_wrong_rejection(analysis, first)
                .note(repetitions)
                .help(
                    "every log matches at prevLogIndex 0, so accept such a request unless its \
                     term is old",
                );
            return Some(diagnosis);
        }
        // The leader has nowhere to back up to if the logs already match.
        if may_have_prev_entry(analysis, first) {
            return None;
        }
        // The leader may be following a wrong hint, so neither side is the offender.
        let summary = format!(
            "no progress. One prevLogIndex of leader {from} was rejected by server {to} again and \
             again."
        );
        let diagnosis = Diagnosis::new(summary, BACK_UP_RULE)
            .with_cause(first.cite_result())
            .with_evidence(last.cite_reply())
            .note(repetitions);
        Some(add_last_next_index_advance(diagnosis, analysis, last))
    })
}

/// Adds to `diagnosis` the last request that may have advanced the follower's `nextIndex` before
/// the leader got stuck on the request `stuck`. Also adds the matching help lines.
fn add_last_next_index_advance(
    diagnosis: Diagnosis,
    analysis: &Analysis<'_>,
    stuck: &RaftRpc,
) -> Diagnosis {
    let &RaftRpc { from, to, .. } = stuck;
    let progress = analysis.rpcs.iter().rfind(|rpc| {
        (rpc.from, rpc.to, rpc.term) == (from, to, stuck.term)
            && rpc.is_from_leader()
            && (rpc.kind == RpcKind::Snapshot || rpc.may_have_succeeded_by(stuck.sent))
    });
    let last_index = progress.and_then(RaftRpc::last_index);
    let has_snapshots = analysis.servers.has_snapshots;
    match (progress, last_index) {
        (Some(rpc), Some(_)) if !rpc.has_reply => diagnosis
            .with_context(Some(rpc.cite_request()))
            .help("send the snapshot again if the call fails")
            .help(BACK_UP_HELP),
        (Some(rpc), Some(_)) => {
            let overstates = rpc.accepted_up_to > last_index && rpc.accepted_up_to >= stuck.index;
            diagnosis
                .with_context(Some(if overstates {
                    rpc.cite_reply()
                } else {
                    rpc.cite_result()
                }))
                .help_if(
                    overstates,
                    "a follower's reply may confirm only prevLogIndex plus the entries in the \
                     request",
                )
                .help_if(
                    last_index < stuck.index,
                    "after a success, set matchIndex and nextIndex from the request that was \
                     sent, not from the leader's current log or snapshot",
                )
                .help(BACK_UP_HELP)
                .help_if(has_snapshots && !overstates, SEND_SNAPSHOT_HELP)
        }
        _ => diagnosis
            .help_if(has_snapshots, SEND_SNAPSHOT_HELP)
            .help(BACK_UP_HELP)
            .help(FOLLOWER_HINT_HELP),
    }
}

/// Finds a leader that lost seconds by decrementing `nextIndex` by only one per rejection.
pub(super) fn find_slow_log_backtracking(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    rejection_streaks(analysis).find_map(|mut streak| {
        let rejections = streak.clone();
        // The leader repeats a request if its reply is late or lost.
        streak.dedup_by_key(|rejection| rejection.index);
        let single_steps = streak
            .chunk_by(|one, next| one.index == next.index.map(|index| index + 1))
            .max_by_key(|steps| steps.len())?;
        let first = *single_steps.first()?;
        let last = *single_steps.last()?;
        if single_steps.len() < MIN_REPEATED_REJECTIONS
            || last.sent < first.sent + MIN_SLOW_BACKTRACKING_TIME
            || last.sent + AGREEMENT_TIMEOUT < analysis.end
            || may_have_prev_entry(analysis, first)
        {
            return None;
        }
        let from = first.from;
        let first_index = first.index?;
        let period = first.sent..=last.sent;
        let recorded = rejections.iter().filter(|rpc| period.contains(&rpc.sent));
        let rejection_count = count_streak(analysis, recorded.count());
        let last_index = last.index?;
        let summary = format!(
            "slow backtracking. Leader {from} backed up by only one entry per \
                               rejection."
        );
        let rule = "a rejection can tell the leader how far to back up (end of section 5.3)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(from)
            .with_cause(single_steps[1].cite_request())
            .with_evidence(last.cite_reply())
            .note(format!(
                "{rejection_count} requests in a row were rejected, from index {first_index} down \
                 to {last_index}"
            ))
            .help(
                "return the conflicting term and its first index, or the length of a log that is \
                 too short, and back up that far at once",
            );
        Some(diagnosis)
    })
}

/// The two points in an AppendEntries RPC at which [`find_missing_commit`] looks at the leader.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AppendPhase {
    /// The leader must have processed the successful reply by now.
    ReplyProcessed,
    /// The leader sent the request.
    RequestSent,
}

/// The replication progress that a leader must know about in its term.
#[derive(Default)]
struct LeaderProgress<'a> {
    /// A lower bound for the `matchIndex` of each follower.
    match_indexes: BTreeMap<usize, u64>,
    /// The last reply before the streak that raised the index that a majority is known to have.
    deciding_reply: Option<&'a RaftRpc>,
    /// The current streak of requests whose commit index was too low.
    lagging_requests: Vec<&'a RaftRpc>,
}

/// Finds a leader that does not advance its commit index although a majority has confirmed an entry
/// from its term.
pub(super) fn find_missing_commit(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut events = Vec::new();
    for rpc in &analysis.rpcs {
        if rpc.kind != RpcKind::Append || rpc.sender_incarnation.is_none() {
            continue;
        }
        events.push((rpc.sent, AppendPhase::RequestSent, rpc));
        if let Some(ended) = rpc.ended
            && rpc.has_reply
            && rpc.confirmed_index().is_some()
        {
            events.push((ended + MAX_REACTION_TIME, AppendPhase::ReplyProcessed, rpc));
        }
    }
    events.sort_by_key(|(at, phase, _)| (*at, *phase));

    let mut leaders: BTreeMap<(usize, u64), LeaderProgress<'_>> = BTreeMap::new();
    for (_, phase, rpc) in events {
        let Some(term) = rpc.term else {
            continue;
        };
        let progress = leaders.entry((rpc.from, term)).or_default();
        match phase {
            AppendPhase::ReplyProcessed => progress.track_reply(analysis, rpc),
            AppendPhase::RequestSent => {
                if let Some(diagnosis) = progress.track_sent_commit_index(analysis, rpc) {
                    return Some(diagnosis.lasting_until(last_request_in_term(analysis, rpc)));
                }
            }
        }
    }
    None
}

impl<'a> LeaderProgress<'a> {
    fn track_reply(&mut self, analysis: &Analysis<'_>, rpc: &'a RaftRpc) {
        let previous = self.majority_index(analysis);
        let match_index = self.match_indexes.entry(rpc.to).or_default();
        *match_index = rpc.confirmed_index().unwrap_or(0).max(*match_index);
        if self.lagging_requests.is_empty() && self.majority_index(analysis) > previous {
            self.deciding_reply = Some(rpc);
        }
    }

    /// Returns the last index that a majority is known to have, counting the leader.
    fn majority_index(&self, analysis: &Analysis<'_>) -> Option<u64> {
        let mut descending: Vec<u64> = self.match_indexes.values().copied().collect();
        descending.sort_unstable_by_key(|index| Reverse(*index));
        let followers_needed = analysis.servers.count / 2;
        descending.get(followers_needed.checked_sub(1)?).copied()
    }

    /// Updates `lagging_requests` for a new request, and returns a diagnosis if the streak is now
    /// too long.
    fn track_sent_commit_index(
        &mut self,
        analysis: &Analysis<'_>,
        rpc: &'a RaftRpc,
    ) -> Option<Diagnosis> {
        let index = self.majority_index(analysis)?;
        // A leader may cap the commit index that it sends at the entries that the follower has.
        if rpc.last_index() < Some(index)
            || self.match_indexes.get(&rpc.to) < Some(&index)
            || analysis.sender_entry_term(rpc, index) != rpc.term
        {
            return None;
        }
        self.lagging_requests.push(rpc);
        if rpc.commit? >= index {
            self.lagging_requests.clear();
            return None;
        }
        // The streak must span some time. After the whole machine has stalled, outdated requests
        // are sent in a single burst.
        let first = self.lagging_requests[0];
        if self.lagging_requests.len() < MIN_REPEATED_ROUNDS
            || rpc.sent < first.sent + MAX_HEARTBEAT_INTERVAL
        {
            return None;
        }
        let leader = rpc.from;
        if let Some(diagnosis) = check_commit_index_was_sent(analysis, first) {
            return Some(diagnosis.with_cause(first.cite_request()));
        }
        if !analysis.covers(Source::Commands, TEST_START) {
            return None;
        }
        let summary = format!(
            "missing commit. Leader {leader} kept leaderCommit below an entry that a majority had."
        );
        let rule = "a leader commits an entry from its term once a majority has it (Figure 2, \
                    Leaders)";
        let replicas = format!(
            "counting the leader, at least {} of the {} servers had entry {index} over a \
             second earlier",
            analysis.servers.count / 2 + 1,
            analysis.servers.count
        );
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(leader)
            .with_cause(first.cite_request())
            .with_context(self.deciding_reply.map(RaftRpc::cite_result))
            .note(replicas)
            .help(
                "after each successful reply, update matchIndex, and commit the last entry of the \
                 current term that a majority has, including the leader",
            );
        Some(diagnosis)
    }
}

/// Returns a diagnosis without a cause if the sender of `rpc` had applied an entry beyond the
/// commit index in it. That proves that the sender had committed the entry.
fn check_commit_index_was_sent(analysis: &Analysis<'_>, rpc: &RaftRpc) -> Option<Diagnosis> {
    let leader = rpc.from;
    let sent_index = rpc.commit?;
    let start_time = analysis
        .incarnations
        .start_time(leader, rpc.sender_incarnation?);
    let apply = analysis.servers.marks.iter().find(|event| {
        event.is_applied()
            && event.server == leader
            && event.index > sent_index
            && (start_time..rpc.sent).contains(&event.at)
    })?;
    let summary =
        format!("outdated leaderCommit. Leader {leader} did not send its current commit index.");
    let rule = "leaderCommit is the leader's commitIndex (Figure 2, AppendEntries RPC)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(leader)
        .with_evidence(Citation::of_command(apply))
        .help("set leaderCommit to commitIndex in every AppendEntries, even a heartbeat");
    Some(diagnosis)
}

/// Finds a server that has a command and knows that it is committed, but never applies it.
pub(super) fn find_missing_apply(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    // A missing request may have shown a blank entry that the service's indexes do not count.
    if !analysis.covers(Source::Commands, TEST_START)
        || !analysis.covers(Source::Entries, TEST_START)
        || !analysis.indexes_match_tests()
    {
        return None;
    }
    (0..analysis.servers.count)
        .find_map(|server| check_server_applies(analysis, server))
        .map(|diagnosis| diagnosis.lasting_until(analysis.end))
}

/// Returns a diagnosis if the last incarnation of `server` should have applied another command.
fn check_server_applies(analysis: &Analysis<'_>, server: usize) -> Option<Diagnosis> {
    let commands = &analysis.servers.marks;
    let incarnation = analysis.incarnations.running_at(server, analysis.end)?;
    let start_time = analysis.incarnations.start_time(server, incarnation);
    let applies = || {
        commands
            .iter()
            .filter(|event| event.is_applied() && event.server == server)
    };
    let recent_applies = applies().filter(|apply| apply.at >= start_time);
    let saves = &analysis.servers.snapshot_saves;
    let may_have_snapshot = !analysis.covers(Source::Snapshots, TEST_START)
        || saves.iter().any(|save| save.server == server);
    let last_applied = match recent_applies.map(|apply| apply.index).max() {
        Some(index) => index,
        // A restarted server continues after its snapshot, whose index is not recorded.
        None if may_have_snapshot => return None,
        None => 0,
    };
    let in_snapshot = delivered_snapshot_index(analysis, server, start_time..=analysis.end)?;
    let index = commands
        .iter()
        .map(|event| event.index)
        .filter(|index| *index > last_applied.max(in_snapshot))
        .min()?;
    let cause = find_proof_of_known_commit(analysis, server, incarnation, index)?;

    // The entry's turn comes only after the server has worked through the earlier ones.
    let due_since = applies().map(|apply| apply.at).fold(cause.time(), Ord::max);
    // A paused server cannot apply anything, so it must have sent a message much later.
    let is_active_later = analysis.rpcs.iter().any(|rpc| {
        let deadline = due_since + MAX_REACTION_TIME;
        if rpc.from == server {
            rpc.sent >= deadline
        } else {
            rpc.to == server && rpc.answered >= Some(deadline)
        }
    });
    // Entries in a snapshot are not applied one by one.
    let delivers_entry_in_snapshot =
        |rpc: &RaftRpc| rpc.is_snapshot_for(server) && rpc.index >= Some(index);
    let starts = StartedCommands::new(analysis);
    if !is_active_later
        || analysis.rpcs.iter().any(delivers_entry_in_snapshot)
        || applies().any(|apply| starts.find_mismatched(apply).is_some())
    {
        return None;
    }

    let has_any_apply = commands.iter().any(CommandEvent::is_applied);
    let period = if incarnation > 0 {
        " after its restart"
    } else {
        ""
    };
    let summary =
        format!("missing apply. Server {server} never applied committed entry {index}{period}.");
    let rule = "a server applies every entry up to commitIndex (Figure 2, All Servers)";
    let symptom = if has_any_apply {
        "it had not applied the entry"
    } else {
        "no server had applied anything"
    };
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(server)
        .help_if(
            has_any_apply && matches!(cause.entry(), Entry::Rpc(_, RpcStage::ReplySent)),
            "on every AppendEntries that you accept, even a heartbeat, raise commitIndex to \
             leaderCommit, but no further than prevLogIndex plus the number of entries",
        )
        .help_if(
            has_any_apply,
            "wake the applier whenever commitIndex advances, and check its condition under the \
             lock that it waits with",
        )
        .help_if(
            !has_any_apply,
            "send each committed entry on the apply channel, with its `command_index`, and with \
             `command_valid` set to true",
        )
        .with_cause(cause)
        .note(format!("{symptom} by {}", format_time(analysis.end)));
    Some(diagnosis)
}

/// Returns the first event that shows that an incarnation of `server` had the command at `index`
/// and knew that it was committed.
fn find_proof_of_known_commit(
    analysis: &Analysis<'_>,
    server: usize,
    incarnation: usize,
    index: u64,
) -> Option<Citation> {
    // The entry must be a command. Applying a new leader's no-op entry is not recorded.
    let commands: Vec<&CommandEvent> = analysis
        .servers
        .marks
        .iter()
        .filter(|event| event.index == index)
        .collect();
    let commits_command = |rpc: &RaftRpc| {
        rpc.commit >= Some(index)
            && commands.iter().any(|event| match event.step {
                CommandStage::Applied => true,
                CommandStage::Started(term) => analysis.sender_entry_term(rpc, index) == Some(term),
            })
    };
    let appends = || {
        analysis
            .rpcs
            .iter()
            .filter(|rpc| rpc.kind == RpcKind::Append)
    };
    let handled_appends = || {
        appends().filter(|rpc| rpc.to == server && rpc.receiver_incarnation == Some(incarnation))
    };

    let mut first_confirmed_by_term = BTreeMap::new();
    for rpc in handled_appends().filter(|rpc| rpc.confirmed_index() >= Some(index)) {
        first_confirmed_by_term
            .entry(rpc.term)
            .or_insert(rpc.answered);
    }
    let as_follower = handled_appends().find(|rpc| {
        rpc.is_accepted()
            && commits_command(rpc)
            // A follower commits only up to the request's last entry (Figure 2, step 5).
            && rpc.last_index().is_none_or(|last| last >= index)
            && first_confirmed_by_term
                .get(&rpc.term)
                .is_some_and(|since| *since <= rpc.answered)
    });
    let as_leader = appends().find(|rpc| {
        rpc.from == server && rpc.sender_incarnation == Some(incarnation) && commits_command(rpc)
    });

    let events = [
        as_follower.map(RaftRpc::cite_reply),
        as_leader.map(|rpc| rpc.cite_request()),
    ];
    let earliest = events
        .into_iter()
        .flatten()
        .min_by_key(|event| event.time())?;
    Some(earliest.with_index(index))
}

/// The test's calls of `start`, by command and in chronological order.
struct StartedCommands<'a>(BTreeMap<&'a str, Vec<&'a CommandEvent>>);

impl<'a> StartedCommands<'a> {
    fn new(analysis: &'a Analysis<'_>) -> StartedCommands<'a> {
        let mut starts: BTreeMap<&str, Vec<&CommandEvent>> = BTreeMap::new();
        for start in analysis.servers.marks.iter().filter(|e| !e.is_applied()) {
            starts.entry(&start.command).or_default().push(start);
        }
        StartedCommands(starts)
    }

    /// If the command in `apply` was applied at an index that no call of `start` returned for it,
    /// returns those calls.
    fn find_mismatched(&self, apply: &CommandEvent) -> Option<&[&'a CommandEvent]> {
        let starts = self.0.get(apply.command.as_str())?;
        let is_mismatch = starts.iter().all(|start| start.index != apply.index);
        is_mismatch.then_some(starts)
    }
}

/// Finds a command that was applied at a different index than the one that `start` returned.
pub(super) fn find_wrong_start_index(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let commands = &analysis.servers.marks;
    if !analysis.covers(Source::Commands, TEST_START) {
        return None;
    }
    // A call of `start` is recorded when it returns, unless its server has crashed by then. All
    // calls are therefore known only for commands that were applied well before the first crash.
    let first_crash = analysis.servers.lives.iter().find(|event| !event.is_up);
    let cutoff = first_crash.map_or(analysis.end, |crash| crash.at.min(analysis.end));
    let last_term = analysis.role_changes().iter().map(|one| one.term).max();
    let applies = || commands.iter().filter(|event| event.is_applied());
    let started = StartedCommands::new(analysis);
    applies().find_map(|apply| {
        let (start, others) = started.find_mismatched(apply)?.split_first()?;
        // An unknown call explains the apply only if the known call's entry was applied too, or
        // was lost in a later term.
        let is_same_entry =
            |other: &CommandEvent| other.index == start.index && other.command == start.command;
        let may_be_lost =
            matches!(start.step, CommandStage::Started(term) if last_term > Some(term));
        if apply.at + MAX_REACTION_TIME > cutoff && (may_be_lost || applies().any(is_same_entry)) {
            return None;
        }
        // If the command was also started on another leader or in another term, an entry may
        // simply have been lost.
        let is_competing =
            |other: &&CommandEvent| (other.server, other.step) != (start.server, start.step);
        if others.iter().any(is_competing) {
            return None;
        }
        let summary = format!(
            "wrong index. `start` on server {} returned index {}, but the command was applied \
             at {}.",
            start.server, start.index, apply.index
        );
        let rule = "`start` returns the entry's log index, and the first index is 1 (Figure 2, \
                    State)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(start.server)
            .with_cause(Citation::of_command(start))
            .with_evidence(Citation::of_command(apply))
            .help(
                "choose the index and append the entry under one lock, and use the same \
                   numbering for `command_index`",
            );
        Some(diagnosis)
    })
}
