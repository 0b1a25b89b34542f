//! Events that show the servers' last RPCs when a test hung.
//!
//! These events only describe the messages, so they work even if the RPCs could not be decoded.

use super::recorded::{describe_request, raw_rpc, truncate_message};
use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::explain::client_requests::{ClientRequest, return_time};
use crate::partitions::partition_changes;
use record::{Focus, RecordedRpcs};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

/// A failure counts as a hang if no operation completed and no fault was injected for this long
/// before it.
const MIN_STALL_TIME: Duration = Duration::from_millis(1500);

/// A server counts as silent toward a peer if it sent that peer nothing for this long. This is
/// longer than an election timeout.
const MIN_SILENCE_TIME: Duration = Duration::from_millis(1200);

/// How often the same request must have had the same outcome to be reported as repeating.
const MIN_REPETITIONS: usize = 3;

/// The maximum number of repeated RPCs and silences that are shown for a hang.
const MAX_HANG_EXCHANGES: usize = 4;

/// If the test ended with a long period without progress, returns events that describe the RPCs in
/// that period, with the most informative first.
pub(super) fn describe_final_stall(analysis: &Analysis<'_>) -> Option<Vec<Event>> {
    let servers = &analysis.servers;
    let client_operations = analysis.operations.iter();
    let last_progress = client_operations
        .filter(|operation| operation.call.what.key().is_some())
        .filter_map(return_time)
        .chain(
            servers
                .marks
                .iter()
                .filter(|m| m.is_applied())
                .map(|m| m.at),
        )
        .max()
        .unwrap_or_default();
    let last_fault = (servers.lives.iter().map(|event| event.at))
        .chain(servers.groups.iter().map(|change| change.at))
        .max()
        .unwrap_or_default();
    let is_long = |since: &Duration| *since + MIN_STALL_TIME <= analysis.end;
    let has_waiting_client = analysis.operations.iter().any(|operation| {
        operation.call.what.key().is_some()
            && operation.ret.is_none()
            && is_long(&operation.call.at)
    });
    // Some tests keep injecting faults while their clients wait.
    let since = Some(last_progress.max(last_fault))
        .filter(is_long)
        .or(Some(last_progress).filter(|since| has_waiting_client && is_long(since)))?;

    let stuck = servers_expected_to_progress(analysis);
    let mut rpcs: Vec<&RaftRpc> = analysis.rpcs.iter().collect();
    rpcs.retain(|rpc| stuck.contains(&rpc.from) && stuck.contains(&rpc.to));
    let failed_server = match analysis.focus {
        Some(Focus::Server(server)) => Some(server),
        _ => None,
    };
    rpcs.retain(|rpc| failed_server.is_none_or(|server| [rpc.from, rpc.to].contains(&server)));
    let period = since..analysis.end;
    let exchanges = record::with_rpcs(|recorded, _| {
        let (idle, busy): (Vec<_>, Vec<_>) = find_repeated_rpcs(&rpcs, recorded, &period)
            .into_iter()
            .partition(|repetition| is_idle_heartbeat(repetition.last));
        let to_event = |repetition: &RepeatedRpc<'_>| repetition.to_event(recorded);
        let mut events: Vec<Event> = busy.iter().map(to_event).collect();
        // A silent leader explains the elections that follow.
        let from_leaders = busy.partition_point(|repetition| !is_vote(repetition.last));
        events.splice(
            from_leaders..from_leaders,
            silence_events(&rpcs, recorded, &period),
        );
        events.truncate(MAX_HANG_EXCHANGES);
        events.extend(pending_requests_event(analysis, since));
        if events.is_empty() && failed_server.is_none() {
            let furthest_behind = idle.iter().min_by_key(|repetition| repetition.last.index);
            events.extend(furthest_behind.map(to_event));
        }
        events
    });
    Some(exchanges)
}

/// Returns the servers that were expected to make progress when the test ended. Those are the
/// running ones, unless they were cut off from a majority.
pub(super) fn servers_expected_to_progress(analysis: &Analysis<'_>) -> Vec<usize> {
    let (_, partition) = partition_changes(&analysis.servers)
        .pop()
        .unwrap_or_default();
    let mut groups = partition.into_iter();
    let majority = groups.find(|group| analysis.is_majority(group.len()));
    let mut servers = majority.unwrap_or_else(|| (0..analysis.servers.count).collect());
    servers.retain(|server| {
        analysis
            .incarnations
            .running_at(*server, analysis.end)
            .is_some()
    });
    servers
}

/// A request that one server kept sending to another, with the same outcome each time.
struct RepeatedRpc<'a> {
    first: &'a RaftRpc,
    last: &'a RaftRpc,
    count: usize,
}

impl RepeatedRpc<'_> {
    fn to_event(&self, recorded: &RecordedRpcs) -> Event {
        let RaftRpc { from, to, .. } = self.last;
        let event = self.last.request_event(format!(
            "server {from} kept sending server {to} {}, {} times since {}; {}",
            describe_request(recorded, self.last),
            self.count,
            format_time(self.first.sent),
            describe_outcome(recorded, self.last)
        ));
        event.in_handler_of(self.last.number)
    }
}

fn is_vote(rpc: &RaftRpc) -> bool {
    matches!(rpc.kind, RpcKind::Vote | RpcKind::PreVote)
}

fn is_idle_heartbeat(rpc: &RaftRpc) -> bool {
    rpc.is_heartbeat() && rpc.answered.is_some() && rpc.is_granted != Some(false)
}

/// Returns the RPCs that kept repeating until the end of `period`. They are sorted by descending
/// frequency, except that requests for votes come last.
fn find_repeated_rpcs<'a>(
    rpcs: &[&'a RaftRpc],
    recorded: &RecordedRpcs,
    period: &Range<Duration>,
) -> Vec<RepeatedRpc<'a>> {
    let mut repetitions = BTreeMap::new();
    for &rpc in rpcs {
        // A request that is not delivered only shows a fault, and a recent one may yet be answered.
        let is_settled = rpc.answered.is_some() || rpc.sent + MIN_SILENCE_TIME <= period.end;
        if rpc.sent < period.start || rpc.arrived.is_none() || !is_settled {
            continue;
        }
        let method = raw_rpc(recorded, rpc.number).map(|raw| raw.method);
        // The term is left out, because a candidate's changes each time.
        let content = (method, rpc.kind.name(), rpc.index, rpc.is_heartbeat());
        let outcome = (rpc.answered.is_some(), rpc.is_granted);
        let repetition = repetitions
            .entry((rpc.from, rpc.to, content, outcome))
            .or_insert(RepeatedRpc {
                first: rpc,
                last: rpc,
                count: 0,
            });
        repetition.last = rpc;
        repetition.count += 1;
    }
    let mut repetitions: Vec<RepeatedRpc<'_>> = repetitions.into_values().collect();
    repetitions.retain(|RepeatedRpc { last, count, .. }| {
        *count >= MIN_REPETITIONS && last.sent + 2 * MIN_SILENCE_TIME >= period.end
    });
    repetitions.sort_by_key(|RepeatedRpc { last, count, .. }| (is_vote(last), Reverse(*count)));
    repetitions
}

/// Returns an event for each server to which the newest leader or candidate had stopped sending
/// RPCs. The event shows the last RPC that was sent.
fn silence_events(
    rpcs: &[&RaftRpc],
    recorded: &RecordedRpcs,
    period: &Range<Duration>,
) -> Vec<Event> {
    let delivered = rpcs.iter().filter(|rpc| rpc.arrived.is_some());
    let Some(newest) = delivered.max_by_key(|rpc| (rpc.term, rpc.is_from_leader(), rpc.sent))
    else {
        return Vec::new();
    };
    let own_rpcs = rpcs.iter().filter(|rpc| rpc.from == newest.from);
    let last_by_peer: BTreeMap<usize, &RaftRpc> = own_rpcs.map(|rpc| (rpc.to, *rpc)).collect();
    let mut events = Vec::new();
    for (peer, last) in last_by_peer {
        if last.sent.max(period.start) + MIN_SILENCE_TIME <= period.end {
            events.push(last.request_event(format!(
                "server {} sent server {peer} {}, and nothing after that; {}",
                last.from,
                describe_request(recorded, last),
                describe_outcome(recorded, last)
            )));
        }
    }
    events
}

/// Returns an event that summarizes the client's requests since `since`, for the operation that the
/// failure concerns.
fn pending_requests_event(analysis: &Analysis<'_>, since: Duration) -> Option<Event> {
    let position = super::focus::focused_operation(analysis)?;
    let operation = &analysis.operations[position];
    let requests = || analysis.requests.iter().filter(|r| r.operation == position);
    let last = requests().next_back()?;
    let recent: Vec<&ClientRequest> = requests().filter(|r| r.sent >= since).collect();
    let who = &operation.call.who;
    let is_retrying = recent.len() >= MIN_REPETITIONS;
    let description = if is_retrying {
        let servers: BTreeSet<usize> = recent.iter().filter_map(|r| r.server).collect();
        format!(
            "{who} kept retrying; since {}, it sent {} requests to {} of the servers, and got {} \
             replies",
            format_time(since),
            recent.len(),
            servers.len(),
            recent.iter().filter(|request| request.has_reply).count()
        )
    } else {
        let outcome = match (last.arrived, last.answered) {
            (None, _) => "it was not delivered",
            (Some(_), None) => "the handler did not return",
            (Some(_), Some(_)) => "the handler returned",
        };
        let server = last.server?;
        format!("{who} sent its last request, to server {server}; {outcome}")
    };
    let anchor = Anchor::Focus(Focus::Operation(operation.id));
    let described = if is_retrying { &recent[..] } else { &[last] };
    let last_delivered = described.iter().rfind(|request| request.arrived.is_some());
    Some(Event {
        handled_rpc: last_delivered.map(|request| request.number),
        ..Event::new(last.sent, anchor, description)
    })
}

fn describe_outcome(recorded: &RecordedRpcs, rpc: &RaftRpc) -> String {
    let reply = raw_rpc(recorded, rpc.number).and_then(|raw| recorded.describe_reply(raw));
    let reply = match (rpc.arrived, rpc.answered, reply, rpc.is_granted) {
        (None, ..) => return "the request was not delivered".to_string(),
        (_, None, ..) => return "the handler did not return".to_string(),
        (_, _, Some(reply), _) => truncate_message(reply),
        (.., Some(true)) => "a success".to_string(),
        (.., Some(false)) => "a rejection".to_string(),
        (.., None) => "unknown".to_string(),
    };
    format!("the reply was {reply}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    /// Returns the exchanges of a test that fails after 6 s.
    fn exchanges(script: &str) -> Option<Vec<String>> {
        let mut recording = recording_from_script(script);
        recording.end = Duration::from_secs(6);
        let events = describe_final_stall(&Analysis::new(&recording))?;
        Some(events.into_iter().map(|event| event.description).collect())
    }

    const HEARTBEATS: &str = "0*60+100 0>2 append 2 9/2 yes";

    #[test]
    fn each_step_of_a_cycle_is_shown_instead_of_the_heartbeats() {
        let cycle = "0*60+100 0>1 append 2 4/1 [1] no; 50*59+100 0>1 snapshot 2 7/2 yes";
        assert_eq!(
            exchanges(&format!("{HEARTBEATS}; {cycle}")).unwrap(),
            [
                "server 0 kept sending server 1 AppendEntries (term 2, prevLogIndex 4, \
                 prevLogTerm 1, entries up to 5, leaderCommit 0), 60 times since 0.0000 s; the \
                 reply was a rejection",
                "server 0 kept sending server 1 InstallSnapshot (term 2, lastIncludedIndex 7, \
                 lastIncludedTerm 2), 59 times since 0.0500 s; the reply was a success"
            ]
        );
    }

    #[test]
    fn last_exchange_is_shown_if_the_leader_fell_silent() {
        let script = format!("{HEARTBEATS}; 0*9+100 0>1 append 2 4/1 no");
        assert_eq!(
            exchanges(&script).unwrap(),
            [
                "server 0 sent server 1 AppendEntries (term 2, prevLogIndex 4, prevLogTerm 1, no \
                 entries, leaderCommit 0), and nothing after that; the reply was a rejection"
            ]
        );
    }

    #[test]
    fn repeated_elections_count_as_one_exchange() {
        let lines = exchanges("0*12+500 0>1 vote 4++ 3/1 no").unwrap();
        assert_eq!(lines.len(), 1);
        assert!(
            lines[0].contains("RequestVote (term 15, lastLogIndex 3, lastLogTerm 1), 12 times")
        );
    }

    #[test]
    fn servers_that_are_cut_off_are_left_out() {
        let mut recording =
            recording_from_script(&format!("{HEARTBEATS}; 0*9+600 1>2 vote 4++ 3/1 no"));
        recording.end = Duration::from_secs(6);
        recording.servers.record_link(Duration::ZERO, 0, 2, true);
        let events = describe_final_stall(&Analysis::new(&recording)).unwrap();
        assert_eq!(events.len(), 1);
        assert!(
            events[0]
                .description
                .starts_with("server 0 kept sending server 2")
        );
    }

    #[test]
    fn failure_soon_after_progress_or_a_fault_is_not_a_stall() {
        assert!(exchanges(HEARTBEATS).is_some());
        assert!(exchanges(&format!("{HEARTBEATS}; 5000 apply 0 1 x")).is_none());
        assert!(exchanges(&format!("{HEARTBEATS}; 5000 down 1")).is_none());
    }
}
