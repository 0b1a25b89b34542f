//! `make play LAB=3A` (3B: with snapshots): key/value servers that run in peace until somebody crashes one, cuts one off or lets a client do
//! something. The history of the clients' operations must be linearizable all the time.

mod clerk;
mod servers;

use cluster::{Action, Verb};
use crossbeam_channel::{Sender, unbounded};
use history::History;
use hunt::{Cluster, Run};
use kvraft::make_clerk;
use linearizability::{KvInput, KvOp};
use parking_lot::Mutex;
use servers::KvServers;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    harness::run_with_simulated(
        &[],
        &[
            ("play_3a", || play(None)),
            ("play_3b", || play(Some(SNAPSHOTS_AT))),
        ],
    )
}

/// The size of Raft's state, in bytes, at which a server takes a snapshot: after a few operations.
const SNAPSHOTS_AT: usize = 100;

fn play(maxraftstate: Option<usize>) {
    let run = Run::played(KvServers { maxraftstate }, "Play: key/value service");
    let history = Arc::new(History::new());
    // What is left for each client to do.
    let clients: Mutex<Vec<Sender<KvInput>>> = Mutex::default();
    harness::perform(run.cluster.n, {
        let cluster = Arc::downgrade(&run.cluster);
        move |act| {
            let Some(cluster) = cluster.upgrade() else {
                return true;
            };
            let clients = &mut *clients.lock();
            if let Action::Operate(client, ..) | Action::CutClient(client, _) = act {
                // In the order of their numbers: these are the cluster's too.
                clients
                    .extend((clients.len()..=*client).map(|i| start_client(i, &cluster, &history)));
            }
            let Action::Operate(client, verb, key, value) = act else {
                return cluster.perform(act);
            };
            let op = match verb {
                Verb::Put => KvOp::Put,
                Verb::Append => KvOp::Append,
                Verb::Get => KvOp::Get,
            };
            // Ignore the error: the client has ended, because the run has.
            let _ = clients[*client].send(KvInput {
                op,
                key: key.clone(),
                value: value.clone(),
            });
            true
        }
    });
    while run.is_played() {}
    run.end();
}

/// Starts a client, which does what the channel says, one thing after the other. After each, the history is judged.
fn start_client(number: usize, cluster: &Cluster, history: &Arc<History>) -> Sender<KvInput> {
    let (sender, inputs) = unbounded::<KvInput>();
    let (own, ends) = cluster.make_client();
    cluster.link_client(own, 0..cluster.n, true);
    let (mut clerk, history, name) = (
        make_clerk(ends),
        history.clone(),
        format!("client {number}"),
    );
    harness::spawn_client(name.clone(), move || {
        for input in inputs {
            history.record_pending(number, input, |input| {
                clerk::run(&mut clerk, name.clone(), input)
            });
            history.judge("");
        }
    });
    sender
}
