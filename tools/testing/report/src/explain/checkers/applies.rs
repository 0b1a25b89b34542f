//! A checker for the order in which a server applies entries.

use super::applied_order::APPLY_IN_ORDER_RULE;
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RaftRpc;
use record::{CommandEvent, CommandStage};
use std::ops::RangeInclusive;
use std::time::Duration;

/// Finds a server that applied an entry again, or that skipped a command.
///
/// Only a server's first incarnation is checked. After a restart, the test may still record entries
/// that the crashed incarnation had sent.
pub(super) fn find_out_of_order_apply(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let commands = &analysis.servers.marks;
    if !analysis.covers(Source::Commands, TEST_START) || !analysis.shows_all_sent_snapshots() {
        return None;
    }
    let mut previous_applies: Vec<Option<&CommandEvent>> = vec![None; analysis.servers.count];
    commands
        .iter()
        .filter(|event| event.is_applied())
        .find_map(|apply| {
            if analysis.incarnations.running_at(apply.server, apply.at) != Some(0) {
                return None;
            }
            let previous = previous_applies.get_mut(apply.server)?.replace(apply);
            check_apply(analysis, previous, apply)
        })
}

/// Returns a diagnosis if `apply` cannot follow the server's `previous` one.
fn check_apply(
    analysis: &Analysis<'_>,
    previous: Option<&CommandEvent>,
    apply: &CommandEvent,
) -> Option<Diagnosis> {
    let &CommandEvent {
        server, index, at, ..
    } = apply;
    let last_applied = previous.map_or(0, |previous| previous.index);
    if index == last_applied + 1 || index == 0 {
        return None;
    }
    let snapshot = analysis
        .rpcs
        .iter()
        .rfind(|rpc| rpc.is_snapshot_for(server) && rpc.has_arrived_by(at));
    // Only the tests of part 2D record the snapshots on the apply channel.
    let shows_deliveries = analysis.servers.snapshot_transfers.iter().len() > 0;
    let summary = if index <= last_applied {
        format!(
            "out-of-order apply. Server {server} applied entry {index} after entry \
                 {last_applied}."
        )
    } else if snapshot.is_none() || shows_deliveries {
        let in_snapshot = delivered_snapshot_index(analysis, server, TEST_START..=at)?;
        let skipped = find_skipped_command(analysis, last_applied.max(in_snapshot), apply)?;
        format!("out-of-order apply. Server {server} applied entry {index} before entry {skipped}.")
    } else {
        return None;
    };
    let diagnosis = Diagnosis::new(summary, APPLY_IN_ORDER_RULE)
        .with_offender(server)
        .with_cause(Citation::of_command(apply))
        .with_context(previous.map(Citation::of_command))
        .with_context(snapshot.map(RaftRpc::cite_reply))
        .help_if(
            snapshot.is_some() && index > last_applied,
            "after InstallSnapshot, send the snapshot on the apply channel before later entries",
        )
        .help("send on the apply channel from a single thread, in index order")
        .help_if(
            index <= last_applied,
            "check that neither commitIndex nor lastApplied can decrease",
        )
        .help_if(
            snapshot.is_some() && index <= last_applied,
            "ignore a snapshot that ends at or before commitIndex, and install any later one",
        );
    Some(diagnosis)
}

/// Returns the highest index of a snapshot that `server` delivered during `period`, which is 0 if
/// it delivered none. Returns `None` if that is unknown.
fn delivered_snapshot_index(
    analysis: &Analysis<'_>,
    server: usize,
    period: RangeInclusive<Duration>,
) -> Option<u64> {
    let transfers = analysis.servers.snapshot_transfers.iter();
    let delivered = transfers
        .filter(|one| one.is_delivered && one.server == server && period.contains(&one.at));
    let highest = delivered.map(|one| one.index as u64).max().unwrap_or(0);
    analysis
        .covers(Source::Snapshots, *period.start())
        .then_some(highest)
}

/// Returns an index between `last_applied` and that of `apply` that certainly holds a command. A
/// leader's no-op entries do not count, because applying them is not recorded.
fn find_skipped_command(
    analysis: &Analysis<'_>,
    last_applied: u64,
    apply: &CommandEvent,
) -> Option<u64> {
    let commands = || analysis.servers.marks.iter();
    let start = commands().find(|event| {
        !event.is_applied() && event.index == apply.index && event.command == apply.command
    });
    // A command that the same leader started earlier in the same term precedes this one in the log.
    let is_in_log = |event: &CommandEvent| match event.step {
        CommandStage::Applied => true,
        CommandStage::Started(_) => start.is_some_and(|start| start.step == event.step),
    };
    commands()
        .filter(|event| last_applied < event.index && event.index < apply.index && is_in_log(event))
        .map(|event| event.index)
        .min()
}
