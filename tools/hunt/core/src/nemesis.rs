//! The nemesis, which injects a scenario's faults into the cluster.

mod adaptive;

use crate::checked_cluster::{CheckedCluster, WorkloadMode};
use crate::fault::{Fault, FaultTiming};
use crate::holds;
use cluster::{Action, CrashPoint, Endpoint};
use harness::{StallGuard, record};
use labrpc::Fate;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How often the nemesis checks for due work, and the monitor polls the servers' roles. It is short
/// because one of two leaders in the same term may step down quickly.
pub(crate) const TICK_INTERVAL: Duration = Duration::from_millis(3);

/// How long the nemesis waits for an election or a message in the middle of a fault.
const EVENT_WAIT_TIMEOUT: Duration = Duration::from_millis(1500);

/// The longest injected stall. It must stay below the checkers' threshold for a slow leader, or
/// they would blame the solution for our stall.
const MAX_STALL: Duration = Duration::from_secs(1);

/// How many times the nemesis tries to stall a thread that does not hold its server's lock.
const MAX_STALL_ATTEMPTS: usize = 12;

/// How many leaders the nemesis deposes, at most, while it waits for a particular server to win.
const MAX_FORCED_ELECTIONS: usize = 8;

/// No more crashes are injected while more threads than this are busy. A Go-style solution may
/// leave a killed server's threads running, and after hundreds of crashes they would starve the
/// live servers.
const MAX_THREADS_FOR_CRASH: usize = 300;

/// The number of election timeouts that are measured to see whether they are randomized.
const TIMED_ELECTIONS: usize = 12;

/// Election timeouts that differ by at most this much count as equal, because they are measured
/// with the resolution of [`TICK_INTERVAL`].
const TIMEOUT_TOLERANCE_MS: u128 = 7;

/// How long the nemesis waits for a client to send a request.
const CLIENT_REQUEST_TIMEOUT: Duration = Duration::from_millis(100);

/// Polls the servers' roles until `is_finished` is set, so that every leader is checked for
/// Election Safety. A server is polled only if it has sent a request since the last poll, because a
/// new leader always sends heartbeats.
pub(crate) fn monitor_leaders(cluster: &CheckedCluster, is_finished: &AtomicBool) {
    let mut seen = vec![0; cluster.n];
    while !is_finished.load(Ordering::SeqCst) {
        for (i, seen) in seen.iter_mut().enumerate() {
            let requests = cluster.departed_request_count(i);
            if requests != *seen {
                *seen = requests;
                cluster.state(i);
            }
        }
        sleep(TICK_INTERVAL);
    }
}

/// Performs the scenario's steps and injects its faults, and returns when the fault phase is over.
///
/// `check_progress` must wait for the clients' pending work. It is called only when there are no
/// faults, except that the minority in its argument is isolated.
pub(crate) fn run_nemesis(cluster: &Arc<CheckedCluster>, check_progress: &dyn Fn(&[usize])) {
    let n = cluster.n;
    let mut nemesis = Nemesis {
        cluster,
        check_progress,
        end: Instant::now() + cluster.scenario.duration(),
        restarts: vec![None; n],
        heal_at: None,
        let_go_at: None,
        crashed_leader: 0,
        is_over: false,
    };
    nemesis.run();
}

/// Keeps a thread stalled until it is dropped, and then records how long the stall lasted.
struct RecordedStall {
    _held: StallGuard,
    since: Duration,
    /// The index of the stall's step in the recording.
    place: usize,
}

impl Drop for RecordedStall {
    fn drop(&mut self) {
        record::set_action_duration(self.place, harness::elapsed() - self.since);
    }
}

struct Nemesis<'a> {
    cluster: &'a Arc<CheckedCluster>,
    check_progress: &'a dyn Fn(&[usize]),
    end: Instant,
    /// For each server that is down, the time at which to restart it.
    restarts: Vec<Option<Instant>>,
    /// The time at which to restore all links, including those of clients.
    heal_at: Option<Instant>,
    /// The time by which the stalled threads must be released.
    let_go_at: Option<Instant>,
    /// The highest term whose leader was already considered for [`Fault::CrashElected`].
    crashed_leader: u64,
    is_over: bool,
}

impl Nemesis<'_> {
    fn run(&mut self) {
        let scenario = &self.cluster.scenario;
        for step in scenario
            .steps
            .as_slice()
            .iter()
            .take_while(|step| step.at < scenario.duration())
        {
            sleep(step.at.saturating_sub(harness::elapsed()));
            if !self.cluster.perform(&step.act) {
                harness::fail(&format!("the step \"{step}\" is not possible in this run"));
            }
        }
        let faults = self.cluster.scenario.faults.iter().copied();
        let sudden: Vec<Fault> = faults
            .filter(|fault| fault.timing() == FaultTiming::Episodic)
            .collect();
        while !self.is_over {
            self.run_for(5..150);
            if self.is_over {
                break;
            }
            if let Some(fault) = any(&sudden) {
                self.inject(fault);
            }
        }
    }

    /// Lets a random number of milliseconds pass, while performing any restarts and heals that fall
    /// due.
    fn run_for(&mut self, millis: Range<u64>) {
        let until = Instant::now() + Duration::from_millis(rand::rng().random_range(millis));
        self.run_until(until, |_| false);
    }

    /// Like [`Nemesis::run_for`], but runs until the time `until`. Returns early if `is_enough`
    /// becomes true, stalled threads must be released, or the fault phase ends.
    fn run_until(&mut self, until: Instant, is_enough: impl Fn(&CheckedCluster) -> bool) {
        let until = self.let_go_at.map_or(until, |at| at.min(until));
        while Instant::now() < until && !self.is_over && !is_enough(self.cluster) {
            sleep(TICK_INTERVAL);
            self.tick();
        }
    }

    fn tick(&mut self) {
        self.is_over = Instant::now() >= self.end;
        if self.cluster.scenario.has_fault(Fault::Adaptive) {
            holds::release_due();
        }
        self.cluster.kill_crashed();
        if self.heal_at.is_some_and(|at| Instant::now() >= at) {
            self.heal_at = None;
            self.restore();
        }
        if self.cluster.scenario.has_fault(Fault::CrashElected)
            && let Some((term, leader)) = self.cluster.newest_leader()
            && term > self.crashed_leader
        {
            self.crashed_leader = term;
            if percent(60) && !has_too_many_threads() {
                sleep(Duration::from_micros(rand::rng().random_range(0..5000)));
                self.cluster.inject_crash(leader);
                self.cluster.kill_crashed();
            }
        }
        self.restart();
    }

    /// Restarts the crashed servers whose downtime is over.
    fn restart(&mut self) {
        for i in 0..self.cluster.n {
            if self.cluster.is_up(i) {
                self.restarts[i] = None;
                continue;
            }
            let has_slow_restarts = self.cluster.scenario.has_fault(Fault::SlowRestarts);
            let at = *self.restarts[i].get_or_insert_with(|| {
                let millis = if has_slow_restarts { 100..1000 } else { 0..20 };
                Instant::now() + Duration::from_millis(rand::rng().random_range(millis))
            });
            if Instant::now() < at {
                continue;
            }
            self.restarts[i] = None;
            self.cluster.start_disconnected(i);
            while self.cluster.scenario.has_fault(Fault::CrashAtRestart)
                && percent(50)
                && !has_too_many_threads()
            {
                sleep(Duration::from_micros(rand::rng().random_range(0..3000)));
                self.cluster.inject_crash(i);
                self.cluster.kill_crashed();
                self.cluster.start_disconnected(i);
            }
            self.cluster.reapply_topology();
        }
    }

    /// Injects one episode of a fault. Some faults take several seconds of virtual time.
    fn inject(&mut self, fault: Fault) {
        if (fault.is_crash() || fault == Fault::ClientAway) && has_too_many_threads() {
            return;
        }
        let n = self.cluster.n;
        let rng = &mut rand::rng();
        let millis = rng.random_range(10..600);
        match fault {
            Fault::OneWayCut => {
                let from = self.some_server();
                self.cluster.set_topology(Action::Block(vec![(
                    from,
                    (from + rng.random_range(1..n)) % n,
                )]));
                self.heal_within(50..900);
            }
            Fault::Partition => {
                let mut servers: Vec<usize> = (0..n).collect();
                servers.shuffle(rng);
                servers.truncate(rng.random_range(1..=n / 2));
                self.cut_off(&servers);
                self.heal_within(50..900);
            }
            Fault::LeaderCut => {
                self.cut_leader();
                self.heal_within(50..900);
            }
            Fault::LeaderTwice => {
                // Isolating the second leader reconnects the first one.
                if self.depose() {
                    self.depose();
                }
                self.restore();
            }
            Fault::ClientCut => {
                let i = self.some_server();
                // Only one client is disconnected, so any others keep working.
                let cut = rng.random_range(0..self.cluster.scenario.clients);
                self.cluster
                    .disconnect_clients(|client, server| (client, server) == (cut, i));
                self.heal_within(millis..millis + 1);
            }
            Fault::Adaptive => self.run_adaptive_episode(),
            Fault::ClientAway => self.send_client_away(),
            Fault::ThreeLeaders => self.chase_a_request(),
            Fault::TwoCamps => self.split_clients(),
            Fault::LateRequests => self.hold_requests_back(),
            Fault::LateMessage => self.hold_messages(),
            Fault::VoteAskedTwice => self.ask_twice_for_a_vote(),
            Fault::LateVotes => self.hold_voters(),
            Fault::ServerAlone => self.time_elections(),
            Fault::LeaderAgain => self.bring_leader_back(),
            Fault::BareMajority => self.leave_bare_majority(),
            Fault::ThreadPause => self.hold_threads(),
            Fault::ServerPause => {
                self.cluster.perform(&Action::Pause(
                    self.some_server(),
                    Duration::from_millis(millis),
                ));
            }
            Fault::Standstill => self.stand_still(),
            Fault::Crash => {
                let i = self.some_server();
                // Stall a thread first, so that the crash can fall between a change of state and
                // persisting it, even if no message is sent in between.
                let held = percent(50).then(|| StallGuard::for_server(i, MAX_STALL));
                self.cluster.inject_crash(i);
                drop(held);
                self.cluster.kill_crashed();
            }
            Fault::CrashAll => self.crash_all(),
            Fault::CrashBeforeSave => self.crash_at(CrashPoint::BeforeSave),
            Fault::CrashAfterSave => self.crash_at(CrashPoint::AfterSave),
            Fault::CrashAfterReply => self.crash_at(CrashPoint::AfterReply),
            Fault::CrashAfterRequest => self.crash_at(CrashPoint::AfterRequest),
            // These are continuous, so the network was configured for them at the start.
            Fault::Loss
            | Fault::Delays
            | Fault::Reordering
            | Fault::SlowLink
            | Fault::Timeouts
            | Fault::Stalls => {}
            // See `tick` and `restart`.
            Fault::CrashAtRestart | Fault::CrashElected | Fault::SlowRestarts => {}
        }
    }

    fn crash_at(&self, moment: CrashPoint) {
        self.cluster
            .arm_crash_point(self.some_server(), moment, rand::rng().random_range(0..4));
    }

    /// Schedules all links to be restored after a random number of milliseconds.
    fn heal_within(&mut self, millis: Range<u64>) {
        self.heal_at =
            Some(Instant::now() + Duration::from_millis(rand::rng().random_range(millis)));
    }

    /// Isolates `group` from the other servers, and cancels any scheduled heal.
    fn cut_off(&mut self, group: &[usize]) {
        self.heal_at = None;
        self.cluster.isolate_group(group);
    }

    /// Picks a random server, with a bias toward the leader.
    fn some_server(&self) -> usize {
        let any = rand::rng().random_range(0..self.cluster.n);
        if percent(40) {
            self.leader().unwrap_or(any)
        } else {
            any
        }
    }

    /// Returns the most recently observed leader, which may have stepped down since.
    fn leader(&self) -> Option<usize> {
        self.cluster.newest_leader().map(|(_, leader)| leader)
    }

    /// Isolates a random minority that includes `leader`, and returns its members.
    fn cut_minority_of(&mut self, leader: usize) -> Vec<usize> {
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        let size = rand::rng().random_range(1..self.cluster.n.div_ceil(2).max(2));
        let group: Vec<usize> = std::iter::once(leader).chain(others).take(size).collect();
        self.cut_off(&group);
        group
    }

    /// Pauses servers until their election timers have expired. It affects either all servers or at
    /// least two followers.
    fn stand_still(&mut self) {
        let n = self.cluster.n;
        let millis = rand::rng().random_range(600..1000);
        let leader = self.leader().filter(|_| percent(60));
        let mut still: Vec<usize> = (0..n).filter(|i| Some(*i) != leader).collect();
        if leader.is_some() && still.len() > 2 {
            still.shuffle(&mut rand::rng());
            still.truncate(rand::rng().random_range(2..=still.len()));
        }
        if let Some(leader) = leader {
            // Block the leader's heartbeats, which would otherwise reset the paused servers'
            // timers.
            let others = (0..n).filter(|i| *i != leader);
            self.cluster
                .set_topology(Action::Block(others.map(|i| (leader, i)).collect()));
            self.heal_within(millis..millis + 50);
        }
        let pause = |i: &usize| {
            _ = self
                .cluster
                .perform(&Action::Pause(*i, Duration::from_millis(millis)))
        };
        still.iter().for_each(pause);
        self.run_for(millis..millis + 50);
    }

    /// Disconnects a client in the middle of an operation, and crashes all servers before
    /// reconnecting it.
    fn send_client_away(&mut self) {
        let away = rand::rng().random_range(0..self.cluster.scenario.clients);
        self.heal_at = None;
        wait_for_more(
            || self.cluster.client_request_count(away),
            CLIENT_REQUEST_TIMEOUT,
        );
        sleep(Duration::from_micros(rand::rng().random_range(0..10_000)));
        self.cluster.disconnect_clients(|client, _| client == away);
        self.run_for(200..800);
        self.crash_all();
        self.run_for(0..200);
        self.restore();
    }

    /// Isolates a leader so that it appends entries that are later overwritten, gets the same
    /// server elected again, and then isolates it a second time.
    fn bring_leader_back(&mut self) {
        let Some((term, first)) = self.cluster.newest_leader() else {
            return;
        };
        self.isolate_leader_with_load(first, term, 10..60);
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.run_for(10..100);
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
        self.restore();
        self.run_for(20..150);
        // Depose other winners until the first leader wins again.
        for _ in 0..MAX_FORCED_ELECTIONS {
            let Some((term, leader)) = self.cluster.newest_leader().filter(|_| !self.is_over)
            else {
                break;
            };
            if leader == first {
                self.run_for(0..50);
                self.isolate_leader_with_load(first, term, 1..10);
                break;
            }
            self.cut_off(&[leader]);
            self.wait_for_a_leader_after(term);
            self.restore();
        }
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.run_for(10..100);
        self.restore();
    }

    /// Isolates the leader of `term` in a minority, gives it a burst of commands, and waits until
    /// another server is elected.
    fn isolate_leader_with_load(&mut self, leader: usize, term: u64, commands: Range<usize>) {
        self.cut_minority_of(leader);
        let commands = rand::rng().random_range(commands);
        self.cluster.set_workload_mode(WorkloadMode::Rush {
            server: leader,
            commands,
        });
        self.wait_for_a_leader_after(term);
    }

    /// Waits briefly for a leader whose term is higher than `term`, and returns its term.
    fn wait_for_a_leader_after(&mut self, term: u64) -> Option<u64> {
        let newer = |cluster: &CheckedCluster| {
            cluster
                .newest_leader()
                .map(|(newer, _)| newer)
                .filter(|newer| *newer > term)
        };
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, |cluster| {
            newer(cluster).is_some()
        });
        newer(self.cluster)
    }

    fn restore(&self) {
        self.cluster.disconnect_clients(|_, _| false);
        self.cluster.set_topology(Action::Heal);
    }

    /// Isolates three leaders in a row, each just after it receives a client's request. The entry
    /// may already have reached the next leader.
    fn chase_a_request(&mut self) {
        for _ in 0..3 {
            let Some((_, leader)) = self.cluster.newest_leader() else {
                break;
            };
            let clients = self.cluster.scenario.clients;
            let asked = |client| self.cluster.client_request_count_to(client, leader);
            wait_for_more(|| (0..clients).map(asked).sum(), CLIENT_REQUEST_TIMEOUT);
            sleep(Duration::from_micros(rand::rng().random_range(0..4000)));
            self.cluster
                .disconnect_clients(|_, server| server == leader);
            if !self.depose() {
                break;
            }
        }
        self.restore();
    }

    /// Gets a new leader elected while the old one may still believe that it is the leader. Some
    /// clients can reach only the old leader, while the others write through the new one.
    fn split_clients(&mut self) {
        let Some((term, leader)) = self.cluster.newest_leader() else {
            return;
        };
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        // Delayed replies make the old leader believe that it still has a majority. Delay either
        // one reply from each follower that it needs, or many replies.
        match rand::rng().random_range(0..10) {
            0..5 => {
                for i in &others[..self.cluster.n / 2] {
                    let fate =
                        Fate::Late(Duration::from_millis(rand::rng().random_range(200..600)));
                    self.cluster.perform(&Action::Decide(
                        Endpoint::Server(*i),
                        Endpoint::Server(leader),
                        fate,
                    ));
                }
                self.run_for(60..200);
            }
            5..8 => {
                let late = rand::rng().random_range(20..300);
                self.slow_down(leader, &others, late);
                self.run_for(0..late + 1);
            }
            _ => {}
        }
        self.heal_at = None;
        let side = if percent(50) {
            self.cut_minority_of(leader)
        } else {
            let next = any(&others).unwrap_or(leader);
            self.cluster
                .set_topology(Action::Block(vec![(leader, next), (next, leader)]));
            vec![leader]
        };
        let stay = rand::rng().random_range(1..=self.cluster.scenario.clients);
        let split = |client, server| (client < stay) != side.contains(&server);
        // A client that stays with the old leader may be stuck in a write. One that returns to it
        // later is free to start a read.
        if percent(50) {
            self.cluster.disconnect_clients(split);
        } else {
            self.cluster
                .disconnect_clients(|_, server| side.contains(&server));
        }
        self.wait_for_a_leader_after(term);
        self.run_for(0..60);
        self.cluster.disconnect_clients(split);
        self.run_for(50..400);
        self.slow_down(leader, &others, 0);
        self.restore();
    }

    /// Delays the leader's requests to one follower, so that newer ones, possibly including a
    /// snapshot, overtake them.
    fn hold_requests_back(&mut self) {
        let Some(leader) = self.leader() else { return };
        let follower = (leader + rand::rng().random_range(1..self.cluster.n)) % self.cluster.n;
        let longest = rand::rng().random_range(100..1500);
        self.slow_down(leader, &[follower], longest);
        // In half of the cases, stop the clients. Otherwise the log soon grows past the late
        // requests, and they no longer matter.
        if percent(50) {
            self.run_for(1..30);
            self.cluster.set_workload_mode(WorkloadMode::Quiet);
        }
        self.run_for(longest / 4..longest);
        self.slow_down(leader, &[follower], 0);
        self.run_for(0..longest);
        self.cluster.set_workload_mode(WorkloadMode::Usual);
    }

    /// Delays a few messages from one sender to one receiver until later ones have overtaken them,
    /// and possibly until the leader has changed.
    fn hold_messages(&mut self) {
        let mut rng = rand::rng();
        let i = self.some_server();
        let other = (i + rng.random_range(1..self.cluster.n)) % self.cluster.n;
        // Most messages are heartbeats and new entries. To catch other kinds, first cause an
        // election or make a server fall behind.
        match rng.random_range(0..6) {
            0..2 => {
                self.cut_leader();
                wait_for_more(
                    || {
                        (0..self.cluster.n)
                            .map(|i| self.cluster.departed_request_count(i))
                            .sum()
                    },
                    EVENT_WAIT_TIMEOUT,
                );
            }
            2..4 => self.isolate(i),
            _ => {}
        }
        let (from, to) = match rng.random_range(0..6) {
            0..2 => (Endpoint::Client, Endpoint::Server(i)),
            2..4 => (Endpoint::Server(i), Endpoint::Server(other)),
            _ => (Endpoint::Server(other), Endpoint::Server(i)),
        };
        // Unless the clients are stopped, the delayed messages soon become too old to matter.
        let is_quiet = percent(50);
        let mut until = Instant::now();
        for _ in 0..rng.random_range(1..=3) {
            // The delay is log-uniform, so short delays are as common as long ones.
            let late = Duration::from_millis(1500_f64.powf(rng.random()) as u64);
            until = until.max(Instant::now() + late);
            let is_given_up = from == Endpoint::Client || percent(30);
            let fate = if is_given_up {
                Fate::GivenUp(late)
            } else {
                Fate::Late(late)
            };
            self.cluster.perform(&Action::Decide(from, to, fate));
            self.run_for(0..20);
            if is_quiet {
                self.cluster.set_workload_mode(WorkloadMode::Quiet);
            }
            self.run_for(0..150);
        }
        match rng.random_range(0..5) {
            0 if !has_too_many_threads() => {
                self.run_for(0..50);
                self.cluster.inject_crash(i);
                self.cluster.kill_crashed();
            }
            1 => _ = self.depose(),
            2 => {
                self.depose();
                self.restore();
                self.depose();
            }
            3 => self.isolate(other),
            _ => {}
        }
        self.restore();
        self.run_until(until, |_| false);
        self.cluster.set_workload_mode(WorkloadMode::Usual);
    }

    /// Isolates several leaders in a row. Each time, stalls a thread of a server that is being
    /// asked for its vote, for longer than an election takes. RequestVote handlers run so rarely
    /// that other faults hardly ever hit them.
    fn hold_voters(&mut self) {
        let mut held = Vec::new();
        for _ in 0..rand::rng().random_range(2..6) {
            let Some(leader) = self.leader() else { break };
            self.cut_leader();
            let others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
            // Any request from a server other than the leader is a vote request.
            wait_for_more(
                || {
                    others
                        .iter()
                        .map(|i| self.cluster.departed_request_count(*i))
                        .sum()
                },
                EVENT_WAIT_TIMEOUT,
            );
            let voter = any(&others).unwrap_or(leader);
            let pause = Duration::from_millis(rand::rng().random_range(20..800));
            let thread = self.hold_thread(voter);
            held.extend(thread.map(|thread| (Instant::now() + pause, thread)));
            self.run_for(0..300);
            held.retain(|(until, _)| Instant::now() < *until);
        }
        held.sort_by_key(|(until, _)| *until);
        for (until, thread) in held {
            self.run_until(until, |_| false);
            drop(thread);
        }
        self.restore();
    }

    /// Makes the leader vote for another server and then crash, often when it already knows the new
    /// term. A third server that missed all of this then requests a vote in the same term.
    fn ask_twice_for_a_vote(&mut self) {
        let Some(leader) = self.leader() else { return };
        let next = (leader + rand::rng().random_range(1..self.cluster.n)) % self.cluster.n;
        // Stop the clients, because a candidate whose log is behind would get no votes.
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
        self.run_for(5..100);
        self.heal_at = None;
        let others = || (0..self.cluster.n).filter(|i| ![leader, next].contains(i));
        let mut blocked: Vec<(usize, usize)> =
            others().flat_map(|i| [(i, next), (next, i)]).collect();
        blocked.push((leader, next));
        self.cluster.set_topology(Action::Block(blocked.clone()));
        let late = rand::rng().random_range(0..150);
        let fate = Fate::Late(Duration::from_millis(late));
        self.cluster.perform(&Action::Decide(
            Endpoint::Server(next),
            Endpoint::Server(leader),
            fate,
        ));
        let asked = self.cluster.departed_request_count(next);
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, |cluster| {
            cluster.departed_request_count(next) > asked
        });
        if !has_too_many_threads() {
            self.cluster.arm_crash_point(
                leader,
                CrashPoint::AfterReply,
                rand::rng().random_range(0..2),
            );
        }
        blocked.pop();
        self.cluster.set_topology(Action::Block(blocked));
        self.run_for(late..late + 50);
        self.cut_off(&[next]);
        self.run_for(100..700);
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.restore();
    }

    /// Isolates a server and warns if its election timeout is always the same, because two servers
    /// with equal timeouts can split the vote forever.
    ///
    /// This is not a failure, because a solution may give each server its own fixed timeout. With
    /// Pre-Vote, the server's term never changes, so nothing is measured.
    fn time_elections(&mut self) {
        let i = rand::rng().random_range(0..self.cluster.n);
        self.cluster.set_workload_mode(WorkloadMode::Quiet);
        self.cut_off(&[i]);
        let term = |cluster: &CheckedCluster| cluster.state(i).map(|(term, _)| term);
        let mut elections = Vec::new();
        while elections.len() <= TIMED_ELECTIONS && !self.is_over {
            let before = term(self.cluster);
            self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, |cluster| {
                term(cluster) != before
            });
            if term(self.cluster) == before {
                break;
            }
            elections.push(Instant::now());
        }
        let waits = elections
            .windows(2)
            .map(|pair| (pair[1] - pair[0]).as_millis());
        if let (Some(shortest), Some(longest)) = (waits.clone().min(), waits.clone().max())
            && waits.len() == TIMED_ELECTIONS
            && longest - shortest <= TIMEOUT_TOLERANCE_MS
        {
            harness::warn(&format!(
                "server {i}'s election timeout does not look random: {shortest} to {longest} ms in \
                 {TIMED_ELECTIONS} elections. Equal timeouts cause repeated split votes. Pick a \
                 new one for each election"
            ));
        }
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.restore();
    }

    /// Leaves the leader with a bare majority on slow links, just after it has sent entries that
    /// the other servers lack, and later isolates the leader. The entries that those followers
    /// acknowledged must survive, even if all servers crash.
    fn leave_bare_majority(&mut self) {
        let Some((mut term, mut leader)) = self.cluster.newest_leader() else {
            return;
        };
        self.heal_at = None;
        // Sometimes one of these followers is a former leader, with a few entries to be
        // overwritten.
        let former = percent(30).then_some(leader);
        if former.is_some() {
            self.isolate_leader_with_load(leader, term, 1..4);
            self.restore();
            self.run_for(10..100);
            (term, leader) = self.cluster.newest_leader().unwrap_or((term, leader));
        }
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        others.sort_by_key(|i| Some(*i) != former);
        let (followers, others) = others.split_at(self.cluster.n / 2);
        let shorter = rand::rng().random_range(20..120);
        let longest = rand::rng().random_range(10..300);
        self.slow_down(leader, followers, longest);
        self.slow_down(leader, others, shorter);
        self.run_for(0..longest + 100);
        let sent = self.cluster.server_request_count(leader, followers[0]);
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, |cluster| {
            cluster.server_request_count(leader, followers[0]) > sent
        });
        self.run_for(0..2 * shorter);
        self.cluster.isolate_group(others);
        self.cluster.set_workload_mode(WorkloadMode::Usual);
        self.run_for(0..3 * longest);
        self.cut_off(&[leader]);
        if percent(40) && !has_too_many_threads() {
            self.crash_all();
        }
        self.wait_for_a_leader_after(term);
        self.run_for(0..100);
        self.slow_down(leader, followers, 0);
        self.slow_down(leader, others, 0);
        self.restore();
    }

    /// Isolates the leader and waits briefly for a new one. Returns whether one was elected.
    fn depose(&mut self) -> bool {
        let Some(term) = self.cut_leader() else {
            return false;
        };
        let newer = self.wait_for_a_leader_after(term);
        self.run_for(0..100);
        newer.is_some()
    }

    /// Isolates the leader in a random minority, and returns its term.
    fn cut_leader(&mut self) -> Option<u64> {
        let (term, leader) = self.cluster.newest_leader()?;
        self.cut_minority_of(leader);
        Some(term)
    }

    /// Isolates a server for a while, so that it has to catch up afterward.
    fn isolate(&mut self, i: usize) {
        self.cut_off(&[i]);
        self.run_for(100..700);
        self.restore();
    }

    /// Isolates server `i` together with the leader, or with one follower if `i` is the leader.
    fn pair_with_leader(&mut self, i: usize) {
        let other = self
            .leader()
            .filter(|leader| *leader != i)
            .unwrap_or((i + 1) % self.cluster.n);
        self.cut_off(&[i, other]);
    }

    /// Stalls threads of a server at random points where they do not hold its lock, while its other
    /// threads keep running. The state that they read under the lock may be stale by the time they
    /// act on it.
    fn hold_threads(&mut self) {
        let i = self.some_server();
        // Some code runs only when a server rejoins or during an election, and some messages do
        // harm only if the other servers miss them.
        match rand::rng().random_range(0..8) {
            0..3 => self.isolate(i),
            3..5 => self.pair_with_leader(i),
            5..7 => {
                self.cut_leader();
                self.run_for(100..400);
            }
            _ => {}
        }
        let most = rand::rng().random_range(1..=3);
        let mut held = Vec::new();
        for _ in 0..MAX_STALL_ATTEMPTS {
            if held.len() == most || self.is_over {
                break;
            }
            held.extend(self.hold_thread(i));
            self.let_go_at = self
                .let_go_at
                .or((!held.is_empty()).then(|| Instant::now() + MAX_STALL));
            self.tick();
        }
        if held.is_empty() {
            return self.restore();
        }
        match rand::rng().random_range(0..5) {
            0..2 => {
                self.depose();
                // Without this, the first leader is reconnected only when the second one is
                // isolated.
                if percent(50) {
                    self.restore();
                }
                self.run_for(10..150);
            }
            2..4 => {
                self.isolate(i);
                self.run_for(10..300);
            }
            _ => self.run_for(10..600),
        }
        // The leader's next message would repair any damage that the released threads do. Isolate
        // the leader just before or just after releasing them, so that the others come to depend on
        // this server. In the latter case, the leader may already have seen the threads' messages.
        let before = percent(40);
        let after = percent(40);
        let mut deposed = if before { self.cut_leader() } else { None };
        // Sometimes make the state that these threads persist the last that the server persists.
        if percent(25) && !has_too_many_threads() {
            self.cluster.arm_crash_point(i, CrashPoint::AfterSave, 0);
        }
        self.let_go_at = None;
        held.shuffle(&mut rand::rng());
        for held in held {
            drop(held);
            sleep(Duration::from_micros(rand::rng().random_range(0..3000)));
        }
        if after && !before {
            deposed = self.cut_leader();
        }
        if let Some(term) = deposed {
            self.wait_for_a_leader_after(term);
            self.run_for(0..100);
        }
        self.restore();
    }

    /// Tries to stall a thread of server `i` that does not hold the server's lock, and records the
    /// step.
    fn hold_thread(&self, i: usize) -> Option<RecordedStall> {
        let held = self.cluster.stall_thread(i, MAX_STALL)?;
        Some(RecordedStall {
            _held: held,
            since: harness::elapsed(),
            place: record::record_action(Action::Stall(i, MAX_STALL)),
        })
    }

    /// Adds a random delay of up to `millis` to the leader's RPCs to `followers`.
    fn slow_down(&self, leader: usize, followers: &[usize], millis: u64) {
        for i in followers {
            self.cluster
                .perform(&Action::Slow(leader, *i, Duration::from_millis(millis)));
        }
    }

    /// Crashes all servers at once, and restarts them in random order.
    fn crash_all(&mut self) {
        let mut servers: Vec<usize> = (0..self.cluster.n).collect();
        servers.shuffle(&mut rand::rng());
        servers.iter().for_each(|i| self.cluster.inject_crash(*i));
        self.cluster.kill_crashed();
        sleep(Duration::from_millis(rand::rng().random_range(0..20)));
        servers
            .iter()
            .for_each(|i| self.cluster.start_disconnected(*i));
        self.cluster.check_majority_persisted_term();
        self.cluster.reapply_topology();
    }
}

/// Picks a random element, or returns `None` if the list is empty.
fn any<T: Copy>(list: &[T]) -> Option<T> {
    list.choose(&mut rand::rng()).copied()
}

/// Waits until `count` returns a different value, or `timeout` has passed.
fn wait_for_more(count: impl Fn() -> usize, timeout: Duration) {
    let before = count();
    let until = Instant::now() + timeout;
    while Instant::now() < until && count() == before {
        sleep(Duration::from_micros(200));
    }
}

fn has_too_many_threads() -> bool {
    harness::busy_thread_count() > MAX_THREADS_FOR_CRASH
}

/// Returns true with the given probability, in percent.
fn percent(percent: u32) -> bool {
    rand::rng().random_ratio(percent, 100)
}
