//! Rust versions of the Go workloads in `course/maintainers/benchmarks`, for `make compare`.

use crate::fixtures::{
    KV_SERVER_COUNT, call_concurrently, connect_clerk, start_junk_rpc_server, start_kv_cluster,
};
use std::time::Instant;

/// Runs the workload of `course/maintainers/benchmarks/rpc.go`, with the RPCs divided among
/// `caller_count` threads.
pub fn run_rpc_workload(caller_count: usize) {
    const RPC_COUNT: usize = 100_000;
    let (_network, endpoints) = start_junk_rpc_server(caller_count);
    let started = Instant::now();
    call_concurrently(&endpoints, RPC_COUNT / caller_count);
    print_passed_line(started, 1, RPC_COUNT, RPC_COUNT);
}

/// Runs the workload of `course/maintainers/benchmarks/ops.go`, in which a client alternates
/// appends and gets.
pub fn run_kv_workload() {
    const OPERATION_COUNT: usize = 3000;
    let cluster = start_kv_cluster();
    let mut clerk = connect_clerk(&cluster);
    clerk.put("0", "");
    let started = Instant::now();
    let rpcs_before = cluster.net.get_total_count();
    for i in 0..OPERATION_COUNT / 2 {
        clerk.append("0", &format!("x 0 {i} y"));
        clerk.get("0");
    }
    let rpc_count = cluster.net.get_total_count() - rpcs_before;
    print_passed_line(started, KV_SERVER_COUNT, rpc_count, OPERATION_COUNT);
}

/// Prints the results in the format of a test's `Passed` line, which `make compare` parses.
fn print_passed_line(started: Instant, peers: usize, rpcs: usize, operations: usize) {
    let seconds = started.elapsed().as_secs_f64();
    println!("  ... Passed --  {seconds:.3}  {peers} {rpcs} {operations}");
}
