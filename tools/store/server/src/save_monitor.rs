//! Notices when a server's saves have become large enough to slow it down.

use crate::control::LargeSaves;
use raft::Change;

/// A save that rewrites this much of Raft's state is large.
const LARGE_STATE_BYTES: usize = 256 << 10;

/// A snapshot is large if it exceeds the snapshot threshold by this factor.
const LARGE_SNAPSHOT_FACTOR: usize = 64;

/// A report is made after this many large saves in a row. A few are normal after a large command.
const MIN_REPORTED_STREAK: usize = 20;

/// Watches the saves of one server.
pub struct SaveMonitor {
    large_snapshot_bytes: usize,
    large_state_streak: usize,
    large_snapshot_streak: usize,
}

impl SaveMonitor {
    /// Creates a monitor for a server with this snapshot threshold.
    pub fn new(snapshot_threshold: Option<usize>) -> SaveMonitor {
        let threshold = snapshot_threshold.unwrap_or(usize::MAX);
        SaveMonitor {
            large_snapshot_bytes: threshold.saturating_mul(LARGE_SNAPSHOT_FACTOR),
            large_state_streak: 0,
            large_snapshot_streak: 0,
        }
    }

    /// Records a save. Returns a report if it completes a streak of large ones.
    pub fn observe(&mut self, change: &Change<'_>) -> Option<LargeSaves> {
        match change {
            Change::Append(_) => {
                self.large_state_streak = 0;
                None
            }
            Change::State(state) => {
                let is_large = state.len() >= LARGE_STATE_BYTES;
                extend_streak(&mut self.large_state_streak, is_large)
                    .then_some(LargeSaves::WholeLog(state.len()))
            }
            Change::StateAndSnapshot(_, snapshot) => {
                let is_large = snapshot.len() >= self.large_snapshot_bytes;
                extend_streak(&mut self.large_snapshot_streak, is_large)
                    .then_some(LargeSaves::Snapshots(snapshot.len()))
            }
        }
    }
}

/// Extends or resets a streak, and returns whether it has just become long enough to report.
fn extend_streak(streak: &mut usize, is_large: bool) -> bool {
    *streak = if is_large { *streak + 1 } else { 0 };
    *streak == MIN_REPORTED_STREAK
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_streak_of_large_rewrites_is_reported() {
        let mut monitor = SaveMonitor::new(None);
        let rewrite = Change::State(vec![0; LARGE_STATE_BYTES]);
        for _ in 0..50 {
            assert_eq!(monitor.observe(&rewrite), None);
            assert_eq!(monitor.observe(&Change::Append(b"entry")), None);
        }
        let reports: Vec<_> = (0..50).filter_map(|_| monitor.observe(&rewrite)).collect();
        assert_eq!(reports, [LargeSaves::WholeLog(LARGE_STATE_BYTES)]);
    }
}
