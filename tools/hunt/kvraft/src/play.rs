//! The tests behind `make play LAB=3A` and, with snapshots, `LAB=3B`. Key/value servers run
//! undisturbed until the user crashes one, disconnects one or runs a client operation. The history
//! of operations must stay linearizable throughout.

#[path = "../../../../kvraft/tests/support/clerk.rs"]
mod clerk;
#[path = "../../../../kvraft/tests/support/scripted_clients.rs"]
mod scripted_clients;
#[path = "../../../../kvraft/tests/support/servers.rs"]
mod servers;

use crossbeam_channel::Receiver;
use history::History;
use hunt::{CheckedCluster, TrialRun};
use kvraft::make_clerk;
use linearizability::KvInput;
use parking_lot::Mutex;
use scripted_clients::ScriptedClients;
use servers::KvServers;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    harness::run_simulated(&[
        ("play_3a", || play(None)),
        ("play_3b", || play(Some(SNAPSHOT_THRESHOLD_BYTES))),
    ])
}

/// The servers' `maxraftstate` in 3B. It is small enough to force a snapshot every few operations.
const SNAPSHOT_THRESHOLD_BYTES: usize = 100;

fn play(maxraftstate: Option<usize>) {
    let run = TrialRun::start_playback(KvServers { maxraftstate }, "Play: key/value service");
    // A playback has no scenario from which the recording could learn this.
    harness::record::with_cluster_events(|events| events.has_snapshots = maxraftstate.is_some());
    let history = Arc::new(History::new());
    let clients: Mutex<ScriptedClients> = Mutex::default();
    harness::set_step_handler(run.cluster.n, {
        let cluster = Arc::downgrade(&run.cluster);
        move |action| {
            let Some(cluster) = cluster.upgrade() else {
                return true;
            };
            let start = |number, inputs| start_client(number, inputs, &cluster, &history);
            // This cluster has no other clients, so the action has the right number.
            let cut = |_, _: &[usize]| _ = cluster.perform(action);
            clients.lock().perform(action, start, cut) || cluster.perform(action)
        }
    });
    while run.tick_playback() {}
    run.finish();
}

/// Starts a client thread, and returns the cluster's number for it. The client runs its `inputs`,
/// and checks the history for linearizability after each.
fn start_client(
    number: usize,
    inputs: Receiver<KvInput>,
    cluster: &CheckedCluster,
    history: &Arc<History>,
) -> usize {
    let (cluster_number, ends) = cluster.make_client();
    cluster.set_client_links(cluster_number, 0..cluster.n, true);
    let mut clerk = make_clerk(ends);
    let history = history.clone();
    let name = format!("client {number}");
    harness::spawn_client(name.clone(), move || {
        for input in inputs {
            history.record_pending(number, input, |input| {
                clerk::run(&mut clerk, name.clone(), input)
            });
            history.assert_linearizable("");
        }
    });
    cluster_number
}
