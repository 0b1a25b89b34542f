//! The moves of the `adaptive` fault. Each takes less than a few seconds, and may leave a partition
//! or a held message behind for the next one to build on.

use super::{Nemesis, has_too_many_threads};
use crate::holds::{self, Change};
use crate::random::{log_uniform, percent, pick, random_millis};
use crate::workload_gate::WorkloadMode;
use cluster::{Action, CrashPoint, Endpoint};
use labrpc::Fate;
use rand::RngExt;
use std::time::Duration;

/// The numbers of commands that an isolated leader may get. They are later overwritten.
const BURST_SIZE_CHOICES: [usize; 4] = [1, 3, 8, 30];

const CRASH_POINTS: [CrashPoint; 4] = [
    CrashPoint::BeforeSave,
    CrashPoint::AfterSave,
    CrashPoint::AfterReply,
    CrashPoint::AfterRequest,
];

#[derive(Clone, Copy)]
pub(super) enum Move {
    ReplaceLeader,
    /// Makes this follower fall behind.
    Starve(usize),
    /// Lets a lagging follower decide whether the leader has a majority, and then replaces the
    /// leader.
    MakeFollowerDecisive,
    SlowLeadersLinks,
    ReelectFormerLeader,
    Crash,
    Heal,
    /// Holds many threads and messages of one server, and then causes a change on that server.
    Target,
    /// Causes a change that a held message or thread is waiting for.
    Provoke(usize, Change),
}

impl Nemesis<'_> {
    /// Makes a move, and returns the server that has to catch up because of it, if there is one.
    pub(super) fn make_move(&mut self, chosen: Move) -> Option<usize> {
        match chosen {
            Move::Target => return self.target_server(),
            Move::Starve(follower) => {
                self.starve(follower);
                return Some(follower);
            }
            Move::ReplaceLeader => self.replace_leader(),
            Move::MakeFollowerDecisive => self.make_follower_decisive(),
            Move::SlowLeadersLinks => self.slow_leaders_links(),
            Move::ReelectFormerLeader => self.reelect_former_leader(),
            Move::Crash => self.crash_some_servers(),
            Move::Heal => self.heal(),
            Move::Provoke(server, change) => self.provoke(server, change),
        }
        None
    }

    /// Drops the leader's requests to `follower`.
    pub(super) fn block_leaders_link_to(&self, follower: usize) {
        if let Some(leader) = self.leader() {
            self.cluster
                .set_topology(Action::Block(vec![(leader, follower)]));
        }
    }

    /// Disconnects most clients from an old leader's minority, because clients that keep waiting
    /// there give the new leader nothing to do. Client 0, which only reads, stays connected so that
    /// it can expose a stale read. Often one writing client stays too.
    pub(super) fn disconnect_most_clients_from(&self, minority: &[usize]) {
        let staying_count = if percent(50) { 2 } else { 1 };
        self.cluster.disconnect_clients(|client, server| {
            client >= staying_count && minority.contains(&server)
        });
    }

    /// Delays the leader's RPCs to `follower` by up to `max_delay`. Zero ends the delay.
    fn slow_down(&self, leader: usize, follower: usize, max_delay: Duration) {
        self.cluster
            .perform(&Action::Slow(leader, follower, max_delay));
    }

    /// Isolates the leader, often with unfinished work, and usually waits for its successor.
    pub(super) fn replace_leader(&mut self) {
        let Some((term, old_leader)) = self.cluster.newest_leader() else {
            return;
        };
        if percent(40) {
            self.hold_replies_to(old_leader);
        }
        let minority = self.isolate_in_minority(old_leader);
        // Only the Raft hunt can send a burst. It has no clients on the network.
        let sends_burst = self.cluster.client_count() == 0 && percent(35);
        if sends_burst {
            self.send_burst_to(old_leader, &minority);
        } else if percent(60) {
            self.start_operations();
        }
        if percent(80) {
            self.disconnect_most_clients_from(&minority);
        }
        if percent(85) {
            self.wait_for_leader_after(term);
            if percent(70) {
                self.let_leader_progress();
            }
            if sends_burst && percent(60) {
                self.reelect_former_leader();
            } else if percent(20) {
                self.heal();
                self.run_for(5..150);
            }
        }
    }

    /// Holds one reply from each follower. When the replies arrive late, the leader may believe
    /// that it still has a majority.
    fn hold_replies_to(&mut self, leader: usize) {
        let awaited = percent(70).then_some(Change::OtherBecomesLeader);
        for follower in self.shuffled_followers() {
            holds::hold_next_message(follower, leader, awaited);
        }
        // Wait for a heartbeat, so that there are replies to hold.
        self.run_for(60..130);
    }

    /// Gives an isolated leader entries that will be overwritten. Its followers' replies are often
    /// held until it is the leader again.
    fn send_burst_to(&mut self, leader: usize, minority: &[usize]) {
        let followers = minority.iter().filter(|server| **server != leader);
        for follower in followers.filter(|_| percent(60)) {
            holds::hold_next_message(*follower, leader, Some(Change::BecomesLeader));
        }
        self.cluster.set_workload_mode(WorkloadMode::Rush {
            server: leader,
            commands: pick(&BURST_SIZE_CHOICES, &mut rand::rng()),
        });
        self.run_for(2..20);
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
    }

    fn reelect_former_leader(&mut self) {
        let leaders = self.cluster.leaders_since(0);
        let Some((_, former_leader)) = leaders.into_iter().nth_back(1) else {
            return;
        };
        self.heal();
        self.complete_operations(1..5);
        self.favor_candidate(former_leader);
    }

    /// Makes a follower miss some entries, so that it may need a snapshot, and reconnects it.
    pub(super) fn starve(&mut self, follower: usize) {
        let Some(leader) = self.leader() else { return };
        if percent(40) {
            // The follower gets the entries, but the leader does not learn that.
            let from = Endpoint::Server(follower);
            let to = Endpoint::Server(leader);
            for _ in 0..rand::rng().random_range(2..=8) {
                self.cluster.perform(&Action::Decide(from, to, Fate::Lost));
            }
        } else {
            self.block_leaders_link_to(follower);
        }
        self.work_until_snapshot();
        self.heal();
        // Often the log keeps growing while the follower catches up over a slow link.
        if percent(30) {
            self.slow_down(leader, follower, random_millis(10..100));
            self.run_operations(3..10, Duration::from_millis(250));
            self.slow_down(leader, follower, Duration::ZERO);
        }
        self.run_for(20..150);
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
            self.isolate(&[follower]);
            self.complete_operations(1..6);
        }
        let has_slow_link = percent(60);
        if has_slow_link {
            self.slow_down(leader, follower, random_millis(10..300));
        }
        self.isolate(&group);
        self.run_operations(2..10, log_uniform(&mut rand::rng(), 20, 500));
        self.isolate(&[leader]);
        self.wait_for_leader_after(term);
        if has_slow_link {
            self.slow_down(leader, follower, Duration::ZERO);
        }
    }

    /// Slows each of the leader's links by a different amount while the clients work. The fast
    /// followers then commit entries while many RPCs to the slow ones overlap.
    fn slow_leaders_links(&mut self) {
        let Some(leader) = self.leader() else { return };
        let followers = self.shuffled_followers();
        self.heal();
        for follower in &followers {
            let millis = log_uniform(&mut rand::rng(), 15, 300).as_millis() as u64;
            self.slow_down(leader, *follower, Duration::from_millis(millis));
        }
        self.run_operations(5..25, Duration::from_millis(900));
        if percent(25) {
            self.replace_leader();
        }
        for follower in followers {
            self.slow_down(leader, follower, Duration::ZERO);
        }
    }

    fn crash_some_servers(&mut self) {
        if has_too_many_threads() {
            return;
        }
        if percent(30) {
            self.crash_at(pick(&CRASH_POINTS, &mut rand::rng()));
            self.start_operations();
            return;
        }
        let servers = if percent(35) {
            (0..self.cluster.n).collect()
        } else {
            vec![self.random_server()]
        };
        for server in servers {
            self.cluster.inject_crash(server);
            holds::release_threads_of(server);
        }
        self.run_for(20..400);
    }
}
