//! `make hunt LAB=2`: hunts for bugs of Raft alone. Clients start commands on whoever leads, while servers crash and the
//! network fails; every command that a server applies is checked.

#[path = "../../../../raft/tests/ledger.rs"]
mod ledger;
#[path = "../../../../raft/tests/servers.rs"]
mod servers;

use harness::Task;
use hunt::{Cluster, Demand, Prey, Run, nap};
use ledger::{Command, Ledger, Started};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use servers::Rafts;
use std::ops::Range;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    static PREY: Prey = Prey {
        test: ("hunt_raft", hunt_raft),
        lab: "LAB=2",
        lab_with_snapshots: None,
    };
    hunt::main(&PREY)
}

/// How many times, after the faults, the servers must agree on a few commands that follow each other closely.
const LAST_ROUNDS: usize = 10;

/// How much the clients of a run do.
struct Pace {
    /// How many commands a client starts at once, each with its share of the times.
    batches: &'static [(Range<usize>, u32)],
    /// The longest pause after a batch.
    pause: Duration,
}

/// Now and then a leader gets many commands at once: its log becomes longer than the one of its successor.
const BUSY: Pace = Pace {
    batches: &[(1..2, 11), (2..8, 4), (10..60, 1)],
    pause: Duration::from_millis(30),
};

/// Such a run finds most bugs as often as a busy one, in two thirds of the processor time.
const CALM: Pace = Pace {
    batches: &[(1..2, 11), (2..4, 5)],
    pause: Duration::from_millis(120),
};

fn hunt_raft() {
    let ledger = Arc::new(Ledger::default());
    let mut host = Rafts::new({
        let ledger = ledger.clone();
        move |server, life| ledger.begin(server, life)
    });
    // A server that need not wait for the reader of its channel costs half of the time.
    host.buffer = if rand::rng().random_ratio(3, 4) {
        100
    } else {
        0
    };
    let run = Run::begin(host, hunt::scenario(), "Hunt: Raft");
    let cluster = run.cluster.clone();
    let over = Arc::new(AtomicBool::new(false));
    let pace = if rand::rng().random_ratio(1, 6) {
        &BUSY
    } else {
        &CALM
    };
    let clients: Vec<Task<()>> = (0..cluster.scenario.clients)
        .map(|number| {
            let (cluster, ledger, over) = (cluster.clone(), ledger.clone(), over.clone());
            harness::spawn_client(format!("client {number}"), move || {
                work(
                    &Client {
                        cluster: &cluster,
                        ledger: &ledger,
                        number,
                    },
                    pace,
                    &over,
                );
            })
        })
        .collect();
    run.disturb();
    over.store(true, Ordering::SeqCst);
    clients.into_iter().for_each(Task::wait);
    if cluster.scenario.clients == 0 {
        // There is only the question whether another server leads when a leader is cut off.
        run.with_each_majority(|| ());
        run.end();
        return;
    }

    let client = Client {
        cluster: &cluster,
        ledger: &ledger,
        number: cluster.scenario.clients,
    };
    let mut count = 0;
    // Starts commands, some of them just before the last one, and waits until all servers have applied the last one.
    // Returns how long it takes until the leader has applied it.
    let mut agree = |just_before: usize| {
        let mut next = || {
            count += 1;
            client.command(count)
        };
        for _ in 0..just_before {
            client.start(next(), None);
            sleep(Duration::from_micros(rand::rng().random_range(0..10_000)));
        }
        let command = next();
        let begun = Instant::now();
        let mut attempt: Option<Started> = None;
        let mut took = None;
        let agrees = || {
            // A leader that has lost its role may have lost the command. Start the command again then.
            let is_lost =
                |started: &Started| cluster.state(started.server) != Some((started.term, true));
            if attempt.as_ref().is_none_or(is_lost) {
                attempt = client.start(command, None);
            }
            let Some(Started {
                server,
                ref life,
                index,
                ..
            }) = attempt
            else {
                return false;
            };
            if ledger.applied(server, life, index).is_some() {
                took.get_or_insert(begun.elapsed());
            }
            is_applied_by_all(&ledger, index, command, cluster.n)
        };
        // A right solution passes, even if leaders step down now and then or followers are slow to apply: it has seconds.
        run.soon(agrees, || {
            format!(
                "not all servers apply a new command: {}",
                describe(&ledger, cluster.n)
            )
        });
        took.unwrap_or_else(|| begun.elapsed())
    };
    // A server may miss what comes while it is about to wait, and only the last command of several shows that: nothing comes
    // after it.
    for _ in 0..LAST_ROUNDS {
        agree(rand::rng().random_range(0..4));
    }
    run.check_speed(|| agree(0));
    run.end();
}

/// Whether every server has applied this command at `index`.
fn is_applied_by_all(ledger: &Ledger, index: usize, command: Command, n: usize) -> bool {
    ledger.decided(index) == Some(Some(command))
        && (0..n).all(|server| ledger.last(server) >= index)
}

fn describe(ledger: &Ledger, n: usize) -> String {
    let server = |i: usize| format!("server {i} has applied {}", ledger.last(i));
    (0..n).map(server).collect::<Vec<_>>().join(", ")
}

struct Client<'a> {
    cluster: &'a Arc<Cluster>,
    ledger: &'a Ledger,
    number: usize,
}

impl Client<'_> {
    /// This client's command number `n`.
    fn command(&self, n: usize) -> Command {
        (self.number as i64 + 1) * 10_000 + n as i64
    }

    /// Starts a command on a server that says that it leads: on `first` if it does.
    fn start(&self, command: Command, first: Option<usize>) -> Option<Started> {
        self.ledger.expect(command);
        let mut servers: Vec<usize> = (0..self.cluster.n).collect();
        servers.shuffle(&mut rand::rng());
        servers.sort_by_key(|server| first != Some(*server));
        servers
            .into_iter()
            .find_map(|server| self.ledger.start_on(self.cluster, server, command))
    }

    /// Waits until the leader has applied a command, but not for long.
    fn wait(&self, started: &Started) {
        let limit = Duration::from_millis(rand::rng().random_range(1..300));
        let begun = Instant::now();
        while begun.elapsed() < limit
            && started.life.goes_on()
            && self.ledger.hear(self.cluster, started).is_none()
        {
            nap(begun);
        }
    }
}

/// Starts commands, one or a few at a time, until `over`.
fn work(client: &Client<'_>, pace: &Pace, over: &AtomicBool) {
    let mut count = 0;
    while !over.load(Ordering::SeqCst) {
        let (on, batch) = match client.cluster.demand() {
            Demand::Quiet => {
                sleep(Duration::from_millis(3));
                continue;
            }
            Demand::Rush { server, commands } => (Some(server), commands),
            Demand::Usual => {
                let batch = pace
                    .batches
                    .choose_weighted(&mut rand::rng(), |(_, share)| *share);
                (
                    None,
                    rand::rng().random_range(batch.expect("there are shares").0.clone()),
                )
            }
        };
        let mut last: Option<Started> = None;
        for _ in 0..batch {
            count += 1;
            let on = last.as_ref().map(|last| last.server).or(on);
            last = client.start(client.command(count), on);
        }
        match last {
            Some(started) => client.wait(&started),
            None => sleep(Duration::from_millis(10)),
        }
        sleep(rand::rng().random_range(Duration::ZERO..pace.pause));
    }
}
