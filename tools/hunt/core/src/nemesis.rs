//! The nemesis, which injects a scenario's faults into the cluster.
//!
//! This file has its main loop and the operations that all faults share. The faults themselves are
//! in the submodules.

mod adaptive;
mod election_timeouts;
mod moves;
mod operations;
mod provoke;
mod simple_faults;

use crate::checked_cluster::CheckedCluster;
use crate::fault::{Fault, FaultTiming};
use crate::holds;
use crate::random::{percent, random_micros, random_millis};
use cluster::Action;
use harness::record;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use std::ops::Range;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The longest time that the nemesis sleeps. A server that reaches a crash point is not killed or
/// restarted until the nemesis wakes up.
const MAX_SLEEP: Duration = Duration::from_millis(25);

/// How long the nemesis waits for an election or a restart in the middle of a fault.
const EVENT_WAIT_TIMEOUT: Duration = Duration::from_millis(1500);

/// No more crashes are injected while more threads than this are busy. A Go-style solution may
/// leave a killed server's threads running, and after hundreds of crashes they would starve the
/// live servers.
const MAX_THREADS_FOR_CRASH: usize = 300;

/// A function that checks that the clients' pending operations complete. Its argument lists the
/// isolated servers, which are at most a minority. No other fault is active during the call.
type ProgressCheck<'a> = &'a dyn Fn(&[usize]);

/// Performs the scenario's steps and injects its faults, and returns when the fault phase is over.
pub(crate) fn run_nemesis(cluster: &CheckedCluster, check_progress: ProgressCheck<'_>) {
    let mut nemesis = Nemesis {
        cluster,
        check_progress,
        end: Instant::now() + cluster.scenario.duration(),
        restart_times: vec![None; cluster.n],
        heal_at: None,
        last_election_handled: 0,
        is_over: false,
        max_moves_per_episode: None,
    };
    nemesis.perform_steps();
    nemesis.inject_random_faults();
}

struct Nemesis<'a> {
    cluster: &'a CheckedCluster,
    check_progress: ProgressCheck<'a>,
    /// The end of the fault phase.
    end: Instant,
    /// For each server that is down, the time at which to restart it.
    restart_times: Vec<Option<Instant>>,
    /// The time at which to restore all links, including those of clients.
    heal_at: Option<Instant>,
    /// The highest term whose leader was already considered for [`Fault::CrashElected`].
    last_election_handled: u64,
    /// Whether the fault phase has ended. All waits then return immediately.
    is_over: bool,
    /// The maximum number of moves, such as replacing the leader, in one episode of
    /// [`Fault::Adaptive`]. It is chosen when the first episode begins.
    max_moves_per_episode: Option<usize>,
}

// The main loop.

impl Nemesis<'_> {
    fn perform_steps(&self) {
        let scenario = &self.cluster.scenario;
        let steps = scenario.steps.scheduled();
        for step in steps.take_while(|step| step.at < scenario.duration()) {
            sleep(step.at.saturating_sub(harness::elapsed()));
            record::step_began(&step.act);
            if !self.cluster.perform(&step.act) {
                let error = step.to_unsupported_error().to_string();
                harness::fail_with(harness::Failure::new(
                    harness::FailureKind::InvalidStep,
                    &error,
                ));
            }
        }
    }

    fn inject_random_faults(&mut self) {
        let mut episodic_faults = Vec::from_iter(self.cluster.scenario.faults.iter().copied());
        episodic_faults.retain(|fault| fault.timing() == FaultTiming::Episodic);
        loop {
            self.run_for(5..150);
            if self.is_over {
                return;
            }
            if let Some(fault) = episodic_faults.choose(&mut rand::rng()) {
                self.inject(*fault);
            }
        }
    }

    /// Lets a random number of milliseconds pass, while performing any work that falls due.
    fn run_for(&mut self, millis: Range<u64>) {
        self.run_until(Instant::now() + random_millis(millis), |_| false);
    }

    /// Like [`Nemesis::run_for`], but runs until `deadline`. Returns early if the fault phase ends
    /// or `is_done` becomes true.
    fn run_until(&mut self, deadline: Instant, is_done: impl Fn(&CheckedCluster) -> bool) {
        loop {
            self.perform_due_work();
            if self.is_over || Instant::now() >= deadline || is_done(self.cluster) {
                return;
            }
            let timeout = self.time_until_next_work(deadline);
            self.cluster.nemesis_signal.wait(timeout);
        }
    }

    fn time_until_next_work(&self, deadline: Instant) -> Duration {
        let restart_times = self.restart_times.iter().flatten().copied();
        let wake_at = restart_times
            .chain(self.heal_at)
            .fold(deadline, Instant::min);
        let mut timeout = wake_at.saturating_duration_since(Instant::now());
        if self.cluster.scenario.has_fault(Fault::Adaptive)
            && let Some(next_release) = holds::time_until_next_release()
        {
            timeout = timeout.min(next_release);
        }
        timeout.min(MAX_SLEEP)
    }

    fn perform_due_work(&mut self) {
        self.is_over = Instant::now() >= self.end;
        if self.cluster.scenario.has_fault(Fault::Adaptive) {
            holds::release_due();
        }
        self.cluster.kill_crashed();
        if self.heal_at.is_some_and(|at| Instant::now() >= at) {
            self.heal();
        }
        if self.cluster.scenario.has_fault(Fault::CrashElected) {
            self.maybe_crash_new_leader();
        }
        for server in 0..self.cluster.n {
            self.restart_if_due(server);
        }
    }

    fn maybe_crash_new_leader(&mut self) {
        let Some((term, leader)) = self.cluster.newest_leader() else {
            return;
        };
        let is_new = term > std::mem::replace(&mut self.last_election_handled, term);
        if is_new && percent(60) && !has_too_many_threads() {
            sleep(random_micros(0..5000));
            self.cluster.inject_crash(leader);
            self.cluster.kill_crashed();
        }
    }

    /// Restarts `server` if it has crashed and its downtime is over.
    fn restart_if_due(&mut self, server: usize) {
        if self.cluster.is_up(server) {
            self.restart_times[server] = None;
            return;
        }
        let scenario = &self.cluster.scenario;
        let restart_time = *self.restart_times[server].get_or_insert_with(|| {
            let is_slow = scenario.has_fault(Fault::SlowRestarts);
            Instant::now() + random_millis(if is_slow { 100..1000 } else { 0..20 })
        });
        if Instant::now() < restart_time {
            return;
        }
        self.restart_times[server] = None;
        self.cluster.start_disconnected(server);
        while scenario.has_fault(Fault::CrashAtRestart) && percent(50) && !has_too_many_threads() {
            sleep(random_micros(0..3000));
            self.cluster.inject_crash(server);
            self.cluster.kill_crashed();
            self.cluster.start_disconnected(server);
        }
        self.cluster.reapply_topology();
    }
}

// The operations that faults are made of.

impl Nemesis<'_> {
    /// Returns the most recently observed leader, which may have stepped down since.
    fn leader(&self) -> Option<usize> {
        self.cluster.newest_leader().map(|(_, leader)| leader)
    }

    /// Picks a random server, with a bias toward the leader.
    fn random_server(&self) -> usize {
        match self.leader() {
            Some(leader) if percent(40) => leader,
            _ => rand::rng().random_range(0..self.cluster.n),
        }
    }

    /// Returns all servers except `excluded`, in random order.
    fn shuffled_servers_except(&self, excluded: Option<usize>) -> Vec<usize> {
        let mut servers: Vec<usize> = (0..self.cluster.n).collect();
        servers.retain(|server| Some(*server) != excluded);
        servers.shuffle(&mut rand::rng());
        servers
    }

    fn shuffled_followers(&self) -> Vec<usize> {
        self.shuffled_servers_except(self.leader())
    }

    /// Separates `group` from the other servers, and cancels any scheduled heal.
    fn isolate(&mut self, group: &[usize]) {
        self.heal_at = None;
        self.cluster.isolate_group(group);
    }

    /// Isolates a random minority that includes `server`, and returns its members.
    fn isolate_in_minority(&mut self, server: usize) -> Vec<usize> {
        let max_size = ((self.cluster.n - 1) / 2).max(1);
        let mut group = self.shuffled_servers_except(Some(server));
        group.truncate(rand::rng().random_range(0..max_size));
        group.push(server);
        self.isolate(&group);
        group
    }

    /// Reconnects all servers and clients.
    fn heal(&mut self) {
        self.heal_at = None;
        self.cluster.disconnect_clients(|_, _| false);
        self.cluster.set_topology(Action::Heal);
    }

    /// Schedules [`Nemesis::heal`] for a random number of milliseconds from now.
    fn heal_after(&mut self, millis: Range<u64>) {
        self.heal_at = Some(Instant::now() + random_millis(millis));
    }

    /// Waits briefly for a leader whose term is higher than `term`.
    fn wait_for_leader_after(&mut self, term: u64) {
        self.run_until(Instant::now() + EVENT_WAIT_TIMEOUT, |cluster| {
            let newest = cluster.newest_leader();
            newest.is_some_and(|(newest_term, _)| newest_term > term)
        });
    }
}

fn has_too_many_threads() -> bool {
    harness::busy_thread_count() > MAX_THREADS_FOR_CRASH
}
