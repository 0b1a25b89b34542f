//! The `adaptive` fault, which has no script. It makes a random sequence of simple moves while
//! messages and threads are held, and prefers the moves that bring about what they wait for.

use super::{EVENT_WAIT_TIMEOUT, Nemesis, any, has_too_many_threads, percent};
use crate::checked_cluster::{CheckedCluster, WorkloadMode};
use crate::holds::{self, Change, log_uniform};
use cluster::Action;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use std::ops::Range;
use std::time::Instant;

/// The number of moves between two moments without any faults.
const MOVES_PER_EPISODE: Range<usize> = 3..14;

#[derive(Clone, Copy)]
enum Move {
    IsolateLeader,
    /// Makes this follower fall behind.
    Starve(usize),
    MakeFollowerDecisive,
    SlowAllLinks,
    Crash,
    Heal,
    /// Causes a change that a held message or thread is waiting for.
    Provoke(usize, Change),
}

impl Nemesis<'_> {
    /// Makes a series of moves, then ends its faults and checks that pending work completes.
    pub(super) fn run_adaptive_episode(&mut self) {
        let choose_weight = |choices: &[u32]| any(choices).unwrap_or_default();
        let has_snapshots = self.cluster.scenario.snapshots_at.is_some();
        let starvation_weights: &[u32] = if has_snapshots { &[0, 3, 12] } else { &[0, 1] };
        let basic_moves = [
            (Move::IsolateLeader, choose_weight(&[1, 4, 8])),
            (Move::MakeFollowerDecisive, choose_weight(&[0, 1, 4])),
            (Move::SlowAllLinks, choose_weight(&[0, 1, 6])),
            (Move::Crash, choose_weight(&[0, 0, 1, 3])),
            (Move::Heal, choose_weight(&[1, 2, 4])),
        ];
        let starvation_weight = choose_weight(starvation_weights);
        let provocation_weight = choose_weight(&[3, 10, 20]);

        self.heal_at = None;
        holds::begin_holding();
        if self.leader().is_none() {
            self.wait_for_a_leader_after(0);
        }
        let mut suspect = None;
        for _ in 0..rand::rng().random_range(MOVES_PER_EPISODE) {
            self.let_clients_work(1, 200);
            if self.is_over {
                break;
            }
            let mut moves = basic_moves.to_vec();
            moves.push((
                Move::Starve(self.shuffled_followers()[0]),
                starvation_weight,
            ));
            if let Some((server, change)) = holds::pick_awaited_change() {
                moves.push((Move::Provoke(server, change), provocation_weight));
            }
            let (chosen, _) = *moves
                .choose_weighted(&mut rand::rng(), |(_, weight)| *weight)
                .expect("some weights are positive");
            self.make_move(chosen);
            // A follower that fails to catch up is stuck only until the leader's next snapshot.
            if let Move::Starve(follower) = chosen
                && percent(40)
            {
                suspect = Some(follower);
                break;
            }
        }
        self.restore();
        self.run_for(5..200);
        holds::end_holding();
        if self.cluster.scenario.allows_progress_check() {
            self.check_pending_work(suspect);
        }
        self.cluster.set_workload_mode(WorkloadMode::Usual);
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
            self.cut_off(&isolated);
            self.cluster
                .disconnect_clients(|_, server| isolated.contains(&server));
            self.let_clients_work(4, 8);
        }
        (self.check_progress)(&isolated);
        self.restore();
    }

    fn make_move(&mut self, chosen: Move) {
        match chosen {
            Move::IsolateLeader => self.replace_leader(),
            Move::Starve(follower) => self.starve(follower),
            Move::MakeFollowerDecisive => self.make_follower_decisive(),
            Move::SlowAllLinks => self.slow_all_links(),
            Move::Crash => self.crash_some_servers(),
            Move::Heal => self.restore(),
            Move::Provoke(server, change) => self.provoke(server, change),
        }
    }

    /// Runs the clients for a random time and then stops them, because later operations would
    /// repair or hide the damage that a bug has done.
    fn let_clients_work(&mut self, min_millis: u32, max_millis: u32) {
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        let duration = log_uniform(&mut rand::rng(), min_millis, max_millis);
        self.run_until(Instant::now() + duration, |_| false);
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
    }

    fn shuffled_followers(&self) -> Vec<usize> {
        let leader = self.leader();
        let mut followers: Vec<usize> =
            (0..self.cluster.n).filter(|i| Some(*i) != leader).collect();
        followers.shuffle(&mut rand::rng());
        followers
    }

    /// Isolates the leader, often with unfinished work, and usually waits for its successor.
    fn replace_leader(&mut self) {
        let Some(term) = self.cut_leader() else {
            return;
        };
        if percent(60) {
            self.let_clients_work(2, 60);
        }
        // Clients that keep waiting for the old leader give the new one nothing to do.
        if percent(60) {
            let old_leader = self.leader();
            self.cluster
                .disconnect_clients(|_, server| Some(server) == old_leader);
        }
        if percent(85) {
            self.wait_for_a_leader_after(term);
        }
    }

    /// Makes a follower miss some entries, so that it may need a snapshot, and reconnects it.
    fn starve(&mut self, follower: usize) {
        let Some(leader) = self.leader() else { return };
        self.cluster
            .set_topology(Action::Block(vec![(leader, follower)]));
        self.let_clients_work(20, 150);
        self.restore();
        // Often the log keeps growing while the follower catches up over a slow link.
        if percent(50) {
            let max_delay = rand::rng().random_range(10..100);
            self.slow_down(leader, &[follower], max_delay);
            self.let_clients_work(40, 250);
            self.slow_down(leader, &[follower], 0);
        }
        self.run_for(20..200);
    }

    /// Leaves the leader with a group that includes a lagging follower, and is either a bare
    /// majority or one server short of it. Then lets the other servers elect a new leader.
    fn make_follower_decisive(&mut self) {
        let Some((term, leader)) = self.cluster.newest_leader() else {
            return;
        };
        let mut group = self.shuffled_followers();
        let follower = group[0];
        let followers_for_majority = self.cluster.n / 2;
        group.truncate((followers_for_majority - usize::from(percent(30))).max(1));
        group.push(leader);

        if percent(50) {
            self.cut_off(&[follower]);
            self.let_clients_work(10, 150);
        }
        let has_slow_link = percent(60);
        if has_slow_link {
            self.slow_down(leader, &[follower], rand::rng().random_range(10..300));
        }
        self.cut_off(&group);
        self.let_clients_work(20, 500);
        self.cut_off(&[leader]);
        self.wait_for_a_leader_after(term);
        if has_slow_link {
            self.slow_down(leader, &[follower], 0);
        }
    }

    /// Slows the leader's RPCs while the clients work, so that many of them overlap.
    fn slow_all_links(&mut self) {
        let Some(leader) = self.leader() else { return };
        let followers = self.shuffled_followers();
        self.restore();
        self.slow_down(leader, &followers, rand::rng().random_range(20..250));
        self.let_clients_work(80, 700);
        if percent(40) {
            self.replace_leader();
        }
        self.slow_down(leader, &followers, 0);
    }

    fn crash_some_servers(&mut self) {
        if has_too_many_threads() {
            return;
        }
        let servers = if percent(20) {
            (0..self.cluster.n).collect()
        } else {
            vec![self.some_server()]
        };
        for server in servers {
            self.cluster.inject_crash(server);
            holds::release_threads_of(server);
        }
        self.run_for(20..400);
    }

    fn provoke(&mut self, server: usize, change: Change) {
        let is_leader = self.leader() == Some(server);
        match change {
            Change::InstallsSnapshot | Change::BecomesLeader | Change::FollowsNewLeader
                if is_leader =>
            {
                self.depose();
                self.let_clients_work(10, 150);
                self.restore();
                self.run_for(5..150);
                if change == Change::BecomesLeader {
                    self.favor_candidate(server);
                }
            }
            Change::InstallsSnapshot => self.starve(server),
            Change::BecomesLeader => self.favor_candidate(server),
            _ => self.replace_leader(),
        }
    }

    /// Drops the requests of all servers but one, until that one has been elected.
    fn favor_candidate(&mut self, candidate: usize) {
        let n = self.cluster.n;
        let mut blocked = Vec::new();
        for from in (0..n).filter(|from| *from != candidate) {
            blocked.extend((0..n).filter(|to| *to != from).map(|to| (from, to)));
        }
        self.cluster.set_topology(Action::Block(blocked));
        let term = self.cluster.newest_leader().map_or(0, |(term, _)| term);
        self.wait_for_a_leader_after(term);
        if percent(50) {
            self.restore();
        } else {
            self.cut_minority_of(self.some_server());
        }
    }
}
