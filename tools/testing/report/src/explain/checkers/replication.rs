//! Checkers for liveness bugs that keep entries from being replicated, and for a wrong index.

use super::catch_up::{count_streak, diagnose_wrong_rejection, may_have_prev_entry};
use super::thresholds::{
    MAX_REACTION_TIME, MAX_REJECTION_AGE, MIN_REPEATED_REJECTIONS, MIN_REPEATED_ROUNDS,
};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::{CommandEvent, CommandStage};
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
///
/// Only each new lowest `prevLogIndex` counts, because a lost reply makes the leader repeat a
/// request, and a late one may send it back up. So 9, 9, 8, 7, 8, 7, 6 is three single steps.
pub(super) fn find_slow_log_backtracking(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    rejection_streaks(analysis).find_map(|mut streak| {
        let rejections = streak.clone();
        streak.dedup_by(|next, lowest| next.index >= lowest.index);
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
