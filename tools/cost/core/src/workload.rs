//! The measured workload, which runs as a simulated test in a child process.
//!
//! It has three phases. First one client and then five use a cluster of three servers. Next the
//! cluster is idle. Finally, a follower repeatedly crashes, misses some operations and catches up.

use crate::hotspots::{
    explain_latency, explain_retained_memory, explain_scheduler_steps, explain_thread_count,
    explain_traffic,
};
use crate::metrics::{Metric, MetricValue};
use crate::profiler::{self, ActivityTotals, ProfiledResource};
use cluster::{AnyCluster, Cluster, NodeDriver};
use harness::LockMonitor;
use labrpc::Latency;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::{Duration, Instant};

const SERVER_COUNT: usize = 3;
const CLIENT_COUNT: usize = 5;

/// The operations that each client performs before anything is measured.
const WARM_UP_OPERATIONS: usize = 50;

/// The number of operations that one client performs alone in the short run. The long run
/// multiplies this number by its scale.
const SEQUENTIAL_OPERATIONS: usize = 100;

/// The total number of operations that all clients perform concurrently in the short run. The long
/// run multiplies this number by its scale.
const CONCURRENT_OPERATIONS: usize = 300;

const IDLE_PHASE_DURATION: Duration = Duration::from_secs(5);

/// The number of operations that a follower misses during each crash in the short run. The long run
/// multiplies this number by its scale.
const OPERATIONS_MISSED_PER_CRASH: usize = 60;

const CATCH_UP_ROUNDS: usize = 5;

/// A client of the workload. Each call performs one operation and returns when it has completed.
/// The argument is the operation's sequence number, which the client can use to vary its
/// operations.
pub type Client = Box<dyn FnMut(usize) + Send>;

/// The parameters that the parent process passes to the workload, in the simulation's scenario
/// field.
#[derive(Serialize, Deserialize)]
pub(crate) struct WorkloadOptions {
    /// The factor by which to multiply the numbers of operations.
    pub(crate) scale: usize,
    pub(crate) snapshots: bool,
}

impl WorkloadOptions {
    pub(crate) fn encode(&self) -> String {
        serde_json::to_string(self).expect("the options are serializable")
    }

    fn from_parent() -> WorkloadOptions {
        let json = harness::scenario().expect("only `make cost` can run this test");
        serde_json::from_str(json).expect("the parent sends valid options")
    }
}

/// Whether the servers should take snapshots in the current run.
pub fn takes_snapshots() -> bool {
    WorkloadOptions::from_parent().snapshots
}

/// Runs the workload on servers that `driver` starts, and sends the measurements to the parent
/// process. `make_client` must return a client that can reach all servers.
pub fn measure<D: NodeDriver>(driver: D, make_client: impl Fn(&Arc<Cluster<D>>) -> Client) {
    let scale = WorkloadOptions::from_parent().scale;
    profiler::install();
    let latency = Latency {
        usual: Some(Duration::from_millis(1)..=Duration::from_millis(2)),
        ..Latency::default()
    };
    let cluster = Cluster::new(SERVER_COUNT, latency, driver);
    for i in 0..SERVER_COUNT {
        cluster.start(i);
    }
    cluster.heal();
    let mut clients: Vec<Client> = (0..CLIENT_COUNT).map(|_| make_client(&cluster)).collect();

    // Warm up, so that a leader is elected and buffers have grown to their usual sizes.
    run_clients(&mut clients, WARM_UP_OPERATIONS);
    wait_for_leader(&cluster);

    let mut measurements = measure_under_load(&mut clients, scale);
    measurements.push(measure_idle_bandwidth());
    measurements.push(measure_catch_up(&cluster, &mut clients[0], scale));
    harness::send_metrics(serde_json::to_string(&measurements).expect("they are serializable"));
    cluster.cleanup();
}

/// Measures the speed and the cost of operations, first with one client and then with all of them.
fn measure_under_load(clients: &mut [Client], scale: usize) -> Vec<MetricValue> {
    let sequential_operations = scale * SEQUENTIAL_OPERATIONS;
    let concurrent_operations = scale * CONCURRENT_OPERATIONS;
    let operations = sequential_operations + concurrent_operations;

    profiler::restart_sampling();
    let before = profiler::counters();
    let sequential_time = run_clients(&mut clients[..1], sequential_operations);
    let lock_monitor = LockMonitor::start();
    let concurrent_time = run_clients(clients, concurrent_operations / CLIENT_COUNT);
    let lock_diagnosis = lock_monitor.finish();
    let after = profiler::counters();

    let sequential_rate = sequential_operations as f64 / sequential_time.as_secs_f64();
    let concurrent_rate = concurrent_operations as f64 / concurrent_time.as_secs_f64();
    let is_cause_certain = lock_diagnosis.is_some();
    let speed_explanation = lock_diagnosis.unwrap_or_else(explain_latency);
    let speed = |metric, value| MetricValue {
        metric,
        value,
        explanation: speed_explanation.clone(),
        is_cause_certain,
    };
    let per_operation = |counter: fn(&ActivityTotals) -> usize| {
        counter(&after).saturating_sub(counter(&before)) as f64 / operations as f64
    };

    let mut measurements = vec![
        speed(Metric::Throughput, concurrent_rate),
        speed(
            Metric::ConcurrencySpeedup,
            concurrent_rate / sequential_rate,
        ),
        MetricValue::new(
            Metric::RpcsPerOperation,
            per_operation(|counters| counters.requests),
            explain_traffic(ProfiledResource::Requests, "requests"),
        ),
        MetricValue::new(
            Metric::BytesPerOperation,
            per_operation(|counters| counters.bytes_sent),
            explain_traffic(ProfiledResource::BytesSent, "bytes"),
        ),
    ];

    // The count is zero if the solution's AppendEntries RPC was not recognized.
    let entries_sent = after.entries_sent - before.entries_sent;
    if entries_sent > 0 {
        let entries_committed = match after.highest_index.saturating_sub(before.highest_index) {
            // The RPC's index field was not recognized, so assume one entry per operation.
            0 => operations,
            count => count,
        };
        measurements.push(MetricValue::new(
            Metric::EntriesPerCommit,
            entries_sent as f64 / entries_committed as f64,
            explain_traffic(ProfiledResource::EntriesSent, "entries"),
        ));
    }

    measurements.extend([
        MetricValue::new(
            Metric::SchedulerStepsPerOperation,
            per_operation(|counters| counters.scheduler_steps),
            explain_scheduler_steps(),
        ),
        MetricValue::new(
            Metric::PeakThreads,
            sim::peak_thread_count() as f64,
            explain_thread_count(),
        ),
        MetricValue::new(
            Metric::RetainedBytesPerOperation,
            per_operation(|counters| counters.live_bytes),
            explain_retained_memory(),
        ),
    ]);
    measurements
}

/// Measures how many bytes per second the servers send while no client is active.
fn measure_idle_bandwidth() -> MetricValue {
    profiler::restart_sampling();
    let before = profiler::counters().bytes_sent;
    std::thread::sleep(IDLE_PHASE_DURATION);
    let bytes_sent = profiler::counters().bytes_sent - before;
    MetricValue::new(
        Metric::IdleBandwidth,
        bytes_sent as f64 / IDLE_PHASE_DURATION.as_secs_f64(),
        explain_traffic(ProfiledResource::BytesSent, "bytes"),
    )
}

/// Measures the average time that a restarted follower needs to catch up with the leader.
fn measure_catch_up(cluster: &AnyCluster, client: &mut Client, scale: usize) -> MetricValue {
    profiler::restart_sampling();
    let mut total = Duration::ZERO;
    for _ in 0..CATCH_UP_ROUNDS {
        total += time_one_catch_up(cluster, client, scale * OPERATIONS_MISSED_PER_CRASH);
    }
    MetricValue::new(
        Metric::CatchUpMillis,
        total.as_secs_f64() * 1e3 / CATCH_UP_ROUNDS as f64,
        explain_traffic(ProfiledResource::EntriesSent, "entries"),
    )
}

/// Crashes a follower, restarts it after `missed_operations`, and returns the time that the next
/// operation takes. The other follower is disconnected, so that operation cannot commit until the
/// restarted one has caught up.
fn time_one_catch_up(
    cluster: &AnyCluster,
    client: &mut Client,
    missed_operations: usize,
) -> Duration {
    let leader = wait_for_leader(cluster);
    let lagging = (leader + 1) % SERVER_COUNT;
    let other = (leader + 2) % SERVER_COUNT;
    cluster.crash(lagging);
    for i in 0..missed_operations {
        client(i);
    }
    cluster.start(lagging);
    cluster.set_links(|from, to, _| from != other && to != other);
    let started = Instant::now();
    client(0);
    let elapsed = started.elapsed();
    cluster.heal();
    elapsed
}

/// Runs the clients concurrently, and returns the time until all of them have finished.
fn run_clients(clients: &mut [Client], operations_per_client: usize) -> Duration {
    let started = Instant::now();
    std::thread::scope(|scope| {
        for (number, client) in clients.iter_mut().enumerate() {
            std::thread::Builder::new()
                .name(format!("client {number}"))
                .spawn_scoped(scope, move || (0..operations_per_client).for_each(client))
                .expect("cannot start a client thread");
        }
    });
    started.elapsed()
}

fn wait_for_leader(cluster: &AnyCluster) -> usize {
    let leader = cluster.wait_for_leader(&[0, 1, 2], Duration::from_secs(10));
    leader.expect("no leader was elected within 10 s")
}
