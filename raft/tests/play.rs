//! `make play LAB=2`: Raft servers that run in peace until somebody crashes one, cuts one off or starts a command. The checks of `make hunt`
//! hold all the time.

mod ledger;
mod servers;

use cluster::Action;
use harness::record::on_server;
use hunt::Run;
use ledger::{Ledger, Started};
use parking_lot::Mutex;
use servers::Rafts;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    harness::run_with_simulated(&[], &[("play_2", play)])
}

fn play() {
    let ledger = Arc::new(Ledger::default());
    let run = Run::played(
        Rafts::new({
            let ledger = ledger.clone();
            move |server, life| ledger.begin(server, life)
        }),
        "Play: Raft",
    );
    // The commands that leaders have accepted, and whose fate is not known yet.
    let open: Arc<Mutex<Vec<Started>>> = Arc::default();
    harness::perform(run.cluster.n, {
        let (cluster, ledger, open) = (Arc::downgrade(&run.cluster), ledger.clone(), open.clone());
        move |act| {
            let Some(cluster) = cluster.upgrade() else {
                return true;
            };
            let Action::Start(server, command) = *act else {
                return cluster.perform(act);
            };
            ledger.expect(command);
            match ledger.start_on(&cluster, server, command) {
                Some(started) => open.lock().push(started),
                None => on_server(server, || log::info!("refuses {command}: it does not lead")),
            }
            true
        }
    });
    while run.is_played() {
        let mut started = std::mem::take(&mut *open.lock());
        started.retain(|started| is_open(&run, &ledger, started));
        open.lock().extend(started);
    }
    run.end();
}

/// Whether nobody knows yet what became of a command. Tells if it is lost.
fn is_open(run: &Run, ledger: &Ledger, started: &Started) -> bool {
    ledger.hear(&run.cluster, started);
    let Started {
        server,
        index,
        term,
        command,
        ..
    } = *started;
    let decided = ledger.decided(index);
    if let Some(other) = decided.filter(|other| *other != Some(command)) {
        let other = other.map_or("no command".to_string(), |other| other.to_string());
        on_server(server, || {
            log::info!(
                "{command} of term {term} is lost, which Raft allows: nobody was told that it was committed. Index {index} has {other}"
            );
        });
    }
    // Its leader may still hear of it, and tell the client.
    decided.is_none()
        || decided == Some(Some(command)) && started.life.goes_on() && ledger.last(server) < index
}
