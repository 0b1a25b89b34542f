//! Checkers for a snapshot that Raft acknowledged, but that the service never restored.

use super::applied_order::{diagnose_relevant_jump, diagnose_snapshot_gap};
use super::service_evidence::{
    CONSECUTIVE_ENTRIES_HELP, EITHER_LAYER_NOTE, EVERY_ENTRY_HELP, STATE_MACHINE_RULE,
    UNDECODED_ENTRY_NOTE,
};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::Source;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::raft_rpc::RaftRpc;
use crate::analysis::text::format_time;
use crate::explain::applied_logs::{OutOfOrderApply, find_snapshot_source};
use crate::explain::command_log::LogEntry;
use crate::explain::service_analysis::ServiceAnalysis;
use record::ServiceEvent;
use std::time::Duration;

const RESTORE_RULE: &str =
    "a follower resets its state machine from a snapshot that it installs (Figure 13, step 8)";

/// Finds a service that skipped the entries in an acknowledged snapshot without restoring it.
pub(super) fn find_skipped_snapshot(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    diagnose_relevant_jump(analysis, |jump| diagnose_jump_over_snapshot(analysis, jump))
}

fn diagnose_jump_over_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    jump: OutOfOrderApply<'_>,
) -> Option<Diagnosis> {
    let ServiceEvent { server, at, .. } = *jump.command;
    let started = analysis.incarnation_start_time(server, at)?;
    let snapshot = acknowledged_snapshots(analysis, server, started).rfind(|rpc| {
        rpc.has_arrived_by(at)
            && rpc.index > Some(jump.last_applied)
            && rpc.index < Some(jump.index)
    })?;
    let logs = analysis.applied_logs();
    let mut restores = logs.snapshots_restored_by(server, snapshot.arrived?, analysis.end);
    // A snapshot that is restored after later entries is in the wrong order instead.
    if !analysis.covers(Source::Conversions, snapshot.sent)
        || restores
            .any(|restored| analysis.incarnation_start_time(server, restored.at) == Some(started))
    {
        return None;
    }
    Some(diagnose_unrestored_snapshot(snapshot, at).with_evidence(jump.cite()))
}

/// Explains that a server skipped the write in `entry`. It applied the later command `next` without
/// having applied the write or restored a snapshot that can include it.
pub(super) fn diagnose_skipped_write(
    analysis: &ServiceAnalysis<'_, '_>,
    entry: &LogEntry<'_>,
    next: &ServiceEvent,
) -> Diagnosis {
    let server = next.server;
    let started = analysis
        .incarnation_start_time(server, next.at)
        .unwrap_or_default();
    let index = entry.index;
    let logs = analysis.applied_logs();
    let last_restore = logs.snapshots_restored_by(server, started, next.at).last();
    let since = last_restore.map_or(started, |restored| restored.at);
    let snapshot = acknowledged_snapshots(analysis, server, since)
        .find(|rpc| rpc.has_arrived_by(next.at) && index.is_some() && rpc.index >= index);
    if snapshot.is_none()
        && let Some(restored) = last_restore
        && let Some(diagnosis) = diagnose_write_after_snapshot(analysis, restored, next)
    {
        return diagnosis;
    }
    let restart = analysis.last_restart(server, entry.call.at, next.at);
    let diagnosis = snapshot
        .map(|snapshot| diagnose_unrestored_snapshot(snapshot, next.at))
        .unwrap_or_else(|| {
            let subject = restart.map_or("Server", |_| "After its restart, server");
            let summary = format!(
                "skipped entries. {subject} {server} decoded later commands, but not a completed \
                 write."
            );
            let unrecorded =
                analysis.cite_unrecorded_entries(server, index, entry.call.at..=next.at);
            let replay_help =
                "after a restart, the service must get the snapshot and every later entry again";
            Diagnosis::new(summary, STATE_MACHINE_RULE)
                .with_offender(server)
                .note(UNDECODED_ENTRY_NOTE.to_string())
                .help_if(unrecorded.is_some(), CONSECUTIVE_ENTRIES_HELP)
                .with_context(unrecorded)
                .help_if(restart.is_some(), replay_help)
                .help(EVERY_ENTRY_HELP)
        });
    diagnosis
        .with_evidence(Citation::of_conversion(next))
        .with_context(restart)
}

/// Explains a skipped write if `next` is the first command after the `restored` snapshot.
fn diagnose_write_after_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    restored: &ServiceEvent,
    next: &ServiceEvent,
) -> Option<Diagnosis> {
    let server = next.server;
    let logs = analysis.applied_logs();
    let first = logs
        .commands_applied_by(server)
        .find(|command| command.at >= restored.at)?;
    if !std::ptr::eq(first, next) {
        return None;
    }
    let taken = find_snapshot_source(analysis, restored).unwrap_or(restored);
    let summary = format!(
        "snapshot gap. Server {server} skipped a write between its snapshot and the next command."
    );
    let diagnosis = diagnose_snapshot_gap(analysis, summary, taken, restored)
        .with_evidence(Citation::of_conversion(taken))
        .with_evidence(Citation::of_conversion(restored))
        .with_evidence(Citation::of_conversion(next))
        .note(EITHER_LAYER_NOTE.to_string());
    Some(diagnosis)
}

/// Iterates over the InstallSnapshot RPCs that reached `server` after `since` and were not
/// rejected. RPCs that may carry only a chunk of a snapshot are left out.
fn acknowledged_snapshots<'a>(
    analysis: &'a ServiceAnalysis<'_, '_>,
    server: usize,
    since: Duration,
) -> impl DoubleEndedIterator<Item = &'a RaftRpc> {
    analysis.rpcs.iter().filter(move |rpc| {
        rpc.is_snapshot_for(server)
            && !rpc.is_snapshot_chunk
            && rpc.arrived >= Some(since)
            && rpc.index.is_some()
            && rpc.receiver_incarnation.is_some()
            && rpc.is_granted != Some(false)
            && rpc.reply_term.is_none_or(|term| Some(term) <= rpc.term)
    })
}

fn diagnose_unrestored_snapshot(snapshot: &RaftRpc, time: Duration) -> Diagnosis {
    let summary = format!(
        "snapshot not restored. Server {} got a snapshot that its service had not read by {}.",
        snapshot.to,
        format_time(time)
    );
    Diagnosis::new(summary, RESTORE_RULE)
        .with_offender(snapshot.to)
        .with_cause(snapshot.cite_reply())
        .note("either Raft did not deliver the snapshot, or the service ignored it".to_string())
        .help(
            "after InstallSnapshot, Raft must send the snapshot on the apply channel before later \
             entries, and the service must restore it if it is newer than its state",
        )
}
