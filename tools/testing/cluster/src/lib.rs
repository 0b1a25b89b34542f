//! The servers of a test and their network: starts, crashes, connects and partitions servers, makes the ends of clients, and
//! tells the record of it. Both `config.rs` files, `make hunt` and the benchmarks use it, each with a [`Host`] of its own.
//!
//! [`AnyCluster::perform`] does what is an [`Action`]: a step of `make play`, or something that the hunt does.
#![forbid(unsafe_code)]

mod acts;
mod crashes;
mod host;
mod links;

pub use host::{Host, Life};
pub use record::actions::{
    Action, CrashPoint, Endpoint, InvalidStep, STEP_SYNTAX, Step, Steps, Verb,
};
#[doc(hidden)]
#[allow(deprecated, reason = "keeps the old paths working")]
pub use record::acts::{Act, FORMS, Moment, NotAStep, Party};

use harness::Held;
use host::{AnyHost, Handle, Hook, owned};
use labrpc::{Fate, Latency, Network};
use lines::PassedLine;
use parking_lot::Mutex;
use record::on_server;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// An [`AnyCluster`] whose servers are of one known kind.
pub struct Cluster<H: Host> {
    /// What starts the servers.
    pub host: Arc<H>,
    any: Arc<AnyCluster>,
}

impl<H: Host> Deref for Cluster<H> {
    type Target = AnyCluster;

    fn deref(&self) -> &AnyCluster {
        &self.any
    }
}

impl<H: Host> Cluster<H> {
    /// As [`AnyCluster::new`].
    pub fn new(n: usize, latency: Latency, host: H) -> Arc<Cluster<H>> {
        let host = Arc::new(host);
        Arc::new(Cluster {
            any: AnyCluster::of(n, latency, host.clone()),
            host,
        })
    }

    /// Server `i`, or None when it is down.
    pub fn server(&self, i: usize) -> Option<H::Server> {
        Some(H::Server::clone(&self.living::<H>(i)?.0))
    }

    /// What server `i` has saved.
    pub fn disk(&self, i: usize) -> Arc<H::Disk> {
        owned(self.slots.lock()[i].disk.clone())
    }
}

/// The servers and their network. Several threads may call the methods at once.
///
/// It is not generic, so it is compiled once, and not with each program that has servers. Nor do its locks become places at which a hunt holds
/// threads: those belong to the solution.
pub struct AnyCluster {
    /// How many servers there are.
    pub n: usize,
    /// The network. Servers have the names 0 to `n` - 1 there.
    pub net: Network,
    host: Arc<dyn AnyHost>,
    /// No thread holds this lock while it calls into a server.
    slots: Mutex<Vec<Slot>>,
    /// For each term, the first server that was seen to lead in it. A crash does not clear this.
    leaders: Mutex<BTreeMap<u64, usize>>,
    /// How many servers were started. This number makes the names of their ends unique.
    started: AtomicUsize,
    /// How many clients were made.
    clients: AtomicUsize,
    /// Who sends whom a message, and what becomes of it.
    fates: Arc<Mutex<Vec<(Endpoint, Endpoint, Fate)>>>,
    /// For each server, when it is to crash. The lock is held from the look at a
    /// trap to the crash: after [`AnyCluster::undecide`], none crashes.
    traps: Arc<Mutex<Vec<Trap>>>,
    /// How many requests of each server have left, since [`AnyCluster::watch_messages`].
    requests: Vec<AtomicUsize>,
    /// How much longer messages take, at most, when the first server asks the second. The other links are as fast as usual.
    slowness: Mutex<BTreeMap<(usize, usize), Duration>>,
    /// Servers that stand still, or have done so, because of an act.
    paused: Mutex<BTreeSet<usize>>,
    /// Threads that stand still, or have done so, because of an act.
    held: Mutex<Vec<Held>>,
    /// Servers that have crashed, and are to be killed.
    graveyard: Mutex<Vec<(usize, Handle)>>,
    begun: Mutex<Begun>,
    me: Weak<AnyCluster>,
}

/// The moment at which a server is to crash, and how many such moments pass before.
type Trap = Option<(CrashPoint, u32)>;

/// A place for a server.
struct Slot {
    /// None: the server is down, or is being started.
    server: Option<Handle>,
    life: Life,
    disk: Handle,
    /// The ends through which the server sends, one to each server. Empty: it is down.
    ends: Vec<End>,
    /// How many requests earlier instances of the server have sent to each server.
    sent: Vec<usize>,
}

/// An end of a server.
struct End {
    name: String,
    is_enabled: bool,
}

/// The time of `begin`, and the counts at that time. `end` compares with them.
struct Begun {
    at: Instant,
    rpcs: usize,
    operations: usize,
}

impl AnyCluster {
    /// Makes a place for each of `n` servers, none of which runs yet, and a reliable network.
    pub fn new(n: usize, latency: Latency, host: impl Host) -> Arc<AnyCluster> {
        AnyCluster::of(n, latency, Arc::new(host))
    }

    fn of(n: usize, latency: Latency, host: Arc<dyn AnyHost>) -> Arc<AnyCluster> {
        record::servers(n);
        let net = Network::new();
        net.latency(latency);
        let slot = |_| Slot {
            server: None,
            life: Life::default(),
            disk: host.new_disk(),
            ends: Vec::new(),
            sent: vec![0; n],
        };
        let slots = Mutex::new((0..n).map(slot).collect());
        Arc::new_cyclic(|me| AnyCluster {
            n,
            net,
            host,
            slots,
            leaders: Mutex::default(),
            started: AtomicUsize::new(0),
            clients: AtomicUsize::new(0),
            fates: Arc::default(),
            traps: Arc::new(Mutex::new(vec![None; n])),
            requests: (0..n).map(|_| AtomicUsize::default()).collect(),
            slowness: Mutex::default(),
            paused: Mutex::default(),
            held: Mutex::default(),
            graveyard: Mutex::default(),
            begun: Mutex::new(Begun {
                at: Instant::now(),
                rpcs: 0,
                operations: 0,
            }),
            me: me.clone(),
        })
    }

    /// Notes that the measured part of a test begins. `operations`: how many have ended before.
    pub fn begin(&self, operations: usize) {
        *self.begun.lock() = Begun {
            at: Instant::now(),
            rpcs: self.net.get_total_count(),
            operations,
        };
    }

    /// The last line of a test ("... Passed -- ..."). `operations`: how many have ended.
    pub fn end(&self, rpc_width: usize, operations: usize) -> PassedLine {
        let begun = self.begun.lock();
        PassedLine {
            seconds: begun.at.elapsed().as_secs_f64(),
            servers: self.n,
            rpcs: self.net.get_total_count() - begun.rpcs,
            rpc_width,
            operations: operations - begun.operations,
        }
    }

    /// Kills every server and shuts the network down.
    pub fn cleanup(&self) {
        self.undecide();
        self.bury();
        for i in 0..self.n {
            let server = {
                let slot = &mut self.slots.lock()[i];
                slot.life.end();
                slot.server.take()
            };
            server.iter().for_each(|server| self.kill(i, server));
        }
        self.net.cleanup();
    }

    // Servers.

    /// Whether server `i` runs.
    pub fn is_up(&self, i: usize) -> bool {
        self.slots.lock()[i].server.is_some()
    }

    /// Server `i` and its life, or None when it is down.
    ///
    /// # Panics
    /// If the cluster's host is no `H`.
    pub fn living<H: Host>(&self, i: usize) -> Option<(Arc<H::Server>, Life)> {
        self.handle(i).map(|(server, life)| (owned(server), life))
    }

    fn handle(&self, i: usize) -> Option<(Handle, Life)> {
        let slot = &self.slots.lock()[i];
        Some((slot.server.clone()?, slot.life.clone()))
    }

    /// Starts server `i`, and leaves it disconnected. If it is up, crashes it first.
    pub fn start(&self, i: usize) {
        self.crash(i);
        // Make new ends, so that the old instance cannot send through the ends of its successor.
        let number = self.started.fetch_add(1, Ordering::SeqCst);
        let names: Vec<String> = (0..self.n)
            .map(|j| format!("{i} to {j}, {number}"))
            .collect();
        names.iter().for_each(|name| record::end_of_server(name, i));
        let ends = names
            .iter()
            .enumerate()
            .map(|(j, name)| self.make_end(name, j))
            .collect();
        let life = Life::begin();
        let disk = {
            let slot = &mut self.slots.lock()[i];
            slot.ends = names
                .iter()
                .map(|name| End {
                    name: name.clone(),
                    is_enabled: false,
                })
                .collect();
            slot.life = life.clone();
            slot.disk.clone()
        };
        self.traps.lock()[i] = None;
        record::up(i);
        self.slowness
            .lock()
            .range((i, 0)..(i + 1, 0))
            .for_each(|(link, time)| self.net.slow(&names[link.1], *time));
        let hook = |moment| -> Hook {
            let (me, life, traps) = (self.me.clone(), life.clone(), self.traps.clone());
            // It asks for the cluster only if a server has to crash: whoever drops a cluster last cleans it up, and waits for the servers' threads.
            Box::new(move || {
                let is_meant =
                    life.goes_on() && traps.lock()[i].is_some_and(|(other, _)| other == moment);
                if is_meant && let Some(cluster) = me.upgrade() {
                    cluster.at(i, moment);
                }
            })
        };
        self.host.on_save(
            &disk,
            hook(CrashPoint::BeforeSave),
            hook(CrashPoint::AfterSave),
        );
        let server = on_server(i, || self.host.start(i, ends, disk, life.clone()));
        let services = self.host.services(&server);
        {
            let slot = &mut self.slots.lock()[i];
            if life.goes_on() {
                slot.server = Some(server);
                self.net.add_server(i, services);
                return;
            }
        }
        // It has crashed while it was started.
        self.kill(i, &server);
    }

    // Leaders.

    /// Asks server `i` for its term, and whether it leads. None: it is down.
    pub fn state(&self, i: usize) -> Option<(u64, bool)> {
        let (server, life) = self.handle(i)?;
        let state = on_server(i, || self.host.state(&server));
        life.goes_on().then_some(state)
    }

    /// From now on, the harness asks the servers for their terms and roles, for the picture.
    pub fn observe(&self) {
        let me = self.me.clone();
        harness::observe(move |i| {
            let cluster = me.upgrade()?;
            let server = cluster.slots.lock()[i].server.clone()?;
            Some(cluster.host.state(&server))
        });
    }

    /// A server that says that it leads.
    pub fn leader(&self) -> Option<usize> {
        let servers: Vec<_> = self
            .slots
            .lock()
            .iter()
            .map(|slot| slot.server.clone())
            .collect();
        servers.iter().position(|server| {
            server
                .as_ref()
                .is_some_and(|server| self.host.state(server).1)
        })
    }

    /// Waits until one of these servers says that it leads, and returns that server. None: none has said so within `limit`.
    pub fn wait_for_leader(&self, servers: &[usize], limit: Duration) -> Option<usize> {
        let begun = Instant::now();
        let leads = |i: &&usize| self.state(**i).is_some_and(|(_, is_leader)| is_leader);
        loop {
            let leader = servers.iter().find(leads).copied();
            if leader.is_some() || begun.elapsed() > limit {
                return leader;
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    /// Notes that server `i` leads in `term`. Returns the server that has led in this term before, if that is another one: this
    /// breaks Election Safety (Figure 3 of the Raft paper), even if the two led at different times.
    pub fn note_leader(&self, i: usize, term: u64) -> Option<usize> {
        let first = *self.leaders.lock().entry(term).or_insert(i);
        record::leads(i, term);
        (first != i).then_some(first)
    }

    /// The terms in which a server was seen to lead, from `first` on, and these servers.
    pub fn leaders_since(&self, first: u64) -> Vec<(u64, usize)> {
        self.leaders
            .lock()
            .range(first..)
            .map(|(term, i)| (*term, *i))
            .collect()
    }

    /// The highest term in which a server was seen to lead, and that server.
    pub fn newest_leader(&self) -> Option<(u64, usize)> {
        self.leaders
            .lock()
            .last_key_value()
            .map(|(term, i)| (*term, *i))
    }

    /// Ends all faults: every server runs and reaches all others, on a good network. Then calls `check` with all servers, and with one
    /// majority after the other, while the rest is cut off: first the leader with as many others as a majority can do without, and in
    /// the end each server.
    ///
    /// # Errors
    /// The first error of `check`.
    pub fn with_each_majority<E>(
        &self,
        mut check: impl FnMut(&[usize]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.set_unreliable(false);
        self.set_long_reordering(false);
        (0..self.n)
            .filter(|i| !self.is_up(*i))
            .for_each(|i| self.start(i));
        self.heal();
        let all: Vec<usize> = (0..self.n).collect();
        check(&all)?;
        let first = self.leader().unwrap_or(0);
        let size = (self.n - 1) / 2;
        for begin in (first..first + self.n).step_by(size) {
            let (minority, majority): (Vec<usize>, Vec<usize>) = all
                .iter()
                .partition(|i| (**i + self.n - begin % self.n) % self.n < size);
            self.partition(&[&majority, &minority]);
            check(&majority)?;
            self.heal();
            check(&all)?;
        }
        Ok(())
    }
}

impl Drop for AnyCluster {
    fn drop(&mut self) {
        self.cleanup();
    }
}
