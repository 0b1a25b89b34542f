//! The `adaptive` fault, which has no script. It makes a random sequence of simple moves while
//! messages and threads are held, and prefers the moves that bring about what they wait for.

use super::moves::Move;
use super::{EVENT_WAIT_TIMEOUT, Nemesis};
use crate::checked_cluster::{CheckedCluster, WorkloadMode};
use crate::holds;
use crate::random::percent;
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::ops::Range;
use std::time::Instant;

/// The number of moves between two moments without any faults.
const MOVES_PER_EPISODE: Range<usize> = 2..11;

/// The same in a trial with snapshots, in which many moves take only a fraction of a second.
const MOVES_PER_EPISODE_WITH_SNAPSHOTS: Range<usize> = 4..16;

/// How often each move is chosen. Every episode has different weights, because one kind of move can
/// mask the bug that another would expose.
struct MoveWeights {
    /// The moves that do not name a server.
    general: [(Move, u32); 7],
    starve: u32,
    provoke: u32,
}

impl MoveWeights {
    fn choose_randomly(has_snapshots: bool) -> MoveWeights {
        let one_of = |choices: &[u32]| choices.choose(&mut rand::rng()).copied().unwrap_or(0);
        MoveWeights {
            general: [
                (Move::ReplaceLeader, one_of(&[2, 6, 16])),
                (Move::MakeFollowerDecisive, one_of(&[0, 1, 4])),
                (Move::ReelectFormerLeader, one_of(&[0, 1, 3])),
                (Move::SlowLeadersLinks, one_of(&[0, 3, 12])),
                (Move::Crash, one_of(&[0, 0, 1, 3])),
                (Move::Target, one_of(&[0, 10, 30])),
                (Move::Heal, one_of(&[1, 2, 4])),
            ],
            starve: one_of(if has_snapshots { &[0, 3, 12] } else { &[0, 1] }),
            provoke: one_of(&[3, 10, 20]),
        }
    }
}

impl Nemesis<'_> {
    /// Makes a series of moves, then ends its faults and checks that pending work completes.
    pub(super) fn run_adaptive_episode(&mut self) {
        let has_snapshots = self.cluster.scenario.snapshots_at.is_some();
        let weights = MoveWeights::choose_randomly(has_snapshots);
        let move_count = rand::rng().random_range(if has_snapshots {
            MOVES_PER_EPISODE_WITH_SNAPSHOTS
        } else {
            MOVES_PER_EPISODE
        });
        self.heal_at = None;
        holds::begin_holding();
        self.wait_for_leader_after(0);
        let mut starved_follower = None;
        for _ in 0..move_count {
            self.let_clients_work(1, 100);
            if self.is_over {
                break;
            }
            let chosen = self.choose_move(&weights);
            self.make_move(chosen);
            // A follower that fails to catch up is stuck only until the leader's next snapshot.
            if let Move::Starve(follower) = chosen
                && percent(40)
            {
                starved_follower = Some(follower);
                break;
            }
        }
        self.heal();
        self.run_for(5..200);
        holds::end_holding();
        if self.cluster.scenario.allows_progress_check() {
            self.cluster.clear_faults();
            self.check_pending_work(starved_follower);
        }
        self.cluster.set_workload_mode(WorkloadMode::Usual);
    }

    fn choose_move(&self, weights: &MoveWeights) -> Move {
        let mut moves = weights.general.to_vec();
        moves.push((Move::Starve(self.shuffled_followers()[0]), weights.starve));
        if let Some((server, change)) = holds::pick_awaited_change() {
            moves.push((Move::Provoke(server, change), weights.provoke));
        }
        let (chosen, _) = moves
            .choose_weighted(&mut rand::rng(), |(_, weight)| *weight)
            .expect("some weights are positive");
        *chosen
    }

    /// Waits until all servers are up, and checks that the clients' work completes.
    ///
    /// The service's clients cannot notice a follower that is stuck unless a majority needs it. For
    /// them, a minority that does not include `suspect` is usually isolated first.
    fn check_pending_work(&mut self, suspect: Option<usize>) {
        let are_all_up = |cluster: &CheckedCluster| (0..cluster.n).all(|i| cluster.is_up(i));
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, are_all_up);
        if self.is_over {
            return;
        }
        let mut isolated = Vec::new();
        if self.cluster.client_count() > 0 && (suspect.is_some() || percent(70)) {
            isolated = self.shuffled_followers();
            isolated.retain(|follower| Some(*follower) != suspect);
            isolated.truncate((self.cluster.n - 1) / 2);
            isolated.sort_unstable();
            self.isolate(&isolated);
            self.cluster
                .disconnect_clients(|_, server| isolated.contains(&server));
            self.let_clients_work(4, 8);
        }
        (self.check_progress)(&isolated);
        self.heal();
    }
}
