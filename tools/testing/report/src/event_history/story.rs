//! Tells what one server did between the last moment at which it was right and the violation.
//!
//! This needs no checker, so it also works for a bug that none of them knows. Each entry from that
//! moment until the failure is in a row of the story, or in its list of omitted entries.

use super::event::{Anchor, Event};
use super::subject::Subject;
use super::summary::Summary;
use super::wording::{Detail, describe_entry};
use crate::analysis::citation::{CitableRpc, Citation, Entry};
use crate::analysis::coverage::Count;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::text::format_time;
use record::CallSite;
use std::collections::{HashMap, HashSet};
use std::time::Duration;

/// The number of entries that one row can stand for. Each must be decoded, which takes time.
const MAX_ENTRIES_PER_ROW: usize = 2500;

/// The events of one server's story.
pub(super) struct Story {
    pub(super) events: Vec<Event>,
    /// The entries for which there was no room, and those between the violation and the failure.
    pub(super) omitted: Vec<Citation>,
}

/// An entry of the recording that belongs to the story.
struct StoryEntry {
    citation: Citation,
    likeness: Likeness,
    /// The entry's term, or the index of a command. See [`Likeness::continues`].
    sequence_number: u64,
}

/// Entries that are alike, in chronological order. They share a row if they have the same words.
struct Group {
    likeness: Likeness,
    citations: Vec<Citation>,
}

/// What entries must have in common to share a row.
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

/// Which entries get a row if there is no room for all, with the least important first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    /// A story is about Raft. A trace shows the clients' requests.
    ClientRequest,
    Routine,
    Normal,
}

impl Likeness {
    fn importance(self) -> Importance {
        match self {
            Likeness::ClientRequest => Importance::ClientRequest,
            Likeness::Rpc {
                is_heartbeat: true,
                is_granted: None | Some(true),
                ..
            }
            | Likeness::Persist(_)
            | Likeness::State { .. } => Importance::Routine,
            _ => Importance::Normal,
        }
    }

    /// Whether a row for `count` such entries is the usual traffic of a cluster that works.
    fn is_healthy(self, count: usize) -> bool {
        match self {
            Likeness::Rpc { is_granted, .. } => is_granted == Some(true),
            Likeness::Command { is_applied } => is_applied,
            Likeness::Persist(_) => count > 1,
            Likeness::ClientRequest | Likeness::Conversion { .. } | Likeness::State { .. } => true,
            Likeness::Unique(_) => false,
        }
    }

    /// Whether an entry with the sequence number `next` may share a row with the `previous` one. A
    /// range would hide a term that goes down, and an index that is skipped or repeated.
    fn continues(self, previous: u64, next: u64) -> bool {
        match self {
            Likeness::Command { is_applied: true } => next == previous + 1,
            _ => next >= previous,
        }
    }
}

/// Tells the story of `subject` in at most `capacity` events. It skips the entries of the events
/// that are already `shown`, and it merges no entries across a restart or one of the `faults`.
pub(super) fn tell_story(
    analysis: &Analysis<'_>,
    subject: Subject,
    shown: &[Event],
    faults: &[Event],
    capacity: usize,
) -> Story {
    let known = shown.iter().chain(faults).flat_map(|event| &event.entries);
    let mut known: HashSet<Topic> = known.map(|citation| topic(*citation)).collect();
    let mut entries = collect_entries(analysis, subject, &known);
    entries.sort_by_key(|entry| entry.citation.time());

    let lives = analysis.servers.lives.iter();
    let own_lives = lives.filter(|event| event.server == subject.server);
    let mut breaks = Vec::from_iter(own_lives.map(|event| event.at));
    breaks.extend(faults.iter().map(|fault| fault.at));
    breaks.sort();
    let period_of = |entry: &StoryEntry| breaks.partition_point(|at| *at < entry.citation.time());
    let periods = entries.chunk_by(|one, next| period_of(one) == period_of(next));
    let mut groups: Vec<Group> = periods.flat_map(group_entries).collect();

    // Each group needs at least one row, so only the most important ones have to be worded.
    groups.sort_by_key(|group| {
        let last = group.citations.last().map(|last| last.time());
        (group.likeness.importance(), last)
    });
    groups.drain(..groups.len().saturating_sub(capacity));
    let mut rows = Vec::new();
    for group in groups {
        let likeness = group.likeness;
        for mut event in group.into_events(analysis) {
            event.is_healthy = likeness.is_healthy(event.recorded_count());
            rows.push((likeness, event));
        }
    }
    rows.sort_by_key(|(likeness, event)| (likeness.importance(), event.at));
    rows.drain(..rows.len().saturating_sub(capacity));
    let mut events = Vec::from_iter(rows.into_iter().map(|(_, event)| event));
    events.sort_by_key(|event| event.at);

    let told = events.iter().flat_map(|event| &event.entries);
    known.extend(told.map(|citation| topic(*citation)));
    let untold = collect_entries(analysis, subject.until_failure(analysis), &known);
    let omitted = Vec::from_iter(untold.into_iter().map(|entry| entry.citation));
    Story { events, omitted }
}

/// Returns the entries of the subject's server and period, other than the `known` ones.
fn collect_entries(
    analysis: &Analysis<'_>,
    subject: Subject,
    known: &HashSet<Topic>,
) -> Vec<StoryEntry> {
    let mut entries = collect_rpcs(analysis, subject);
    entries.append(&mut collect_local_entries(analysis, subject.server));
    entries.retain(|entry| {
        (subject.begin..=subject.end).contains(&entry.citation.time())
            && !known.contains(&topic(entry.citation))
    });
    entries
}

/// Identifies an entry of the recording. All stages of an RPC have the same topic.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Topic {
    Rpc(usize),
    Other(Entry, Duration, Option<usize>),
}

pub(super) fn topic(citation: Citation) -> Topic {
    match citation.entry() {
        Entry::Rpc(number, _) => Topic::Rpc(number),
        entry => Topic::Other(entry, citation.time(), citation.server()),
    }
}

impl Group {
    /// Returns a row for each wording among the entries.
    fn into_events(self, analysis: &Analysis<'_>) -> Vec<Event> {
        let excess = self.citations.len().saturating_sub(MAX_ENTRIES_PER_ROW);
        let mut rows: Vec<(Summary, Vec<Event>)> = Vec::new();
        for citation in &self.citations[excess..] {
            let Some(event) = describe_entry(analysis, *citation, Detail::Mergeable) else {
                continue;
            };
            let summary = Summary::new(&event.description);
            match rows
                .iter_mut()
                .find(|(row, _)| row.has_same_words(&summary))
            {
                Some((row, members)) => {
                    row.merge(&summary);
                    members.push(event);
                }
                None => rows.push((summary, vec![event])),
            }
        }
        let is_thinned = analysis.coverage.omits_repeats;
        let count = |recorded| match self.likeness {
            Likeness::Rpc { .. } if is_thinned => Count::AtLeast(recorded),
            Likeness::ClientRequest if analysis.omits_requests() => Count::AtLeast(recorded),
            _ => Count::Exactly(recorded),
        };
        let to_event = |(summary, members): (Summary, Vec<Event>)| match &members[..] {
            [only] => describe_entry(analysis, only.entries[0], Detail::Compact),
            _ => merge_events(summary, count(members.len()), members),
        };
        rows.into_iter().filter_map(to_event).collect()
    }
}

/// Creates the row for `members`, of which `summary` is true. It has the time of the last one.
fn merge_events(summary: Summary, count: Count, mut members: Vec<Event>) -> Option<Event> {
    let since = format_time(members.first()?.at);
    let entries = members.iter().flat_map(|member| &member.entries);
    let entries = entries.copied().collect();
    let mut row = members.pop()?;
    row.description = match row.anchor {
        // Only the changes of a state are recorded, so the number of calls is unknown.
        Anchor::Role(_) => format!("{summary} (since {since})"),
        _ => format!("{summary} ({count} times since {since})"),
    };
    row.summary = Some(summary);
    row.entries = entries;
    for member in members {
        row.source_locations
            .retain(|location| member.source_locations.contains(location));
        if member.called_function != row.called_function {
            row.called_function = None;
        }
        if let Some(site) = member.call_site
            && !row.other_call_sites.iter().any(|s| std::ptr::eq(*s, site))
        {
            row.other_call_sites.push(site);
        }
    }
    Some(row)
}

/// Cites the last that the subject had seen of each of its RPCs by the end of its period.
fn collect_rpcs(analysis: &Analysis<'_>, subject: Subject) -> Vec<StoryEntry> {
    let Subject { server, end, .. } = subject;
    let new_entry = |rpc: &RaftRpc, citation, is_sent, peer, is_answered: bool| StoryEntry {
        citation,
        likeness: Likeness::Rpc {
            kind: rpc.kind,
            is_sent,
            peer,
            is_heartbeat: rpc.is_heartbeat(),
            is_answered,
            is_granted: rpc.is_granted.filter(|_| is_answered),
        },
        sequence_number: rpc.term.unwrap_or(0),
    };
    let mut entries = Vec::new();
    for rpc in &analysis.rpcs {
        // The leftover threads of a crashed server are not part of its story.
        let as_sender = (rpc.from == server && rpc.sender_incarnation.is_some()).then(|| {
            let result = Some(rpc.cite_result()).filter(|result| result.time() <= end);
            let citation = result.unwrap_or(rpc.cite_request());
            let has_reply = citation != rpc.cite_request();
            let is_rejected = has_reply && rpc.is_granted == Some(false);
            let peer = (is_rejected || rpc.to == rpc.from).then_some(rpc.to);
            new_entry(rpc, citation, true, peer, has_reply)
        });
        let as_receiver = (rpc.to == server && rpc.has_arrived_by(end)).then(|| {
            let citation = rpc.cite_handler_at(end);
            let is_answered = citation != rpc.cite_arrival();
            new_entry(rpc, citation, false, Some(rpc.from), is_answered)
        });
        // A server may call itself.
        let sides = as_sender.into_iter().chain(as_receiver);
        entries.extend(sides.max_by_key(|entry| entry.citation.time()));
    }
    for request in &analysis.requests {
        if request.server == Some(server) && request.arrived.is_some() {
            entries.push(StoryEntry {
                citation: request.cite_handler_at(end),
                likeness: Likeness::ClientRequest,
                sequence_number: 0,
            });
        }
    }
    entries
}

/// Cites everything that `server` did other than RPCs.
fn collect_local_entries(analysis: &Analysis<'_>, server: usize) -> Vec<StoryEntry> {
    let events = &analysis.servers;
    let mut entries = Vec::new();
    let mut add = |citation: Citation, likeness, sequence_number| {
        if citation.server() == Some(server) {
            entries.push(StoryEntry {
                citation,
                likeness,
                sequence_number,
            });
        }
    };
    for persist in record::persists_of(server) {
        let likeness = Likeness::Persist(persist.site);
        add(Citation::of_persist(server, persist), likeness, 0);
    }
    for command in events.marks.iter() {
        let is_applied = command.is_applied();
        let likeness = Likeness::Command { is_applied };
        add(Citation::of_command(command), likeness, command.index);
    }
    for snapshot in events.snapshot_transfers.iter() {
        let likeness = Likeness::Unique(snapshot.at);
        add(Citation::of_snapshot(snapshot), likeness, 0);
    }
    for conversion in events.service_events.iter() {
        let likeness = Likeness::Conversion {
            type_name: conversion.type_name,
            is_encoding: conversion.is_encoding,
        };
        add(Citation::of_conversion(conversion), likeness, 0);
    }
    for state in events.states.iter() {
        let is_leader = state.is_leader;
        let likeness = Likeness::State { is_leader };
        add(Citation::of_state(state), likeness, state.term);
    }
    entries
}

/// Groups the entries that are alike.
fn group_entries(entries: &[StoryEntry]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    // The position of the newest group of each likeness, and its last sequence number.
    let mut open_groups: HashMap<Likeness, (usize, u64)> = HashMap::new();
    for entry in entries {
        let likeness = entry.likeness;
        let position = match open_groups.get(&likeness) {
            Some(&(position, last)) if likeness.continues(last, entry.sequence_number) => position,
            _ => {
                let citations = Vec::new();
                groups.push(Group {
                    likeness,
                    citations,
                });
                groups.len() - 1
            }
        };
        groups[position].citations.push(entry.citation);
        open_groups.insert(likeness, (position, entry.sequence_number));
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use record::Focus;

    /// Tells the story of a test that fails after 9 s, and counts what it leaves out.
    fn tell(script: &str, focus: Option<Focus>, capacity: usize) -> (Vec<String>, usize) {
        let mut recording = recording_from_script(script);
        recording.end = 9000 * MILLISECOND;
        recording.focus = focus;
        let analysis = Analysis::new(&recording);
        let subject = Subject::of_failure(&analysis).unwrap();
        let story = tell_story(&analysis, subject, &[], &[], capacity);
        let lines = story.events.into_iter().map(|event| event.description);
        (lines.collect(), story.omitted.len())
    }

    /// Server 1 accepts a snapshot, and never applies anything again.
    const STUCK_FOLLOWER: &str = "5 apply 1 1 a; 10 apply 1 2 b; 15 apply 0 9 c; 16 apply 2 9 c; \
        20 0>1 snapshot 2 9/2 yes; 30*50+100 0>1 append 2 9/2 yes; 35*50+100 0>2 append 2 9/2 yes";

    #[test]
    fn story_of_a_wait_follows_the_server_that_is_behind_from_its_last_delivery() {
        assert_eq!(
            tell(STUCK_FOLLOWER, None, 9).0,
            [
                "server 1 applied entry 2 (command b)",
                "server 1 replied yes to server 0's InstallSnapshot (term 2, lastIncluded 9/2), \
                 received at 0.0200 s",
                "server 1 replied yes to server 0's AppendEntries (term 2, prevLog 9/2, no \
                 entries, commit 0) (50 times since 0.0310 s)",
            ]
        );
    }

    #[test]
    fn story_of_a_lost_command_follows_the_server_that_accepted_it() {
        let (lines, _) = tell("10 start 1 1 a 1; 500 state 2 2 leader", None, 9);
        assert_eq!(lines, ["start(a) on server 1 returned index 1, term 1"]);
    }

    #[test]
    fn heartbeats_are_the_first_to_be_left_out_and_each_is_counted() {
        let (lines, omitted_count) = tell(STUCK_FOLLOWER, None, 2);
        assert!(lines[1].contains("InstallSnapshot"), "{lines:?}");
        assert_eq!(omitted_count, 50);
    }

    #[test]
    fn events_after_the_violation_are_counted_and_no_range_hides_a_skipped_index() {
        let script = "10 apply 1 1 7; 20 apply 1 3 9; 30 0>1 append 2 9/2 yes";
        let (lines, omitted_count) = tell(script, Some(Focus::Mark(1)), 9);
        assert_eq!(
            lines,
            [
                "server 1 applied entry 1 (command 7)",
                "server 1 applied entry 3 (command 9)"
            ]
        );
        assert_eq!(omitted_count, 1);
    }

    #[test]
    fn story_goes_on_after_the_last_call_of_the_failing_thread() {
        let script = "10 start 1 1 7 1; 20 start 1 1 8 1; 30 apply 1 1 7";
        let (lines, _) = tell(script, Some(Focus::Mark(0)), 9);
        assert!(lines[0].starts_with("start(7 to 8)"), "{lines:?}");
        assert_eq!(lines[1], "server 1 applied entry 1 (command 7)");
    }

    #[test]
    fn leader_that_the_test_saw_is_not_attributed_to_get_state() {
        assert_eq!(
            tell("10 claims 0 4", Some(Focus::Server(0)), 9).0,
            ["server 0 told the test that it was leader in term 4"]
        );
    }

    #[test]
    fn terms_share_a_row_as_a_range_until_one_goes_down() {
        let script = "10*3+10 state 0 0++; 50 state 0 1";
        assert_eq!(
            tell(script, Some(Focus::Server(0)), 9).0,
            [
                "get_state() on server 0 returned term 0 to 2, not leader (since 0.0100 s)",
                "get_state() on server 0 returned term 1, not leader"
            ]
        );
    }
}
