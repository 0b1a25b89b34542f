//! Says how many seeds have run, or tests if each has one seed.

use crate::parent::process::print;
use crate::status_line::StatusLine;
use crate::terminal::format_for_terminal;
use parking_lot::Mutex;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// How often the line may change.
const INTERVAL: Duration = Duration::from_millis(500);

/// How far all tests are.
pub(in crate::parent) struct Progress {
    /// What is counted: "seeds", or "tests".
    counted: &'static str,
    line: StatusLine,
    state: Mutex<State>,
}

/// Counts seeds, of all tests together.
#[derive(Default)]
struct State {
    /// How many are to run.
    wanted: u64,
    done: u64,
    failed: u64,
    /// When the first test began.
    begun: Option<Instant>,
    /// The tests that run now, in the order in which they began.
    running: Vec<&'static str>,
}

impl Progress {
    /// `wanted`: how many seeds are to run, in all tests together. `counted`: what the line calls them. `prints_log`: whether
    /// the tests write to standard error too; then no line can change in place.
    pub(super) fn new(wanted: u64, counted: &'static str, prints_log: bool) -> Progress {
        let state = Mutex::new(State {
            wanted,
            ..State::default()
        });
        Progress {
            counted,
            line: StatusLine::new(prints_log),
            state,
        }
    }

    /// A test begins.
    pub(super) fn begin(&self, test: &'static str) {
        let mut state = self.state.lock();
        state.begun.get_or_insert_with(Instant::now);
        state.running.push(test);
    }

    /// A seed of a test has run.
    pub(super) fn count(&self, has_failed: bool) {
        let mut state = self.state.lock();
        state.done += 1;
        state.failed += u64::from(has_failed);
    }

    /// A test ends, and `skipped` of its seeds do not run. Prints its output to standard output.
    pub(super) fn end(&self, test: &str, skipped: u64, output: &[u8]) {
        let mut state = self.state.lock();
        state.wanted = state.wanted.saturating_sub(skipped);
        state.running.retain(|running| *running != test);
        // libtest prints its own line about the test soon, too.
        self.line.clear();
        match std::str::from_utf8(output) {
            Ok(text) => print(format_for_terminal(text, std::io::stdout()).as_bytes()),
            Err(_) => print(output),
        }
    }

    /// Shows the progress while `run` runs, if `is_wanted`.
    pub(in crate::parent) fn show_during<T>(&self, is_wanted: bool, run: impl FnOnce() -> T) -> T {
        let (running, end) = channel::<()>();
        std::thread::scope(|scope| {
            scope.spawn(move || {
                while is_wanted && end.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                    self.show();
                }
                self.line.clear();
            });
            let result = run();
            drop(running);
            result
        })
    }

    fn show(&self) {
        let state = self.state.lock();
        let Some(begun) = state.begun.filter(|_| !state.running.is_empty()) else {
            return;
        };
        self.line.show(|| state.line(self.counted, begun.elapsed()));
    }
}

impl State {
    /// For example "  120 of 1000 seeds, 0 failed, 41/s, 22 s left; running: test_basic_3a".
    fn line(&self, counted: &str, elapsed: Duration) -> String {
        let State {
            wanted,
            done,
            failed,
            ref running,
            ..
        } = *self;
        let mut line = format!("  {done} of {wanted} {counted}, {failed} failed");
        let rate = done as f64 / elapsed.as_secs_f64();
        // One test takes many times as long as another: only seeds have a rate.
        if counted == "seeds" && done > 0 && rate.is_finite() {
            let left = span(wanted.saturating_sub(done) as f64 / rate);
            let digits = if rate < 10.0 { 1 } else { 0 };
            let rate = if rate < 0.1 {
                String::new()
            } else {
                format!(", {rate:.digits$}/s")
            };
            line += &format!("{rate}, {left} left");
        }
        line + "; running: " + &running.join(", ")
    }
}

/// A time in a unit that makes it a short number.
fn span(seconds: f64) -> String {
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
    fn a_line_says_what_is_done_and_what_is_left() {
        let state = State {
            wanted: 1000,
            done: 120,
            failed: 3,
            running: vec!["a", "b"],
            ..State::default()
        };
        let told = |counted, seconds| state.line(counted, Duration::from_secs(seconds));
        assert_eq!(
            told("seeds", 3),
            "  120 of 1000 seeds, 3 failed, 40/s, 22 s left; running: a, b"
        );
        assert_eq!(
            told("seeds", 50),
            "  120 of 1000 seeds, 3 failed, 2.4/s, 7 min left; running: a, b"
        );
        assert_eq!(
            told("tests", 3),
            "  120 of 1000 tests, 3 failed; running: a, b"
        );
    }

    #[test]
    fn a_span_is_a_short_number() {
        for (seconds, text) in [
            (0.2, "1 s"),
            (99.0, "99 s"),
            (99.5, "2 min"),
            (5999.0, "100 min"),
            (6001.0, "2 h"),
        ] {
            assert_eq!(span(seconds), text, "{seconds}");
        }
    }
}
