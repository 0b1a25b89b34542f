//! Shows how many simulations have finished.

use crate::status_line::StatusLine;
use crate::terminal::{format_for_terminal, write_test_output};
use parking_lot::Mutex;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// How often the status line is refreshed.
const REFRESH_INTERVAL: Duration = Duration::from_millis(500);

/// The unit in which progress is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ProgressUnit {
    /// Each test runs with several seeds.
    Seeds,
    /// Each test runs with one seed.
    Tests,
}

/// Tracks and displays the combined progress of all simulated tests.
pub(in crate::parent) struct Progress {
    unit: ProgressUnit,
    status_line: StatusLine,
    counts: Mutex<ProgressCounts>,
}

/// The number of simulations, summed over all tests.
#[derive(Default)]
struct ProgressCounts {
    total: u64,
    finished: u64,
    failed: u64,
    /// When the first test started.
    started: Option<Instant>,
    /// The tests that are running, in the order in which they started.
    running_tests: Vec<&'static str>,
}

impl Progress {
    /// Creates a display for `total` simulations. See [`StatusLine::new`] for `prints_log`.
    pub(super) fn new(total: u64, unit: ProgressUnit, prints_log: bool) -> Progress {
        Progress {
            unit,
            status_line: StatusLine::new(prints_log),
            counts: Mutex::new(ProgressCounts {
                total,
                ..ProgressCounts::default()
            }),
        }
    }

    pub(super) fn start_test(&self, test: &'static str) {
        let mut counts = self.counts.lock();
        counts.started.get_or_insert_with(Instant::now);
        counts.running_tests.push(test);
    }

    pub(super) fn finish_seed(&self, has_failed: bool) {
        let mut counts = self.counts.lock();
        counts.finished += 1;
        counts.failed += u64::from(has_failed);
    }

    /// Marks a test as finished. `skipped_seeds`, the number of seeds that never ran because an
    /// earlier one failed, is subtracted from the total.
    pub(super) fn finish_test(&self, test: &str, skipped_seeds: u64) {
        let mut counts = self.counts.lock();
        counts.total = counts.total.saturating_sub(skipped_seeds);
        counts.running_tests.retain(|running| *running != test);
    }

    /// Prints a test's output in place of the status line.
    pub(super) fn print_output(&self, output: &[u8]) {
        // The lock keeps `refresh` from drawing the line again meanwhile.
        let _counts = self.counts.lock();
        // This also delays the next redraw until `libtest` has printed the test's result.
        self.status_line.clear();
        match std::str::from_utf8(output) {
            Ok(text) => write_test_output(format_for_terminal(text, std::io::stdout()).as_bytes()),
            Err(_) => write_test_output(output),
        }
    }

    /// Calls `work`. If `is_enabled` is set, a background thread shows the progress meanwhile.
    pub(in crate::parent) fn show_while<T>(&self, is_enabled: bool, work: impl FnOnce() -> T) -> T {
        let (stop_sender, stop) = channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || {
                while is_enabled
                    && stop.recv_timeout(REFRESH_INTERVAL) == Err(RecvTimeoutError::Timeout)
                {
                    self.refresh();
                }
                self.status_line.clear();
            });
            let result = work();
            drop(stop_sender);
            result
        })
    }

    fn refresh(&self) {
        let counts = self.counts.lock();
        if let Some(started) = counts.started
            && !counts.running_tests.is_empty()
        {
            self.status_line
                .show(|| counts.format_line(self.unit, started.elapsed()));
        }
    }
}

impl ProgressCounts {
    /// Formats a line such as "120 of 1000 seeds, 0 failed, 41/s, 22 s left; running: test_x".
    fn format_line(&self, unit: ProgressUnit, elapsed: Duration) -> String {
        let ProgressCounts {
            total,
            finished,
            failed,
            ..
        } = *self;
        let noun = match unit {
            ProgressUnit::Seeds => "seeds",
            ProgressUnit::Tests => "tests",
        };
        let mut line = format!("  {finished} of {total} {noun}, {failed} failed");
        let rate = finished as f64 / elapsed.as_secs_f64();
        // Tests vary too much in length for a rate of tests per second to be meaningful.
        if unit == ProgressUnit::Seeds && finished > 0 && rate.is_finite() {
            if rate >= 0.1 {
                let decimals = if rate < 10.0 { 1 } else { 0 };
                line += &format!(", {rate:.decimals$}/s");
            }
            let seconds_left = total.saturating_sub(finished) as f64 / rate;
            line += &format!(", {} left", format_duration(seconds_left));
        }
        format!("{line}; running: {}", self.running_tests.join(", "))
    }
}

/// Formats a duration in seconds, minutes or hours, whichever keeps the number short.
fn format_duration(seconds: f64) -> String {
    let seconds = seconds.ceil();
    match seconds {
        ..100.0 => format!("{seconds} s"),
        ..6000.0 => format!("{} min", (seconds / 60.0).ceil()),
        _ => format!("{} h", (seconds / 3600.0).ceil()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_shows_counts_rate_and_remaining_time() {
        let counts = ProgressCounts {
            total: 1000,
            finished: 120,
            failed: 3,
            running_tests: vec!["a", "b"],
            ..ProgressCounts::default()
        };
        let line = |unit, seconds| counts.format_line(unit, Duration::from_secs(seconds));
        assert_eq!(
            line(ProgressUnit::Seeds, 3),
            "  120 of 1000 seeds, 3 failed, 40/s, 22 s left; running: a, b"
        );
        assert_eq!(
            line(ProgressUnit::Seeds, 50),
            "  120 of 1000 seeds, 3 failed, 2.4/s, 7 min left; running: a, b"
        );
        assert_eq!(
            line(ProgressUnit::Tests, 3),
            "  120 of 1000 tests, 3 failed; running: a, b"
        );
    }

    #[test]
    fn durations_use_a_unit_that_keeps_them_short() {
        for (seconds, text) in [
            (0.2, "1 s"),
            (99.0, "99 s"),
            (99.5, "2 min"),
            (5999.0, "100 min"),
            (6001.0, "2 h"),
        ] {
            assert_eq!(format_duration(seconds), text, "{seconds}");
        }
    }
}
