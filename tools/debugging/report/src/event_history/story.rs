//! Tells what one server did between the last moment at which it was right and the violation.
//!
//! This needs no checker, so it also works for a bug that none of them knows.

use super::focus::focused_operation;
use super::recorded::Recorded;
use super::subject::Subject;
use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::CallSite;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// The events of one server's story.
pub(super) struct Story {
    /// The events, in chronological order.
    pub(super) events: Vec<Event>,
    /// The number of further events for which there was no room.
    pub(super) omitted_count: usize,
}

/// Entries that are alike, and that share one line.
struct Repetition<'a> {
    first_time: Duration,
    last: Recorded<'a>,
    count: usize,
    is_routine: bool,
}

/// What entries must have in common to share a line.
#[derive(PartialEq, Eq, Hash)]
enum Likeness {
    Rpc {
        kind: RpcKind,
        is_sent: bool,
        /// The other server. It does not matter for a request that was sent and accepted.
        peer: Option<usize>,
        is_heartbeat: bool,
        is_answered: bool,
        is_granted: Option<bool>,
    },
    ClientRequest,
    /// The address of the call site, which is shared by all calls from one place.
    Persist(*const CallSite),
    Command {
        is_applied: bool,
    },
    Conversion {
        type_name: &'static str,
        is_encoding: bool,
    },
    State {
        is_leader: bool,
    },
    /// The entry at this time is like no other.
    Unique(Duration),
}

/// Tells the story of `subject` in at most `capacity` events. It leaves out what the `known` events
/// already say, and it folds no entries across one of the `faults`.
pub(super) fn tell_story(
    analysis: &Analysis<'_>,
    subject: Subject,
    known: &[Event],
    faults: &[Event],
    capacity: usize,
) -> Story {
    let entries = collect_entries(analysis, subject);
    let own_commands = digests_of_failed_write(analysis);
    let is_uninterrupted = |one: &Recorded<'_>, next: &Recorded<'_>| {
        let period = one.time()..next.time();
        !faults.iter().any(|fault| period.contains(&fault.at))
    };
    let mut repetitions: Vec<Repetition<'_>> = entries
        .chunk_by(is_uninterrupted)
        .flat_map(|entries| fold(entries, &own_commands))
        .collect();
    let is_new = |repetition: &Repetition<'_>| {
        let mut events = known.iter().chain(faults);
        !events.any(|event| is_about(event, repetition.last))
    };
    repetitions.retain(is_new);

    // Routine entries are the first to go, and otherwise the oldest ones.
    repetitions.sort_by_key(|repetition| (!repetition.is_routine, repetition.last.time()));
    let omitted_count = repetitions.len().saturating_sub(capacity);
    let mut events: Vec<Event> = repetitions[omitted_count..]
        .iter()
        .map(|repetition| repetition.to_event(analysis, subject.server))
        .collect();
    events.sort_by_key(|event| event.at);
    Story {
        events,
        omitted_count,
    }
}

impl Repetition<'_> {
    fn to_event(&self, analysis: &Analysis<'_>, server: usize) -> Event {
        let mut event = record::with_rpcs(|rpcs, _| self.last.to_event(server, analysis, rpcs));
        if self.count > 1 {
            let since = format_time(self.first_time);
            event.description += &format!(" (last of {} since {since})", self.count);
        }
        event
    }
}

/// Returns what the subject did during its period, in chronological order.
fn collect_entries<'a>(analysis: &Analysis<'a>, subject: Subject) -> Vec<Recorded<'a>> {
    let Subject { server, begin, end } = subject;
    let recording = analysis.recording;
    let events = &recording.servers;
    let mut entries = Vec::new();
    for rpc in &recording.rpcs {
        // The leftover threads of a crashed server are not part of its story.
        if rpc.from == server && rpc.sender_incarnation.is_some() {
            entries.push(Recorded::Sent(rpc));
        }
        if rpc.to == server && rpc.arrived.is_some() {
            entries.push(Recorded::Received(rpc));
        }
    }
    let operation = focused_operation(analysis);
    for request in &recording.requests {
        if request.server == Some(server)
            && request.arrived.is_some()
            && Some(request.operation) == operation
        {
            entries.push(Recorded::ReceivedFromClient(request));
        }
    }
    entries.extend(
        record::persists_of(server)
            .into_iter()
            .map(Recorded::Persisted),
    );
    let commands = events.marks.iter().filter(|event| event.server == server);
    entries.extend(commands.map(Recorded::Command));
    let snapshots = events
        .snapshot_transfers
        .iter()
        .filter(|event| event.server == server);
    entries.extend(snapshots.map(Recorded::Snapshot));
    let conversions = events
        .service_events
        .iter()
        .filter(|event| event.server == server);
    entries.extend(conversions.map(Recorded::Converted));
    let states = events.states.iter().filter(|state| state.server == server);
    entries.extend(states.map(Recorded::State));

    // An older RPC belongs to the period if its reply does.
    let last_time = |entry: &Recorded<'_>| match entry {
        Recorded::Sent(rpc) if rpc.has_reply => rpc.ended.unwrap_or(rpc.sent),
        Recorded::Received(rpc) => rpc.answered.unwrap_or(end),
        _ => entry.time(),
    };
    entries.retain(|entry| entry.time() <= end && last_time(entry) >= begin);
    entries.sort_by_key(|entry| entry.time());
    entries
}

/// If the failure concerns a write, returns the digests of the commands that have its value.
fn digests_of_failed_write(analysis: &Analysis<'_>) -> HashSet<u64> {
    let call = focused_operation(analysis).map(|position| &analysis.operations[position].call);
    let Some((call, value)) = call.and_then(|call| Some((call, call.what.written_value()?))) else {
        return HashSet::new();
    };
    let later_rpcs = analysis.rpcs.iter().filter(|rpc| rpc.sent >= call.at);
    later_rpcs
        .flat_map(|rpc| rpc.entries.iter())
        .filter(|entry| !value.is_empty() && entry.mentions(value))
        .filter_map(|entry| entry.digest)
        .collect()
}

/// Groups the entries that are alike. A decoded command is like no other if its digest is among
/// `own_commands`.
fn fold<'a>(entries: &[Recorded<'a>], own_commands: &HashSet<u64>) -> Vec<Repetition<'a>> {
    let mut repetitions: HashMap<Likeness, Repetition<'a>> = HashMap::new();
    for &entry in entries {
        let likeness = classify(entry, own_commands);
        let is_routine = match likeness {
            Likeness::Rpc {
                is_heartbeat,
                is_granted,
                ..
            } => is_heartbeat && is_granted != Some(false),
            Likeness::State { .. } => true,
            _ => false,
        };
        let repetition = repetitions.entry(likeness).or_insert(Repetition {
            first_time: entry.time(),
            last: entry,
            count: 0,
            is_routine,
        });
        repetition.last = entry;
        repetition.count += 1;
    }
    let mut repetitions = Vec::from_iter(repetitions.into_values());
    repetitions.sort_by_key(|repetition| repetition.first_time);
    repetitions
}

fn classify(entry: Recorded<'_>, own_commands: &HashSet<u64>) -> Likeness {
    let rpc_likeness = |rpc: &RaftRpc, is_sent, peer, is_answered: bool| Likeness::Rpc {
        kind: rpc.kind,
        is_sent,
        peer,
        is_heartbeat: rpc.is_heartbeat(),
        is_answered,
        is_granted: rpc.is_granted.filter(|_| is_answered),
    };
    match entry {
        Recorded::Sent(rpc) => {
            let is_rejected = rpc.has_reply && rpc.is_granted == Some(false);
            let peer = (is_rejected || rpc.to == rpc.from).then_some(rpc.to);
            rpc_likeness(rpc, true, peer, rpc.has_reply)
        }
        Recorded::Received(rpc) => rpc_likeness(rpc, false, Some(rpc.from), rpc.answered.is_some()),
        Recorded::ReceivedFromClient(_) => Likeness::ClientRequest,
        Recorded::Persisted(persist) => Likeness::Persist(persist.site),
        Recorded::Command(command) => Likeness::Command {
            is_applied: command.is_applied(),
        },
        Recorded::Converted(conversion) if !own_commands.contains(&conversion.digest) => {
            Likeness::Conversion {
                type_name: conversion.type_name,
                is_encoding: conversion.is_encoding,
            }
        }
        Recorded::State(state) => Likeness::State {
            is_leader: state.is_leader,
        },
        Recorded::Converted(_) | Recorded::Snapshot(_) => Likeness::Unique(entry.time()),
    }
}

/// Whether `event` reports `entry`. No two entries of a recording have the same time.
fn is_about(event: &Event, entry: Recorded<'_>) -> bool {
    match (entry, event.anchor) {
        (Recorded::Sent(rpc) | Recorded::Received(rpc), Anchor::Rpc { number, .. }) => {
            rpc.number == number
        }
        _ => event.at == entry.time(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use record::Focus;

    /// Tells the story of a test that fails after 9 s.
    fn tell(script: &str, focus: Option<Focus>, capacity: usize) -> Vec<String> {
        let mut recording = recording_from_script(script);
        recording.end = 9000 * MILLISECOND;
        recording.focus = focus;
        let analysis = Analysis::new(&recording);
        let subject = Subject::of_failure(&analysis).unwrap();
        let story = tell_story(&analysis, subject, &[], &[], capacity);
        Vec::from_iter(story.events.into_iter().map(|event| event.description))
    }

    /// Server 1 accepts a snapshot, and never applies anything again.
    const STUCK_FOLLOWER: &str = "5 apply 1 1 a; 10 apply 1 2 b; 15 apply 0 9 c; 16 apply 2 9 c; \
        20 0>1 snapshot 2 9/2 yes; 30*50+100 0>1 append 2 9/2 yes; 35*50+100 0>2 append 2 9/2 yes";

    #[test]
    fn story_of_a_wait_follows_the_server_that_is_behind_from_its_last_delivery() {
        assert_eq!(
            tell(STUCK_FOLLOWER, None, 9),
            [
                "server 1 applied entry 2 (command b)",
                "server 1 received InstallSnapshot (term 2, lastIncludedIndex 9, lastIncludedTerm \
                 2) from server 0, and replied (not recorded) at 0.0210 s",
                "server 1 received AppendEntries (term 2, prevLogIndex 9, prevLogTerm 2, no \
                 entries, leaderCommit 0) from server 0, and replied (not recorded) at 4.9310 s \
                 (last of 50 since 0.0300 s)",
            ]
        );
    }

    #[test]
    fn heartbeats_are_the_first_to_be_left_out() {
        let lines = tell(STUCK_FOLLOWER, None, 2);
        assert!(lines[1].contains("InstallSnapshot"), "{lines:?}");
    }

    #[test]
    fn story_ends_at_the_violation() {
        let script = "10 apply 1 1 a; 20 apply 1 3 c; 30 0>1 append 2 9/2 yes";
        assert_eq!(
            tell(script, Some(Focus::Mark(1)), 9),
            ["server 1 applied entry 3 (command c) (last of 2 since 0.0100 s)"]
        );
    }
}
