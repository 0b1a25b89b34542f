//! The thread statistics that a test prints when `LAB_PEAK_THREADS` is set.
//!
//! `make handin` parses them. They are defined here rather than in the `line-formats` crate,
//! because that crate depends on serde, which `make handin` would then have to build.

use std::fmt;

const PEAK_LINE_PREFIX: &str = "  peak: ";
const BUSY_LINE_PREFIX: &str = "  busy threads: ";

/// A test's peak thread count, and the tasks that most of its threads were running.
///
/// ```
/// use lab::ThreadStats;
///
/// let stats = ThreadStats {
///     peak: 130,
///     busy: vec!["90 append to …".to_string(), "21 ticker".to_string()],
/// };
/// let lines = "  peak: 130 threads\n  busy threads: 90 append to …, 21 ticker";
/// assert_eq!(stats.to_string(), lines);
///
/// let output = format!("Test ...\n{lines}\n");
/// assert_eq!(ThreadStats::from_test_output(&output), Some(stats));
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ThreadStats {
    /// The largest number of threads that existed at one time.
    pub peak: usize,
    /// The most common task names at the busiest moment, each preceded by its thread count.
    pub busy: Vec<String>,
}

impl ThreadStats {
    /// Parses the statistics from a test's output. Returns `None` if either line is missing.
    pub fn from_test_output(output: &str) -> Option<ThreadStats> {
        let find_line = |prefix| output.lines().find_map(|line| line.strip_prefix(prefix));
        let peak = find_line(PEAK_LINE_PREFIX)?.split(' ').next()?;
        let busy = find_line(BUSY_LINE_PREFIX)?
            .split(", ")
            .filter(|task| !task.is_empty())
            .map(str::to_string);
        Some(ThreadStats {
            peak: peak.parse().ok()?,
            busy: busy.collect(),
        })
    }
}

impl fmt::Display for ThreadStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{PEAK_LINE_PREFIX}{} threads", self.peak)?;
        write!(f, "{BUSY_LINE_PREFIX}{}", self.busy.join(", "))
    }
}
