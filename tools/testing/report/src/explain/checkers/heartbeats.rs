//! A checker for heartbeats that wait behind another call to the same follower.

use super::thresholds::MAX_HEARTBEAT_INTERVAL;
use crate::analysis::citation::CitableRpc;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::roles::RoleChange;
use crate::analysis::text::format_time;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// An election is blamed for a failure only if it began at most this long before the failure. Tests
/// wait about this long for agreement.
const MAX_ELECTION_AGE: Duration = Duration::from_secs(11);

/// How many leaders must have been deposed while they waited for a slow reply before that is
/// reported as a bug.
const MIN_DEPOSED_LEADERS: usize = 3;

/// An election that began while the leader was still waiting for a reply from the candidate.
struct DisruptiveElection<'a> {
    election: &'a RoleChange,
    call: &'a RaftRpc,
    vote_request: &'a RaftRpc,
}

/// Finds leaders that keep being deposed by a follower to which they sent nothing while an earlier
/// call to it was in flight.
pub(super) fn find_heartbeats_behind_slow_call(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    if analysis.coverage.omits_repeats {
        return None;
    }
    let mut last_calls: BTreeMap<_, &RaftRpc> = BTreeMap::new();
    let mut disruptions = Vec::new();
    for rpc in analysis.complete_rpcs()? {
        let Some(incarnation) = rpc.sender_incarnation else {
            continue;
        };
        let previous = last_calls.insert((rpc.from, incarnation, rpc.to), rpc);
        // If a leader ever has two calls to one peer in flight, its heartbeats do not wait for
        // replies.
        if let Some(call) = previous
            && call.is_from_leader()
            && call.term == rpc.term
            && is_in_flight(call, rpc.sent)
        {
            return None;
        }
        if rpc.kind == RpcKind::Vote
            && rpc.arrived.is_some()
            && rpc.sent + MAX_ELECTION_AGE >= analysis.end
            && let Some(leader_incarnation) = analysis.incarnations.running_at(rpc.to, rpc.sent)
            && let Some(call) = last_calls.get(&(rpc.to, leader_incarnation, rpc.from))
        {
            disruptions.extend(find_disruptive_election(analysis, call, rpc));
        }
    }
    let terms: BTreeSet<u64> = disruptions.iter().map(|one| one.election.term).collect();
    if terms.len() < MIN_DEPOSED_LEADERS {
        return None;
    }
    Some(disruptions.last()?.diagnose(terms.len()))
}

fn is_in_flight(call: &RaftRpc, time: Duration) -> bool {
    call.ended.is_none_or(|ended| time < ended)
}

/// Checks whether `vote_request` was sent because the leader's heartbeat was overdue while the
/// leader waited for a reply to `call`. `call` is the leader's last RPC to the candidate.
fn find_disruptive_election<'a>(
    analysis: &'a Analysis<'_>,
    call: &'a RaftRpc,
    vote_request: &'a RaftRpc,
) -> Option<DisruptiveElection<'a>> {
    let now = vote_request.sent;
    let mut changes = analysis.role_changes().iter();
    let election = changes.rfind(|change| change.server == call.from && change.at <= now)?;
    let is_disruption = election.is_leader()
        && vote_request.term > Some(election.term)
        && analysis.last_restart(call.from, election.at, now).is_none()
        && is_in_flight(call, now)
        && call.sent.max(election.at) + MAX_HEARTBEAT_INTERVAL < now;
    is_disruption.then_some(DisruptiveElection {
        election,
        call,
        vote_request,
    })
}

impl DisruptiveElection<'_> {
    fn diagnose(&self, leader_count: usize) -> Diagnosis {
        let &RaftRpc { from, to, .. } = self.call;
        let summary = format!(
            "blocked heartbeats. Leader {from} sent server {to} nothing while it waited for one \
             reply."
        );
        let rule = "a leader keeps sending heartbeats, because a reply may never come (sections \
                    5.1 and 5.2)";
        let waiting = match self.call.ended {
            Some(ended) => format!("the call did not return until {}", format_time(ended)),
            None => "the call had not returned by the end".to_string(),
        };
        Diagnosis::new(summary, rule)
            .with_offender(from)
            .with_cause(self.call.cite_request())
            .with_evidence(self.vote_request.cite_request())
            .with_context(Some(self.election.source))
            .note(waiting)
            .note(format!(
                "{leader_count} of the last leaders were deposed in this way"
            ))
            .help(
                "make each call on its own thread, or use `go` and stop waiting for its reply when \
                 the next heartbeat is due",
            )
    }
}
