//! Finds out how much of the service has been written, for a `make hunt` without `LAB`.
//!
//! The lab's tests cannot tell this, because a part that fails them may be written but have a bug.
//! Instead, each probe is a short simulation without faults. Code that passes a part's tests also
//! behaves as that part's probe expects of written code, and so does most code with a bug.

use crate::servers::KvServers;
use cluster::Cluster;
use harness::{LeakPolicy, SimulatedRun, Task, Test, TestFailure, TestRun, TrustLevel};
use kvraft::{Clerk, make_clerk};
use labrpc::Latency;
use raft::Persister;
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

/// The argument that selects this module instead of the hunt.
pub const OPTION: &str = "--probe";

const PROBES: &[Test] = &harness::tests! {
    starts_without_limit starts_with_limit ignores_a_put never_trims_its_log
};

const SERVER_COUNT: usize = 3;

/// The same limit as in the tests of 3B, in bytes.
const MAXRAFTSTATE: usize = 1000;

/// The size of each value, which is far more than an election adds to Raft's state.
const VALUE_BYTES: usize = 200;

/// The number of Puts that fill a log, which is more than `test_snapshot_rpc_3b` performs.
const PUT_COUNT: usize = 60;

/// How long a server may take to elect a leader and commit an entry, or to trim its log. The tests
/// allow less.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints one word for what the service lacks, or "complete".
pub fn main() -> ExitCode {
    if harness::is_child() {
        return harness::run(PROBES);
    }
    match find_missing_work() {
        Ok(word) => {
            println!("{word}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("hunt: cannot try out your service: {error}");
            ExitCode::FAILURE
        }
    }
}

/// A probe that crashes or hangs does not pass, so the hunt goes on to find and explain that bug.
fn find_missing_work() -> Result<&'static str, String> {
    Ok(if passes("ignores_a_put")? {
        "no-service"
    } else if !passes("starts_with_limit")? && passes("starts_without_limit")? {
        "rejects-maxraftstate"
    } else if passes("never_trims_its_log")? {
        "no-snapshots"
    } else {
        "complete"
    })
}

fn passes(probe: &str) -> Result<bool, String> {
    let mut child = Command::new(std::env::current_exe().map_err(|error| error.to_string())?);
    child.arg(OPTION);
    let run = TestRun {
        launch: child.into(),
        test: probe,
        limit: harness::DEFAULT_TIME_LIMIT,
        trust: TrustLevel::OneOfMany,
        workspace: None,
        simulation: Some(SimulatedRun {
            seed: 1,
            ..SimulatedRun::default()
        }),
        left_threads: LeakPolicy::Ignore,
        grading: None,
    };
    match harness::run_test(run, &mut |_| ()).result {
        Ok(_) => Ok(true),
        Err(failure @ TestFailure::NotStarted(_)) => Err(failure.to_string()),
        Err(_) => Ok(false),
    }
}

fn starts_without_limit() {
    mark_passed(&start_cluster(None));
}

/// The starter code fails this probe, because it asserts that there is no limit.
fn starts_with_limit() {
    mark_passed(&start_cluster(Some(MAXRAFTSTATE)));
}

/// Passes if the value of a Put is neither persisted by Raft nor returned by a Get.
fn ignores_a_put() {
    let cluster = start_cluster(None);
    let client = spawn_clerk(&cluster, |clerk| {
        clerk.put("key", &value(0));
        clerk.get("key")
    });
    sleep(RESPONSE_TIMEOUT);
    assert_ne!(client.result().try_recv(), Ok(value(0)));
    assert!(largest(&cluster, Persister::raft_state_size) < VALUE_BYTES);
    mark_passed(&cluster);
}

/// Passes if a log stays too large for the tests of 3B, and no server saves a snapshot.
fn never_trims_its_log() {
    let cluster = start_cluster(Some(MAXRAFTSTATE));
    let client = spawn_clerk(&cluster, |clerk| {
        for number in 0..PUT_COUNT {
            clerk.put("key", &value(number));
        }
    });
    client.wait();
    sleep(RESPONSE_TIMEOUT);
    assert_eq!(largest(&cluster, Persister::snapshot_size), 0);
    assert!(largest(&cluster, Persister::raft_state_size) > 2 * MAXRAFTSTATE);
    mark_passed(&cluster);
}

fn start_cluster(maxraftstate: Option<usize>) -> Arc<Cluster<KvServers>> {
    let cluster = Cluster::new(SERVER_COUNT, Latency::default(), KvServers { maxraftstate });
    for server in 0..SERVER_COUNT {
        cluster.start(server);
    }
    cluster.heal();
    cluster
}

fn spawn_clerk<T: Send + 'static>(
    cluster: &Cluster<KvServers>,
    operations: impl FnOnce(&mut Clerk) -> T + Send + 'static,
) -> Task<T> {
    let (client, endpoints) = cluster.make_client();
    cluster.set_client_links(client, 0..SERVER_COUNT, true);
    harness::spawn_client("client", move || operations(&mut make_clerk(endpoints)))
}

fn value(number: usize) -> String {
    format!("{number:VALUE_BYTES$}")
}

/// Returns the largest `size` among the servers' persisters.
fn largest(cluster: &Cluster<KvServers>, size: fn(&Persister) -> usize) -> usize {
    let sizes = (0..SERVER_COUNT).map(|server| size(&cluster.disk(server)));
    sizes.max().unwrap_or_default()
}

fn mark_passed(cluster: &Cluster<KvServers>) {
    harness::mark_passed(cluster.passed_line(0, 0));
}
