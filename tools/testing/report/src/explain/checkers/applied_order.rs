//! Checkers for the order in which the key/value servers applied commands and snapshots.

use super::service_evidence::{
    CONSECUTIVE_ENTRIES_HELP, EVERY_ENTRY_HELP, STATE_MACHINE_RULE, UNDECODED_ENTRY_NOTE,
};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::raft_rpc::RaftRpc;
use crate::explain::applied_logs::{
    Divergence, Origin, OutOfOrderApply, find_snapshot_source, has_snapshot_by,
};
use crate::explain::handling::HandlerRun;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Delivery, WriteFault};
use record::ServiceEvent;
use std::time::Duration;

pub(super) const APPLY_IN_ORDER_RULE: &str =
    "a server applies each entry once, in index order (Figure 2, All Servers)";

pub(super) const SNAPSHOT_COVERAGE_RULE: &str =
    "a snapshot holds the effect of every entry up to its last index (section 7)";

/// Finds two key/value servers that applied different commands at the same index.
pub(super) fn find_diverging_logs(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let Divergence {
        index,
        first,
        second,
        are_from_apply_channel,
    } = analysis.applied_logs().first_divergence?;
    // A server that skipped a snapshot may have applied a later copy of its command.
    let may_be_later_copy = |command: &ServiceEvent| {
        let copies = analysis.applied_logs().sent.copies_of(command.digest);
        let snapshot = analysis.last_installed_snapshot(command.server, command.at);
        copies.iter().any(|copy| copy.index > index)
            && (snapshot.is_some_and(|snapshot| snapshot.index >= Some(index))
                || !analysis.shows_all_sent_snapshots())
    };
    if may_be_later_copy(first) || may_be_later_copy(second) {
        return None;
    }
    let summary = format!("diverging logs. Two different commands were decoded as entry {index}.");
    let rule = "no two servers apply different entries at one index (State Machine Safety, Figure \
                3)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_cause(Citation::of_conversion(second).with_index(index))
        .with_evidence(Citation::of_conversion(first).with_index(index))
        .help_if(
            analysis.servers.has_snapshots,
            "check how Raft converts log indexes to positions after it has trimmed the log",
        )
        .help_if(
            !are_from_apply_channel,
            "a restarted service may apply only the commands that it receives on the apply channel",
        )
        .help_if(
            sim::SUPPORTED,
            "run `make hunt LAB=2`, which tests Raft alone and can say more about the cause",
        )
        .with_layer(are_from_apply_channel.then_some(Layer::Raft));
    Some(diagnosis)
}

/// Calls `diagnose` with the command that was applied out of log order and that best explains the
/// failure.
///
/// If a Get lacks the write at index 7, that is a jump over index 7, such as from 5 to 9. One on
/// the server that answered the Get comes first, but a server may also have got its state in
/// another's snapshot. A jump from 10 to 14 shows the same bug at best, so it is used only if
/// nothing shows that the Get's server skipped the write.
pub(super) fn diagnose_relevant_jump<'a>(
    analysis: &ServiceAnalysis<'_, 'a>,
    diagnose: impl FnOnce(OutOfOrderApply<'a>) -> Option<Diagnosis>,
) -> Option<Diagnosis> {
    let trace = analysis.trace();
    let missing = trace
        .and_then(|trace| trace.write_with(WriteFault::Missing))
        .and_then(|write| write.committed_entry(analysis.command_log()));
    let reader = trace
        .and_then(|trace| HandlerRun::from_request(trace.wrong_get()?.final_attempt()?.request));
    let find = |is_match: &dyn Fn(&OutOfOrderApply<'_>) -> bool| {
        let logs = analysis.applied_logs();
        let server = reader.as_ref().map(|reader| reader.server);
        logs.find_out_of_order_apply(analysis, |j| {
            is_match(j) && Some(j.command.server) == server
        })
        .or_else(|| logs.find_out_of_order_apply(analysis, is_match))
    };
    let may_explain = |jump: &OutOfOrderApply<'_>| {
        let is_repeat = jump.index <= jump.last_applied;
        let skipped = jump.last_applied + 1..jump.index;
        let index = missing.and_then(|entry| entry.index);
        is_repeat || index.is_none_or(|index| skipped.contains(&index))
    };
    if let Some(jump) = find(&may_explain) {
        return diagnose(jump);
    }
    let delivery = missing
        .zip(reader.as_ref())
        .map(|(entry, reader)| analysis.delivery(entry, reader.server, reader.answered));
    if matches!(delivery, Some(Delivery::Skipped(_))) {
        return None;
    }
    let note =
        "the missing write is not among the skipped entries, but may have been lost likewise";
    Some(diagnose(find(&|_| true)?)?.note(note.to_string()))
}

/// Finds a key/value server that skipped entries, or that applied some again.
pub(super) fn find_skipped_or_repeated_entry(
    analysis: &ServiceAnalysis<'_, '_>,
) -> Option<Diagnosis> {
    diagnose_relevant_jump(analysis, |jump| {
        Some(match jump.origin {
            Origin::Start => diagnose_skip_at_start(analysis, jump),
            Origin::Command(previous) => diagnose_out_of_order_apply(analysis, jump, previous),
            Origin::Snapshot(restored) => diagnose_skip_after_snapshot(analysis, jump, restored),
        })
    })
}

/// Finds a key/value server that lost a write because it restored a snapshot from before that
/// write. Only the write that a Get lacks is considered.
///
/// A service may decode an old snapshot and then ignore it, so this is reported only for a write
/// that is really missing.
pub(super) fn find_rollback_to_old_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
) -> Option<Diagnosis> {
    let commands = analysis.trace()?.write_with(WriteFault::Missing)?.digests();
    let logs = analysis.applied_logs();
    let applies = |server| {
        logs.commands_applied_by(server)
            .filter(|apply| commands.contains(&apply.digest))
    };
    let incarnation =
        |event: &ServiceEvent| analysis.incarnations.running_at(event.server, event.at);
    let find_rollback = |restored: &ServiceEvent| {
        let taken = find_snapshot_source(analysis, restored)?;
        let is_before_write = applies(taken.server)
            .find(|apply| incarnation(apply) == incarnation(taken))
            .is_some_and(|apply| apply.at > taken.at);
        // If Raft applies the write again after the snapshot, nothing is lost.
        let applied = applies(restored.server)
            .filter(|apply| {
                apply.thread == restored.thread && incarnation(apply) == incarnation(restored)
            })
            .last()
            .filter(|apply| apply.at < restored.at)?;
        let next = logs
            .commands_applied_by(restored.server)
            .find(|command| command.thread == restored.thread && command.at > restored.at)?;
        is_before_write.then_some((applied, taken, next))
    };
    let (restored, (applied, taken, next)) = (0..analysis.servers.count)
        .flat_map(|server| logs.snapshots_restored_by(server, Duration::ZERO, analysis.end))
        .filter(|restored| analysis.is_before_shutdown(restored.at))
        .filter_map(|restored| Some((restored, find_rollback(restored)?)))
        .min_by_key(|(restored, _)| restored.at)?;
    let summary = format!(
        "old snapshot. The service of server {} read a snapshot that was older than its state.",
        restored.server
    );
    let rule = "a server's state machine never goes back to an earlier index (Figure 2, State)";
    let diagnosis = Diagnosis::new(summary, rule)
        .with_cause(Citation::of_conversion(restored))
        .with_evidence(Citation::of_conversion(taken))
        .with_evidence(Citation::of_conversion(applied))
        .with_context(Some(Citation::of_conversion(next)))
        .help(
            "in InstallSnapshot, ignore a snapshot that ends at or before commitIndex, and \
             install any later one",
        )
        .help("send snapshots and entries on the apply channel from one thread, in index order")
        .help("if your service is meant to ignore old snapshots, check that it does");
    Some(diagnosis)
}

/// Explains that a server began in the middle of the log, without a snapshot.
fn diagnose_skip_at_start(
    analysis: &ServiceAnalysis<'_, '_>,
    jump: OutOfOrderApply<'_>,
) -> Diagnosis {
    let command = jump.command;
    let server = command.server;
    let has_snapshots = has_snapshot_by(analysis, command.at);
    let restart = analysis.last_restart(server, Duration::ZERO, command.at);
    let occasion = if restart.is_some() {
        " after a restart"
    } else {
        ""
    };
    let entry = jump.entry_name();
    let summary = format!("skipped entries. Server {server} began with {entry}{occasion}.");
    let diagnosis = Diagnosis::new(summary, APPLY_IN_ORDER_RULE)
        .with_offender(server)
        .with_cause(jump.cite())
        .help_if(
            has_snapshots,
            "the service must receive and restore the snapshot before any later entry",
        )
        .help_if(
            !has_snapshots || restart.is_some(),
            "start lastApplied at the snapshot's index, or at 0 without one, and not at a \
             persisted lastApplied or commitIndex",
        )
        .with_context(restart);
    if has_snapshots {
        diagnosis.note("it had not read a snapshot of the earlier entries".to_string())
    } else {
        diagnosis.note(UNDECODED_ENTRY_NOTE.to_string())
    }
}

/// Explains that a server applied an entry right after `previous`, although their indexes are not
/// consecutive.
fn diagnose_out_of_order_apply(
    analysis: &ServiceAnalysis<'_, '_>,
    jump: OutOfOrderApply<'_>,
    previous: &ServiceEvent,
) -> Diagnosis {
    let last_applied = jump.last_applied;
    let server = jump.command.server;
    let is_repeat = jump.index <= last_applied;
    let snapshot = analysis.rpcs.iter().rfind(|rpc| {
        rpc.is_snapshot_for(server)
            && rpc.has_arrived_by(jump.command.at)
            && rpc.index.is_none_or(|index| index >= last_applied)
    });
    let may_have_snapshot = snapshot.is_some() || !analysis.shows_all_sent_snapshots();
    let period = Duration::ZERO..=jump.command.at;
    if !is_repeat
        && !may_have_snapshot
        && let Some(request) =
            analysis.cite_unrecorded_entries(server, Some(last_applied + 1), period)
    {
        return diagnose_gap_in_unrecorded_entries(jump, previous, request);
    }
    let summary = format!(
        "out-of-order apply. Server {server} decoded {} right after entry {last_applied}.",
        jump.entry_name()
    );
    let diagnosis = Diagnosis::new(summary, APPLY_IN_ORDER_RULE)
        .with_offender(server)
        .with_cause(jump.cite())
        .with_evidence(Citation::of_conversion(previous).with_index(last_applied))
        .with_context(snapshot.map(RaftRpc::cite_reply))
        .help_if(
            !is_repeat && may_have_snapshot,
            "Raft must send a snapshot before the entries that follow it, and the service must \
             restore it",
        )
        .help_if(!is_repeat && !may_have_snapshot, EVERY_ENTRY_HELP)
        .help_if(
            is_repeat,
            "check that lastApplied cannot decrease, not even when the log is trimmed",
        )
        .help_if(
            analysis.servers.has_snapshots,
            "in AppendEntries, store each entry at its own index, even if prevLogIndex is inside \
             the snapshot",
        )
        .help("read the entries and advance lastApplied under one lock, on a single thread");
    if is_repeat {
        return diagnosis.with_layer(Some(Layer::Raft));
    }
    diagnosis.note(UNDECODED_ENTRY_NOTE.to_string())
}

/// Explains that a server missed the command after `previous`. It received that entry in `request`,
/// which was recorded only in part, so the entry may already have had the wrong command.
fn diagnose_gap_in_unrecorded_entries(
    jump: OutOfOrderApply<'_>,
    previous: &ServiceEvent,
    request: Citation,
) -> Diagnosis {
    let server = jump.command.server;
    let missed = jump.last_applied + 1;
    let summary = format!(
        "skipped entries. Server {server} missed the command that is entry {missed} elsewhere."
    );
    Diagnosis::new(summary, STATE_MACHINE_RULE)
        .with_offender(server)
        .with_cause(jump.cite())
        .with_evidence(Citation::of_conversion(previous).with_index(jump.last_applied))
        .with_context(Some(request))
        .help(CONSECUTIVE_ENTRIES_HELP)
        .help(EVERY_ENTRY_HELP)
        .note(UNDECODED_ENTRY_NOTE.to_string())
}

/// Explains that a server skipped the entries right after those in its snapshot.
fn diagnose_skip_after_snapshot(
    analysis: &ServiceAnalysis<'_, '_>,
    jump: OutOfOrderApply<'_>,
    restored: &ServiceEvent,
) -> Diagnosis {
    let last_applied = jump.last_applied;
    let server = jump.command.server;
    // If it is unknown which server encoded the snapshot, the evidence starts with the restore.
    let taken = find_snapshot_source(analysis, restored).unwrap_or(restored);
    let summary = format!(
        "snapshot gap. Server {server} skipped the entries between its snapshot and entry {}.",
        jump.index
    );
    diagnose_snapshot_gap(analysis, summary, taken, restored)
        .with_cause(Citation::of_conversion(taken).with_index(last_applied))
        .with_evidence(Citation::of_conversion(restored))
        .with_evidence(jump.cite())
        .note(format!(
            "the server that encoded the snapshot had decoded nothing after entry {last_applied}"
        ))
}

/// Gives the rule and the advice for entries that are missing right after a snapshot, which was
/// encoded in the event `taken`.
pub(super) fn diagnose_snapshot_gap(
    analysis: &ServiceAnalysis<'_, '_>,
    summary: String,
    taken: &ServiceEvent,
    restored: &ServiceEvent,
) -> Diagnosis {
    let restart = analysis
        .last_restart(restored.server, taken.at, restored.at)
        .or_else(|| analysis.last_restart(taken.server, taken.at, restored.at));
    Diagnosis::new(summary, SNAPSHOT_COVERAGE_RULE)
        .with_offender(restored.server)
        .help(
            "the service must give Raft the index of the last entry that it has applied, and read \
             it under the same lock as the state",
        )
        .help(
            "check that Raft keeps each snapshot together with its own index, and sends it to the \
             service before the entries that follow it",
        )
        .help_if(
            restart.is_some(),
            "persist the snapshot and the trimmed log in one call, and after a restart, set \
             lastApplied to the snapshot's index",
        )
        .with_context(restart)
}
