//! Tells what one server did between the last moment at which it was right and the violation.
//!
//! This needs no checker, so it also works for a bug that none of them knows.

use super::event::Event;
use super::subject::Subject;
use super::wording::describe;
use crate::analysis::citation::{CitableRpc, Citation, Entry};
use crate::analysis::coverage::Count;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::text::format_time;
use record::CallSite;
use std::collections::HashMap;
use std::time::Duration;

/// The events of one server's story.
pub(super) struct Story {
    pub(super) events: Vec<Event>,
    /// The number of further events for which there was no room.
    pub(super) omitted_count: usize,
}

/// Entries that are alike, and that share one line.
struct Repetition {
    likeness: Likeness,
    first_time: Duration,
    last: Citation,
    count: usize,
}

/// What entries must have in common to share a line.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Likeness {
    Rpc {
        kind: RpcKind,
        is_sent: bool,
        /// The other server. It does not matter for a request that was sent and not rejected.
        peer: Option<usize>,
        is_heartbeat: bool,
        is_answered: bool,
        is_granted: Option<bool>,
    },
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

impl Likeness {
    fn is_routine(self) -> bool {
        match self {
            Likeness::Rpc {
                is_heartbeat,
                is_granted,
                ..
            } => is_heartbeat && is_granted != Some(false),
            Likeness::State { .. } => true,
            _ => false,
        }
    }
}

/// Tells the story of `subject` in at most `capacity` events. It leaves out the `known` entries,
/// and it folds no entries across one of the `faults`.
pub(super) fn tell_story(
    analysis: &Analysis<'_>,
    subject: Subject,
    known: &[Citation],
    faults: &[Event],
    capacity: usize,
) -> Story {
    let mut entries = collect_rpcs(analysis, subject);
    entries.append(&mut collect_local_entries(analysis, subject.server));
    entries.retain(|(citation, _)| {
        (subject.begin..=subject.end).contains(&citation.time())
            && !known.iter().any(|other| is_same_topic(*citation, *other))
    });
    entries.sort_by_key(|(citation, _)| citation.time());
    let is_uninterrupted = |(one, _): &(Citation, Likeness), (next, _): &(Citation, Likeness)| {
        let period = one.time()..next.time();
        !faults.iter().any(|fault| period.contains(&fault.at))
    };
    let chunks = entries.chunk_by(is_uninterrupted);
    let mut repetitions: Vec<Repetition> = chunks.flat_map(fold).collect();

    // Routine entries are the first to go, and otherwise the oldest ones.
    repetitions.sort_by_key(|one| (!one.likeness.is_routine(), one.last.time()));
    let omitted_count = repetitions.len().saturating_sub(capacity);
    let mut events: Vec<Event> = repetitions[omitted_count..]
        .iter()
        .filter_map(|repetition| repetition.to_event(analysis))
        .collect();
    events.sort_by_key(|event| event.at);
    Story {
        events,
        omitted_count,
    }
}

/// Whether two citations refer to the same entry, or to stages of the same RPC.
fn is_same_topic(one: Citation, other: Citation) -> bool {
    match (one.entry(), other.entry()) {
        (Entry::Rpc(number, _), Entry::Rpc(other_number, _)) => number == other_number,
        _ => one.has_same_entry(other),
    }
}

impl Repetition {
    fn to_event(&self, analysis: &Analysis<'_>) -> Option<Event> {
        let mut event = describe(analysis, self.last)?;
        if self.count > 1 {
            let since = format_time(self.first_time);
            let count = match self.likeness {
                Likeness::Rpc { .. } if analysis.coverage.omits_repeats => {
                    Count::AtLeast(self.count)
                }
                _ => Count::Exactly(self.count),
            };
            event.description += &format!(" (last of {count} like it since {since})");
        }
        Some(event)
    }
}

/// Cites the last that the subject had seen of each of its RPCs by the end of its period.
fn collect_rpcs(analysis: &Analysis<'_>, subject: Subject) -> Vec<(Citation, Likeness)> {
    let Subject { server, end, .. } = subject;
    let latest = |later: Citation, earlier| if later.time() <= end { later } else { earlier };
    let classify = |rpc: &RaftRpc, is_sent, peer, is_answered: bool| Likeness::Rpc {
        kind: rpc.kind,
        is_sent,
        peer,
        is_heartbeat: rpc.is_heartbeat(),
        is_answered,
        is_granted: rpc.is_granted.filter(|_| is_answered),
    };
    let mut entries = Vec::new();
    for rpc in &analysis.rpcs {
        // The leftover threads of a crashed server are not part of its story.
        if rpc.from == server && rpc.sender_incarnation.is_some() {
            let citation = latest(rpc.cite_result(), rpc.cite_request());
            let has_reply = citation != rpc.cite_request();
            let is_rejected = has_reply && rpc.is_granted == Some(false);
            let peer = (is_rejected || rpc.to == rpc.from).then_some(rpc.to);
            entries.push((citation, classify(rpc, true, peer, has_reply)));
        }
        if rpc.to == server && rpc.arrived.is_some() {
            let citation = latest(rpc.cite_reply(), rpc.cite_arrival());
            let is_answered = citation != rpc.cite_arrival();
            entries.push((citation, classify(rpc, false, Some(rpc.from), is_answered)));
        }
    }
    entries
}

/// Cites everything that `server` did other than RPCs.
fn collect_local_entries(analysis: &Analysis<'_>, server: usize) -> Vec<(Citation, Likeness)> {
    let events = &analysis.servers;
    let mut entries = Vec::new();
    for persist in record::persists_of(server) {
        let likeness = Likeness::Persist(persist.site);
        entries.push((Citation::of_persist(server, persist), likeness));
    }
    for command in events.marks.iter() {
        let is_applied = command.is_applied();
        entries.push((
            Citation::of_command(command),
            Likeness::Command { is_applied },
        ));
    }
    for snapshot in events.snapshot_transfers.iter() {
        entries.push((
            Citation::of_snapshot(snapshot),
            Likeness::Unique(snapshot.at),
        ));
    }
    for conversion in events.service_events.iter() {
        let likeness = Likeness::Conversion {
            type_name: conversion.type_name,
            is_encoding: conversion.is_encoding,
        };
        entries.push((Citation::of_conversion(conversion), likeness));
    }
    for state in events.states.iter() {
        let is_leader = state.is_leader;
        entries.push((Citation::of_state(state), Likeness::State { is_leader }));
    }
    entries.retain(|(citation, _)| citation.server() == Some(server));
    entries
}

/// Groups the entries that are alike.
fn fold(entries: &[(Citation, Likeness)]) -> Vec<Repetition> {
    let mut repetitions: HashMap<Likeness, Repetition> = HashMap::new();
    for &(citation, likeness) in entries {
        let repetition = repetitions.entry(likeness).or_insert(Repetition {
            likeness,
            first_time: citation.time(),
            last: citation,
            count: 0,
        });
        repetition.last = citation;
        repetition.count += 1;
    }
    let mut repetitions = Vec::from_iter(repetitions.into_values());
    repetitions.sort_by_key(|repetition| repetition.first_time);
    repetitions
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
                "server 1 replied yes to server 0's InstallSnapshot (term 2, lastIncluded 9/2), \
                 received at 0.0200 s",
                "server 1 replied yes to server 0's AppendEntries (term 2, prevLog 9/2, no \
                 entries, commit 0), received at 4.9300 s (last of 50 like it since 0.0310 s)",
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
            ["server 1 applied entry 3 (command c) (last of 2 like it since 0.0100 s)"]
        );
    }
}
