//! `make hunt LAB=3A` and `LAB=3B`: searches for bugs in the key/value service.
//!
//! Clients operate on a few keys while the nemesis injects faults. The history of their operations
//! must be linearizable.

#[path = "../../../../kvraft/tests/clerk.rs"]
mod clerk;
#[path = "../../../../kvraft/tests/servers.rs"]
mod servers;

use harness::{Task, record};
use history::History;
use hunt::{CheckedCluster, HuntTarget, TrialRun, WorkloadMode};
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

/// The keys that all clients use. There are few of them, so that operations often conflict.
const SHARED_KEYS: [&str; 2] = ["a", "b"];

/// The name of the client that performs the final checks. It sorts after the names of the other
/// clients, so it gets the last lane in the failure report's timeline.
const FINAL_CLIENT_NAME: &str = "client after the faults";

fn main() -> ExitCode {
    static HUNT_TARGET: HuntTarget = HuntTarget {
        test: ("hunt_kvraft", hunt_kvraft),
        lab: "LAB=3A",
        lab_with_snapshots: Some("LAB=3B"),
    };
    hunt::main(&HUNT_TARGET)
}

/// The simulated test that performs one trial.
fn hunt_kvraft() {
    let scenario = hunt::current_scenario();
    let driver = KvServers {
        maxraftstate: scenario.snapshots_at,
    };
    let run = TrialRun::start(driver, scenario, "Hunt: key/value service");
    let should_stop = Arc::new(AtomicBool::new(false));
    let history = Arc::new(History::new());
    let clients: Vec<Task<()>> = (0..run.cluster.scenario.clients)
        .map(|number| spawn_random_client(number, &run.cluster, &history, &should_stop))
        .collect();
    run.inject_faults_checking_progress(&|| assert_no_pending_operations(&run));
    should_stop.store(true, Ordering::SeqCst);
    assert_clients_finish(&run, &clients);
    run_final_checks(&run, &history);
    run.finish();
}

fn client_name(number: usize) -> String {
    format!("client {number}")
}

/// Starts a thread that performs random operations until `should_stop` is set.
fn spawn_random_client(
    number: usize,
    cluster: &Arc<CheckedCluster>,
    history: &Arc<History>,
    should_stop: &Arc<AtomicBool>,
) -> Task<()> {
    let mut client = RecordedClient::new(cluster, client_name(number));
    let cluster = cluster.clone();
    let history = history.clone();
    let should_stop = should_stop.clone();
    harness::spawn_client(client.name.clone(), move || {
        while !should_stop.load(Ordering::SeqCst) {
            if cluster.next_workload_mode() == WorkloadMode::Quiet {
                sleep(Duration::from_millis(3));
                continue;
            }
            client.perform(&history, random_operation());
            // Occasionally, a client stays idle for a long time while the others continue.
            let is_long_break = rand::rng().random_ratio(1, 16);
            let max_micros = if is_long_break { 500_000 } else { 30_000 };
            sleep(Duration::from_micros(
                rand::rng().random_range(0..max_micros),
            ));
        }
    })
}

/// Returns a random operation on one of the shared keys. Every write has a unique value.
fn random_operation() -> KvInput {
    static NEXT_VALUE: AtomicUsize = AtomicUsize::new(0);
    let key = SHARED_KEYS[rand::rng().random_range(0..SHARED_KEYS.len())].to_string();
    let op = match rand::rng().random_range(0..100) {
        0..45 => KvOp::Append,
        45..55 => KvOp::Put,
        _ => KvOp::Get,
    };
    let value = match op {
        KvOp::Get => String::new(),
        _ => format!("{}.", NEXT_VALUE.fetch_add(1, Ordering::SeqCst)),
    };
    KvInput { op, key, value }
}

/// Fails the trial unless the operations in progress complete. The clients must start no new ones.
fn assert_no_pending_operations(run: &TrialRun) {
    let find_busy_client = || {
        record::with_operations(|operations| {
            let oldest = operations.pending().next();
            oldest.map(|invocation| invocation.who.to_string())
        })
    };
    run.assert_eventually(
        || find_busy_client().is_none(),
        || {
            record::focus_on_client(&find_busy_client().unwrap_or_default());
            "a pending operation has not completed".to_string()
        },
    );
}

/// Fails the trial unless every client's last operation completes.
///
/// The limit is several seconds, so a correct solution passes even if it rejects requests while it
/// recovers, or if its handlers and clerks poll infrequently.
fn assert_clients_finish(run: &TrialRun, clients: &[Task<()>]) {
    let find_busy_client = || clients.iter().position(|client| !is_finished(client));
    run.assert_eventually(
        || find_busy_client().is_none(),
        || {
            record::focus_on_client(&client_name(find_busy_client().unwrap_or_default()));
            "an operation from the fault phase has not completed".to_string()
        },
    );
}

fn is_finished(task: &Task<()>) -> bool {
    !task.result().is_empty()
}

/// Reads every key with a new client, and checks that the history is linearizable. This is done
/// first with all servers connected, and then with various minorities isolated. Finally, checks the
/// speed of appends.
fn run_final_checks(run: &TrialRun, history: &Arc<History>) {
    let client = RecordedClient::new(&run.cluster, FINAL_CLIENT_NAME.to_string());
    let client = Arc::new(Mutex::new(client));
    // Each operation runs on its own thread, so that this one can fail the trial if it hangs.
    let perform = |op: KvOp, key: &str, value: &str| {
        let input = KvInput {
            op,
            key: key.to_string(),
            value: value.to_string(),
        };
        let client = client.clone();
        let history = history.clone();
        let operation = harness::spawn_client(FINAL_CLIENT_NAME, move || {
            client.lock().perform(&history, input);
        });
        run.assert_eventually(
            || is_finished(&operation),
            || {
                record::focus_on_client(FINAL_CLIENT_NAME);
                "a new operation has not completed".to_string()
            },
        );
    };
    let read_all_keys = || {
        for key in SHARED_KEYS {
            perform(KvOp::Get, key, "");
        }
    };

    read_all_keys();
    history.assert_linearizable("");
    run.with_each_majority(read_all_keys);
    history.assert_linearizable(", after some servers were isolated");
    run.check_speed(|| {
        let started = Instant::now();
        perform(KvOp::Append, "speed", "x");
        started.elapsed()
    });
}

/// A clerk whose operations are added to the history and to the test's recording.
struct RecordedClient {
    name: String,
    clerk: Clerk,
}

impl RecordedClient {
    /// Creates a client that can reach all servers.
    fn new(cluster: &CheckedCluster, name: String) -> RecordedClient {
        let (number, endpoints) = cluster.make_client();
        cluster.set_client_links(number, 0..cluster.n, true);
        RecordedClient {
            name,
            clerk: make_clerk(endpoints),
        }
    }

    fn perform(&mut self, history: &History, input: KvInput) {
        history.record(input, |input| {
            clerk::run(&mut self.clerk, self.name.clone(), input)
        });
    }
}
