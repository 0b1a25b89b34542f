//! `make cost LAB=2`: what Raft alone costs.

#[path = "../../../../raft/tests/servers.rs"]
mod servers;

use cluster::{Cluster, Host};
use crossbeam_channel::{Sender, bounded};
use parking_lot::Mutex;
use servers::Rafts;
use std::collections::HashMap;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

fn main() -> ExitCode {
    cost::main("raft", &("cost_raft", cost_raft))
}

/// How long a client waits for its command before it starts the command again: the leader may have changed.
const PATIENCE: Duration = Duration::from_secs(1);

/// Who waits until a command is applied. The commands are numbers.
type Waiting = Arc<Mutex<HashMap<i64, Sender<()>>>>;

fn cost_raft() {
    let waiting = Waiting::default();
    let host = Rafts::new({
        let waiting = waiting.clone();
        move |_, _| {
            let waiting = waiting.clone();
            Box::new(move |msg| {
                let command = if msg.command_valid {
                    labgob::decode(&msg.command).ok()
                } else {
                    None
                };
                // Ignore the error: the client has started the command again.
                _ = command
                    .and_then(|command: i64| waiting.lock().remove(&command))
                    .map(|client| client.send(()));
            })
        }
    });
    cost::measure(host, |cluster| {
        let (cluster, waiting) = (Arc::downgrade(cluster), waiting.clone());
        Box::new(move |_| {
            static COMMANDS: AtomicI64 = AtomicI64::new(0);
            let cluster = cluster.upgrade().expect("clients end before the servers");
            loop {
                let command = COMMANDS.fetch_add(1, Ordering::SeqCst);
                let (done, applied) = bounded(1);
                waiting.lock().insert(command, done);
                if start(&cluster, command) && applied.recv_timeout(PATIENCE).is_ok() {
                    return;
                }
                std::thread::sleep(Duration::from_millis(10));
            }
        })
    });
}

/// Starts a command on the leader. False: no server leads.
fn start(cluster: &Cluster<Rafts>, command: i64) -> bool {
    let servers = (0..cluster.n).filter_map(|i| cluster.server(i));
    servers
        .filter(|server| Rafts::state(server).1)
        .any(|server| server.raft.start(&command).2)
}
