//! The measurements of `make bench`.

use crate::fixtures::{
    CONCURRENT_CALLER_COUNT, KV_SERVER_COUNT, RaftCluster, call_concurrently, connect_clerk,
    start_junk_rpc_server, start_kv_cluster,
};
use kvraft::Clerk;
use labgob::Bytes;
use serde::{Deserialize, Serialize};
use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};
use std::thread;
use std::time::{Duration, Instant};

/// The number of batches that are timed for each measurement. It is odd, so that the median is one
/// of the samples.
const TIMED_BATCH_COUNT: usize = 301;

/// The number of iterations in a batch, for operations that are too fast to time individually.
const ITERATIONS_PER_BATCH: usize = 100;

/// How long each key/value workload runs.
const KV_RUN_DURATION: Duration = Duration::from_secs(2);

pub fn run_all() {
    bench_thread_wakeups();
    bench_rpcs();
    bench_encoding();
    bench_raft_agreement();
    bench_kv_service();
}

/// Times `run_batch` repeatedly, and prints the median time per operation.
fn time_and_print_median(label: &str, operations_per_batch: usize, mut run_batch: impl FnMut()) {
    let mut times = Vec::with_capacity(TIMED_BATCH_COUNT);
    for _ in 0..TIMED_BATCH_COUNT {
        let started = Instant::now();
        run_batch();
        times.push(started.elapsed());
    }
    times.sort_unstable();
    let time_per_operation = times[TIMED_BATCH_COUNT / 2] / operations_per_batch as u32;
    println!(
        "{label:40} {:>8.2} us",
        time_per_operation.as_secs_f64() * 1e6
    );
}

/// Measures a round trip in which two threads wake each other. This is a lower bound on the cost of
/// an RPC whose caller and handler share one core.
fn bench_thread_wakeups() {
    /// The thread whose turn it is, 0 or 1.
    static CURRENT_TURN: Mutex<usize> = Mutex::new(0);
    static TURN_CHANGED: Condvar = Condvar::new();

    /// Waits until it is the turn of thread `me` (0 or 1). Then passes the turn to the other thread
    /// and wakes it.
    fn take_turn(me: usize) {
        let turn = CURRENT_TURN.lock().expect("no thread panics");
        let mut turn = TURN_CHANGED
            .wait_while(turn, |turn| *turn != me)
            .expect("no thread panics");
        *turn = 1 - me;
        drop(turn);
        TURN_CHANGED.notify_one();
    }

    thread::spawn(|| {
        loop {
            take_turn(1);
        }
    });
    time_and_print_median("two threads wake each other", ITERATIONS_PER_BATCH, || {
        for _ in 0..ITERATIONS_PER_BATCH {
            take_turn(0);
        }
    });
}

fn bench_rpcs() {
    for (label, caller_count) in [
        ("RPC, sequential", 1),
        ("RPC, 20 callers", CONCURRENT_CALLER_COUNT),
    ] {
        let (_network, endpoints) = start_junk_rpc_server(caller_count);
        time_and_print_median(label, ITERATIONS_PER_BATCH * caller_count, || {
            call_concurrently(&endpoints, ITERATIONS_PER_BATCH);
        });
    }
}

/// A message that resembles the arguments of AppendEntries.
#[derive(Serialize, Deserialize)]
struct SampleAppendEntries {
    term: u64,
    leader: usize,
    entries: Vec<(u64, Bytes)>,
}

fn bench_encoding() {
    for (label, entry_count, entry_bytes) in [
        ("10 entries of 100 B", 10, 100),
        ("1 entry of 1 MiB", 1, 1 << 20),
    ] {
        let command: Bytes = vec![b'x'; entry_bytes].into();
        let message = SampleAppendEntries {
            term: 7,
            leader: 2,
            entries: vec![(7, command); entry_count],
        };
        let encode = |message| {
            labgob::encode::<SampleAppendEntries>(message).expect("the message is serializable")
        };
        let encoded = encode(&message);
        time_and_print_median(&format!("encode {label}"), ITERATIONS_PER_BATCH, || {
            for _ in 0..ITERATIONS_PER_BATCH {
                drop(encode(black_box(&message)));
            }
        });
        time_and_print_median(&format!("decode {label}"), ITERATIONS_PER_BATCH, || {
            for _ in 0..ITERATIONS_PER_BATCH {
                let _ = black_box(labgob::decode::<SampleAppendEntries>(black_box(&encoded)));
            }
        });
    }
}

/// Measures the time from calling `start` on the leader until the leader applies the command.
fn bench_raft_agreement() {
    for peers in [3, 5] {
        let cluster = RaftCluster::start(peers);
        // Keep the first election out of the measurement.
        cluster.replicate("");
        time_and_print_median(&format!("from start to applied, {peers} peers"), 1, || {
            cluster.replicate("command");
        });
    }
}

/// Prints the key/value service's throughput and latency for several client counts and value sizes.
fn bench_kv_service() {
    println!("\n{KV_SERVER_COUNT} servers; latencies in ms");
    println!("clients    value  operations/s     p50     p99");
    for client_count in [1, 15] {
        for (label, value_bytes) in [("10 B", 10), ("1 MiB", 1 << 20)] {
            let mut latencies = measure_kv_latencies(client_count, value_bytes);
            latencies.sort_unstable();
            let percentile_ms =
                |percent: usize| latencies[latencies.len() * percent / 100].as_secs_f64() * 1e3;
            let throughput = latencies.len() as f64 / KV_RUN_DURATION.as_secs_f64();
            println!(
                "{client_count:7} {label:>8} {throughput:13.0} {:7.2} {:7.2}",
                percentile_ms(50),
                percentile_ms(99)
            );
        }
    }
}

/// Runs concurrent clients against a new cluster, and returns the latency of every operation.
fn measure_kv_latencies(client_count: usize, value_bytes: usize) -> Vec<Duration> {
    let cluster = start_kv_cluster();
    let value = "x".repeat(value_bytes);
    let stop = AtomicBool::new(false);
    let run_client = |id: usize| {
        alternate_puts_and_gets(connect_clerk(&cluster), &id.to_string(), &value, &stop)
    };
    thread::scope(|scope| {
        let clients: Vec<_> = (0..client_count)
            .map(|id| scope.spawn(move || run_client(id)))
            .collect();
        thread::sleep(KV_RUN_DURATION);
        stop.store(true, Ordering::Relaxed);
        let mut latencies = Vec::new();
        for client in clients {
            latencies.extend(client.join().expect("a client panicked"));
        }
        latencies
    })
}

/// Alternates puts and gets of `key` until `stop` is set. Returns the latency of each operation.
fn alternate_puts_and_gets(
    mut clerk: Clerk,
    key: &str,
    value: &str,
    stop: &AtomicBool,
) -> Vec<Duration> {
    let mut latencies = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        if latencies.len() % 2 == 0 {
            clerk.put(key, value);
        } else {
            clerk.get(key);
        }
        latencies.push(started.elapsed());
    }
    latencies
}
