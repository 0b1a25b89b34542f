//! Queries the servers for their terms and roles, and remembers the leader of each term.

use crate::cluster::AnyCluster;
use record::on_server;
use std::time::{Duration, Instant};

const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(10);

impl AnyCluster {
    /// Returns server `i`'s term and whether it believes that it is the leader, or `None` if the
    /// server is down.
    pub fn state(&self, i: usize) -> Option<(u64, bool)> {
        let (server, incarnation) = self.erased_server(i)?;
        let state = on_server(i, || self.driver.state(&server));
        if !incarnation.is_alive() {
            return None;
        }
        record::state_returned(i, state);
        Some(state)
    }

    /// Makes the harness poll the servers' terms and roles from now on, for the failure report.
    pub fn start_state_polling(&self) {
        let weak_cluster = self.weak_self.clone();
        harness::set_state_probe(move |i| {
            let cluster = weak_cluster.upgrade()?;
            let (server, _) = cluster.erased_server(i)?;
            Some(cluster.driver.state(&server))
        });
    }

    /// Returns the lowest-numbered server that believes that it is the leader.
    pub fn leader(&self) -> Option<usize> {
        // Copy the handles, so that the lock is not held while calling into the servers.
        let servers: Vec<_> = self
            .nodes
            .lock()
            .iter()
            .map(|node| node.server.clone())
            .collect();
        (0..servers.len()).find(|&i| match &servers[i] {
            Some(server) => on_server(i, || self.driver.state(&server.handle)).1,
            None => false,
        })
    }

    /// Waits until one of `servers` believes that it is the leader, and returns it. Returns `None`
    /// if that does not happen within `timeout`.
    pub fn wait_for_leader(&self, servers: &[usize], timeout: Duration) -> Option<usize> {
        let started = Instant::now();
        let is_leader = |i: &usize| self.state(*i).is_some_and(|(_, is_leader)| is_leader);
        loop {
            let leader = servers.iter().copied().find(is_leader);
            if leader.is_some() || started.elapsed() > timeout {
                return leader;
            }
            std::thread::sleep(LEADER_POLL_INTERVAL);
        }
    }

    /// Records that server `i` was seen as the leader of `term`.
    ///
    /// If a different server was recorded for this term earlier, returns that server. This violates
    /// Election Safety (Figure 3 of the Raft paper), even if the two servers were never leaders at
    /// the same moment.
    pub fn record_leader(&self, i: usize, term: u64) -> Option<usize> {
        let first = *self.leaders.lock().entry(term).or_insert(i);
        record::leader_observed(i, term);
        (first != i).then_some(first)
    }

    /// Returns the term and server number of every recorded leader whose term is at least
    /// `first_term`.
    pub fn leaders_since(&self, first_term: u64) -> Vec<(u64, usize)> {
        self.leaders
            .lock()
            .range(first_term..)
            .map(|(term, i)| (*term, *i))
            .collect()
    }

    /// Returns the term and server number of the recorded leader with the highest term.
    pub fn newest_leader(&self) -> Option<(u64, usize)> {
        self.leaders
            .lock()
            .last_key_value()
            .map(|(term, i)| (*term, *i))
    }
}
