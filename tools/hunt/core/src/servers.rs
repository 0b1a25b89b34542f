//! The servers of a hunted run: what the adversary does to them is kept as steps, and what they say is checked.

use crate::scenario::{Fault, Scenario};
use cluster::{Action, AnyCluster, Host};
use harness::record;
use labrpc::Latency;
use parking_lot::Mutex;
use rand::RngExt;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

/// The servers of a run. Several threads may call the methods at once.
pub struct Cluster {
    /// What the run is like.
    pub scenario: Scenario,
    servers: Arc<AnyCluster>,
    /// Who reaches whom when all servers are up: the act that has made it so.
    links: Mutex<Action>,
    /// Which servers each client does not reach. A client that is not here reaches all.
    cut: Mutex<BTreeMap<usize, Vec<usize>>>,
    demand: Mutex<Demand>,
}

impl Deref for Cluster {
    type Target = AnyCluster;

    fn deref(&self) -> &AnyCluster {
        &self.servers
    }
}

/// What the adversary wants of the clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Demand {
    /// Each works at its own pace.
    #[default]
    Usual,
    /// They begin nothing new.
    Quiet,
    /// Raft only: one of them starts so many commands on this server, which thinks that it leads.
    Rush {
        /// The server.
        server: usize,
        /// How many commands.
        commands: usize,
    },
}

/// Messages are faster than in the tests of the lab: a run is short, and much should happen in it.
fn latency() -> Latency {
    let us = Duration::from_micros;
    Latency {
        usual: Some(us(500)..=us(1000)),
        ..Latency::default()
    }
}

impl Cluster {
    /// Starts all servers, on a network with the scenario's faults.
    pub fn new(host: impl Host, scenario: Scenario) -> Arc<Cluster> {
        Cluster::of(AnyCluster::new(scenario.servers, latency(), host), scenario)
    }

    fn of(servers: Arc<AnyCluster>, scenario: Scenario) -> Arc<Cluster> {
        let n = scenario.servers;
        if scenario.snapshots_at.is_none() {
            record::without_snapshots();
        }
        let cluster = Arc::new(Cluster {
            scenario,
            servers,
            links: Mutex::new(Action::Heal),
            cut: Mutex::default(),
            demand: Mutex::default(),
        });
        cluster.disturb_network();
        cluster.watch_messages();
        cluster.observe();
        cluster.decide_fates();
        (0..n).for_each(|i| cluster.start(i));
        cluster.attach();
        cluster
    }

    /// Makes the network as bad as the scenario says.
    fn disturb_network(&self) {
        let rng = &mut rand::rng();
        let ms = Duration::from_millis;
        let has = |fault| self.scenario.has(fault);
        let mut latency = latency();
        if has(Fault::Delays) {
            latency.stragglers = Some((rng.random_range(3..30), ms(rng.random_range(20..600))));
        }
        if has(Fault::Stalls) {
            latency.stalls = Some((rng.random_range(20..300), ms(rng.random_range(10..800))));
        }
        self.net.latency(latency);
        self.set_unreliable(has(Fault::Loss));
        self.set_long_reordering(has(Fault::Reordering));
        self.net.long_delays(has(Fault::Timeouts));
        if has(Fault::SlowLink) {
            let i = rng.random_range(0..self.n);
            let j = (i + rng.random_range(1..self.n)) % self.n;
            [(i, j), (j, i)]
                .into_iter()
                .for_each(|(from, to)| self.slow(from, to, ms(80)));
        }
    }

    /// Ends all faults: the network becomes good, all servers run and reach each other, and threads pause seldom.
    pub(crate) fn calm(&self) {
        harness::calm();
        self.net.latency(latency());
        self.set_unreliable(false);
        self.set_long_reordering(false);
        self.net.long_delays(false);
        self.undecide();
        self.cut_clients(|_, _| false);
        self.set_demand(Demand::Usual);
        self.bury();
        for i in 0..self.n {
            if !self.is_up(i) {
                self.start(i);
            }
        }
        *self.links.lock() = Action::Heal;
        self.heal();
    }

    /// What the adversary wants of the calling client. A rush is handed to one client; after it, all are quiet.
    pub fn demand(&self) -> Demand {
        let mut demand = self.demand.lock();
        match *demand {
            Demand::Rush { .. } => std::mem::replace(&mut demand, Demand::Quiet),
            other => other,
        }
    }

    pub(crate) fn set_demand(&self, demand: Demand) {
        *self.demand.lock() = demand;
    }

    /// Cuts clients off from the servers for which `is_cut`, which is given a client and a server, is true. Lets them
    /// reach all others.
    pub(crate) fn cut_clients(&self, is_cut: impl Fn(usize, usize) -> bool) {
        for client in 0..self.clients() {
            let cut: Vec<usize> = (0..self.n).filter(|i| is_cut(client, *i)).collect();
            let is_so = self
                .cut
                .lock()
                .get(&client)
                .map_or(cut.is_empty(), |now| *now == cut);
            if !is_so {
                self.perform(&Action::CutClient(client, cut));
            }
        }
    }

    /// Asks server `i` for its term and role, and notes if it leads. None: it is down.
    pub fn state(&self, i: usize) -> Option<(u64, bool)> {
        let (term, is_leader) = self.servers.state(i)?;
        if is_leader {
            self.note_leader(i, term);
        }
        Some((term, is_leader))
    }

    /// Notes that server `i`, which is alive, leads in `term`. Checks that no other server ever led in this term. A right solution
    /// passes: a majority has voted for a leader, and no server votes for two in a term, not even after a restart.
    pub fn note_leader(&self, i: usize, term: u64) {
        if let Some(first) = self.servers.note_leader(i, term) {
            record::about_server(i);
            harness::fail(&format!(
                "Election Safety: server {first} led in term {term}, and now server {i} leads in the same term"
            ));
        }
    }

    /// Does something to the servers or their network.
    pub fn perform(&self, act: &Action) -> bool {
        match act {
            Action::Split(_) | Action::Block(_) | Action::Heal => *self.links.lock() = act.clone(),
            Action::CutClient(client, servers) => {
                _ = self.cut.lock().insert(*client, servers.clone())
            }
            _ => {}
        }
        let done = self.servers.perform(act);
        if let Action::Restart(i) = act {
            self.check_term(*i);
        }
        done
    }

    /// Starts a server that is down, and leaves it detached.
    pub(crate) fn start(&self, i: usize) {
        record::did(Action::Restart(i));
        self.servers.start(i);
        self.check_term(i);
    }

    /// Checks, after a restart, that a server has kept the terms in which it led. A right solution passes, even if it asks for votes before it
    /// has saved its candidacy: its own vote counts only once it is saved, with the term.
    fn check_term(&self, i: usize) {
        let led = self
            .leaders_since(0)
            .into_iter()
            .rfind(|(_, leader)| *leader == i);
        if let (Some((led, _)), Some((term, _))) = (led, self.servers.state(i))
            && term < led
        {
            record::about_server(i);
            harness::fail(&format!(
                "Figure 2, persistent state: server {i} led in term {led}, and after a restart its term is {term}"
            ));
        }
    }

    /// Attaches all servers that are up to the network.
    pub(crate) fn attach(&self) {
        let links = self.links.lock().clone();
        match links {
            // A step that restarts a server attaches it.
            Action::Heal => self.heal(),
            _ => _ = self.perform(&links),
        }
    }

    /// Crashes a server, if it is up. Until [`AnyCluster::bury`] kills it, its threads run.
    pub(crate) fn crash(&self, i: usize) {
        record::did(Action::Crash(i));
        self.strike(i);
    }

    /// Checks, after all servers have crashed and been started again, and before any of them can send a message, that a
    /// majority has kept the term of the newest leader: it has voted in that term. A right solution passes: it saves a vote before the
    /// vote counts.
    pub(crate) fn check_terms_kept(&self) {
        let Some((newest, leader)) = self.newest_leader() else {
            return;
        };
        let terms: Vec<u64> = (0..self.n)
            .filter_map(|i| Some(self.servers.state(i)?.0))
            .collect();
        let kept = terms.iter().filter(|term| **term >= newest).count();
        if terms.len() == self.n && kept <= self.n / 2 {
            harness::fail(&format!(
                "Figure 2, persistent state: server {leader} led in term {newest}, so a majority must have voted in that \
                 term; all servers restarted, and now their terms are {terms:?}"
            ));
        }
    }

    /// Sets who reaches whom: a split, a block, or all.
    pub(crate) fn set_links(&self, links: Action) {
        if *self.links.lock() != links {
            self.perform(&links);
        }
    }

    /// Lets the servers of a group reach only each other, and the others too.
    pub(crate) fn separate(&self, group: &[usize]) {
        let (mut one, mut other): (Vec<usize>, Vec<usize>) =
            (0..self.n).partition(|i| group.contains(i));
        if other.contains(&0) {
            std::mem::swap(&mut one, &mut other);
        }
        self.set_links(if other.is_empty() {
            Action::Heal
        } else {
            Action::Split(vec![one, other])
        });
    }
}
