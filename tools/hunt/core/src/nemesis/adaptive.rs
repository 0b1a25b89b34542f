//! The `adaptive` fault, which combines other faults at random instead of following a script.
//!
//! It holds (delays) some messages and threads until their server changes in some way, for example
//! by becoming the leader. Meanwhile it makes a random sequence of *moves*, such as replacing the
//! leader, and prefers those that cause such a change. One sequence of moves is an *episode*.

use super::moves::Move;
use super::{EVENT_WAIT_TIMEOUT, Nemesis};
use crate::checked_cluster::CheckedCluster;
use crate::holds;
use crate::random::{percent, pick};
use crate::workload_gate::WorkloadMode;
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::time::{Duration, Instant};

/// The possible limits on the number of moves in an episode of the `adaptive` fault. Each trial
/// picks one. Short episodes expose a server that is stuck, and long ones build up unusual states.
const MOVE_LIMIT_CHOICES: [usize; 4] = [3, 6, 14, 28];

/// How long the nemesis waits for a newly started client operation before it begins to check that
/// the cluster makes progress.
const TIME_BEFORE_PROGRESS_CHECK: Duration = Duration::from_millis(30);

/// How often each move is chosen. Every episode has different weights, because one kind of move can
/// mask the bug that another would expose.
struct MoveWeights {
    /// The moves that do not name a server.
    general: [(Move, u32); 7],
    lag_follower: u32,
    provoke_change: u32,
}

impl MoveWeights {
    fn choose_randomly(has_snapshots: bool) -> MoveWeights {
        let one_of = |choices: &[u32]| pick(choices, &mut rand::rng());
        MoveWeights {
            general: [
                (Move::ReplaceLeader, one_of(&[6, 18, 48])),
                (Move::DependOnLaggingFollower, one_of(&[0, 1, 5])),
                (Move::ReelectFormerLeader, one_of(&[0, 1, 4])),
                (Move::SlowLeadersLinks, one_of(&[0, 4, 24])),
                (Move::Crash, one_of(&[0, 6, 24])),
                (Move::Target, one_of(&[0, 40, 160])),
                (Move::Heal, one_of(&[1, 2, 4])),
            ],
            lag_follower: one_of(if has_snapshots {
                &[0, 10, 40]
            } else {
                &[0, 10]
            }),
            provoke_change: one_of(&[10, 30, 60]),
        }
    }
}

impl Nemesis<'_> {
    /// Runs one episode of the `adaptive` fault. It injects a random series of faults, repairs
    /// them, and then checks that the clients' pending operations complete.
    pub(super) fn run_adaptive_episode(&mut self) {
        let has_snapshots = self.cluster.scenario.snapshots_at.is_some();
        let weights = MoveWeights::choose_randomly(has_snapshots);
        let max_moves = *self
            .max_moves_per_episode
            .get_or_insert_with(|| pick(&MOVE_LIMIT_CHOICES, &mut rand::rng()));
        let move_count = rand::rng().random_range(max_moves / 3..=max_moves);
        self.heal_at = None;
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
        holds::begin_holding();
        self.wait_for_leader_after(0);
        let lagging_server = self.make_moves(move_count, &weights);
        // Even a short time with all servers connected can repair the damage, so this is often
        // skipped.
        if percent(50) {
            self.heal();
            self.run_for(5..120);
        }
        holds::end_holding();
        if self.cluster.scenario.allows_progress_check() {
            self.cluster.clear_faults();
            self.check_pending_work(lagging_server);
        }
        self.heal();
        if !self.cluster.scenario.has_quiet_clients() {
            self.cluster.set_workload_mode(WorkloadMode::Usual);
        }
    }

    /// Makes up to `count` random moves. If a move leaves a server behind the leader, this
    /// sometimes stops early and returns that server.
    fn make_moves(&mut self, count: usize, weights: &MoveWeights) -> Option<usize> {
        for _ in 0..count {
            if percent(50) {
                self.start_operations();
            }
            if self.is_over {
                break;
            }
            let lagging_server = self.make_move(self.choose_move(weights));
            // A follower that fails to catch up is stuck only until the leader's next snapshot.
            if lagging_server.is_some() && percent(25) {
                return lagging_server;
            }
        }
        None
    }

    fn choose_move(&self, weights: &MoveWeights) -> Move {
        let mut moves = weights.general.to_vec();
        moves.push((
            Move::LagFollower(self.shuffled_followers()[0]),
            weights.lag_follower,
        ));
        if let Some((server, change)) = holds::pick_change_to_provoke() {
            moves.push((Move::Provoke(server, change), weights.provoke_change));
        }
        let (chosen, _) = moves
            .choose_weighted(&mut rand::rng(), |(_, weight)| *weight)
            .expect("some weights are positive");
        *chosen
    }

    /// Waits until all servers are up, and checks that the clients' work completes.
    ///
    /// Clients cannot notice a server that is stuck unless a majority needs it. A minority that
    /// does not include `lagging_server` is therefore often isolated for the check.
    fn check_pending_work(&mut self, lagging_server: Option<usize>) {
        let are_all_up = |cluster: &CheckedCluster| (0..cluster.n).all(|i| cluster.is_up(i));
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, are_all_up);
        if self.is_over {
            return;
        }
        // The Raft hunt has no clients on the network, and sees what each server applies.
        let has_service = self.cluster.client_count() > 0;
        let isolates_minority = if has_service {
            lagging_server.is_some() || percent(80)
        } else {
            percent(50)
        };
        let isolated = if isolates_minority {
            self.choose_minority(lagging_server)
        } else {
            Vec::new()
        };
        self.isolate(&isolated);
        self.cluster
            .disconnect_clients(|_, server| isolated.contains(&server));
        if has_service && isolates_minority {
            self.run_operations(1..2, TIME_BEFORE_PROGRESS_CHECK);
        }
        (self.check_progress)(&isolated);
    }

    /// Picks as many servers as a minority can have, and returns them in ascending order. They
    /// sometimes include the leader, but never `spared`.
    fn choose_minority(&self, spared: Option<usize>) -> Vec<usize> {
        let mut minority = self.shuffled_followers();
        if let Some(leader) = self.leader()
            && percent(25)
        {
            minority.insert(0, leader);
        }
        minority.retain(|server| Some(*server) != spared);
        minority.truncate((self.cluster.n - 1) / 2);
        minority.sort_unstable();
        minority
    }
}
