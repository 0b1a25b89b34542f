//! Reconstructs each server's Raft log over time, for the log table in the failure report.
//!
//! The student's data structures are never inspected. The logs are inferred from the recorded RPCs
//! and from the commands that servers started and applied:
//!
//! - A leader has the entries that `start` accepted, and the entries that it sends. The result of
//!   a service's call is not recorded, but the RPC that later carries the command shows it.
//! - A follower that accepts AppendEntries has changed its log as Figure 2 prescribes.
//! - A follower that rejects AppendEntries of its own term lacks the entry at `prevLogIndex`.
//! - A snapshot covers the committed entries that are missing from the state persisted with it.
//! - A restart keeps the log, unless the server later shows that it lacks some of those entries.
//! - A leader has committed what it applies or announces. If applies are not recorded, it has also
//!   committed an entry of its term once it has received the acknowledgments of a majority.
//!
//! Everything else is shown as unknown. After a request that cannot be decoded, or that is never
//! answered, only the entries that the server has applied are certain.

mod entry_table;
mod progress;
mod saved_snapshots;
mod server_log;

use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::server_events::{ServerEvent, ServerEventKind};
use crate::explain::command_log::LogEntry;
use crate::explain::service_analysis::ServiceAnalysis;
use entry_table::{EntryId, EntryTable};
pub(crate) use progress::ProgressChange;
use progress::ProgressTracker;
use record::{ClusterEvents, CommandStage, SnapshotSave};
pub(crate) use saved_snapshots::EncodedCommands;
use saved_snapshots::{is_from_leader, possible_snapshot_rpcs};
use serde::{Serialize, Serializer};
use server_log::{LogSummary, MAX_LOG_INDEX, SentEntries, ServerLog};
use std::collections::HashMap;
use std::time::Duration;

/// The reconstructed history of all servers' logs.
pub(crate) struct ReplayedLogs<'a> {
    /// The term and the command of each distinct entry, indexed by [`EntryId`]. An unknown term is
    /// `None`, and an unknown command is empty.
    pub(crate) entries: Vec<(Option<u64>, &'a str)>,
    /// The entries that have appeared at each log index.
    pub(crate) ids_by_index: HashMap<u64, Vec<EntryId>>,
    /// The changes to the logs, in chronological order.
    pub(crate) changes: Vec<LogChange>,
    /// The changes to the leaders' views of their followers, in chronological order.
    pub(crate) progress: Vec<ProgressChange>,
    /// The reasons why parts of the logs are unknown, as hints for the student.
    pub(crate) warnings: Vec<String>,
    /// Whether a server persisted a snapshot whose last index is unknown.
    pub(crate) has_unclear_snapshots: bool,
}

/// A change to one server's log: the log is truncated to `kept_entries`, and `new_entries` are
/// appended.
pub(crate) struct LogChange {
    pub(crate) at_micros: u64,
    pub(crate) server: usize,
    pub(crate) kept_entries: usize,
    pub(crate) new_entries: Vec<EntryId>,
    /// The state of the log after the change.
    pub(crate) summary: LogSummary,
}

impl Serialize for LogChange {
    /// Encodes the change as the array that `page/js/log_table.js` reads.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let row = (
            self.at_micros,
            self.server,
            self.kept_entries,
            &self.new_entries,
            self.summary.snapshot_index,
            self.summary.commit_index,
            self.summary.last_applied,
            u8::from(self.summary.may_have_more),
            u8::from(self.summary.may_have_committed_more),
        );
        row.serialize(serializer)
    }
}

/// Reconstructs the logs from the events of all servers.
pub(crate) fn replay_logs<'a>(
    analysis: &'a Analysis<'_>,
    commands: &EncodedCommands,
) -> ReplayedLogs<'a> {
    let service = ServiceAnalysis::new(analysis);
    let mut started = Vec::new();
    if !are_starts_recorded(&analysis.servers) {
        started.extend(service.command_log().entries.iter().flatten().copied());
    }
    let mut replay = replay_events(analysis, commands, &started, Losses::new());
    if !replay.losses.is_empty() {
        // A loss shows only some time after the restart, so replay again with that knowledge.
        replay = replay_events(analysis, commands, &started, replay.losses);
    }

    let mut warnings: Vec<String> = analysis.gaps.iter().map(ToString::to_string).collect();
    if !replay.indexes_are_usable {
        warnings
            .push("The log indexes in RPCs differ from those that start() returned".to_string());
    }
    ReplayedLogs {
        entries: replay.entry_table.entries,
        ids_by_index: replay.entry_table.ids_by_index,
        changes: replay.changes,
        progress: replay.progress.changes,
        warnings,
        has_unclear_snapshots: replay.has_unclear_snapshots,
    }
}

/// Whether the test recorded the results of its own calls of `start`.
fn are_starts_recorded(cluster: &ClusterEvents) -> bool {
    cluster.marks.iter().any(|event| !event.is_applied())
}

/// The first entry that a server lacked after a restart, keyed by the server and the number of
/// times that it had been started.
type Losses = HashMap<(usize, usize), u64>;

/// `started` has the entries of the service's calls of `start`, in chronological order.
fn replay_events<'a>(
    analysis: &'a Analysis<'_>,
    commands: &EncodedCommands,
    started: &[LogEntry<'_>],
    losses: Losses,
) -> LogReplay<'a> {
    let cluster = &analysis.servers;
    let mut replay = LogReplay {
        entry_table: EntryTable::new(),
        logs: (0..cluster.count).map(|_| ServerLog::default()).collect(),
        in_flight: HashMap::new(),
        progress: ProgressTracker::default(),
        losses,
        indexes_are_usable: analysis.indexes_match_tests(),
        starts_are_recorded: are_starts_recorded(cluster),
        changes: Vec::new(),
        has_unclear_snapshots: !analysis.covers(Source::Snapshots, TEST_START),
    };
    let snapshot_rpcs = possible_snapshot_rpcs(analysis);
    let saves = cluster.snapshot_saves.iter();
    let mut saves = saves
        .filter(|save| !is_from_leader(save, &snapshot_rpcs))
        .peekable();
    let mut started = started.iter().peekable();
    // Applies the snapshots and the calls of `start` that came before a time.
    let mut catch_up = |replay: &mut LogReplay<'a>, until: Duration| loop {
        let next_save = saves.peek().map_or(until, |save| save.at.min(until));
        if let Some(entry) = started.next_if(|entry| entry.call.at < next_save) {
            replay.apply_service_start(entry);
        } else if let Some(save) = saves.next_if(|save| save.at < until) {
            replay.apply_snapshot_save(save, cluster, commands);
        } else {
            break;
        }
    };
    for event in analysis.server_events() {
        catch_up(&mut replay, event.at);
        replay.change_log(event.at, event.server, |replay, log| {
            replay.apply_event(log, event);
        });
    }
    catch_up(&mut replay, Duration::MAX);
    replay
}

/// The state of a reconstruction that is in progress.
struct LogReplay<'a> {
    entry_table: EntryTable<'a>,
    logs: Vec<ServerLog>,
    /// The entries in each request that has not been handled yet, by RPC number. They are stored
    /// because the sender's log may change in the meantime.
    in_flight: HashMap<usize, SentEntries>,
    progress: ProgressTracker,
    losses: Losses,
    /// Whether the indexes in RPCs match those that the tests see. If not, there is no way to know
    /// which entries they refer to.
    indexes_are_usable: bool,
    /// Whether the test records its calls of `start`. The key/value tests do not.
    starts_are_recorded: bool,
    changes: Vec<LogChange>,
    has_unclear_snapshots: bool,
}

impl<'a> LogReplay<'a> {
    /// Calls `change` with a server's log, and records what it changed.
    fn change_log(
        &mut self,
        at: Duration,
        server: usize,
        change: impl FnOnce(&mut Self, &mut ServerLog),
    ) {
        // Take the log out, so that it can be changed while the other logs are read.
        let mut log = std::mem::take(&mut self.logs[server]);
        let old_summary = log.summary();
        log.start_tracking_changes();
        change(self, &mut log);
        if let Some(index) = log.lost_index.take() {
            let first_lost = self.losses.entry((server, log.start_count));
            let first_lost = first_lost.or_insert(index);
            *first_lost = index.min(*first_lost);
        }
        let summary = log.summary();
        if summary != old_summary || !log.changed_entries().is_empty() {
            self.changes.push(LogChange {
                at_micros: at.as_micros() as u64,
                server,
                kept_entries: log.unchanged_len,
                new_entries: log.changed_entries().to_vec(),
                summary,
            });
        }
        self.logs[server] = log;
    }

    /// Updates a leader's log for a call of `start` by its service.
    fn apply_service_start(&mut self, entry: &LogEntry<'_>) {
        let Some(term) = entry.term.filter(|_| self.indexes_are_usable) else {
            return;
        };
        self.change_log(entry.call.at, entry.call.server, |replay, log| {
            log.on_service_start(entry.index, term, &mut replay.entry_table);
        });
    }

    /// Updates a server's log for a snapshot that the server took by itself.
    fn apply_snapshot_save(
        &mut self,
        save: &SnapshotSave,
        cluster: &ClusterEvents,
        commands: &EncodedCommands,
    ) {
        // In part 2D, the test is the service, so the snapshot's index was recorded.
        let mut transfers = cluster.snapshot_transfers.iter();
        let taken = transfers.rfind(|transfer| {
            transfer.server == save.server && !transfer.is_delivered && transfer.at < save.at
        });
        self.change_log(save.at, save.server, |replay, log| {
            if let Some(taken) = taken.filter(|_| replay.indexes_are_usable) {
                log.advance_snapshot(taken.index as u64);
                return;
            }
            let mut is_missing = commands.matcher(save);
            let is_exact = log.on_snapshot_saved(&replay.logs, |index, entry| {
                is_missing(index, replay.entry_table.entry_term(entry)?)
            });
            replay.has_unclear_snapshots |= !is_exact;
        });
    }

    /// Updates a server's log for one of that server's events.
    fn apply_event(&mut self, log: &mut ServerLog, event: &ServerEvent<'a>) {
        match event.kind {
            ServerEventKind::Crashed => {}
            ServerEventKind::Started => {
                let next_start = (event.server, log.start_count + 1);
                log.on_restart(self.losses.get(&next_start).copied());
            }
            ServerEventKind::Command(command) => match command.step {
                CommandStage::Started(term) => log.on_start(command, term, &mut self.entry_table),
                CommandStage::Applied => log.on_apply(command, &mut self.entry_table),
            },
            ServerEventKind::SentRequest(rpc) => self.apply_sent_request(log, rpc),
            ServerEventKind::ReceivedReply(rpc) => self.apply_received_reply(log, rpc, event.at),
            // A request takes effect when it is answered or, if it never is, when it arrives.
            ServerEventKind::ReceivedRequest(rpc) if rpc.receiver_incarnation.is_some() => {}
            ServerEventKind::ReceivedRequest(rpc) | ServerEventKind::SentReply(rpc) => {
                self.apply_handled_request(log, rpc);
            }
        }
    }

    fn apply_sent_request(&mut self, log: &mut ServerLog, rpc: &'a RaftRpc) {
        if let Some(prev_index) = self.usable_prev_index(rpc) {
            let sent = log.on_request_sent(rpc, prev_index, &mut self.entry_table);
            self.in_flight.insert(rpc.number, sent);
            self.progress.on_request_sent(rpc, prev_index);
        } else if matches!(rpc.kind, RpcKind::Vote | RpcKind::PreVote) {
            if let Some(last_index) = rpc.index.filter(|_| self.indexes_are_usable) {
                log.on_vote_requested(last_index);
            }
        } else if rpc.may_carry_entries() && (log.is_empty() || !self.starts_are_recorded) {
            // The sender may have entries, but their indexes are unknown.
            log.mark_length_unknown();
        }
    }

    fn apply_received_reply(&mut self, log: &mut ServerLog, rpc: &RaftRpc, at: Duration) {
        let Some(prev_index) = self.usable_prev_index(rpc) else {
            return;
        };
        if rpc.is_rejected() {
            self.progress.on_rejected(rpc, at);
            return;
        }
        let acknowledged = match rpc.kind {
            RpcKind::Snapshot => {
                (rpc.reply_term == rpc.term && !rpc.is_snapshot_chunk).then_some(prev_index)
            }
            // Some solutions skip the consistency check for a heartbeat.
            _ if rpc.entry_count == Some(0) && rpc.is_accepted() => {
                let follower = self.logs.get(rpc.to);
                let is_match = follower.is_some_and(|other| other.shares_entry(log, prev_index));
                is_match.then_some(prev_index)
            }
            _ => rpc.confirmed_index(),
        };
        let Some(index) = acknowledged else {
            return;
        };
        self.progress.on_acknowledged(rpc, at, index);
        if !self.starts_are_recorded
            && let Some(index) = self.progress.majority_index(rpc, self.logs.len())
        {
            log.on_majority_acknowledged(index, rpc.term, &self.entry_table);
        }
    }

    fn apply_handled_request(&mut self, log: &mut ServerLog, rpc: &'a RaftRpc) {
        let sent = self.usable_prev_index(rpc).map(|prev_index| {
            self.in_flight.remove(&rpc.number).unwrap_or_else(|| {
                // The request came from a crashed incarnation, so it has no event for being sent.
                ServerLog::default().on_request_sent(rpc, prev_index, &mut self.entry_table)
            })
        });
        let leader = &self.logs[rpc.from];
        let is_fully_decoded = sent.is_some() && rpc.commit.is_some() && rpc.is_granted.is_some();
        if sent.is_some() || rpc.may_carry_entries() {
            log.on_request_handled(rpc, sent, leader, &mut self.entry_table);
        }
        if rpc.kind == RpcKind::Append && !is_fully_decoded && !rpc.is_rejected() {
            log.on_possible_commit(leader);
        }
    }

    /// Returns the `prevLogIndex` of AppendEntries or the `lastIncludedIndex` of InstallSnapshot,
    /// provided that it is known and plausible.
    fn usable_prev_index(&self, rpc: &RaftRpc) -> Option<u64> {
        let index = rpc.index?;
        let is_usable = self.indexes_are_usable
            && rpc.is_from_leader()
            && index.saturating_add(rpc.entry_count.unwrap_or(0)) <= MAX_LOG_INDEX;
        is_usable.then_some(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::recording::Recording;
    use crate::analysis::test_fixtures::recording_from_script;
    use serde_json::json;

    fn replay_changes(recording: &Recording) -> Vec<LogChange> {
        replay_logs(&Analysis::new(recording), &EncodedCommands::default()).changes
    }

    fn last_change(recording: &Recording, server: usize) -> LogChange {
        let mut changes = replay_changes(recording).into_iter();
        changes.rfind(|change| change.server == server).unwrap()
    }

    #[test]
    fn delayed_reply_does_not_restore_overwritten_entries() {
        let recording = recording_from_script(
            "10 0>1 append 3 1/1 [3,3] yes; 20 0>1 append 3 3/3 yes ~20; \
             30 2>1 append 6 1/1 [2] yes",
        );
        let last = last_change(&recording, 1);
        assert_eq!(last.at_micros, 31_000);
        assert_eq!(last.kept_entries, 1);
        assert_eq!(last.new_entries.len(), 1);
    }

    #[test]
    fn leader_has_the_entry_of_its_service_before_it_sends_it() {
        let change_at_start = |later_steps: &str| {
            let script =
                format!("5 state 0 1 leader; 10 0>1 append 1 0/0 [1:a] yes; {later_steps}");
            let mut recording = recording_from_script(&script);
            let at = Duration::from_millis(20);
            recording.servers.record_start_call(at, 0, None, b"b");
            let mut changes = replay_changes(&recording).into_iter();
            let change = changes.find(|change| change.at_micros == 20_000).unwrap();
            (change.new_entries.len(), change.summary.may_have_more)
        };
        assert_eq!(change_at_start("90 0>1 append 1 1/1 [1:b] yes"), (1, false));
        assert_eq!(change_at_start("90 test fails"), (0, true));
    }

    /// Replays a leader that has committed two of three commands, and then saves a snapshot.
    /// Returns the snapshot's index, and whether that index is unclear.
    fn infer_snapshot(commands: [&str; 3], raft_state: Option<&str>) -> (u64, bool) {
        let keys = (1..).map(|index| (index, 1));
        let commands = EncodedCommands(keys.zip(commands.map(Vec::from)).collect());
        let mut recording = recording_from_script("10 0>1 append 1 0/0 [1,1,1] c2 yes ~9");
        let at = Duration::from_millis(15);
        recording
            .servers
            .record_snapshot(at, 0, raft_state.map(Vec::from));
        let analysis = Analysis::new(&recording);
        let logs = replay_logs(&analysis, &commands);
        let last = logs
            .changes
            .iter()
            .rfind(|change| change.server == 0)
            .unwrap();
        (last.summary.snapshot_index, logs.has_unclear_snapshots)
    }

    #[test]
    fn snapshot_can_end_between_a_command_and_its_retry() {
        let commands = ["one", "two", "two"];
        assert_eq!(infer_snapshot(commands, Some("two, two")), (1, false));
        assert_eq!(infer_snapshot(commands, Some("two")), (2, false));
    }

    #[test]
    fn snapshot_that_is_never_sent_covers_the_committed_entries_that_were_discarded() {
        let replay_with_save = |raft_state| infer_snapshot(["one", "two", "three"], raft_state);
        assert_eq!(replay_with_save(Some("two, three")), (1, false));
        assert_eq!(replay_with_save(Some("three")), (2, false));
        // Entry 3 is not committed, so no snapshot can be the reason why it is missing.
        assert_eq!(replay_with_save(Some("")), (2, false));
        assert_eq!(replay_with_save(Some("one, two, three")), (0, true));
        assert_eq!(replay_with_save(None), (0, true));
    }

    #[test]
    fn snapshot_of_part_2d_has_its_recorded_index_once_it_is_saved() {
        let snapshot_index = |later_steps: &str| {
            let recording = recording_from_script(&format!(
                "10 0>1 append 1 0/0 [1,1,1] c3 yes; 20 takes 1 2; {later_steps}"
            ));
            last_change(&recording, 1).summary.snapshot_index
        };
        assert_eq!(snapshot_index("30 saves 1"), 2);
        assert_eq!(snapshot_index("30 saves 0"), 0);
    }

    #[test]
    fn log_length_is_unknown_if_the_rpc_has_no_recognized_index() {
        let mut recording = recording_from_script("10 0>1 append 1 0/0 [1] yes");
        recording.rpcs[0].index = None;
        let changes = replay_changes(&recording);
        let servers_with_unknown_length: Vec<usize> = changes
            .iter()
            .filter(|change| change.summary.may_have_more)
            .map(|change| change.server)
            .collect();
        assert_eq!(servers_with_unknown_length, [0, 1]);
    }

    #[test]
    fn commit_index_is_uncertain_after_a_heartbeat_that_cannot_be_decoded() {
        let is_uncertain_after = |hide: fn(&mut RaftRpc)| {
            let script = "10 0>1 append 1 0/0 [1] c0 yes; 20 0>1 append 1 1/1 c1 yes";
            let mut recording = recording_from_script(script);
            hide(&mut recording.rpcs[1]);
            last_change(&recording, 1).summary.may_have_committed_more
        };
        assert!(!is_uncertain_after(|_| {}));
        assert!(is_uncertain_after(|rpc| rpc.index = None));
        assert!(is_uncertain_after(|rpc| rpc.commit = None));
        assert!(is_uncertain_after(|rpc| rpc.is_granted = None));
    }

    #[test]
    fn leader_commits_when_the_acknowledgments_of_a_majority_have_reached_it() {
        // All four followers have the entry at 11 ms, but their replies take different times.
        let mut recording = recording_from_script(
            "10 0>1 append 1 0/0 [1] yes; 10 0>2 append 1 0/0 [1] yes; \
             10 0>3 append 1 0/0 [1] yes; 10 0>4 append 1 0/0 [1] yes",
        );
        recording.servers.count = 5;
        for (rpc, millis) in recording.rpcs.iter_mut().zip([20, 30, 40, 50]) {
            rpc.ended = Some(Duration::from_millis(millis));
        }
        let changes = replay_changes(&recording);
        let commit = changes
            .iter()
            .find(|change| change.summary.commit_index == 1);
        assert_eq!(commit.map(|change| change.at_micros), Some(30_000));
    }

    #[test]
    fn follower_log_is_reconstructed_from_rpcs() {
        // A second leader overwrites the entries from index 2 onward. Its stale request at 40 ms
        // removes nothing. After a restart, the follower lacks an entry that it had acknowledged.
        let recording = recording_from_script(
            "10 0>2 append 0 0/0 [1,1,1] c1 yes; 20 1>2 append 0 3/2 c1 no; \
             30 1>2 append 0 1/1 [2,2] c1 yes; 40 1>2 append 0 1/1 [2] c2 yes; \
             45 down 2; 50 up 2; 60 1>2 append 0 3/2 c2 no; 70 1>2 snapshot 0 6/2 yes; \
             80 1>2 append 0 6/2 [2] c7 yes",
        );
        let changes = replay_changes(&recording);
        let follower_changes: Vec<&LogChange> =
            changes.iter().filter(|change| change.server == 2).collect();
        // Entries get their IDs in order of first appearance. IDs 1 to 3 are from term 1, and the
        // others are from term 2.
        let expected = json!([
            [11000, 2, 0, [1, 2, 3], 0, 1, 0, 0, 0],
            [31000, 2, 1, [5, 4], 0, 1, 0, 0, 0],
            [41000, 2, 3, [], 0, 2, 0, 0, 0],
            [50000, 2, 2, [], 0, 0, 0, 1, 0],
            [71000, 2, 2, [0, 0, 0, 6], 6, 6, 6, 0, 0],
            [81000, 2, 6, [7], 6, 7, 6, 0, 0]
        ]);
        assert_eq!(json!(follower_changes), expected);
    }
}
