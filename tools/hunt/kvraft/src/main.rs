//! `make hunt LAB=3B`: hunts for bugs of the key/value service. Clients work on a few keys, while servers crash and the
//! network fails; the history of their operations must be linearizable.

#[path = "../../../../kvraft/tests/clerk.rs"]
mod clerk;
#[path = "../../../../kvraft/tests/servers.rs"]
mod servers;

use harness::{Task, record};
use history::History;
use hunt::{Cluster, Demand, Prey, Run};
use kvraft::{Clerk, make_clerk};
use linearizability::{KvInput, KvOp};
use parking_lot::Mutex;
use rand::RngExt;
use servers::KvServers;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

fn main() -> ExitCode {
    static PREY: Prey = Prey {
        test: ("hunt_kvraft", hunt_kvraft),
        lab: "LAB=3A",
        lab_with_snapshots: Some("LAB=3B"),
    };
    hunt::main(&PREY)
}

/// The keys that all clients work on. With few keys, operations meet.
const KEYS: [&str; 2] = ["a", "b"];

/// The name of a client that works while there are faults.
fn name(number: usize) -> String {
    format!("client {number}")
}

/// The client that works after the faults, which has the picture's last lane.
const LAST_CLIENT: &str = "client after the faults";

fn hunt_kvraft() {
    let scenario = hunt::scenario();
    let host = KvServers {
        maxraftstate: scenario.snapshots_at,
    };
    let run = Run::begin(host, scenario, "Hunt: key/value service");
    let over = Arc::new(AtomicBool::new(false));
    let history = Arc::new(History::new());
    let clients: Vec<Task<()>> = (0..run.cluster.scenario.clients)
        .map(|number| {
            let mut client = Client::new(&run.cluster, name(number));
            let (cluster, history, over) = (run.cluster.clone(), history.clone(), over.clone());
            harness::spawn_client(client.name.clone(), move || {
                while !over.load(Ordering::SeqCst) {
                    if cluster.demand() == Demand::Quiet {
                        sleep(Duration::from_millis(3));
                        continue;
                    }
                    client.work(&history);
                    // Now and then a client is idle, while others go on.
                    let longest = if rand::rng().random_ratio(1, 16) {
                        500_000
                    } else {
                        30_000
                    };
                    sleep(Duration::from_micros(rand::rng().random_range(0..longest)));
                }
            })
        })
        .collect();
    run.disturb();
    over.store(true, Ordering::SeqCst);
    // A right solution passes, even if it refuses requests while it recovers, or if its handlers and clerks look only now and then: they
    // have seconds.
    let are_done = || clients.iter().all(|client| !client.result().is_empty());
    run.soon(are_done, || {
        let busy = clients
            .iter()
            .position(|client| client.result().is_empty())
            .unwrap_or_default();
        about(
            &name(busy),
            "an operation that a client began has not ended",
        )
    });

    let client = Client::new(&run.cluster, LAST_CLIENT.to_string());
    let client = Arc::new(Mutex::new(client));
    // Fails the run if an operation does not end.
    let operate = |input: KvInput| {
        let operation = harness::spawn_client(LAST_CLIENT, {
            let (client, history) = (client.clone(), history.clone());
            move || {
                history.record(input, |input| {
                    clerk::run(&mut client.lock().clerk, LAST_CLIENT.to_string(), input)
                })
            }
        });
        run.soon(
            || !operation.result().is_empty(),
            || about(LAST_CLIENT, "an operation does not end"),
        );
    };
    let get_all = || {
        for key in KEYS {
            operate(KvInput {
                op: KvOp::Get,
                key: key.to_string(),
                value: String::new(),
            });
        }
    };
    get_all();
    history.judge("");
    run.with_each_majority(get_all);
    history.judge(", since servers were cut off");
    run.check_speed(|| {
        let begun = Instant::now();
        operate(KvInput {
            op: KvOp::Append,
            key: "speed".to_string(),
            value: "x".to_string(),
        });
        begun.elapsed()
    });
    run.end();
}

/// What a failure says that is about the last operation of a client.
fn about(client: &str, what: &str) -> String {
    record::about_client(client);
    what.to_string()
}

/// A clerk whose operations are recorded.
struct Client {
    name: String,
    clerk: Clerk,
}

impl Client {
    fn new(cluster: &Cluster, name: String) -> Client {
        let (number, ends) = cluster.make_client();
        cluster.link_client(number, 0..cluster.n, true);
        Client {
            name,
            clerk: make_clerk(ends),
        }
    }

    /// Does one operation, any.
    fn work(&mut self, history: &History) {
        /// Makes each value another one.
        static VALUES: AtomicUsize = AtomicUsize::new(0);
        let key = KEYS[rand::rng().random_range(0..KEYS.len())].to_string();
        let op = match rand::rng().random_range(0..100) {
            0..45 => KvOp::Append,
            45..55 => KvOp::Put,
            _ => KvOp::Get,
        };
        let value = match op {
            KvOp::Get => String::new(),
            _ => format!("{}.", VALUES.fetch_add(1, Ordering::SeqCst)),
        };
        history.record(KvInput { op, key, value }, |input| {
            clerk::run(&mut self.clerk, self.name.clone(), input)
        });
    }
}
