//! Lets the service answer a get without a log entry.

use super::Raft;
use super::design::{DESIGN, Reads};
use std::time::{Duration, Instant};

impl Raft {
    /// Returns an index, as the service counts, from which on its state has every completed write.
    /// Returns `None` if the get has to go through the log. It may wait for some replies.
    pub fn read_index(&self) -> Option<usize> {
        if DESIGN.reads == Reads::ThroughLog {
            return None;
        }
        let mut state = self.state.lock();
        let term = state.current_term;
        // A new leader learns what is committed by committing an entry of its own.
        if !state.is_leader_of(term) || state.log.term_at(state.commit_index) != term {
            return None;
        }
        // The service gets no message for most blank entries, so it cannot wait for one.
        let mut index = state.commit_index;
        while index > state.snapshot_index && state.log.entry(index).command.is_empty() {
            index -= 1;
        }
        let service_index = state.log.service_index(index);

        let now = Instant::now();
        let lease_start = self.majority_value(&state, Some(now), |p| p.answered_send_time);
        let lease = Duration::from_millis(DESIGN.min_timeout_ms * 4 / 5);
        if DESIGN.reads == Reads::Lease && lease_start.is_some_and(|start| now < start + lease) {
            return Some(service_index);
        }

        state.read_count += 1;
        let read_count = state.read_count;
        for progress in &mut state.progress {
            progress.heartbeat_deadline = now;
        }
        self.wake_main_loop();
        let deadline = now + Duration::from_millis(DESIGN.min_timeout_ms);
        while state.is_leader_of(term) && Instant::now() < deadline {
            if self.majority_value(&state, read_count, |p| p.answered_read_count) >= read_count {
                return Some(service_index);
            }
            let time_left = deadline.saturating_duration_since(Instant::now());
            state = self.reply_received.wait_for(state, time_left);
        }
        None
    }
}
