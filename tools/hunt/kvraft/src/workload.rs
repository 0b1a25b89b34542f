//! The clients that use the service while the nemesis injects faults.

use crate::clerk;
use harness::Task;
use history::History;
use hunt::{AcknowledgedAppend, CheckedCluster, WorkloadMode};
use kvraft::{Clerk, make_clerk};
use linearizability::{KvInput, KvOp};
use parking_lot::{Condvar, Mutex};
use rand::RngExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// A key that gets no puts, because a put would erase the traces of a lost or repeated append.
pub const APPEND_ONLY_KEY: &str = "a";

/// A key that gets all kinds of operations.
const GENERAL_KEY: &str = "b";

/// The keys that all clients use. There are few of them, so that operations often conflict.
pub const SHARED_KEYS: [&str; 2] = [APPEND_ONLY_KEY, GENERAL_KEY];

/// With at least this many clients, client 0 only reads.
const MIN_CLIENTS_FOR_READER: usize = 3;

/// The longest time that a client normally waits between two operations.
const MAX_THINK_TIME: Duration = Duration::from_millis(20);

/// Occasionally, a client stays idle while the others continue. Each client picks one of these as
/// the limit for such breaks.
const MAX_BREAK_CHOICES: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(5)];

/// The state that the clients of a trial share.
#[derive(Default)]
pub struct Workload {
    /// The operations of all clients.
    pub history: History,
    /// The appends to [`APPEND_ONLY_KEY`] that have returned, in that order.
    appends: Mutex<Vec<AcknowledgedAppend>>,
    /// A key that was just written, and that the reading client should read next.
    key_to_read: Mutex<Option<String>>,
    wake_reader: Condvar,
    is_stopped: Mutex<bool>,
    stopped: Condvar,
}

impl Workload {
    /// Starts a thread for each of the scenario's clients.
    pub fn spawn_clients(self: &Arc<Workload>, cluster: &Arc<CheckedCluster>) -> Vec<Task<()>> {
        let client_count = cluster.scenario.clients;
        let spawn_client = |number| {
            let is_reader = number == 0 && client_count >= MIN_CLIENTS_FOR_READER;
            let mut client = RecordedClient::new(cluster, client_name(number));
            let cluster = cluster.clone();
            let workload = self.clone();
            harness::spawn_client(client_name(number), move || {
                if is_reader {
                    workload.read_after_writes(&mut client);
                } else {
                    workload.perform_random_operations(&mut client, &cluster);
                }
            })
        };
        (0..client_count).map(spawn_client).collect()
    }

    /// Tells the clients to exit after their current operations.
    pub fn stop(&self) {
        *self.is_stopped.lock() = true;
        self.stopped.notify_all();
        let _key_to_read = self.key_to_read.lock();
        self.wake_reader.notify_one();
    }

    /// Returns the acknowledged appends to [`APPEND_ONLY_KEY`].
    pub fn take_appends(&self) -> Vec<AcknowledgedAppend> {
        std::mem::take(&mut self.appends.lock())
    }

    fn is_stopped(&self) -> bool {
        *self.is_stopped.lock()
    }

    fn perform_random_operations(&self, client: &mut RecordedClient, cluster: &CheckedCluster) {
        let max_break = MAX_BREAK_CHOICES[rand::rng().random_range(0..MAX_BREAK_CHOICES.len())];
        loop {
            while cluster.next_workload_mode() == WorkloadMode::Quiet {
                cluster.wait_while_quiet();
            }
            if self.is_stopped() {
                return;
            }
            let input = random_operation();
            let written_key = (input.op != KvOp::Get).then(|| input.key.clone());
            client.perform(self, input);
            cluster.finish_operation();
            if written_key.is_some() && rand::rng().random_ratio(1, 2) {
                *self.key_to_read.lock() = written_key;
                self.wake_reader.notify_one();
            }
            if rand::rng().random_ratio(1, 12) {
                self.take_break(rand::rng().random_range(Duration::ZERO..max_break));
            } else {
                sleep(rand::rng().random_range(Duration::ZERO..MAX_THINK_TIME));
            }
        }
    }

    /// Sleeps for `duration`, or until the workload stops.
    fn take_break(&self, duration: Duration) {
        let mut is_stopped = self.is_stopped.lock();
        self.stopped
            .wait_while_for(&mut is_stopped, |is_stopped| !*is_stopped, duration);
    }

    /// Reads each key just after another client has written it. This client is idle in between, so
    /// after an election it still asks the old leader, which may answer with a stale value.
    fn read_after_writes(&self, client: &mut RecordedClient) {
        while let Some(key) = self.wait_for_key_to_read() {
            let input = KvInput {
                op: KvOp::Get,
                key,
                value: String::new(),
            };
            client.perform(self, input);
        }
    }

    /// Returns `None` when the workload has stopped.
    fn wait_for_key_to_read(&self) -> Option<String> {
        let mut key = self.key_to_read.lock();
        self.wake_reader
            .wait_while(&mut key, |key| key.is_none() && !self.is_stopped());
        key.take()
    }
}

/// Returns the name of a client in the recording.
pub fn client_name(number: usize) -> String {
    format!("client {number}")
}

/// Returns a random operation on one of the shared keys. Every write has a unique value.
fn random_operation() -> KvInput {
    static NEXT_VALUE: AtomicUsize = AtomicUsize::new(0);
    let (op, key) = match rand::rng().random_range(0..100) {
        0..45 => (KvOp::Append, APPEND_ONLY_KEY),
        45..55 => (KvOp::Append, GENERAL_KEY),
        55..65 => (KvOp::Put, GENERAL_KEY),
        65..80 => (KvOp::Get, APPEND_ONLY_KEY),
        _ => (KvOp::Get, GENERAL_KEY),
    };
    let value = match op {
        KvOp::Get => String::new(),
        _ => format!("{}.", NEXT_VALUE.fetch_add(1, Ordering::SeqCst)),
    };
    KvInput {
        op,
        key: key.to_string(),
        value,
    }
}

/// A clerk whose operations are added to the history and to the test's recording.
pub struct RecordedClient {
    name: String,
    clerk: Clerk,
}

impl RecordedClient {
    /// Creates a client that can reach all servers.
    pub fn new(cluster: &CheckedCluster, name: String) -> RecordedClient {
        let (number, endpoints) = cluster.make_client();
        cluster.set_client_links(number, 0..cluster.n, true);
        cluster.rename_client(number, &name);
        RecordedClient {
            name,
            clerk: harness::call_solution("make_clerk", || make_clerk(endpoints)),
        }
    }

    /// Performs one operation.
    pub fn perform(&mut self, workload: &Workload, input: KvInput) {
        let is_audited = input.op == KvOp::Append && input.key == APPEND_ONLY_KEY;
        let audited_value = is_audited.then(|| input.value.clone());
        let called_at = harness::elapsed();
        workload.history.record(input, |input| {
            clerk::run(&mut self.clerk, self.name.clone(), input)
        });
        if let Some(value) = audited_value {
            let mut appends = workload.appends.lock();
            appends.push(AcknowledgedAppend {
                client: self.name.clone(),
                value,
                called_at,
                returned_at: harness::elapsed(),
            });
        }
    }
}
