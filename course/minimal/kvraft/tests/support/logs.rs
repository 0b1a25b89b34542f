//! Checks the sizes of the logs and snapshots in Lab 3B, as "Size limits" in docs/lab3.md says.
//!
//! These checks count polls instead of seconds, so a pause of the whole process costs nothing.

use crate::config::Config;
use std::thread::sleep;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// For how many polls in a row a log may be too large, without a sign that it is being trimmed.
const MAX_POLLS_WITHOUT_PROGRESS: usize = 2000;

/// Checks that every log is at most twice `maxraftstate`, or soon will be. Go checks only once.
#[track_caller]
pub fn check_logs_are_trimmed(cfg: &Config) {
    let Some(max) = cfg.maxraftstate else { return };
    let mut previous = Vec::new();
    let mut unchanged = 0;
    for polls in 1.. {
        let largest = cfg.log_sizes().into_iter().zip(0..).max();
        let Some((size, server)) = largest.filter(|(size, _)| *size > 2 * max) else {
            return;
        };
        // Wait up to ten times as long while any size is still changing.
        let sizes = [cfg.log_sizes(), cfg.snapshot_sizes()].concat();
        unchanged = if sizes == previous { unchanged + 1 } else { 0 };
        assert!(
            unchanged < MAX_POLLS_WITHOUT_PROGRESS && polls < 10 * MAX_POLLS_WITHOUT_PROGRESS,
            "logs were not trimmed ({size} > 2*{max}) on server {server}"
        );
        previous = sizes;
        sleep(POLL_INTERVAL);
    }
}

/// Checks that no snapshot is larger than `max` bytes.
#[track_caller]
pub fn check_snapshot_sizes(cfg: &Config, max: usize) {
    let size = cfg.snapshot_sizes().into_iter().max().unwrap_or(0);
    assert!(size <= max, "snapshot too large ({size} > {max})");
}

/// Sleeps for `duration` while clients work, and checks that some server keeps trimming its log.
/// Go has no such check.
#[track_caller]
pub fn sleep_watching_logs(cfg: &Config, duration: Duration) {
    let Some(max) = cfg.maxraftstate else {
        return sleep(duration);
    };
    let t0 = Instant::now();
    let mut previous = vec![0; cfg.n];
    let mut polls = 0;
    while t0.elapsed() < duration {
        let sizes = cfg.log_sizes();
        let is_trimmed = (0..cfg.n).any(|i| sizes[i] <= 2 * max || sizes[i] < previous[i]);
        polls = if is_trimmed { 0 } else { polls + 1 };
        assert!(
            polls < MAX_POLLS_WITHOUT_PROGRESS,
            "logs were not trimmed while clients were working ({sizes:?} > 2*{max})"
        );
        previous = sizes;
        sleep(POLL_INTERVAL);
    }
}
