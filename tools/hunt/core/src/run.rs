//! One hunted run, in the process of the test: from the start of the servers to their end.

use crate::adversary::{TICK, disturb, monitor};
use crate::scenario::Scenario;
use crate::servers::Cluster;
use cluster::{Action, Host, Step};
use harness::{LockWatch, Task, WHY, record};
use parking_lot::Mutex;
use rand::RngExt;
use rand::seq::SliceRandom;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How soon after the last fault a server must lead, and how soon after that the servers must agree. The lab says that a
/// leader must be elected within five seconds.
const LIMIT: Duration = Duration::from_secs(5);

/// The longest time that an operation may take on a calm network, if it does not wait for a heartbeat: half of the time
/// between two heartbeats, of which the lab allows about ten a second. Most operations must take less.
const FASTER_THAN_HEARTBEATS: Duration = Duration::from_millis(50);

/// How many operations are timed.
const TIMED: usize = 31;

/// How many servers are played with, unless a step says otherwise: with five, the paper's Figures 7 and 8 can be played.
const PLAYED: usize = 5;

/// A run without steps goes on as if it had one here.
const FIRST_LOOK: Duration = Duration::from_secs(1);

/// How long a run that is played goes on after its last step: a new leader is elected by then.
const AFTERWARDS: Duration = Duration::from_secs(2);

/// How long, at most, clients go on after the last fault.
const CATCHING_UP: Duration = Duration::from_millis(400);

/// Sleeps until it is time to look again for what was awaited `since` then: often at first, and seldom when it takes long.
pub fn nap(since: Instant) {
    sleep((since.elapsed() / 8).clamp(Duration::from_millis(1), Duration::from_millis(20)));
}

/// The scenario of the run that this process is to make.
///
/// # Panics
/// If this process was not told to make one.
pub fn scenario() -> Scenario {
    let text =
        harness::scenario().unwrap_or_else(|| panic!("this test is run by `make hunt` only"));
    text.parse().unwrap_or_else(|e| panic!("{e}"))
}

/// A run under way.
pub struct Run {
    /// The servers.
    pub cluster: Arc<Cluster>,
    over: Arc<AtomicBool>,
    monitor: Task<()>,
    /// How long RPCs that were sent while there were faults may still be pending after the last fault.
    late: Duration,
    /// The servers that are cut off to see whether the others go on.
    cut: Mutex<Option<String>>,
}

impl Run {
    /// Starts the scenario's servers.
    pub fn begin(host: impl Host, scenario: Scenario, title: &str) -> Run {
        harness::begin(&format!("{title}: {scenario}"));
        Run::of(Cluster::new(host, scenario))
    }

    /// Starts servers to which nothing happens but this run's steps; the program calls `harness::perform`. The steps may say how many there are.
    pub fn played(host: impl Host, title: &str) -> Run {
        harness::begin(title);
        let number = |step: &Step| {
            if let Action::Servers(n) = step.act {
                Some(n)
            } else {
                None
            }
        };
        let servers = harness::steps()
            .list()
            .iter()
            .find_map(number)
            .unwrap_or(PLAYED);
        Run::of(Cluster::new(
            host,
            Scenario {
                servers,
                clients: 0,
                millis: 0,
                ..Scenario::default()
            },
        ))
    }

    /// Sleeps for a moment. False: the run's last step was some time ago.
    pub fn is_played(&self) -> bool {
        sleep(TICK);
        self.cluster.bury();
        let last = harness::steps()
            .list()
            .last()
            .map_or(Duration::ZERO, |step| step.at);
        let goes_on = harness::elapsed() < last.max(FIRST_LOOK) + AFTERWARDS;
        if !goes_on {
            (0..self.cluster.n).for_each(|i| self.cluster.disarm(i));
        }
        goes_on
    }

    fn of(cluster: Arc<Cluster>) -> Run {
        let late = cluster.scenario.late() + Duration::from_millis(600);
        let over = Arc::new(AtomicBool::new(false));
        let monitor = harness::spawn("monitor", {
            let (cluster, over) = (cluster.clone(), over.clone());
            move || monitor(&cluster, &over)
        });
        Run {
            cluster,
            over,
            monitor,
            late,
            cut: Mutex::default(),
        }
    }

    /// Disturbs the servers for as long as the scenario says, and then lets them elect a leader in peace. The clients must
    /// work until it returns.
    pub fn disturb(&self) {
        disturb(&self.cluster);
        record::note("the faults are over: all servers run and are connected");
        self.cluster.calm();
        let calm_since = harness::elapsed();
        let cluster = &self.cluster;
        // A right solution passes, even if some elections fail or a leader steps down: one moment with a leader is enough.
        self.soon(
            || has_leader(cluster),
            || {
                let states: Vec<String> = (0..cluster.n).map(|i| describe(cluster, i)).collect();
                format!(
                    "there is no leader{}: {}",
                    record::votes_asked_since(calm_since),
                    states.join(", ")
                )
            },
        );
        // In every other run, clients go on while servers that missed something catch up.
        if rand::rng().random() {
            sleep(rand::rng().random_range(Duration::ZERO..CATCHING_UP));
        }
    }

    /// Waits until something holds that must hold soon after the last fault, or soon after there is a leader. Fails the
    /// run if it takes too long: `why` says what does not hold.
    pub fn soon(&self, mut holds: impl FnMut() -> bool, why: impl FnOnce() -> String) {
        let begun = Instant::now();
        while !holds() {
            if begun.elapsed() > LIMIT + self.late {
                let seconds = (LIMIT + self.late).as_secs_f64();
                let since = match &*self.cut.lock() {
                    None => {
                        format!("{seconds:.1} s without faults, with all servers up and connected")
                    }
                    Some(cut) => format!(
                        "all servers have been up for {seconds:.1} s, and connected except for {cut}, cut off on purpose"
                    ),
                };
                harness::fail(&format!("Liveness: {since}, and {}", why()));
            }
            nap(begun);
        }
    }

    /// Calls `check` while some of the servers are cut off, first others than the leader, and then the leader: a server may
    /// have gone wrong, and nobody sees it until that server is needed, or leads. A right solution passes: those that are left are a
    /// majority each time.
    pub fn with_each_majority(&self, mut check: impl FnMut()) {
        let cluster = &self.cluster;
        // One server of two is no majority.
        let elections = if cluster.n > 2 { cluster.n } else { 0 };
        for round in 0..cluster.n + elections {
            let led = cluster.newest_leader();
            let deposed = led.filter(|_| round >= cluster.n);
            let mut group: Vec<usize> = (0..cluster.n)
                .filter(|i| led.is_none_or(|(_, leader)| leader != *i))
                .collect();
            group.shuffle(&mut rand::rng());
            group.truncate(cluster.n.div_ceil(2) - 1);
            if let Some((_, leader)) = deposed {
                group = vec![leader];
            }
            group.sort_unstable();
            cluster.separate(&group);
            // A leader that is cut off need not notice it, and need not answer.
            cluster.cut_clients(|_, server| group.contains(&server));
            *self.cut.lock() = Some(format!("{group:?}"));
            let cut_since = harness::elapsed();
            if let Some((term, _)) = deposed {
                self.soon(
                    || {
                        cluster
                            .newest_leader()
                            .is_some_and(|(newer, _)| newer > term)
                    },
                    || {
                        format!(
                            "no other server leads{}",
                            record::votes_asked_since(cut_since)
                        )
                    },
                );
            }
            check();
            *self.cut.lock() = None;
            cluster.set_links(Action::Heal);
            cluster.cut_clients(|_, _| false);
        }
    }

    /// Runs operations, one after the other, on the calm network. Each returns how long it has taken. Fails the run if most
    /// of them take so long that they may have waited for a heartbeat. Does nothing if the strategy makes threads wait. A right solution
    /// passes, even if it gathers commands for some milliseconds, or an election comes between: half of the operations may be slow.
    pub fn check_speed(&self, operation: impl FnMut() -> Duration) {
        // Who is slow is slow in most runs: a few of them tell it.
        if !self.cluster.scenario.tells_speed() || rand::rng().random_ratio(3, 4) {
            return;
        }
        let watch = LockWatch::begin();
        let mut times: Vec<Duration> = std::iter::repeat_with(operation).take(TIMED).collect();
        times.sort();
        let median = times[TIMED / 2];
        if median > FASTER_THAN_HEARTBEATS {
            let lock = watch.end().map(|lock| format!("\n{WHY}{lock}"));
            harness::fail(&format!(
                "Speed: on a calm network, one operation after the other takes {} ms each (the median of {TIMED}). {} ms are \
                 allowed{}",
                median.as_millis(),
                FASTER_THAN_HEARTBEATS.as_millis(),
                lock.as_deref()
                    .unwrap_or(": no operation should wait for the next heartbeat")
            ));
        }
    }

    /// Ends the run. If it is judged, fails it if a server has broken a rule.
    pub fn end(self) {
        harness::check_rules(judge::breaks_rule);
        self.over.store(true, Ordering::SeqCst);
        self.monitor.wait();
        self.cluster.cleanup();
    }
}

/// Whether the server with the highest term leads.
fn has_leader(cluster: &Cluster) -> bool {
    (0..cluster.n)
        .filter_map(|i| cluster.state(i))
        .max()
        .is_some_and(|(_, is_leader)| is_leader)
}

fn describe(cluster: &Cluster, i: usize) -> String {
    match cluster.state(i) {
        Some((term, true)) => format!("server {i} leads in term {term}"),
        Some((term, false)) => format!("server {i} is in term {term}"),
        None => format!("server {i} is down"),
    }
}
