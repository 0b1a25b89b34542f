//! Tracks whether the cluster has a leader that can commit commands. It uses RPCs of its own,
//! because it cannot interpret the student's.
//!
//! Each server regularly asks every server, including itself, whether it is the leader and reaches
//! a majority. The second condition matters because in Figure 2 of the Raft paper, an isolated
//! leader never steps down.

use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

/// How often each server is asked whether it is a leader that can commit.
const PROBE_INTERVAL: Duration = Duration::from_millis(50);

/// One server's knowledge of which servers it can reach, and which of them is a leader that can
/// commit.
pub struct LeaderWatch {
    is_leader: AtomicBool,
    /// The result of the latest probe of each server.
    probes: Mutex<Vec<ProbeResult>>,
}

#[derive(Clone, Copy, PartialEq)]
enum ProbeResult {
    Unreachable,
    Reachable,
    LeaderWithMajority,
}

impl LeaderWatch {
    /// Creates a watch that knows of no leader until it starts probing.
    pub fn new(server_count: usize) -> Arc<LeaderWatch> {
        Arc::new(LeaderWatch {
            is_leader: AtomicBool::new(false),
            probes: Mutex::new(vec![ProbeResult::Unreachable; server_count]),
        })
    }

    /// Starts one thread for each server, which probes it for as long as the process runs.
    pub fn start_probing(self: &Arc<LeaderWatch>, ends: &[ClientEnd]) {
        for (server, end) in ends.iter().cloned().enumerate() {
            let watch = self.clone();
            thread::spawn(move || watch.probe_forever(server, &end));
        }
    }

    /// Records whether this server believes that it is the leader.
    pub fn set_is_leader(&self, is_leader: bool) {
        self.is_leader.store(is_leader, Ordering::Relaxed);
    }

    /// Returns a leader that this server reaches, and that in turn reaches a majority.
    pub fn find_leader(&self) -> Option<usize> {
        let probes = self.probes.lock();
        probes
            .iter()
            .position(|probe| *probe == ProbeResult::LeaderWithMajority)
    }

    fn probe_forever(&self, server: usize, end: &ClientEnd) {
        loop {
            let mut can_commit = false;
            let has_replied = end.call("LeaderWatch.CanCommit", &(), &mut can_commit);
            self.probes.lock()[server] = match (has_replied, can_commit) {
                (false, _) => ProbeResult::Unreachable,
                (true, false) => ProbeResult::Reachable,
                (true, true) => ProbeResult::LeaderWithMajority,
            };
            thread::sleep(PROBE_INTERVAL);
        }
    }

    fn can_commit(&self, _: &(), reply: &mut bool) {
        let probes = self.probes.lock();
        let reachable = probes
            .iter()
            .filter(|probe| **probe != ProbeResult::Unreachable);
        *reply = self.is_leader.load(Ordering::Relaxed) && reachable.count() > probes.len() / 2;
    }
}

impl labrpc::Receiver for LeaderWatch {
    fn service(self: Arc<LeaderWatch>) -> Service {
        Service::new("LeaderWatch").method("CanCommit", &self, LeaderWatch::can_commit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_isolated_leader_cannot_commit() {
        for (other_server, expected) in [
            (ProbeResult::Unreachable, false),
            (ProbeResult::Reachable, true),
        ] {
            let watch = LeaderWatch::new(3);
            watch.set_is_leader(true);
            watch.probes.lock()[0] = ProbeResult::Reachable;
            watch.probes.lock()[1] = other_server;
            let mut can_commit = false;
            watch.can_commit(&(), &mut can_commit);
            assert_eq!(can_commit, expected);
        }
    }
}
