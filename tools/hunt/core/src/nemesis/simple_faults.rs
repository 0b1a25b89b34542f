//! The faults that consist of one action or a few, such as a partition or a crash.

use super::{Nemesis, has_too_many_threads};
use crate::fault::Fault;
use crate::random::{percent, random_micros, random_millis};
use cluster::{Action, CrashPoint};
use harness::{StallGuard, record};
use rand::RngExt;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long the nemesis waits for a client to send a request.
const CLIENT_REQUEST_TIMEOUT: Duration = Duration::from_millis(100);

/// How often the nemesis checks whether that request was sent.
const CLIENT_REQUEST_POLL_INTERVAL: Duration = Duration::from_micros(200);

/// A limit for the stall that precedes a crash. The crash normally ends it at once.
const MAX_STALL_BEFORE_CRASH: Duration = Duration::from_secs(1);

impl Nemesis<'_> {
    /// Injects one episode of a fault. Some faults take several seconds of virtual time.
    pub(super) fn inject(&mut self, fault: Fault) {
        if (fault.is_crash() || fault == Fault::ClientAway) && has_too_many_threads() {
            return;
        }
        match fault {
            Fault::Adaptive => self.run_adaptive_episode(),
            Fault::ServerAlone => self.measure_election_timeouts(),
            Fault::OneWayCut => self.block_one_direction(),
            Fault::Partition => self.partition_randomly(),
            Fault::LeaderCut => self.isolate_leader_briefly(),
            Fault::ClientCut => self.disconnect_one_client(),
            Fault::ClientAway => self.crash_all_while_client_is_away(),
            Fault::ServerPause => self.pause(self.random_server(), random_millis(10..600)),
            Fault::Standstill => self.pause_until_timers_expire(),
            Fault::Crash => self.crash_one(),
            Fault::CrashAll => self.crash_all(),
            Fault::CrashBeforeSave => self.crash_at(CrashPoint::BeforeSave),
            Fault::CrashAfterSave => self.crash_at(CrashPoint::AfterSave),
            Fault::CrashAfterReply => self.crash_at(CrashPoint::AfterReply),
            Fault::CrashAfterRequest => self.crash_at(CrashPoint::AfterRequest),
            _ => unreachable!("`{}` is not episodic", fault.name()),
        }
    }

    fn block_one_direction(&mut self) {
        let from = self.random_server();
        let to = self.shuffled_servers_except(Some(from))[0];
        self.cluster.set_topology(Action::Block(vec![(from, to)]));
        self.heal_after(50..900);
    }

    fn partition_randomly(&mut self) {
        let mut group = self.shuffled_servers_except(None);
        group.truncate(rand::rng().random_range(1..=self.cluster.n / 2));
        self.isolate(&group);
        self.heal_after(50..900);
    }

    fn isolate_leader_briefly(&mut self) {
        if let Some(leader) = self.leader() {
            self.isolate_in_minority(leader);
            self.heal_after(50..900);
        }
    }

    /// Disconnects one client from one server. Any other clients keep working.
    fn disconnect_one_client(&mut self) {
        let link = (self.random_client(), self.random_server());
        self.cluster
            .disconnect_clients(|client, server| (client, server) == link);
        self.heal_after(10..600);
    }

    /// Disconnects a client in the middle of an operation, and crashes all servers before
    /// reconnecting it.
    fn crash_all_while_client_is_away(&mut self) {
        let away = self.random_client();
        self.heal_at = None;
        let earlier_requests = self.cluster.client_request_count(away);
        let deadline = Instant::now() + CLIENT_REQUEST_TIMEOUT;
        while self.cluster.client_request_count(away) == earlier_requests
            && Instant::now() < deadline
        {
            sleep(CLIENT_REQUEST_POLL_INTERVAL);
        }
        sleep(random_micros(0..10_000));
        self.cluster.disconnect_clients(|client, _| client == away);
        self.run_for(200..800);
        self.crash_all();
        self.run_for(0..200);
        self.heal();
    }

    fn random_client(&self) -> usize {
        rand::rng().random_range(0..self.cluster.scenario.clients)
    }

    fn pause(&self, server: usize, duration: Duration) {
        self.cluster.perform(&Action::Pause(server, duration));
    }

    /// Pauses either all servers or at least two followers, until their election timers have
    /// expired.
    fn pause_until_timers_expire(&mut self) {
        let millis = rand::rng().random_range(600..1000);
        let spared_leader = self.leader().filter(|_| percent(60));
        let mut paused = self.shuffled_servers_except(spared_leader);
        if let Some(leader) = spared_leader {
            // Block the leader's heartbeats, which would otherwise reset the timers.
            let blocked = paused.iter().map(|follower| (leader, *follower)).collect();
            self.cluster.set_topology(Action::Block(blocked));
            self.heal_after(millis..millis + 50);
            if paused.len() > 2 {
                paused.truncate(rand::rng().random_range(2..=paused.len()));
            }
        }
        for server in paused {
            self.pause(server, Duration::from_millis(millis));
        }
        self.run_for(millis..millis + 50);
    }

    fn crash_one(&self) {
        let server = self.random_server();
        // Stall a thread first, so that the crash can fall between a change of state and persisting
        // it, even if no message is sent in between.
        let stall = percent(50).then(|| StallGuard::for_server(server, MAX_STALL_BEFORE_CRASH));
        if let Some(Some(_)) = stall {
            record::with_cluster_events(|events| {
                let stalls = &mut events.stalls_before_crashes;
                stalls.push((record::elapsed(), server));
            });
        }
        self.cluster.inject_crash(server);
        drop(stall);
        self.cluster.kill_crashed();
    }

    /// Makes a random server crash on one of the next few times that it reaches `point`.
    pub(super) fn crash_at(&self, point: CrashPoint) {
        let skips = rand::rng().random_range(0..4);
        self.cluster
            .arm_crash_point(self.random_server(), point, skips);
    }

    /// Crashes all servers at once, and restarts them in random order.
    fn crash_all(&self) {
        let servers = self.shuffled_servers_except(None);
        for server in &servers {
            self.cluster.inject_crash(*server);
        }
        self.cluster.kill_crashed();
        sleep(random_millis(0..20));
        for server in &servers {
            self.cluster.start_disconnected(*server);
        }
        self.cluster.check_majority_persisted_term();
        self.cluster.reapply_topology();
    }
}
