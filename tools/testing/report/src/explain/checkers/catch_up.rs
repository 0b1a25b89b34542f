//! Checkers for a follower that never catches up with its leader.
//!
//! Either side can cause this, so a checker blames one only if the RPCs rule out the other.

use super::thresholds::{
    MAX_REACTION_TIME, MAX_REJECTION_AGE, MIN_REPEATED_REJECTIONS, MIN_REPEATED_ROUNDS,
};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Count, Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::time::Duration;

/// Returns the newest leader's requests that got a reply, grouped by follower. A request is left
/// out if its reply has a newer term.
fn requests_by_follower<'a>(analysis: &'a Analysis<'_>) -> Vec<Vec<&'a RaftRpc>> {
    if !analysis.covers(Source::Rpcs, TEST_START) {
        return Vec::new();
    }
    let newest_term = analysis
        .leader_requests()
        .map(|rpc| rpc.term)
        .max()
        .flatten();
    let mut by_follower = vec![Vec::new(); analysis.servers.count];
    for rpc in analysis.leader_requests() {
        if rpc.term == newest_term && rpc.has_reply && rpc.reply_term <= rpc.term {
            by_follower[rpc.to].push(rpc);
        }
    }
    by_follower
}

/// Returns the rejected AppendEntries RPCs since the follower last accepted one, if there are many
/// and they continued until the end of the test.
fn rejections_until_test_end<'a>(
    analysis: &Analysis<'_>,
    requests: &[&'a RaftRpc],
) -> Option<Vec<&'a RaftRpc>> {
    let mut rejections = Vec::new();
    for &rpc in requests.iter().filter(|rpc| rpc.kind == RpcKind::Append) {
        if analysis.is_rejected_in_same_term(rpc) {
            rejections.push(rpc);
        } else if rpc.index.is_some() {
            rejections.clear();
        }
    }
    let first = rejections.first()?;
    let last = rejections.last()?;
    let is_stuck = rejections.len() >= MIN_REPEATED_REJECTIONS
        && first.ended? + MAX_REACTION_TIME <= last.sent
        && analysis.end <= last.sent + MAX_REJECTION_AGE;
    is_stuck.then_some(rejections)
}

/// Returns the length of a streak of RPCs, of which `recorded` are in the recording.
pub(super) fn count_streak(analysis: &Analysis<'_>, recorded: usize) -> Count {
    analysis
        .coverage
        .count(Source::RaftRpcs, TEST_START, recorded)
}

/// Whether the follower that rejected `rejected` may have had the entry at its `prevLogIndex` at
/// some point, as far as the recorded RPCs show.
pub(super) fn may_have_prev_entry(analysis: &Analysis<'_>, rejected: &RaftRpc) -> bool {
    // If a snapshot's index or term is unknown, assume that it matches the entry.
    let may_deliver_entry = |rpc: &RaftRpc| {
        rpc.is_snapshot_for(rejected.to)
            && rpc.receiver_incarnation.is_some()
            && rpc.is_granted != Some(false)
            && rpc.reply_term <= rpc.term
            && rpc.index.is_none_or(|index| Some(index) == rejected.index)
            && (rpc.index_term.is_none() || rpc.index_term == rejected.index_term)
    };
    rejected.index == Some(0)
        || find_rpc_proving_prev_entry(analysis, rejected).is_some()
        || analysis.rpcs.iter().any(may_deliver_entry)
}

/// Returns the first snapshot that the receiver of `rejected` acknowledged, and that ends with the
/// entry at `prevLogIndex`. The leader need not have got the reply.
fn find_snapshot_ending_at_prev_entry<'a>(
    analysis: &'a Analysis<'_>,
    rejected: &RaftRpc,
) -> Option<&'a RaftRpc> {
    analysis.rpcs.iter().find(|rpc| {
        rpc.to == rejected.to
            && rpc.receiver_incarnation.is_some()
            && is_acknowledged_snapshot(rpc)
            && rpc.index == rejected.index
            && rpc.index_term_as_sent() == rejected.index_term_as_sent()
    })
}

/// Returns the last RPC before `rejected` in which its receiver sent or acknowledged the entry at
/// `prevLogIndex`.
fn find_rpc_proving_prev_entry<'a>(
    analysis: &'a Analysis<'_>,
    rejected: &RaftRpc,
) -> Option<&'a RaftRpc> {
    let follower = rejected.to;
    let index = rejected.index?;
    let term = rejected.index_term?;
    analysis.rpcs.iter().rfind(|rpc| {
        if rpc.from == follower && rpc.kind == RpcKind::Vote {
            return rpc.sent < rejected.sent
                && rpc.index == Some(index)
                && rpc.index_term == Some(term);
        }
        let has_index = if rpc.from == follower {
            rpc.is_from_leader() && rpc.sent < rejected.sent && rpc.last_index() >= Some(index)
        } else {
            rpc.to == follower
                && rpc.answered < Some(rejected.sent)
                && rpc.confirmed_index() >= Some(index)
        };
        has_index && analysis.sender_entry_term(rpc, index) == Some(term)
    })
}

/// Whether the receiver of `rejected` may have committed entry `index` by `time`, and so may have
/// replaced it with a snapshot. A request that it rejected cannot have advanced its commit index.
fn may_have_committed(
    analysis: &Analysis<'_>,
    rejected: &RaftRpc,
    index: u64,
    time: Duration,
) -> bool {
    let follower = rejected.to;
    let was_told = analysis
        .received_commit_indexes(follower, time)
        .any(|(rpc, commit)| {
            commit >= index && !(rpc.kind == RpcKind::Append && rpc.is_granted == Some(false))
        });
    // The follower may have committed the entry as a leader, but only if it had the previous entry.
    let may_have_prev_entry = |rpc: &RaftRpc| {
        let prev_term = analysis.sender_entry_term(rpc, index - 1);
        rejected.index_term <= rpc.term && (prev_term.is_none() || rejected.index_term == prev_term)
    };
    was_told
        || analysis.rpcs.iter().any(|rpc| {
            rpc.from == follower
                && rpc.is_from_leader()
                && may_have_prev_entry(rpc)
                && rpc.may_have_succeeded_by(time)
                && rpc.last_index().is_none_or(|last| last >= index)
        })
}

/// Returns the basic diagnosis for a follower that rejected `rpc` although its log should have
/// matched. Callers add their evidence to it.
pub(super) fn diagnose_wrong_rejection(analysis: &Analysis<'_>, rpc: &RaftRpc) -> Diagnosis {
    let follower = rpc.to;
    let summary = format!(
        "lost entry or wrong rejection. Server {follower} rejected AppendEntries that should \
         match its log."
    );
    let rule = "a follower rejects AppendEntries only for an older term or a mismatch at \
                prevLogIndex (Figure 2, AppendEntries)";
    let other_vote = find_vote_for_rival(analysis, rpc);
    let help = if other_vote.is_some() {
        "accept the leader of the current term even as a candidate, and whatever votedFor is; \
         check each other condition under which the handler replies false"
    } else {
        "check each condition under which the handler replies false"
    };
    Diagnosis::new(summary, rule)
        .with_offender(follower)
        .with_cause(rpc.cite_reply())
        .help(help)
        .with_context(other_vote)
}

/// If the receiver of `append` voted for a server other than the sender in the same term, returns
/// that vote.
fn find_vote_for_rival(analysis: &Analysis<'_>, append: &RaftRpc) -> Option<Citation> {
    let follower = append.to;
    let vote = analysis.rpcs.iter().find(|rpc| {
        rpc.kind == RpcKind::Vote
            && rpc.term == append.term
            && rpc.from != append.from
            && (rpc.from == follower || (rpc.to == follower && rpc.is_accepted()))
    })?;
    Some(vote.cite_message_of(follower))
}

/// Finds a follower that keeps rejecting AppendEntries right after an entry that it has.
pub(super) fn find_follower_rejecting_matching_log(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    requests_by_follower(analysis).iter().find_map(|requests| {
        let rejections = rejections_until_test_end(analysis, requests)?;
        let last = *rejections.last()?;
        let follower = last.to;
        let index = last.index?;
        let proof = find_rpc_proving_prev_entry(analysis, last)?;
        let proof_incarnation = if proof.from == follower {
            proof.sender_incarnation
        } else {
            proof.receiver_incarnation
        };
        let may_replace_entry = |rpc: &RaftRpc| {
            rpc.to == follower
                && rpc.is_from_leader()
                && rpc.term >= proof.term
                && rpc.is_granted != Some(false)
                && rpc.arrived.is_some()
                && last.index_term != analysis.sender_entry_term(rpc, index)
        };
        if proof_incarnation != last.receiver_incarnation
            || analysis.rpcs.iter().any(may_replace_entry)
            || (analysis.servers.has_snapshots
                && may_have_committed(analysis, last, index + 1, analysis.end))
        {
            return None;
        }
        let diagnosis = diagnose_wrong_rejection(analysis, last)
            .with_evidence(proof.cite_message_of(follower).with_index(index))
            .note(format!(
                "it rejected {} requests in a row",
                count_streak(analysis, rejections.len())
            ))
            .help(
                "check that the handler stores every entry that it acknowledges, and keeps it \
                 unless a later request conflicts with it",
            );
        Some(diagnosis)
    })
}

/// Finds a follower that acknowledged a snapshot, but keeps rejecting the entries right after it.
pub(super) fn find_rejection_after_snapshot(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    requests_by_follower(analysis).iter().find_map(|requests| {
        let rejections = rejections_until_test_end(analysis, requests)?;
        let last = *rejections.last()?;
        let follower = last.to;
        let index = last.index?;
        let is_same_entry =
            |rpc: &RaftRpc| rpc.index == last.index && rpc.index_term == last.index_term;
        let snapshot = find_snapshot_ending_at_prev_entry(analysis, last)?;
        // A follower may install a snapshot in the background, so early rejections prove nothing.
        let installed_by = snapshot.answered? + MAX_REACTION_TIME;
        let late_count = rejections
            .iter()
            .filter(|rpc| is_same_entry(rpc) && rpc.sent >= installed_by)
            .count();
        if late_count < MIN_REPEATED_ROUNDS
            || last.index_term.is_none()
            || may_have_committed(analysis, last, index + 1, analysis.end)
        {
            return None;
        }
        let summary = format!(
            "snapshot not installed. Server {follower} kept rejecting AppendEntries right after \
             its snapshot."
        );
        let rule = "unless its entry at lastIncludedIndex has lastIncludedTerm, a follower \
                    discards its whole log (Figure 13, steps 6 and 7)";
        let restart = analysis.last_restart(follower, snapshot.sent, last.sent);
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(follower)
            .with_cause(snapshot.cite_reply().with_index(index))
            .with_evidence(last.cite_reply())
            .note(format!(
                "prevLogTerm and lastIncludedTerm were both {}",
                last.index_term_as_sent()?
            ))
            .help(
                "in InstallSnapshot of the current term, skip a snapshot if commitIndex already \
                 covers it, and install any other",
            )
            .help(
                "take lastIncludedTerm from InstallSnapshot, not from your own log, and compare \
                 prevLogTerm with it at the snapshot's index",
            )
            .help_if(
                restart.is_some(),
                "persist lastIncludedIndex and lastIncludedTerm",
            )
            .with_context(restart)
            .with_context(find_vote_for_rival(analysis, last));
        Some(diagnosis)
    })
}

/// Whether `rpc` carried a whole snapshot, and its receiver did not reject it.
fn is_acknowledged_snapshot(rpc: &RaftRpc) -> bool {
    rpc.kind == RpcKind::Snapshot
        && !rpc.is_snapshot_chunk
        && rpc.is_granted != Some(false)
        && rpc.reply_term == rpc.term
}

/// Finds a leader that keeps sending a snapshot that the follower has acknowledged.
pub(super) fn find_repeated_snapshot(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    requests_by_follower(analysis).iter().find_map(|requests| {
        let last = *requests
            .iter()
            .rfind(|rpc| is_acknowledged_snapshot(rpc) && rpc.index.is_some())?;
        let copies: Vec<_> = requests
            .iter()
            .filter(|rpc| is_acknowledged_snapshot(rpc) && rpc.index == last.index)
            .collect();
        let first = copies[0];
        // If the follower rejects what comes next, the leader is right to send the snapshot again.
        let is_rejected_since = requests.iter().any(|rpc| {
            rpc.is_granted == Some(false) && rpc.index >= last.index && rpc.sent > first.sent
        });
        if copies.len() < MIN_REPEATED_ROUNDS
            || last.sent < first.ended? + MAX_REACTION_TIME
            || is_rejected_since
        {
            return None;
        }
        let &RaftRpc { from, to, .. } = last;
        let summary = format!(
            "repeated snapshot. Leader {from} kept sending a snapshot that \
                               server {to} had acknowledged."
        );
        let rule = "after a successful reply, a leader updates nextIndex and matchIndex (Figure \
                    2, Leaders)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(from)
            .with_cause(last.cite_request())
            .with_evidence(first.cite_result())
            .note(format!(
                "server {to} acknowledged this snapshot {} times",
                analysis.count_rpcs(TEST_START, |rpc| (rpc.to, rpc.term, rpc.index)
                    == (to, last.term, last.index)
                    && is_acknowledged_snapshot(rpc))
            ))
            .help(
                "when InstallSnapshot succeeds, set matchIndex to its lastIncludedIndex, and \
                   nextIndex to one more",
            );
        Some(diagnosis)
    })
}
