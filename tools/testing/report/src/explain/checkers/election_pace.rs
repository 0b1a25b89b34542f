//! Checkers for elections that come too soon, or for heartbeats that come too late.

use super::catch_up::count_streak;
use super::thresholds::{MAX_HEARTBEAT_INTERVAL, MIN_REPEATED_RPCS};
use crate::analysis::citation::CitableRpc;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::collections::BTreeMap;
use std::time::Duration;

/// Two elections of one server within this time are too close together. With ten heartbeats a
/// second, no working election timeout is this short.
const MAX_HASTY_ELECTION_INTERVAL: Duration = Duration::from_millis(50);

/// How many leaders must have been replaced after sending no heartbeats before that is reported as
/// a bug.
const MIN_SILENT_LEADERS: usize = 2;

/// Finds a server that starts many elections in a row, each right after the previous one.
pub(super) fn find_hasty_elections(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    (0..analysis.servers.count).find_map(|server| {
        let mut elections: Vec<&RaftRpc> = Vec::new();
        for rpc in &analysis.rpcs {
            let is_own_vote =
                rpc.kind == RpcKind::Vote && rpc.from == server && rpc.sender_incarnation.is_some();
            if is_own_vote && rpc.term > elections.last().and_then(|last| last.term) {
                elections.push(rpc);
            }
        }
        let streak = elections
            .chunk_by(|one, next| next.sent <= one.sent + MAX_HASTY_ELECTION_INTERVAL)
            .rfind(|streak| streak.len() >= MIN_REPEATED_RPCS)?;
        let first = streak[0];
        let second = streak[1];
        let summary = format!(
            "hasty elections. Server {server} started election after election, at most {} ms \
             apart.",
            MAX_HASTY_ELECTION_INTERVAL.as_millis()
        );
        let rule = "a candidate resets its election timer when it starts an election (Figure 2, \
                    Candidates)";
        let diagnosis = Diagnosis::new(summary, rule)
            .with_offender(server)
            .with_cause(second.cite_request())
            .with_evidence(first.cite_request())
            .lasting_until(streak.last()?.sent)
            .note(format!(
                "it started {} elections at this pace",
                count_streak(analysis, streak.len())
            ))
            .help("set a new deadline at the start of every election")
            .help("make the election timeout several times as long as the heartbeat interval");
        Some(diagnosis)
    })
}

/// Finds leaders that lose their term because they send no regular heartbeats.
///
/// A stalled thread can silence any leader, so this reports nothing if any leader in the run sent
/// regular heartbeats.
pub(super) fn find_silent_leaders(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut last_requests: BTreeMap<(Option<u64>, usize), &RaftRpc> = BTreeMap::new();
    // For each term that a follower's timeout ended, the leader's last request to that follower and
    // the follower's RequestVote.
    let mut silences = BTreeMap::new();
    for rpc in analysis.complete_rpcs()? {
        if rpc.is_from_leader() {
            let previous = last_requests.insert((rpc.term, rpc.to), rpc);
            let is_regular = |previous: &RaftRpc| {
                let interval = rpc.sent - previous.sent;
                (MAX_HASTY_ELECTION_INTERVAL / 2..=MAX_HEARTBEAT_INTERVAL).contains(&interval)
                    && (previous.last_index(), previous.commit) == (rpc.last_index(), rpc.commit)
            };
            if previous.is_some_and(is_regular) {
                return None;
            }
        } else if rpc.kind == RpcKind::Vote
            && let Some(old_term) = rpc.term.and_then(|term| term.checked_sub(1))
            && let Some(&last) = last_requests.get(&(Some(old_term), rpc.from))
            && rpc.to == last.from
            && rpc.receiver_incarnation.is_some()
            && rpc.receiver_incarnation == last.sender_incarnation
            && last
                .ended
                .is_some_and(|ended| ended + MAX_HEARTBEAT_INTERVAL < rpc.sent)
        {
            silences.entry(old_term).or_insert((last, rpc));
        }
    }
    let &(last, vote) = silences.values().next()?;
    if silences.len() < MIN_SILENT_LEADERS {
        return None;
    }
    let &RaftRpc { from, to, .. } = last;
    let is_own_request = |rpc: &&RaftRpc| {
        rpc.is_from_leader() && (rpc.from, rpc.to, rpc.term) == (from, from, last.term)
    };
    let own_request = analysis.rpcs.iter().rfind(is_own_request);
    let behavior = match own_request {
        Some(_) => format!("called itself, and stopped sending to server {to}"),
        None => format!("stopped sending to server {to}, which then started an election"),
    };
    let summary = format!("missing heartbeats. Leader {from} {behavior}.");
    let rule = "an idle leader keeps sending heartbeats, to prevent elections (Figure 2, Leaders)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_offender(from)
        .with_cause(own_request.map_or(last.cite_request(), RaftRpc::cite_reply))
        .with_evidence(vote.cite_request())
        .lasting_until(silences.values().last()?.1.sent)
        .note(format!(
            "{} terms ended this way, and no leader sent regular heartbeats",
            silences.len()
        ));
    if own_request.is_some() {
        return Some(diagnosis.help(
            "skip the leader itself when it sends, because accepting its own AppendEntries makes \
             it a follower",
        ));
    }
    let diagnosis = diagnosis
        .help("send AppendEntries to every follower about every 100 ms, even without entries")
        .help("make the election timeout several times as long as the heartbeat interval");
    Some(diagnosis)
}
