//! The switches. Every combination that [`Design::random`] returns is a correct solution.

use rand::seq::IndexedRandom;
use rand::{random, random_range, random_ratio};
use std::sync::LazyLock;

/// The design of every server and clerk in this process. A simulation's seed decides all random
/// numbers, so it also decides the design, unless the variable `PLAIN_DESIGN` is set.
pub static DESIGN: LazyLock<Design> = LazyLock::new(|| {
    let design = match std::env::var_os("PLAIN_DESIGN") {
        Some(_) => Design::MODEL,
        None => choose().with_prerequisites(),
    };
    println!("{design:?}");
    design
});

/// Other solutions in `course/right` replace this function's body to fix some of the switches.
fn choose() -> Design {
    Design::random()
}

/// One combination of the choices that a student has. All times are in milliseconds.
#[derive(Debug)]
pub struct Design {
    // Threads and RPCs.
    /// One of the formats in `course/maintainers/checks/wire-formats`.
    pub wire_format: &'static str,
    /// Whether each RPC has a thread that waits for the reply and handles it.
    pub has_thread_per_rpc: bool,
    /// Whether that thread repeats a failed call until the term changes. Thousands of threads then
    /// pile up, so no seed sets this.
    pub retries_calls: bool,
    /// Whether all of Raft's threads come from `std::thread`, even if none is joined.
    pub uses_std_threads: bool,
    /// Whether the closure of `go_to` takes the lock and handles the reply itself.
    pub handles_replies_in_closure: bool,
    /// Whether the main loop and the applier sleep between ticks instead of being woken.
    pub polls: bool,
    /// Whether the main loop waits on a `Condvar` for at most a tick, whatever `polls` says.
    pub waits_on_condvar: bool,
    /// Whether Raft's locks come from `std` instead of parking_lot.
    pub uses_std_locks: bool,
    pub tick_ms: u64,
    /// Whether `get_state` returns term 0 until the main loop's first tick.
    pub publishes_state_late: bool,
    pub kill: Kill,
    /// Whether dropping the server stops its threads and joins them.
    pub joins_when_dropped: bool,

    // Elections.
    pub heartbeat_ms: u64,
    pub min_timeout_ms: u64,
    pub max_timeout_ms: u64,
    /// Whether a server checks only at the end of each timeout whether it has heard from a leader.
    pub sleeps_through_timeouts: bool,
    /// Section 9.6 of Ongaro's dissertation.
    pub uses_pre_vote: bool,
    /// Whether a server ignores candidates for the minimum timeout after it starts or hears from a
    /// leader (end of section 6 of the paper).
    pub ignores_early_candidates: bool,
    /// Whether a candidate repeats its unanswered requests within the term.
    pub repeats_vote_requests: bool,
    /// Whether a leader steps down when no majority replies (section 6.2 of the dissertation).
    pub checks_quorum: bool,
    /// How long a leader stays in office before it steps down by itself. Some tests need a stable
    /// leader, so no seed sets this.
    pub max_tenure_ms: Option<u64>,
    pub blank_entry: BlankEntry,

    // Replication.
    /// Whether a leader sends new entries without waiting for the replies to earlier ones.
    pub pipelines: bool,
    pub max_entries_per_rpc: usize,
    pub backup: Backup,
    /// Whether a new leader's nextIndex starts at its last entry instead of after it.
    pub resends_last_entry: bool,
    /// Whether a heartbeat leaves out the entries that are already in flight.
    pub sends_empty_heartbeats: bool,
    /// Whether a leader announces a new commit index without waiting for the next heartbeat.
    pub announces_commits: bool,
    /// How many messages the applier copies each time that it takes the lock.
    pub apply_batch_size: usize,

    // Persistence.
    /// Whether new entries are persisted with `save_raft_state` instead of `append_raft_state`.
    pub rewrites_state: bool,
    /// Whether a leader persists its entries after it sends them (section 10.2.1 of the
    /// dissertation).
    pub persists_after_sending: bool,
    /// Whether every RPC handler persists the state, even if it did not change.
    pub persists_in_every_handler: bool,

    // Snapshots in Raft.
    /// Whether the service reads the persisted snapshot at a restart, so Raft does not deliver it.
    pub service_reads_snapshot: bool,
    /// Whether Raft puts a header of its own before the bytes of a persisted snapshot.
    pub adds_snapshot_header: bool,
    /// How many RPCs carry one snapshot (Figure 13).
    pub snapshot_chunks: usize,
    /// Whether a leader sends the entries after a snapshot while that snapshot is in flight.
    pub appends_during_snapshot: bool,
    pub append_inside_snapshot: AppendInsideSnapshot,
    pub snapshot_delivery_delay_ms: u64,
    /// Whether Raft delivers the service's own snapshot back to it, if that is still its state.
    pub echoes_snapshots: bool,
    /// How many bytes of the entries that a snapshot covers stay in the log.
    pub retained_log_bytes: usize,
    /// Raft ignores a call of `snapshot` while its persisted state is smaller than this.
    pub min_bytes_to_trim: usize,

    // The key/value server.
    pub reads: Reads,
    pub apply_channel_capacity: usize,
    /// Whether a handler holds the lock across `start` and waits for its log index. Otherwise it
    /// waits for its request's ID, and calls `start` without the lock.
    pub waits_by_index: bool,
    /// Whether a handler polls for its result once per tick.
    pub handler_polls: bool,
    /// Without a timeout, a handler on an isolated leader waits until the partition heals.
    pub handler_timeout_ms: Option<u64>,
    /// Whether a handler answers a request that is in the duplicate table without calling `start`.
    pub answers_duplicates_at_once: bool,
    /// Whether the duplicate table also has the value that each clerk's latest get returned.
    pub keeps_get_results: bool,
    /// The size of Raft's state at which the server takes a snapshot, relative to `maxraftstate`.
    pub snapshot_threshold_percent: usize,
    /// If this is set, a thread of its own checks the size this often, and the apply loop does not.
    pub snapshot_poll_ms: Option<u64>,

    // The clerk.
    pub tries_random_servers: bool,
    pub retry_delay_ms: u64,
    /// How long the clerk waits for a reply before it tries another server.
    pub clerk_timeout_ms: Option<u64>,
}

/// What `kill` does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kill {
    /// Nothing, as in most solutions of the Go lab.
    Empty,
    /// It tells the threads to exit.
    Signals,
    /// It also joins them, including those that wait for a reply.
    Joins,
    /// It tells the threads to exit, and then blocks forever.
    NeverReturns,
}

/// Whether a new leader starts its term with an entry that has no command (section 8).
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum BlankEntry {
    None,
    /// The indexes that the service sees count only commands.
    Uncounted,
    /// The entry takes up an index, for which the service gets no message.
    Skipped,
    /// The entry takes up an index, for which the service gets a message without a command.
    Delivered,
}

/// How far a leader backs up after a rejection.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Backup {
    /// To the follower's first entry of the conflicting term.
    FollowersTerm,
    /// To the leader's last entry of the conflicting term, if it has one.
    LeadersTerm,
    /// To the follower's commit index.
    CommitIndex,
    /// By 1, 2, 4 entries and so on, without using the follower's hint.
    Exponential,
}

/// What a follower does with an AppendEntries that starts before its own log does.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum AppendInsideSnapshot {
    /// It appends the entries that follow its snapshot.
    Accepts,
    Rejects,
    /// It ignores the entries, and acknowledges only its committed ones, as etcd does.
    ReportsCommitIndex,
}

/// How a get is made linearizable.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Reads {
    ThroughLog,
    /// The leader confirms with a round of heartbeats that it is still the leader (section 8).
    ReadIndex,
    /// The leader relies on its recent heartbeats (section 6.4.1 of the dissertation).
    Lease,
}

impl Design {
    /// The choices of the model answer.
    pub const MODEL: Design = Design {
        wire_format: "figure-2",
        has_thread_per_rpc: false,
        retries_calls: false,
        uses_std_threads: false,
        handles_replies_in_closure: false,
        polls: false,
        waits_on_condvar: false,
        uses_std_locks: false,
        tick_ms: 10,
        publishes_state_late: false,
        kill: Kill::Signals,
        joins_when_dropped: false,
        heartbeat_ms: 100,
        min_timeout_ms: 400,
        max_timeout_ms: 800,
        sleeps_through_timeouts: false,
        uses_pre_vote: false,
        ignores_early_candidates: false,
        repeats_vote_requests: false,
        checks_quorum: false,
        max_tenure_ms: None,
        blank_entry: BlankEntry::None,
        pipelines: false,
        max_entries_per_rpc: 1000,
        backup: Backup::FollowersTerm,
        resends_last_entry: false,
        sends_empty_heartbeats: false,
        announces_commits: false,
        apply_batch_size: 1,
        rewrites_state: false,
        persists_after_sending: false,
        persists_in_every_handler: false,
        service_reads_snapshot: false,
        adds_snapshot_header: false,
        snapshot_chunks: 1,
        appends_during_snapshot: false,
        append_inside_snapshot: AppendInsideSnapshot::Accepts,
        snapshot_delivery_delay_ms: 0,
        echoes_snapshots: false,
        retained_log_bytes: 0,
        min_bytes_to_trim: 0,
        reads: Reads::ThroughLog,
        apply_channel_capacity: 0,
        waits_by_index: true,
        handler_polls: false,
        handler_timeout_ms: None,
        answers_duplicates_at_once: false,
        keeps_get_results: false,
        snapshot_threshold_percent: 100,
        snapshot_poll_ms: None,
        tries_random_servers: false,
        retry_delay_ms: 20,
        clerk_timeout_ms: None,
    };

    /// Sets each switch at random. The choices that cost the most CPU time are the least likely.
    pub fn random() -> Design {
        let heartbeat_ms = pick(&[40, 50, 75, 100, 125, 150]);
        // The manual warns that shorter timeouts are too unstable for `test_figure8_unreliable_2c`.
        let min_timeout_ms = (heartbeat_ms * random_range(3..=5)).max(300);
        Design {
            wire_format: pick(&[
                "figure-2",
                "own-names",
                "lengths",
                "zero-based",
                "minus-one",
                "option",
                "enum-replies",
                "one-raft-rpc",
                "one-service-rpc",
            ]),
            has_thread_per_rpc: random_ratio(1, 3),
            handles_replies_in_closure: random_ratio(1, 4),
            polls: random_ratio(1, 3),
            tick_ms: pick(&[5, 10, 10]),
            publishes_state_late: random(),
            kill: pick(&[
                Kill::Empty,
                Kill::Signals,
                Kill::Signals,
                Kill::Joins,
                Kill::Joins,
                Kill::NeverReturns,
            ]),
            joins_when_dropped: random_ratio(1, 3),
            heartbeat_ms,
            min_timeout_ms,
            max_timeout_ms: min_timeout_ms * pick(&[130, 150, 200]) / 100,
            sleeps_through_timeouts: random_ratio(1, 3),
            uses_pre_vote: random_ratio(1, 3),
            ignores_early_candidates: random_ratio(1, 4),
            repeats_vote_requests: random_ratio(1, 3),
            checks_quorum: random(),
            // The tests of 2A to 2C count commands, so they allow no other kind.
            blank_entry: pick(&[BlankEntry::None, BlankEntry::None, BlankEntry::Uncounted]),
            pipelines: random_ratio(1, 3),
            max_entries_per_rpc: pick(&[64, 1000, usize::MAX]),
            backup: pick(&[
                Backup::FollowersTerm,
                Backup::LeadersTerm,
                Backup::CommitIndex,
                Backup::Exponential,
            ]),
            resends_last_entry: random(),
            sends_empty_heartbeats: random_ratio(1, 3),
            announces_commits: random_ratio(1, 3),
            apply_batch_size: pick(&[1, 10, usize::MAX]),
            rewrites_state: random_ratio(1, 6),
            persists_after_sending: random_ratio(1, 3),
            persists_in_every_handler: random_ratio(1, 6),
            service_reads_snapshot: random(),
            adds_snapshot_header: random_ratio(1, 4),
            snapshot_chunks: pick(&[1, 1, 1, 3]),
            appends_during_snapshot: random(),
            append_inside_snapshot: pick(&[
                AppendInsideSnapshot::Accepts,
                AppendInsideSnapshot::Rejects,
                AppendInsideSnapshot::ReportsCommitIndex,
            ]),
            snapshot_delivery_delay_ms: pick(&[0, 0, 30]),
            echoes_snapshots: random_ratio(1, 4),
            retained_log_bytes: pick(&[0, 0, 400]),
            min_bytes_to_trim: pick(&[0, 0, 900]),
            reads: pick(&[
                Reads::ThroughLog,
                Reads::ThroughLog,
                Reads::ReadIndex,
                Reads::Lease,
            ]),
            apply_channel_capacity: pick(&[0, 100]),
            waits_by_index: random(),
            handler_polls: random_ratio(1, 4),
            handler_timeout_ms: pick(&[None, Some(300), Some(1000)]),
            answers_duplicates_at_once: random(),
            keeps_get_results: random_ratio(1, 3),
            snapshot_threshold_percent: pick(&[70, 100, 150]),
            snapshot_poll_ms: pick(&[None, None, Some(10), Some(100)]),
            tries_random_servers: random(),
            retry_delay_ms: pick(&[1, 20, 100]),
            clerk_timeout_ms: pick(&[None, None, Some(500)]),
            waits_on_condvar: random_ratio(1, 3),
            uses_std_locks: random_ratio(1, 4),
            ..Design::MODEL
        }
    }

    /// Sets the switches that other switches depend on.
    fn with_prerequisites(mut self) -> Design {
        // Sleeping can take two timeouts, and the manual allows 5 s including two split votes.
        if 4 * self.max_timeout_ms > 5000 {
            self.sleeps_through_timeouts = false;
        }
        // The manual warns that both together are too slow for `test_figure8_unreliable_2c`.
        if self.backup == Backup::Exponential {
            self.max_entries_per_rpc = self.max_entries_per_rpc.max(1000);
        }
        if self.reads == Reads::Lease {
            self.ignores_early_candidates = true;
        }
        if self.blank_entry == BlankEntry::Uncounted {
            // The header has the number of commands that the snapshot covers.
            self.adds_snapshot_header = true;
        }
        if self.adds_snapshot_header {
            self.service_reads_snapshot = false;
        }
        if self.snapshot_chunks > 1 {
            // The adapters cannot translate chunks.
            self.wire_format = "figure-2";
        }
        if self.append_inside_snapshot == AppendInsideSnapshot::ReportsCommitIndex
            && matches!(self.wire_format, "enum-replies" | "one-raft-rpc")
        {
            // In these formats, a successful reply has no index.
            self.append_inside_snapshot = AppendInsideSnapshot::Accepts;
        }
        self
    }
}

fn pick<T: Copy>(choices: &[T]) -> T {
    *choices.choose(&mut rand::rng()).expect("there is a choice")
}
