//! The tests of the optional part 2D, which checks Raft's snapshots without the key/value service.
//!
//! The test plays the service, which takes a snapshot about every ten entries and checks each
//! message that it receives (see `support/snapshot_service.rs`).

use super::random_command;
use crate::config::{Config, SNAPSHOT_INTERVAL, make_snapshot_config};
use cluster::CrashPoint;
use harness::record;
use rand::RngExt;
use std::thread::sleep;
use std::time::{Duration, Instant};

const SERVER_COUNT: usize = 3;

/// The limit for Raft's persisted state, without the snapshot. It is twice the limit in 3B, and
/// leaves room for a retained tail of a hundred entries or more.
const MAX_RAFT_STATE_BYTES: usize = 4000;

/// A number of entries that cannot fit into [`MAX_RAFT_STATE_BYTES`] in any format, because each
/// command has 63 random bits.
const LONG_LOG_ENTRIES: usize = 600;

/// The most commands that a test starts before it waits for an agreement.
const MAX_BURST_COMMANDS: usize = 40;

/// How long a server may take to catch up. An RPC that was sent while the server was unreachable
/// can take seven seconds to fail, and a leader may wait for it before it sends another snapshot.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(20);

/// How long a test waits for a server to reach the save at which it should crash.
const CRASH_POINT_TIMEOUT: Duration = Duration::from_millis(300);

/// How a server comes to miss entries.
#[derive(Clone, Copy, PartialEq)]
enum Outage {
    Disconnect,
    Crash,
}

/// Every server trims its log. This test does not need InstallSnapshot, because a snapshot covers
/// only entries that all servers have applied.
#[test]
pub fn test_snapshot_basic_2d() {
    let cfg = make_snapshot_config(SERVER_COUNT, false);
    cfg.keep_snapshots_behind_all_servers();
    cfg.begin("Test (2D): snapshots basic");

    commit_entries(&cfg, LONG_LOG_ENTRIES, SERVER_COUNT);
    check_logs_are_trimmed(&cfg);

    cfg.end();
}

#[test]
pub fn test_snapshot_install_2d() {
    let title = "Test (2D): install snapshots (disconnect)";
    run_install_test(title, Outage::Disconnect, false);
}

#[test]
pub fn test_snapshot_install_unreliable_2d() {
    let title = "Test (2D): install snapshots (disconnect, unreliable)";
    run_install_test(title, Outage::Disconnect, true);
}

#[test]
pub fn test_snapshot_install_crash_2d() {
    let title = "Test (2D): install snapshots (crash)";
    run_install_test(title, Outage::Crash, false);
}

#[test]
pub fn test_snapshot_install_unreliable_crash_2d() {
    let title = "Test (2D): install snapshots (crash, unreliable)";
    run_install_test(title, Outage::Crash, true);
}

/// In each round, one server misses some entries and then has to catch up. In the first round, it
/// misses so many that the others cannot have kept them.
fn run_install_test(title: &str, outage: Outage, unreliable: bool) {
    const ROUNDS: usize = 6;
    let cfg = make_snapshot_config(SERVER_COUNT, unreliable);
    cfg.begin(title);

    for round in 0..ROUNDS {
        cfg.one(random_command(), SERVER_COUNT, true);
        let leader = wait_for_leader(&cfg);
        let victim = (leader + round) % SERVER_COUNT;
        cfg.disconnect(victim);
        // An old leader gets entries that are never committed, and that a snapshot must replace.
        for _ in 0..random_entry_count() {
            cfg.start(victim, random_command());
        }
        if outage == Outage::Crash {
            cfg.crash1(victim);
        }

        let missed = match round {
            0 => LONG_LOG_ENTRIES,
            _ => random_entry_count(),
        };
        commit_entries(&cfg, missed, SERVER_COUNT - 1);
        let index = check_logs_are_trimmed(&cfg);

        if outage == Outage::Crash {
            // Crash the server again while it catches up, perhaps in the middle of an installation.
            cfg.start1(victim);
            let earlier_saves = rand::rng().random_range(0..3);
            cfg.cluster
                .arm_crash_point(victim, CrashPoint::AfterSave, earlier_saves);
            cfg.connect(victim);
            poll_until(CRASH_POINT_TIMEOUT, || !cfg.is_up(victim));
            restart(&cfg, &[victim]);
        }
        cfg.connect(victim);
        check_catches_up(&cfg, victim, index);
    }
    cfg.one(random_command(), SERVER_COUNT, true);
    check_logs_are_trimmed(&cfg);

    cfg.end();
}

/// All servers crash and restart, so the entries in their snapshots exist nowhere else. In each
/// round, one of them crashes right after the first save that follows a call of `snapshot`.
#[test]
pub fn test_snapshot_all_crash_2d() {
    const ROUNDS: usize = 6;
    let cfg = make_snapshot_config(SERVER_COUNT, false);
    cfg.begin("Test (2D): crash and restart all servers");

    commit_entries(&cfg, LONG_LOG_ENTRIES, SERVER_COUNT);
    check_logs_are_trimmed(&cfg);
    for round in 0..ROUNDS {
        cfg.crash_during_next_snapshot(round % SERVER_COUNT);
        let count = 2 * SNAPSHOT_INTERVAL + random_entry_count();
        commit_entries(&cfg, count, SERVER_COUNT - 1);
        cfg.cancel_crash_during_snapshot();
        restart(&cfg, &[0, 1, 2]);
        cfg.one(random_command(), SERVER_COUNT, true);
    }

    cfg.end();
}

/// A restarted server must keep its snapshot when it next persists its state, and must be able to
/// send that snapshot to a follower.
#[test]
pub fn test_snapshot_init_2d() {
    let cfg = make_snapshot_config(SERVER_COUNT, false);
    cfg.begin("Test (2D): restart from a snapshot");

    cfg.one(random_command(), SERVER_COUNT, true);
    let lagging = (wait_for_leader(&cfg) + 1) % SERVER_COUNT;
    cfg.crash1(lagging);
    commit_entries(&cfg, LONG_LOG_ENTRIES, SERVER_COUNT - 1);
    check_logs_are_trimmed(&cfg);
    // With a single command in each round, most servers persist without taking a new snapshot.
    for _ in 0..3 {
        restart(&cfg, &[0, 1, 2]);
        cfg.one(random_command(), SERVER_COUNT, true);
    }

    cfg.end();
}

/// Returns a number of entries that may or may not be enough for a snapshot.
fn random_entry_count() -> usize {
    rand::rng().random_range(1..=3 * SNAPSHOT_INTERVAL)
}

/// Adds at least `count` entries to the log, and waits until `servers` servers have applied them.
fn commit_entries(cfg: &Config, count: usize, servers: usize) {
    let mut index = cfg.one(random_command(), servers, true);
    let last_index = index + count - 1;
    while index < last_index {
        for _ in 1..(last_index - index).min(MAX_BURST_COMMANDS) {
            cfg.start_on_leader(random_command());
        }
        index = cfg.one(random_command(), servers, true);
    }
}

/// Checks that each connected server has persisted a small log, and a snapshot. Returns the index
/// of the last command that it committed.
///
/// A correct solution may trim its log late or ignore some calls of `snapshot`, so the services get
/// several more chances to call it.
#[track_caller]
fn check_logs_are_trimmed(cfg: &Config) -> usize {
    let servers: Vec<usize> = (0..cfg.n).filter(|i| cfg.is_connected(*i)).collect();
    let is_untrimmed = |i: &&usize| {
        let disk = cfg.cluster.disk(**i);
        disk.raft_state_size() > MAX_RAFT_STATE_BYTES || disk.snapshot_size() == 0
    };
    let mut chances_left = 5 * SNAPSHOT_INTERVAL;
    loop {
        let index = cfg.one(random_command(), servers.len(), true);
        let Some(&server) = servers.iter().find(is_untrimmed) else {
            return index;
        };
        chances_left -= 1;
        if chances_left > 0 {
            continue;
        }
        record::focus_on_server(server);
        let disk = cfg.cluster.disk(server);
        let size = disk.raft_state_size();
        let problem = if size > MAX_RAFT_STATE_BYTES {
            "log is too large"
        } else {
            "persister has no snapshot"
        };
        panic!(
            "server {server}'s {problem}\n  \
             its persisted Raft state has {size} bytes, and the limit is {MAX_RAFT_STATE_BYTES}\n  \
             its persisted snapshot has {} bytes\n  \
             its service has reached index {index}, and calls `snapshot` about every \
             {SNAPSHOT_INTERVAL} entries\n  \
             help: discard the covered entries, and persist the rest with \
             `save_state_and_snapshot`",
            disk.snapshot_size()
        );
    }
}

/// Checks that `server` reaches `index`, which both of the other servers have applied.
///
/// Either of them can bring it up to date without the help of a new command. If `server` becomes
/// the leader itself, it gets a command, because it may commit entries from earlier terms only
/// together with one from its own (Figure 8).
#[track_caller]
fn check_catches_up(cfg: &Config, server: usize, index: usize) {
    let _operation = harness::begin_operation(
        record::TEST_CLIENT_NAME,
        format!("server {server} to catch up"),
    );
    let mut last_command_term = 0;
    let has_caught_up = || {
        if let Some((term, true)) = cfg.cluster.state(server)
            && term > last_command_term
        {
            last_command_term = term;
            cfg.start(server, random_command());
        }
        cfg.has_applied(server, index)
    };
    if !poll_until(CATCH_UP_TIMEOUT, has_caught_up) {
        record::focus_on_server(server);
        panic!(
            "server {server} did not catch up with the others\n  \
             the test waited {} s for it to deliver entry {index}, or a snapshot with that entry",
            CATCH_UP_TIMEOUT.as_secs()
        );
    }
}

/// Crashes all of `servers`, and then starts and connects them.
fn restart(cfg: &Config, servers: &[usize]) {
    for &i in servers {
        cfg.crash1(i);
    }
    cfg.cluster.kill_crashed();
    for &i in servers {
        cfg.start1(i);
        cfg.connect(i);
    }
}

/// Returns a server that claims to be the leader. All servers must be up.
#[track_caller]
fn wait_for_leader(cfg: &Config) -> usize {
    let leader = (0..cfg.n).find(|i| cfg.state(*i).1);
    leader.unwrap_or_else(|| cfg.check_one_leader())
}

/// Returns whether `condition` became true within `timeout`.
fn poll_until(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let start_time = Instant::now();
    while !condition() {
        if start_time.elapsed() > timeout {
            return false;
        }
        sleep(Duration::from_millis(10));
    }
    true
}
