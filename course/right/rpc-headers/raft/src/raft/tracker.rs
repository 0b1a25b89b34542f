//! Timers, and what candidates and leaders know about their peers.

use super::protocol::PeerId;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);
const ELECTION_TIMEOUT_MIN_MS: u64 = 400;
const ELECTION_TIMEOUT_MAX_MS: u64 = 750;

pub struct ElectionTimer {
    deadline: Instant,
}

impl ElectionTimer {
    pub fn new() -> ElectionTimer {
        let mut timer = ElectionTimer { deadline: Instant::now() };
        timer.reset();
        timer
    }

    pub fn reset(&mut self) {
        let timeout_ms = rand::random_range(ELECTION_TIMEOUT_MIN_MS..ELECTION_TIMEOUT_MAX_MS);
        self.deadline = Instant::now() + Duration::from_millis(timeout_ms);
    }

    pub fn is_expired(&self) -> bool {
        Instant::now() >= self.deadline
    }
}

pub struct BallotBox {
    granted: BTreeSet<PeerId>,
    group_size: usize,
}

impl BallotBox {
    pub fn new(group_size: usize) -> BallotBox {
        BallotBox { granted: BTreeSet::new(), group_size }
    }

    pub fn grant(&mut self, voter: PeerId) {
        self.granted.insert(voter);
    }

    pub fn has_quorum(&self) -> bool {
        self.granted.len() > self.group_size / 2
    }
}

#[derive(Clone)]
pub struct Progress {
    pub next: usize,
    pub matched: usize,
    pub inflight: bool,
    pub snapshot_inflight: bool,
    last_sent: Option<Instant>,
}

impl Progress {
    pub fn should_send(&self, last_index: usize) -> bool {
        let heartbeat_due = self.last_sent.is_none_or(|at| at.elapsed() >= HEARTBEAT_INTERVAL);
        heartbeat_due || (!self.inflight && self.next <= last_index)
    }

    pub fn mark_sent(&mut self) {
        self.inflight = true;
        self.last_sent = Some(Instant::now());
    }

    pub fn maybe_update(&mut self, acked_index: usize) {
        self.matched = self.matched.max(acked_index);
        self.next = self.next.max(self.matched + 1);
    }

    pub fn maybe_decrease(&mut self, reject_hint: usize) {
        self.next = self.next.min(reject_hint).max(self.matched + 1);
    }
}

pub struct ProgressTracker {
    progress: Vec<Progress>,
}

impl ProgressTracker {
    pub fn new(group_size: usize, last_index: usize) -> ProgressTracker {
        let initial = Progress {
            next: last_index + 1,
            matched: 0,
            inflight: false,
            snapshot_inflight: false,
            last_sent: None,
        };
        ProgressTracker { progress: vec![initial; group_size] }
    }

    pub fn get_mut(&mut self, peer: PeerId) -> &mut Progress {
        &mut self.progress[peer]
    }

    /// Returns the highest index that a majority has stored.
    pub fn quorum_index(&self) -> usize {
        let mut matched: Vec<usize> = self.progress.iter().map(|p| p.matched).collect();
        matched.sort_unstable();
        matched[(matched.len() - 1) / 2]
    }
}
