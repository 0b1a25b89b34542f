//! Compares the logs that the key/value servers applied with each other, and with the log in the
//! RPCs.
//!
//! The recording has a digest of each value that a server decoded or encoded. A decoded value is a
//! command if `start` or AppendEntries had values of its type, and a snapshot otherwise. A command
//! does not contain its index, and a retried one can be at several indexes. Its index is therefore
//! inferred from the RPCs and from the commands around it.

mod adjacency;
mod comparison;
mod sent_log;
mod steps;

pub(crate) use comparison::{Apply, Divergence, Origin, OutOfOrderApply};
pub(crate) use sent_log::{SentCopy, SentLog};

use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::recording::Recording;
use crate::explain::fast_hash::{FastHashMap, FastHashSet};
use comparison::ApplyOrderCheck;
use record::ServiceEvent;
use std::time::Duration;

/// The commands and snapshots that the key/value servers applied. There are none in Lab 2.
pub(crate) struct AppliedLogs<'a> {
    /// The commands that servers applied, in chronological order.
    commands: Vec<&'a ServiceEvent>,
    /// Those of `commands` that running servers applied, with their possible indexes.
    pub(crate) applies: Vec<Apply<'a>>,
    /// The snapshots that servers restored, in chronological order.
    restores: Vec<&'a ServiceEvent>,
    /// The commands that servers seem to have applied out of log order, oldest first.
    out_of_order_applies: Vec<OutOfOrderApply<'a>>,
    /// The first index at which two servers applied different commands.
    pub(crate) first_divergence: Option<Divergence<'a>>,
    /// Whether every snapshot appears in the recording. That is the case if the servers encode
    /// their snapshots with labgob, or have taken none.
    pub(crate) are_snapshots_visible: bool,
    pub(crate) sent: SentLog,
    /// Whether all servers applied the same commands in the same order, and continued at the right
    /// entry after each snapshot. It is false if that is unknown.
    pub(crate) are_known_identical: bool,
}

impl<'a> AppliedLogs<'a> {
    pub(super) fn new(recording: &'a Recording) -> AppliedLogs<'a> {
        let events = &recording.servers.service_events;
        let sent = SentLog::new(recording);
        let decoded = || events.iter().filter(|event| !event.is_encoding);
        let mut first_calls = FastHashMap::default();
        for call in recording.servers.start_calls.iter() {
            first_calls.entry(call.digest).or_insert(call.at);
        }
        // A retried command may also be at an index that no recorded RPC shows.
        let has_known_indexes = |command: &ServiceEvent| {
            let first_call = first_calls
                .get(&command.digest)
                .filter(|_| recording.covers(Source::StartCalls, TEST_START));
            recording.covers(Source::Entries, first_call.copied().unwrap_or(TEST_START))
        };
        let command_types: FastHashSet<&str> = decoded()
            .filter(|event| {
                first_calls.contains_key(&event.digest) || !sent.indexes_of(event.digest).is_empty()
            })
            .map(|event| event.type_name)
            .collect();
        let (commands, restores): (Vec<_>, Vec<_>) =
            decoded().partition(|event| command_types.contains(event.type_name));

        let comparison =
            ApplyOrderCheck::new(steps::collect_steps(recording, &command_types), &sent);
        let unverified_steps: Vec<usize> = comparison.unverified_steps().collect();
        // A service may use another format than labgob for its snapshots.
        let is_snapshot_encoding =
            |event: &ServiceEvent| event.is_encoding && !command_types.contains(event.type_name);
        let are_snapshots_visible =
            !has_snapshot_by(recording, Duration::MAX) || events.iter().any(is_snapshot_encoding);
        let mut out_of_order_applies: Vec<_> = unverified_steps
            .iter()
            .filter_map(|step| comparison.prove_out_of_order_apply(*step))
            .filter(|jump| {
                has_known_indexes(jump.command)
                    && match jump.origin {
                        Origin::Command(previous) => has_known_indexes(previous),
                        Origin::Start | Origin::Snapshot(_) => true,
                    }
                    && recording.covers(Source::Conversions, jump.command.at)
            })
            .collect();
        if !are_snapshots_visible {
            let first_snapshot = out_of_order_applies
                .partition_point(|jump| !has_snapshot_by(recording, jump.command.at));
            out_of_order_applies.truncate(first_snapshot);
        }
        let first_divergence = comparison.find_divergence();
        AppliedLogs {
            are_known_identical: !sent.copies.is_empty()
                && !commands.is_empty()
                && unverified_steps.is_empty()
                && first_divergence.is_none(),
            commands,
            applies: comparison.into_applies(),
            restores,
            are_snapshots_visible,
            out_of_order_applies,
            first_divergence: first_divergence
                .filter(|pair| has_known_indexes(pair.first) && has_known_indexes(pair.second)),
            sent,
        }
    }

    /// Returns the first command that was applied out of log order and that satisfies `is_match`.
    pub(crate) fn find_out_of_order_apply(
        &self,
        recording: &Recording,
        is_match: impl Fn(&OutOfOrderApply<'a>) -> bool,
    ) -> Option<OutOfOrderApply<'a>> {
        let jump = self.out_of_order_applies.iter().copied().find(is_match)?;
        self.has_one_decoding_thread(recording, jump.command.server, jump.command.at)
            .then_some(jump)
    }

    /// Whether at most one thread decodes the commands of the incarnation of `server` that runs at
    /// `time`. Only then does their order show in which order Raft delivered them.
    pub(crate) fn has_one_decoding_thread(
        &self,
        recording: &Recording,
        server: usize,
        time: Duration,
    ) -> bool {
        let incarnation = |time| recording.incarnations.running_at(server, time);
        let commands = || self.commands_applied_by(server);
        let own = commands().filter(|event| incarnation(event.at) == incarnation(time));
        let mut turns = Vec::from_iter(own);
        turns.dedup_by_key(|event| event.thread);
        // A thread of a crashed incarnation may still decode, but no command that is new since.
        let start = turns.first().map(|first| first.at);
        let earlier = commands().filter(|event| Some(event.at) < start);
        let known = FastHashSet::from_iter(earlier.map(|event| event.thread));
        turns.retain(|e| !known.contains(&e.thread) || self.sent.first_sent(e.digest) > start);
        turns.iter().all(|event| event.thread == turns[0].thread)
    }

    /// Iterates over the commands that `server` applied.
    pub(crate) fn commands_applied_by(
        &self,
        server: usize,
    ) -> impl Iterator<Item = &'a ServiceEvent> {
        let commands = self.commands.iter().copied();
        commands.filter(move |event| event.server == server)
    }

    /// Iterates over the snapshots that `server` restored between `begin` and `end`.
    pub(crate) fn snapshots_restored_by(
        &self,
        server: usize,
        begin: Duration,
        end: Duration,
    ) -> impl Iterator<Item = &'a ServiceEvent> {
        let restores = self.restores.iter().copied();
        restores.filter(move |event| event.server == server && (begin..=end).contains(&event.at))
    }
}

/// Whether any server may have had a snapshot by `time`.
pub(crate) fn has_snapshot_by(recording: &Recording, time: Duration) -> bool {
    let servers = &recording.servers;
    let is_sent = |rpc: &RaftRpc| rpc.kind == RpcKind::Snapshot && rpc.sent <= time;
    let is_encoded = |event: &ServiceEvent| event.is_encoding && event.at <= time;
    servers.has_snapshots
        && (!recording.covers(Source::Snapshots, TEST_START)
            || !recording.covers(Source::Entries, TEST_START)
            || servers.snapshot_saves.iter().any(|save| save.at <= time)
            || servers.service_events.iter().any(is_encoded)
            || recording.rpcs.iter().any(is_sent))
}

/// Returns the event in which the `restored` snapshot was encoded. Several servers may encode the
/// same bytes, so this follows the snapshot back through the InstallSnapshot RPCs.
pub(crate) fn find_snapshot_source<'a>(
    recording: &'a Recording,
    restored: &ServiceEvent,
) -> Option<&'a ServiceEvent> {
    let events = recording.servers.service_events.iter();
    let encodings: Vec<&ServiceEvent> = events
        .filter(|event| {
            event.is_encoding && event.digest == restored.digest && event.at < restored.at
        })
        .collect();
    let last = encodings.last()?;
    if encodings.iter().all(|event| event.server == last.server) {
        return Some(last);
    }
    let mut holder = restored.server;
    let mut time = restored.at;
    loop {
        let mut earlier = encodings.iter().filter(|event| event.at < time);
        if let Some(own) = earlier.rfind(|event| event.server == holder) {
            return Some(own);
        }
        let mut earlier = recording.rpcs.iter().filter(|rpc| rpc.sent < time);
        let install =
            earlier.rfind(|rpc| rpc.is_snapshot_for(holder) && rpc.has_arrived_by(time))?;
        holder = install.from;
        time = install.sent;
    }
}
