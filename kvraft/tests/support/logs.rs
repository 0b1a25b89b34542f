//! Checks that servers trim their logs in Lab 3B (Go: the comparisons with `LogSize`).
//!
//! A log is too large if Raft's state exceeds twice `maxraftstate`. That is allowed for a moment,
//! because a service does not have to check the size after every entry, but the log must not stay
//! too large.

use crate::config::Config;
use std::thread::sleep;
use std::time::{Duration, Instant};

const LOG_SIZE_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The number of consecutive polls after which a test fails, if a log stays too large and shows no
/// sign of being trimmed.
///
/// The limit counts polls instead of seconds, so that time during which the test was descheduled
/// does not count. (The Go lab checks only once.)
const MAX_POLLS_WITHOUT_PROGRESS: usize = 2000;

/// The total number of polls after which a test stops waiting for an oversized log to be trimmed,
/// even if the log is still changing.
const MAX_OVERSIZED_LOG_POLLS: usize = 10 * MAX_POLLS_WITHOUT_PROGRESS;

/// Checks that every server has trimmed its log, or does so soon. Call this only after the leader
/// has applied all requests.
///
/// A server gets two seconds, so a correct solution passes even if it takes snapshots on another
/// thread or checks the size only occasionally. A server gets more time while its log or snapshot
/// is still changing. A lagging server can have a large backlog, because clients here send many
/// times more requests per round than in the Go lab.
///
/// # Panics
/// Panics if a server's log stays too large.
#[track_caller]
pub fn check_logs_are_trimmed(cfg: &Config) {
    let Some(max) = cfg.maxraftstate else { return };
    let mut unchanged = 0;
    let mut previous_sizes = Vec::new();
    for polls in 1.. {
        let largest = cfg
            .raft_state_sizes()
            .into_iter()
            .enumerate()
            .max_by_key(|(_, size)| *size);
        let Some((server, size)) = largest.filter(|(_, size)| *size > 2 * max) else {
            return;
        };
        let sizes = [cfg.raft_state_sizes(), cfg.snapshot_sizes()].concat();
        unchanged = if sizes == previous_sizes {
            unchanged + 1
        } else {
            0
        };
        previous_sizes = sizes;
        if unchanged == MAX_POLLS_WITHOUT_PROGRESS || polls == MAX_OVERSIZED_LOG_POLLS {
            harness::record::focus_on_server(server);
            let (condition, polls_waited) = match unchanged {
                MAX_POLLS_WITHOUT_PROGRESS => ("unchanged", unchanged),
                _ => ("still too large", polls),
            };
            let seconds = polls_waited / 1000;
            panic!(
                "logs were not trimmed ({size} > 2*{max})\n  \
                 server {server}'s log is {condition} after {seconds} s without requests\n  {}",
                advise_on_trimming(cfg, max)
            );
        }
        sleep(LOG_SIZE_POLL_INTERVAL);
    }
}

/// Checks that no snapshot is larger than `max_bytes`, after a test with one key and one client.
#[track_caller]
pub fn check_snapshot_sizes(cfg: &Config, max_bytes: usize) {
    for (i, size) in cfg.snapshot_sizes().into_iter().enumerate() {
        if size > max_bytes {
            harness::record::focus_on_server(i);
            panic!(
                "snapshot too large ({size} > {max_bytes})\n  \
                 server {i}'s snapshot has {size} bytes, for one key and one client\n  \
                 help: a snapshot must not grow with the number of operations"
            );
        }
    }
}

/// Returns the help for a log that stays too large. It depends on whether a snapshot exists.
fn advise_on_trimming(cfg: &Config, max: usize) -> String {
    if cfg.snapshot_sizes().iter().all(|size| *size == 0) {
        return format!(
            "help: take a snapshot when Raft's state reaches maxraftstate ({max} bytes)"
        );
    }
    "help: check that the service keeps applying entries, and that each snapshot trims the log"
        .to_string()
}

/// Sleeps for `duration` while clients work, and checks that some server keeps trimming its log.
/// Call this only while the servers are able to commit entries. (The Go lab has no such check.)
///
/// One trimmed log is enough, because the leader applies entries as soon as they are committed,
/// whereas a server that is catching up may have a long log. A correct solution passes even if
/// clients refill the log while it takes a snapshot on another thread, because the log still
/// shrinks.
///
/// # Panics
/// Panics if every server's log stays too large and none of them shrinks.
#[track_caller]
pub fn sleep_watching_logs(cfg: &Config, duration: Duration) {
    let start_time = Instant::now();
    let Some(max) = cfg.maxraftstate else {
        return sleep(duration);
    };
    let mut polls = 0;
    let mut previous_sizes = Vec::new();
    while start_time.elapsed() < duration {
        let sizes = cfg.raft_state_sizes();
        let is_trimmed = sizes.iter().any(|size| *size <= 2 * max);
        let has_shrunk = sizes
            .iter()
            .zip(&previous_sizes)
            .any(|(size, previous)| size < previous);
        polls = if is_trimmed || has_shrunk {
            0
        } else {
            polls + 1
        };
        assert!(
            polls < MAX_POLLS_WITHOUT_PROGRESS,
            "logs were not trimmed while clients were working\n  \
             for {} s, every log stayed above 2*{max} bytes, and none shrank\n  {}",
            MAX_POLLS_WITHOUT_PROGRESS / 1000,
            advise_on_trimming(cfg, max)
        );
        previous_sizes = sizes;
        sleep(LOG_SIZE_POLL_INTERVAL);
    }
}
