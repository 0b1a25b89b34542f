//! Makes the scenario's faults happen, and ends them.

use crate::scenario::{Fault, When};
use crate::servers::{Cluster, Demand};
use cluster::{Action, CrashPoint, Endpoint};
use harness::{Held, record};
use labrpc::Fate;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How often the adversary looks for what is due, and the monitor asks the servers for their roles: of two leaders of one term, one may soon
/// step down.
pub(crate) const TICK: Duration = Duration::from_millis(3);

/// How long it waits for a leader in the middle of a fault.
const PATIENCE: Duration = Duration::from_millis(1500);

/// How long threads stand still at most: who judges a run takes a leader for slow that has heard something a little longer ago.
const LONGEST_HOLD: Duration = Duration::from_secs(1);

/// How many threads it holds, one after the other, until enough of them have no lock.
const ATTEMPTS: usize = 12;

/// How many leaders it cuts off until a certain server leads.
const ELECTIONS: usize = 8;

/// With more busy threads than this, no further server crashes. A solution written as in Go may leave the threads of a killed
/// server running. When hundreds of servers have been killed, theirs would take the processor from those that live.
const CROWD: usize = 300;

/// How many timeouts of a server are measured, and by how many milliseconds those differ that may be equal: the adversary looks every 3 ms.
const TIMED_ELECTIONS: usize = 12;
const EQUAL: u128 = 7;

/// How long it waits for a client to send a request.
const PATIENCE_WITH_CLIENT: Duration = Duration::from_millis(100);

/// Asks the servers for their roles, again and again, until `over`: each answer is checked. A server that has sent nothing since it was asked
/// is not asked: who is elected tells the others.
pub(crate) fn monitor(cluster: &Cluster, over: &AtomicBool) {
    let mut seen = vec![0; cluster.n];
    while !over.load(Ordering::SeqCst) {
        for (i, seen) in seen.iter_mut().enumerate() {
            let requests = cluster.requests(i);
            if requests != *seen {
                *seen = requests;
                cluster.state(i);
            }
        }
        sleep(TICK);
    }
}

/// Disturbs the servers for as long as the scenario says.
pub(crate) fn disturb(cluster: &Arc<Cluster>) {
    let n = cluster.n;
    let mut adversary = Adversary {
        cluster,
        end: Instant::now() + cluster.scenario.duration(),
        restarts: vec![None; n],
        heal_at: None,
        let_go_at: None,
        crashed_leader: 0,
        is_over: false,
    };
    adversary.run();
}

/// A thread that stands still until this is dropped.
struct Still {
    _held: Held,
    since: Duration,
    /// The step's place in the record.
    place: usize,
}

impl Drop for Still {
    fn drop(&mut self) {
        record::lasted(self.place, harness::elapsed() - self.since);
    }
}

struct Adversary<'a> {
    cluster: &'a Arc<Cluster>,
    end: Instant,
    /// When each server that is down is started again.
    restarts: Vec<Option<Instant>>,
    /// When all links are restored, those of clients too.
    heal_at: Option<Instant>,
    /// When the threads that are held must go on.
    let_go_at: Option<Instant>,
    /// The newest term whose leader may have been crashed for having been elected.
    crashed_leader: u64,
    is_over: bool,
}

impl Adversary<'_> {
    fn run(&mut self) {
        let scenario = &self.cluster.scenario;
        for step in scenario
            .steps
            .list()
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
            .filter(|fault| fault.when() == When::Suddenly)
            .collect();
        while !self.is_over {
            self.pass(5..150);
            if self.is_over {
                break;
            }
            if let Some(fault) = any(&sudden) {
                self.cause(fault);
            }
        }
    }

    /// Lets time pass, and does what is due.
    fn pass(&mut self, millis: Range<u64>) {
        let until = Instant::now() + Duration::from_millis(rand::rng().random_range(millis));
        self.pass_until(until, |_| false);
    }

    /// Lets time pass until `until`, or until `is_enough`, or held threads must go on.
    fn pass_until(&mut self, until: Instant, is_enough: impl Fn(&Cluster) -> bool) {
        let until = self.let_go_at.map_or(until, |at| at.min(until));
        while Instant::now() < until && !self.is_over && !is_enough(self.cluster) {
            sleep(TICK);
            self.tick();
        }
    }

    fn tick(&mut self) {
        self.is_over = Instant::now() >= self.end;
        self.cluster.bury();
        if self.heal_at.is_some_and(|at| Instant::now() >= at) {
            self.heal_at = None;
            self.restore();
        }
        if self.cluster.scenario.has(Fault::CrashElected)
            && let Some((term, leader)) = self.cluster.newest_leader()
            && term > self.crashed_leader
        {
            self.crashed_leader = term;
            if percent(60) && !is_crowded() {
                sleep(Duration::from_micros(rand::rng().random_range(0..5000)));
                self.cluster.crash(leader);
                self.cluster.bury();
            }
        }
        self.restart();
    }

    /// Starts the servers that have been down for long enough.
    fn restart(&mut self) {
        for i in 0..self.cluster.n {
            if self.cluster.is_up(i) {
                self.restarts[i] = None;
                continue;
            }
            let has_slow_restarts = self.cluster.scenario.has(Fault::SlowRestarts);
            let at = *self.restarts[i].get_or_insert_with(|| {
                let millis = if has_slow_restarts { 100..1000 } else { 0..20 };
                Instant::now() + Duration::from_millis(rand::rng().random_range(millis))
            });
            if Instant::now() < at {
                continue;
            }
            self.restarts[i] = None;
            self.cluster.start(i);
            while self.cluster.scenario.has(Fault::CrashAtRestart) && percent(50) && !is_crowded() {
                sleep(Duration::from_micros(rand::rng().random_range(0..3000)));
                self.cluster.crash(i);
                self.cluster.bury();
                self.cluster.start(i);
            }
            self.cluster.attach();
        }
    }

    /// Makes a fault happen.
    fn cause(&mut self, fault: Fault) {
        if (fault.is_a_crash() || fault == Fault::ClientAway) && is_crowded() {
            return;
        }
        let n = self.cluster.n;
        let rng = &mut rand::rng();
        let millis = rng.random_range(10..600);
        match fault {
            Fault::OneWayCut => {
                let from = self.some_server();
                self.cluster.set_links(Action::Block(vec![(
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
                // The first leader returns when the second one is cut off.
                if self.depose() {
                    self.depose();
                }
                self.restore();
            }
            Fault::ClientCut => {
                let i = self.some_server();
                // Others go on, if there are any.
                let cut = rng.random_range(0..self.cluster.scenario.clients);
                self.cluster
                    .cut_clients(|client, server| (client, server) == (cut, i));
                self.heal_within(millis..millis + 1);
            }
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
                // Between what a server learns and what it saves there may be no message.
                let held = percent(50).then(|| Held::of_server(i, LONGEST_HOLD));
                self.cluster.crash(i);
                drop(held);
                self.cluster.bury();
            }
            Fault::CrashAll => self.crash_all(),
            Fault::CrashBeforeSave => self.crash_at(CrashPoint::BeforeSave),
            Fault::CrashAfterSave => self.crash_at(CrashPoint::AfterSave),
            Fault::CrashAfterReply => self.crash_at(CrashPoint::AfterReply),
            Fault::CrashAfterRequest => self.crash_at(CrashPoint::AfterRequest),
            // The network does these all the time.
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
            .set_trap(self.some_server(), moment, rand::rng().random_range(0..4));
    }

    /// Restores all links after a time.
    fn heal_within(&mut self, millis: Range<u64>) {
        self.heal_at =
            Some(Instant::now() + Duration::from_millis(rand::rng().random_range(millis)));
    }

    /// Cuts servers off from the others until somebody restores the links.
    fn cut_off(&mut self, group: &[usize]) {
        self.heal_at = None;
        self.cluster.separate(group);
    }

    /// A server: often the leader.
    fn some_server(&self) -> usize {
        let any = rand::rng().random_range(0..self.cluster.n);
        if percent(40) {
            self.leader().unwrap_or(any)
        } else {
            any
        }
    }

    /// The newest leader that was seen. It may have stopped leading.
    fn leader(&self) -> Option<usize> {
        self.cluster.newest_leader().map(|(_, leader)| leader)
    }

    /// Cuts off the leader, alone or with other servers, but less than a majority. Returns them.
    fn cut_minority_of(&mut self, leader: usize) -> Vec<usize> {
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        let size = rand::rng().random_range(1..self.cluster.n.div_ceil(2).max(2));
        let group: Vec<usize> = std::iter::once(leader).chain(others).take(size).collect();
        self.cut_off(&group);
        group
    }

    /// Stops all servers, or all but the leader and perhaps others, until their election timers are over.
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
            // Otherwise its heartbeats, which wait for the servers that stand still, would restart their timers.
            let others = (0..n).filter(|i| *i != leader);
            self.cluster
                .set_links(Action::Block(others.map(|i| (leader, i)).collect()));
            self.heal_within(millis..millis + 50);
        }
        let pause = |i: &usize| {
            _ = self
                .cluster
                .perform(&Action::Pause(*i, Duration::from_millis(millis)))
        };
        still.iter().for_each(pause);
        self.pass(millis..millis + 50);
    }

    /// Cuts a client off while one of its operations is under way, and crashes all servers before it is back.
    fn send_client_away(&mut self) {
        let away = rand::rng().random_range(0..self.cluster.scenario.clients);
        self.heal_at = None;
        wait_for_more(|| self.cluster.sent_by_client(away), PATIENCE_WITH_CLIENT);
        sleep(Duration::from_micros(rand::rng().random_range(0..10_000)));
        self.cluster.cut_clients(|client, _| client == away);
        self.pass(200..800);
        self.crash_all();
        self.pass(0..200);
        self.restore();
    }

    /// Makes a leader lead again, after its log has grown without a majority and was cut; then does the same to it again.
    fn bring_leader_back(&mut self) {
        let Some((term, first)) = self.cluster.newest_leader() else {
            return;
        };
        self.maroon(first, term, 10..60);
        self.cluster.set_demand(Demand::Usual);
        self.pass(10..100);
        self.cluster.set_demand(Demand::Quiet);
        self.restore();
        self.pass(20..150);
        // Others may be elected before it.
        for _ in 0..ELECTIONS {
            let Some((term, leader)) = self.cluster.newest_leader().filter(|_| !self.is_over)
            else {
                break;
            };
            if leader == first {
                self.pass(0..50);
                self.maroon(first, term, 1..10);
                break;
            }
            self.cut_off(&[leader]);
            self.wait_for_a_leader_after(term);
            self.restore();
        }
        self.cluster.set_demand(Demand::Usual);
        self.pass(10..100);
        self.restore();
    }

    /// Cuts off the leader of `term` with less than a majority, gives it commands, and waits until another server leads.
    fn maroon(&mut self, leader: usize, term: u64, commands: Range<usize>) {
        self.cut_minority_of(leader);
        let commands = rand::rng().random_range(commands);
        self.cluster.set_demand(Demand::Rush {
            server: leader,
            commands,
        });
        self.wait_for_a_leader_after(term);
    }

    /// Waits for a leader with a higher term, but not for long. Returns its term.
    fn wait_for_a_leader_after(&mut self, term: u64) -> Option<u64> {
        let newer = |cluster: &Cluster| {
            cluster
                .newest_leader()
                .map(|(newer, _)| newer)
                .filter(|newer| *newer > term)
        };
        self.pass_until(Instant::now() + PATIENCE, |cluster| {
            newer(cluster).is_some()
        });
        newer(self.cluster)
    }

    fn restore(&self) {
        self.cluster.cut_clients(|_, _| false);
        self.cluster.set_links(Action::Heal);
    }

    /// Cuts three leaders off, one after the other, each just after a client has asked it. The entry may have reached the next leader already.
    fn chase_a_request(&mut self) {
        for _ in 0..3 {
            let Some((_, leader)) = self.cluster.newest_leader() else {
                break;
            };
            let clients = self.cluster.scenario.clients;
            let asked = |client| self.cluster.sent_by_client_to(client, leader);
            wait_for_more(|| (0..clients).map(asked).sum(), PATIENCE_WITH_CLIENT);
            sleep(Duration::from_micros(rand::rng().random_range(0..4000)));
            self.cluster.cut_clients(|_, server| server == leader);
            if !self.depose() {
                break;
            }
        }
        self.restore();
    }

    /// Makes others elect a leader while the first one may think that it still leads, and lets some clients ask only the first one. The others
    /// write through the second one.
    fn split_clients(&mut self) {
        let Some((term, leader)) = self.cluster.newest_leader() else {
            return;
        };
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        // Replies of before tell the first leader that all is well: one of each follower that it needs, or many.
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
                self.pass(60..200);
            }
            5..8 => {
                let late = rand::rng().random_range(20..300);
                self.slow_down(leader, &others, late);
                self.pass(0..late + 1);
            }
            _ => {}
        }
        self.heal_at = None;
        let side = if percent(50) {
            self.cut_minority_of(leader)
        } else {
            let next = any(&others).unwrap_or(leader);
            self.cluster
                .set_links(Action::Block(vec![(leader, next), (next, leader)]));
            vec![leader]
        };
        let stay = rand::rng().random_range(1..=self.cluster.scenario.clients);
        let split = |client, server| (client < stay) != side.contains(&server);
        // A client that stays may be in the middle of a write, which does not end. One that comes back is not.
        if percent(50) {
            self.cluster.cut_clients(split);
        } else {
            self.cluster.cut_clients(|_, server| side.contains(&server));
        }
        self.wait_for_a_leader_after(term);
        self.pass(0..60);
        self.cluster.cut_clients(split);
        self.pass(50..400);
        self.slow_down(leader, &others, 0);
        self.restore();
    }

    /// Holds the leader's requests to one follower back until newer ones have arrived: with them, perhaps, a snapshot.
    fn hold_requests_back(&mut self) {
        let Some(leader) = self.leader() else { return };
        let follower = (leader + rand::rng().random_range(1..self.cluster.n)) % self.cluster.n;
        let longest = rand::rng().random_range(100..1500);
        self.slow_down(leader, &[follower], longest);
        // The log goes on, and what is late is soon too old to matter; or it ends here.
        if percent(50) {
            self.pass(1..30);
            self.cluster.set_demand(Demand::Quiet);
        }
        self.pass(longest / 4..longest);
        self.slow_down(leader, &[follower], 0);
        self.pass(0..longest);
        self.cluster.set_demand(Demand::Usual);
    }

    /// Holds a few messages of one sender to one receiver back, until others have overtaken them, and the servers have, perhaps, another leader.
    fn hold_messages(&mut self) {
        let mut rng = rand::rng();
        let i = self.some_server();
        let other = (i + rng.random_range(1..self.cluster.n)) % self.cluster.n;
        // Most messages are heartbeats and new entries. Others are sent in elections, and to a server that has missed something.
        match rng.random_range(0..6) {
            0..2 => {
                self.cut_leader();
                wait_for_more(
                    || (0..self.cluster.n).map(|i| self.cluster.requests(i)).sum(),
                    PATIENCE,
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
        // Otherwise what the messages say is soon too old to matter.
        let is_quiet = percent(50);
        let mut until = Instant::now();
        for _ in 0..rng.random_range(1..=3) {
            // Short times are as frequent as long ones.
            let late = Duration::from_millis(1500_f64.powf(rng.random()) as u64);
            until = until.max(Instant::now() + late);
            let is_given_up = from == Endpoint::Client || percent(30);
            let fate = if is_given_up {
                Fate::GivenUp(late)
            } else {
                Fate::Late(late)
            };
            self.cluster.perform(&Action::Decide(from, to, fate));
            self.pass(0..20);
            if is_quiet {
                self.cluster.set_demand(Demand::Quiet);
            }
            self.pass(0..150);
        }
        match rng.random_range(0..5) {
            0 if !is_crowded() => {
                self.pass(0..50);
                self.cluster.crash(i);
                self.cluster.bury();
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
        self.pass_until(until, |_| false);
        self.cluster.set_demand(Demand::Usual);
    }

    /// Cuts several leaders off, one after the other, and holds threads of servers that are asked for their votes, for longer than an election
    /// takes. These handlers run seldom, and other faults seldom meet them.
    fn hold_voters(&mut self) {
        let mut held = Vec::new();
        for _ in 0..rand::rng().random_range(2..6) {
            let Some(leader) = self.leader() else { break };
            self.cut_leader();
            let others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
            // Who sends now, and does not lead, asks for votes.
            wait_for_more(
                || others.iter().map(|i| self.cluster.requests(*i)).sum(),
                PATIENCE,
            );
            let voter = any(&others).unwrap_or(leader);
            let pause = Duration::from_millis(rand::rng().random_range(20..800));
            let thread = self.hold_thread(voter);
            held.extend(thread.map(|thread| (Instant::now() + pause, thread)));
            self.pass(0..300);
            held.retain(|(until, _)| Instant::now() < *until);
        }
        held.sort_by_key(|(until, _)| *until);
        for (until, thread) in held {
            self.pass_until(until, |_| false);
            drop(thread);
        }
        self.restore();
    }

    /// Lets a leader vote for another server, often when it has heard of the new term already, and crash. Then a third server, which has heard
    /// nothing of this, asks for a vote in the same term.
    fn ask_twice_for_a_vote(&mut self) {
        let Some(leader) = self.leader() else { return };
        let next = (leader + rand::rng().random_range(1..self.cluster.n)) % self.cluster.n;
        // Nobody votes for a server that lacks entries.
        self.cluster.set_demand(Demand::Quiet);
        self.pass(5..100);
        self.heal_at = None;
        let others = || (0..self.cluster.n).filter(|i| ![leader, next].contains(i));
        let mut blocked: Vec<(usize, usize)> =
            others().flat_map(|i| [(i, next), (next, i)]).collect();
        blocked.push((leader, next));
        self.cluster.set_links(Action::Block(blocked.clone()));
        let late = rand::rng().random_range(0..150);
        let fate = Fate::Late(Duration::from_millis(late));
        self.cluster.perform(&Action::Decide(
            Endpoint::Server(next),
            Endpoint::Server(leader),
            fate,
        ));
        let asked = self.cluster.requests(next);
        self.pass_until(Instant::now() + PATIENCE, |cluster| {
            cluster.requests(next) > asked
        });
        if !is_crowded() {
            self.cluster.set_trap(
                leader,
                CrashPoint::AfterReply,
                rand::rng().random_range(0..2),
            );
        }
        blocked.pop();
        self.cluster.set_links(Action::Block(blocked));
        self.pass(late..late + 50);
        self.cut_off(&[next]);
        self.pass(100..700);
        self.cluster.set_demand(Demand::Usual);
        self.restore();
    }

    /// Cuts a server off, and warns if it waits equally long before each of many elections: if two servers wait equally long, they split the
    /// vote for ever. This is no failure, because a solution may give each server a time of its own. With a Pre-Vote the server stays in its
    /// term, and nothing is measured.
    fn time_elections(&mut self) {
        let i = rand::rng().random_range(0..self.cluster.n);
        self.cluster.set_demand(Demand::Quiet);
        self.cut_off(&[i]);
        let term = |cluster: &Cluster| cluster.state(i).map(|(term, _)| term);
        let mut elections = Vec::new();
        while elections.len() <= TIMED_ELECTIONS && !self.is_over {
            let before = term(self.cluster);
            self.pass_until(Instant::now() + PATIENCE, |cluster| term(cluster) != before);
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
            && longest - shortest <= EQUAL
        {
            harness::remark(&format!(
                "server {i}, which was cut off, waited {shortest} to {longest} ms before each of {TIMED_ELECTIONS} elections. If \
                 another server waits equally long, they split the vote for ever"
            ));
        }
        self.cluster.set_demand(Demand::Usual);
        self.restore();
    }

    /// Leaves the leader only as many followers as it needs, on slow links, when it has just sent them something that the others lack. Later
    /// it cuts the leader off: what these followers have confirmed must survive, even if all servers crash.
    fn leave_bare_majority(&mut self) {
        let Some((mut term, mut leader)) = self.cluster.newest_leader() else {
            return;
        };
        self.heal_at = None;
        // One of these followers may have led before, and have a few entries that the leader replaces.
        let former = percent(30).then_some(leader);
        if former.is_some() {
            self.maroon(leader, term, 1..4);
            self.restore();
            self.pass(10..100);
            (term, leader) = self.cluster.newest_leader().unwrap_or((term, leader));
        }
        let mut others: Vec<usize> = (0..self.cluster.n).filter(|i| *i != leader).collect();
        others.shuffle(&mut rand::rng());
        others.sort_by_key(|i| Some(*i) != former);
        let (followers, others) = others.split_at(self.cluster.n / 2);
        let (shorter, longest) = (
            rand::rng().random_range(20..120),
            rand::rng().random_range(10..300),
        );
        self.slow_down(leader, followers, longest);
        self.slow_down(leader, others, shorter);
        self.pass(0..longest + 100);
        let sent = self.cluster.sent(leader, followers[0]);
        self.pass_until(Instant::now() + PATIENCE, |cluster| {
            cluster.sent(leader, followers[0]) > sent
        });
        self.pass(0..2 * shorter);
        self.cluster.separate(others);
        self.cluster.set_demand(Demand::Usual);
        self.pass(0..3 * longest);
        self.cut_off(&[leader]);
        if percent(40) && !is_crowded() {
            self.crash_all();
        }
        self.wait_for_a_leader_after(term);
        self.pass(0..100);
        self.slow_down(leader, followers, 0);
        self.slow_down(leader, others, 0);
        self.restore();
    }

    /// Cuts the leader off until another server leads. Returns whether one does.
    fn depose(&mut self) -> bool {
        let Some(term) = self.cut_leader() else {
            return false;
        };
        let newer = self.wait_for_a_leader_after(term);
        self.pass(0..100);
        newer.is_some()
    }

    /// Cuts the leader off, alone or with others, and returns its term.
    fn cut_leader(&mut self) -> Option<u64> {
        let (term, leader) = self.cluster.newest_leader()?;
        self.cut_minority_of(leader);
        Some(term)
    }

    /// Cuts a server off for a time: it misses something, and learns it when it is back.
    fn isolate(&mut self, i: usize) {
        self.cut_off(&[i]);
        self.pass(100..700);
        self.restore();
    }

    /// Lets a server and the leader reach only each other. If the server leads, it keeps one follower.
    fn pair_with_leader(&mut self, i: usize) {
        let other = self
            .leader()
            .filter(|leader| *leader != i)
            .unwrap_or((i + 1) % self.cluster.n);
        self.cut_off(&[i, other]);
    }

    /// Holds threads of a server at random places in its code, without its lock, while others go on: what these threads have learned under the
    /// lock may not be true any more when they act.
    fn hold_threads(&mut self) {
        let i = self.some_server();
        // Some code runs only when a server comes back, or when there is an election. And some messages do harm only if others miss them.
        match rand::rng().random_range(0..8) {
            0..3 => self.isolate(i),
            3..5 => self.pair_with_leader(i),
            5..7 => {
                self.cut_leader();
                self.pass(100..400);
            }
            _ => {}
        }
        let most = rand::rng().random_range(1..=3);
        let mut held = Vec::new();
        for _ in 0..ATTEMPTS {
            if held.len() == most || self.is_over {
                break;
            }
            held.extend(self.hold_thread(i));
            self.let_go_at = self
                .let_go_at
                .or((!held.is_empty()).then(|| Instant::now() + LONGEST_HOLD));
            self.tick();
        }
        if held.is_empty() {
            return self.restore();
        }
        match rand::rng().random_range(0..5) {
            0..2 => {
                self.depose();
                // Otherwise the first leader returns when the second one is cut off.
                if percent(50) {
                    self.restore();
                }
                self.pass(10..150);
            }
            2..4 => {
                self.isolate(i);
                self.pass(10..300);
            }
            _ => self.pass(10..600),
        }
        // The next message of a leader mends what the threads do wrong now. Without it, others may come to need this server. With luck, the
        // leader has heard of what they do.
        let (before, after) = (percent(40), percent(40));
        let mut deposed = if before { self.cut_leader() } else { None };
        // What these threads save may be the last thing that the server saves.
        if percent(25) && !is_crowded() {
            self.cluster.set_trap(i, CrashPoint::AfterSave, 0);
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
            self.pass(0..100);
        }
        self.restore();
    }

    /// Holds a thread of server `i` that does not have the server's lock, if there is one.
    fn hold_thread(&self, i: usize) -> Option<Still> {
        let held = self.cluster.hold_thread(i, LONGEST_HOLD)?;
        Some(Still {
            _held: held,
            since: harness::elapsed(),
            place: record::did(Action::Stall(i, LONGEST_HOLD)),
        })
    }

    /// Makes messages take up to so many milliseconds more when the leader asks some followers.
    fn slow_down(&self, leader: usize, followers: &[usize], millis: u64) {
        for i in followers {
            self.cluster
                .perform(&Action::Slow(leader, *i, Duration::from_millis(millis)));
        }
    }

    /// Crashes all servers at once, and starts them again, in any order.
    fn crash_all(&mut self) {
        let mut servers: Vec<usize> = (0..self.cluster.n).collect();
        servers.shuffle(&mut rand::rng());
        servers.iter().for_each(|i| self.cluster.crash(*i));
        self.cluster.bury();
        sleep(Duration::from_millis(rand::rng().random_range(0..20)));
        servers.iter().for_each(|i| self.cluster.start(*i));
        self.cluster.check_terms_kept();
        self.cluster.attach();
    }
}

/// A number of the list.
fn any<T: Copy>(list: &[T]) -> Option<T> {
    list.choose(&mut rand::rng()).copied()
}

/// Waits until a count grows, but not for long.
fn wait_for_more(count: impl Fn() -> usize, patience: Duration) {
    let (before, until) = (count(), Instant::now() + patience);
    while Instant::now() < until && count() == before {
        sleep(Duration::from_micros(200));
    }
}

fn is_crowded() -> bool {
    harness::busy_threads() > CROWD
}

fn percent(percent: u32) -> bool {
    rand::rng().random_ratio(percent, 100)
}
