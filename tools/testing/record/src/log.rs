//! The newest lines of the log, for the picture of a test that fails.
//!
//! Keeping lines must not slow the servers down: in each [`WINDOW`], keeping lines may take no longer than [`BUDGET`].
//! Lines beyond the budget are counted, but not kept.

use lines::LogLine;
use std::collections::VecDeque;
use std::time::Duration;

/// The largest size of all kept lines together, in bytes.
const KEPT: usize = 16 << 20;

/// The size of a kept line without its text, in bytes.
const LINE_OVERHEAD: usize = 96;

/// The time to which [`BUDGET`] applies.
const WINDOW: Duration = Duration::from_millis(50);

/// How long keeping lines may take in one [`WINDOW`]: one per cent of one processor's time.
const BUDGET: Duration = Duration::from_micros(500);

/// The longest time that one line can cost. If keeping a line takes longer, the system ran another thread meanwhile,
/// and the rest of the time is not charged.
const LONGEST_TURN: Duration = Duration::from_micros(20);

/// The kept lines, and the time that goes into keeping them.
#[derive(Clone)]
pub struct Log {
    /// The lines, the oldest first, each with how many before it were not kept.
    pub lines: VecDeque<(LogLine, u64)>,
    bytes: usize,
    /// How many older lines were kept at first, and then dropped for want of room.
    pub dropped: u64,
    /// How many newer lines were not kept, because the budget was spent.
    pub passed_over: u64,
    /// The number of the current window, and the time spent in it.
    window: u128,
    spent: Duration,
}

impl Log {
    pub(crate) const fn new() -> Log {
        Log {
            lines: VecDeque::new(),
            bytes: 0,
            dropped: 0,
            passed_over: 0,
            window: 0,
            spent: Duration::ZERO,
        }
    }

    pub(crate) fn push(&mut self, line: LogLine) {
        self.bytes += line.text.len() + LINE_OVERHEAD;
        self.lines
            .push_back((line, std::mem::take(&mut self.passed_over)));
        while self.bytes > KEPT {
            let Some((oldest, _)) = self.lines.pop_front() else {
                return;
            };
            self.bytes -= oldest.text.len() + LINE_OVERHEAD;
            self.dropped += 1;
        }
    }

    /// Whether the budget leaves time to keep a line. If not, counts it.
    pub(crate) fn has_time(&mut self, now: Duration) -> bool {
        let window = now.as_nanos() / WINDOW.as_nanos();
        if window != self.window {
            (self.window, self.spent) = (window, Duration::ZERO);
        }
        let has_time = self.spent <= BUDGET;
        self.passed_over += u64::from(!has_time);
        has_time
    }

    /// Notes how long it took to keep a line.
    pub(crate) fn spend(&mut self, took: Duration) {
        self.spent += took.min(LONGEST_TURN);
    }
}
