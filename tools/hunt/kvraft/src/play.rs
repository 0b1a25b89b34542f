//! The tests behind `make play LAB=3A` and, with snapshots, `LAB=3B`. Key/value servers run
//! undisturbed until the user crashes one, disconnects one or runs a client operation. The history
//! of operations must stay linearizable throughout.

#[path = "../../../../kvraft/tests/support/clerk.rs"]
mod clerk;
#[path = "../../../../kvraft/tests/support/servers.rs"]
mod servers;

use cluster::{Action, Verb};
use crossbeam_channel::{Sender, unbounded};
use history::History;
use hunt::{CheckedCluster, TrialRun};
use kvraft::make_clerk;
use linearizability::{KvInput, KvOp};
use parking_lot::Mutex;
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
    // Each client's queue of operations.
    let clients: Mutex<Vec<Sender<KvInput>>> = Mutex::default();
    harness::set_step_handler(run.cluster.n, {
        let cluster = Arc::downgrade(&run.cluster);
        move |action| {
            let Some(cluster) = cluster.upgrade() else {
                return true;
            };
            let clients = &mut *clients.lock();
            if let Action::Operate(client, ..) | Action::CutClient(client, _) = action {
                // Start any missing clients in order, so that their numbers match the cluster's.
                for number in clients.len()..=*client {
                    clients.push(start_client(number, &cluster, &history));
                }
            }
            let Action::Operate(client, verb, key, value) = action else {
                return cluster.perform(action);
            };
            let op = match verb {
                Verb::Put => KvOp::Put,
                Verb::Append => KvOp::Append,
                Verb::Get => KvOp::Get,
            };
            // An error only means that the run is over and the client has exited.
            let _ = clients[*client].send(KvInput {
                op,
                key: key.clone(),
                value: value.clone(),
            });
            true
        }
    });
    while run.tick_playback() {}
    run.finish();
}

/// Starts a client thread, and returns the channel from which it takes operations. The client runs
/// them one at a time, and checks the history for linearizability after each.
fn start_client(
    number: usize,
    cluster: &CheckedCluster,
    history: &Arc<History>,
) -> Sender<KvInput> {
    let (sender, inputs) = unbounded::<KvInput>();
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
    sender
}
