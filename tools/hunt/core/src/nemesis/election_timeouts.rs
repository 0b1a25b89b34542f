//! The `server alone` fault, which checks that election timeouts are randomized.

use super::{EVENT_WAIT_TIMEOUT, Nemesis};
use crate::leader_monitor::POLL_INTERVAL;
use crate::workload_gate::WorkloadMode;
use rand::RngExt;
use std::time::{Duration, Instant};

/// The number of election timeouts that are measured.
const TIMED_ELECTIONS: usize = 12;

/// Election timeouts that differ by at most this much count as equal, because they are measured
/// with the resolution of [`POLL_INTERVAL`].
const TIMEOUT_TOLERANCE: Duration = Duration::from_millis(7);

impl Nemesis<'_> {
    /// Isolates a server and warns if its election timeout is always the same, because two servers
    /// with equal timeouts can split the vote forever.
    ///
    /// This is not a failure, because a solution may give each server its own fixed timeout. With
    /// Pre-Vote, the server's term never changes, so nothing is measured.
    pub(super) fn measure_election_timeouts(&mut self) {
        let server = rand::rng().random_range(0..self.cluster.n);
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
        self.isolate(&[server]);
        let mut election_times = Vec::new();
        while election_times.len() <= TIMED_ELECTIONS && self.wait_for_new_term(server) {
            election_times.push(Instant::now());
        }
        let mut timeouts: Vec<Duration> = election_times
            .windows(2)
            .map(|pair| pair[1] - pair[0])
            .collect();
        timeouts.sort();
        if let [shortest, .., longest] = timeouts[..]
            && timeouts.len() == TIMED_ELECTIONS
            && longest - shortest <= TIMEOUT_TOLERANCE
        {
            harness::warn(&format!(
                "server {server}'s election timeout does not look random: {} to {} ms in \
                 {TIMED_ELECTIONS} elections.\nEqual timeouts cause repeated split votes. Pick a \
                 new one for each election.",
                shortest.as_millis(),
                longest.as_millis(),
            ));
        }
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.heal();
    }

    /// Returns whether the server's term changed in time.
    fn wait_for_new_term(&mut self, server: usize) -> bool {
        let cluster = self.cluster;
        let current_term = || cluster.state(server).map(|(term, _)| term);
        let initial_term = current_term();
        let deadline = Instant::now() + EVENT_WAIT_TIMEOUT;
        while !self.is_over && Instant::now() < deadline {
            self.run_until(Instant::now() + POLL_INTERVAL, |_| false);
            if current_term() != initial_term {
                return true;
            }
        }
        false
    }
}
