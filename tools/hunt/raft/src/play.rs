//! The tests behind `make play LAB=2` and, with snapshots, `LAB=2D`. Raft servers run undisturbed
//! until the user crashes one, disconnects one or starts a command. The safety checks of
//! `make hunt` run throughout.

mod ledger;
#[path = "../../../../raft/tests/support/servers.rs"]
mod servers;

use cluster::Action;
use harness::record::{self, on_server};
use hunt::TrialRun;
use ledger::{Ledger, Started};
use parking_lot::Mutex;
use servers::Rafts;
use servers::snapshot_service::IS_2D_ENABLED;
use std::process::ExitCode;
use std::sync::Arc;

fn main() -> ExitCode {
    if !IS_2D_ENABLED {
        harness::skip_tests("_2d", harness::PART_2D_SKIPPED);
    }
    harness::run_simulated(&[("play_2", || play(false)), ("play_2d", || play(true))])
}

/// The size of Raft's state at which a service takes a snapshot. It takes one after every command,
/// so a server that misses a single entry needs InstallSnapshot.
const SNAPSHOT_THRESHOLD_BYTES: usize = 0;

fn play(has_snapshots: bool) {
    let ledger = Arc::new(Ledger::default());
    let mut driver = Rafts::new({
        let ledger = ledger.clone();
        move |server, incarnation| ledger.start_service(server, incarnation)
    });
    if has_snapshots {
        driver.snapshots = Some(ledger.snapshot_services(SNAPSHOT_THRESHOLD_BYTES));
    }
    let run = TrialRun::start_playback(driver, "Play: Raft");
    // A playback has no scenario from which the recording could learn this.
    record::with_cluster_events(|events| events.has_snapshots = has_snapshots);
    // The commands that a leader accepted and whose outcome is not known yet.
    let pending: Arc<Mutex<Vec<Started>>> = Arc::default();
    harness::set_step_handler(run.cluster.n, {
        let cluster = Arc::downgrade(&run.cluster);
        let ledger = ledger.clone();
        let pending = pending.clone();
        move |action| {
            let Some(cluster) = cluster.upgrade() else {
                return true;
            };
            let Action::Start(server, command) = *action else {
                return cluster.perform(action);
            };
            ledger.register_command(command);
            match ledger.start_on(&cluster, server, command) {
                Some(started) => pending.lock().push(started),
                None => {
                    record::step_missed(action, "the server was not the leader");
                    on_server(server, || log::info!("rejects {command}: not the leader"));
                }
            }
            true
        }
    });
    while run.tick_playback() {
        let mut started = std::mem::take(&mut *pending.lock());
        started.retain(|started| poll_pending_command(&run, &ledger, started));
        pending.lock().extend(started);
    }
    run.finish();
}

/// Polls the outcome of a command that a leader accepted, and logs a line if another entry replaced
/// it. Returns `true` if the command has to be polled again.
fn poll_pending_command(run: &TrialRun, ledger: &Ledger, started: &Started) -> bool {
    ledger.poll_outcome(&run.cluster, started);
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
                "{command} of term {term} was never committed, so Raft may lose it. Index {index} \
                 is now committed with {other}"
            );
        });
    }
    match decided {
        None => true,
        // A committed command stays pending until its leader applies it or crashes, because the
        // leader may still acknowledge it.
        Some(decided) => {
            decided == Some(command)
                && started.incarnation.is_alive()
                && ledger.last_applied(server) < index
        }
    }
}
