//! Buffers the newest lines of the debug log for the failure report.
//!
//! Buffering must not slow the servers down, so it may take at most [`TIME_BUDGET`] in each
//! [`BUDGET_WINDOW`]. Lines that exceed the budget are counted and skipped.

use line_formats::LogLine;
use std::collections::VecDeque;
use std::time::Duration;

/// The maximum total size of the buffered lines.
const CAPACITY_BYTES: usize = 16 << 20;

/// The memory that a buffered line takes in addition to its text.
const LINE_OVERHEAD_BYTES: usize = 96;

/// The period after which [`TIME_BUDGET`] is renewed.
const BUDGET_WINDOW: Duration = Duration::from_millis(50);

/// The time that buffering lines may take in one [`BUDGET_WINDOW`]. This is 1% of one core.
const TIME_BUDGET: Duration = Duration::from_micros(500);

/// The most that buffering one line can count against [`TIME_BUDGET`]. If a line takes longer than
/// this, the thread must have been preempted, so the extra time was not spent on logging.
const MAX_CHARGE_PER_LINE: Duration = Duration::from_micros(20);

/// The newest lines of the debug log.
#[derive(Clone)]
pub struct LogBuffer {
    /// The lines, oldest first. Each is paired with the number of lines that were skipped just
    /// before it.
    pub lines: VecDeque<(LogLine, u64)>,
    /// The total size of `lines`.
    bytes: usize,
    /// The number of old lines that were dropped to make room.
    pub dropped: u64,
    /// The number of lines skipped since the newest buffered line, because the time budget was
    /// used up.
    pub passed_over: u64,
    /// The sequence number of the current budget window.
    window: u128,
    /// The time spent on buffering in the current window.
    spent: Duration,
}

impl LogBuffer {
    pub(crate) const fn new() -> LogBuffer {
        LogBuffer {
            lines: VecDeque::new(),
            bytes: 0,
            dropped: 0,
            passed_over: 0,
            window: 0,
            spent: Duration::ZERO,
        }
    }

    pub(crate) fn push(&mut self, line: LogLine) {
        self.bytes += line.text.len() + LINE_OVERHEAD_BYTES;
        let skipped = std::mem::take(&mut self.passed_over);
        self.lines.push_back((line, skipped));
        while self.bytes > CAPACITY_BYTES {
            let Some((oldest, _)) = self.lines.pop_front() else {
                return;
            };
            self.bytes -= oldest.text.len() + LINE_OVERHEAD_BYTES;
            self.dropped += 1;
        }
    }

    /// Returns whether the time budget allows another line. If not, counts the line as skipped.
    pub(crate) fn admit_line(&mut self, now: Duration) -> bool {
        let window = now.as_nanos() / BUDGET_WINDOW.as_nanos();
        if window != self.window {
            self.window = window;
            self.spent = Duration::ZERO;
        }
        if self.spent > TIME_BUDGET {
            self.passed_over += 1;
            return false;
        }
        true
    }

    /// Charges the time that it took to buffer one line against the budget.
    pub(crate) fn charge_time(&mut self, duration: Duration) {
        self.spent += duration.min(MAX_CHARGE_PER_LINE);
    }
}
