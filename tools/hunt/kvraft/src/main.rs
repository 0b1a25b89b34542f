//! `make hunt LAB=3A` and `LAB=3B`: searches for bugs in the key/value service.
//!
//! Clients operate on a few keys while the nemesis injects faults. The history of their operations
//! must be linearizable.

#[path = "../../../../kvraft/tests/support/clerk.rs"]
mod clerk;
#[path = "../../../../kvraft/tests/support/part_2d.rs"]
mod part_2d;
mod probes;
#[path = "../../../../kvraft/tests/support/servers.rs"]
mod servers;
mod workload;

use harness::{Task, record, run_as_solution};
use hunt::{HuntTarget, ServiceAudit, TrialRun};
use kvraft::make_clerk;
use linearizability::{KvInput, KvOp};
use parking_lot::Mutex;
use servers::KvServers;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Instant;
use workload::{APPEND_ONLY_KEY, RecordedClient, SHARED_KEYS, Workload, client_name};

/// The name of the client that performs the final checks. It sorts after the names of the other
/// clients, so it gets the last lane in the failure report's timeline.
const FINAL_CLIENT_NAME: &str = "the final client";

fn main() -> ExitCode {
    static HUNT_TARGET: HuntTarget = HuntTarget {
        test: ("hunt_kvraft", hunt_kvraft),
        lab: "LAB=3A",
        lab_with_snapshots: "LAB=3B",
    };
    if part_2d::answer_query() {
        return ExitCode::SUCCESS;
    }
    if std::env::args_os().nth(1) == Some(probes::OPTION.into()) {
        return probes::main();
    }
    hunt::main(&HUNT_TARGET)
}

/// The simulated test that performs one trial.
fn hunt_kvraft() {
    let scenario = hunt::current_scenario();
    let driver = KvServers {
        maxraftstate: scenario.snapshots_at,
    };
    let run = TrialRun::start(driver, scenario, "Hunt: key/value service");
    let workload = Arc::new(Workload::default());
    let clients = workload.spawn_clients(&run.cluster);
    run.inject_faults(&|_| assert_no_pending_operations(&run));
    workload.stop();
    assert_clients_finish(&run, &clients);
    run_final_checks(&run, &workload);
    run.finish_with_service_audit(&ServiceAudit {
        key: APPEND_ONLY_KEY,
        appends: workload.take_appends(),
        get: |endpoints, key| run_as_solution(|| make_clerk(endpoints).get(key)),
        put_elsewhere: |endpoints| run_as_solution(|| make_clerk(endpoints).put("audit", "x")),
    });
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
fn run_final_checks(run: &TrialRun, workload: &Arc<Workload>) {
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
        let workload = workload.clone();
        let operation = harness::spawn_client(FINAL_CLIENT_NAME, move || {
            client.lock().perform(&workload, input);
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
    workload.history.assert_linearizable("");
    run.with_each_majority(read_all_keys);
    workload
        .history
        .assert_linearizable(", after some servers were isolated");
    run.check_speed(|| {
        let started = Instant::now();
        perform(KvOp::Append, "speed", "x");
        started.elapsed()
    });
}
