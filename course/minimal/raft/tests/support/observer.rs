//! Fills the tables of servers and of RPCs, and measures delays, for a failed or stuck test.

use super::harness::{call_solution, elapsed};
use labrpc::{Describers, Request, Step, hooks::Hooks};
use parking_lot::Mutex;
use raft::{Persister, Raft};
use std::cell::Cell;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tables::{LatenessMeter, Observation, RpcTable, ServerTable, Status};

const WIDTH_COLUMNS: usize = 88;

/// What the test has observed. No thread blocks or runs the solution while it holds this lock.
static TABLES: Mutex<Tables> = Mutex::new(Tables {
    servers: ServerTable::new(),
    rpcs: RpcTable::new(),
    rpc_count: 0,
    rafts: Vec::new(),
    time: Duration::ZERO,
});

pub static LATENESS: LatenessMeter =
    LatenessMeter::new(|| tables::read_cpu_time("/proc/self/stat"));

thread_local!(static STARTING_SERVER: Cell<Option<usize>> = const { Cell::new(None) });

#[derive(Clone)]
pub struct Tables {
    servers: ServerTable,
    rpcs: RpcTable,
    rpc_count: u64,
    /// Each server's number and Raft, newest last.
    rafts: Vec<(usize, Weak<Raft>)>,
    /// When this copy was captured.
    time: Duration,
}

impl Tables {
    pub fn describe(&self) -> String {
        let seconds = self.time.as_secs_f64();
        let servers = self.servers.describe(WIDTH_COLUMNS);
        let rpcs = self.rpcs.describe(self.time, WIDTH_COLUMNS);
        format!("After {seconds:.1} s (@ is the time of the last change):\n{servers}{rpcs}")
    }
}

/// Copies the tables. Only a test that has failed may ask its servers for their current terms.
pub fn capture(asks_servers: bool) -> Tables {
    let mut tables = TABLES.lock().clone();
    tables.time = elapsed();
    if asks_servers {
        let rafts = tables.rafts.clone();
        tables.servers.ask_for_states(Arc::new(move |i| {
            let (_, rf) = rafts.iter().rfind(|(server, _)| *server == i)?;
            Some(rf.upgrade()?.get_state())
        }));
    }
    tables
}

pub fn record(i: usize, value: Observation) {
    TABLES.lock().servers.record(i, elapsed(), value);
}

pub fn record_status(i: usize, status: Status) {
    record(i, Observation::Status(status));
}

/// Calls `start`, which passes `persister` to the solution's `function` to start server `i`.
pub fn start_server<T>(
    i: usize,
    function: &str,
    persister: Arc<Persister>,
    start: impl FnOnce(Arc<Persister>) -> T,
) -> T {
    record_status(i, Status::Starting);
    let weak_persister = Arc::downgrade(&persister);
    let record_sizes = move || {
        if let Some(persister) = weak_persister.upgrade() {
            record(i, Observation::StateSize(persister.raft_state_size()));
            record(i, Observation::SnapshotSize(persister.snapshot_size()));
        }
    };
    record_sizes();
    persister.after_save(record_sizes);
    STARTING_SERVER.set(Some(i));
    let server = call_solution(format!("server {i}: {function}"), || start(persister));
    STARTING_SERVER.set(None);
    server
}

/// Records that server `i` has started, and runs `rf`.
pub fn record_start(i: usize, rf: &Arc<Raft>, status: Status) {
    TABLES.lock().rafts.push((i, Arc::downgrade(rf)));
    record_status(i, status);
}

/// Records that server `i` has crashed. What it saves to `persister` from now on is lost.
pub fn record_crash(i: usize, persister: &Persister) {
    persister.after_save(|| {});
    record_status(i, Status::Down);
}

/// Records a call of labgob, if the key/value service decoded a value.
pub fn record_conversion(conversion: &labgob::Conversion<'_>) {
    if !conversion.is_encoding && Path::new(conversion.caller.file()).starts_with("kvraft/src") {
        let server = labrpc::current_task().and_then(|task| task.server());
        let server = STARTING_SERVER.get().or(server);
        let servers = &mut TABLES.lock().servers;
        servers.record_decoded(server, elapsed(), conversion.type_name);
    }
}

pub struct RpcObserver;

impl Hooks for RpcObserver {
    fn on_register(&self, method: &str, handler: Describers, _path: &'static str) {
        TABLES.lock().rpcs.register(method, handler);
    }

    fn on_send(&self, request: Request<'_>) -> Option<u64> {
        let tables = &mut *TABLES.lock();
        tables.rpc_count += 1;
        let id = tables.rpc_count;
        Some(tables.rpcs.record_request(id, elapsed(), request))
    }

    fn on_step(&self, ticket: u64, step: Step<'_>) {
        TABLES.lock().rpcs.record_step(ticket, elapsed(), step);
    }

    fn measures_delays(&self) -> bool {
        true
    }

    fn on_delay(&self, delay: Duration) {
        LATENESS.record_delay(delay);
    }
}
