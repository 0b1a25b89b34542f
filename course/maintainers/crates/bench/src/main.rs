//! Rust versions of the Go workloads in `course/maintainers/benchmarks`, for `make compare`.
//!
//! They run without the test harness. The argument is the name of a workload.
#![forbid(unsafe_code)]

#[path = "../../../../../kvraft/tests/support/servers.rs"]
mod kv_servers;

use cluster::Cluster;
use kv_servers::KvServers;
use kvraft::{Clerk, make_clerk};
use labrpc::{ClientEnd, Latency, Network, Server, Service, make_service};
use std::process::ExitCode;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

const RPC_COUNT: usize = 100_000;
const OPERATION_COUNT: usize = 3000;
const KV_SERVER_COUNT: usize = 5;

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("rpc-sequential") => run_rpc_workload(1),
        Some("rpc-twenty-callers") => run_rpc_workload(20),
        Some("operations") => run_kv_workload(),
        _ => {
            eprintln!("usage: ours rpc-sequential | rpc-twenty-callers | operations");
            return ExitCode::FAILURE;
        }
    }
    ExitCode::SUCCESS
}

/// A port of the `JunkServer` in the Go lab's labrpc tests, with only the handler that the Go
/// benchmark calls.
struct JunkServer;

impl labrpc::Receiver for JunkServer {
    fn service(self: Arc<Self>) -> Service {
        Service::new("JunkServer").method("Handler2", &self, |_, args: &i32, reply: &mut String| {
            *reply = format!("handler2-{args}")
        })
    }
}

/// Runs the workload of `rpc.go`, with the RPCs divided among `caller_count` threads.
fn run_rpc_workload(caller_count: usize) {
    let network = Network::new();
    let mut server = Server::new();
    server.add_service(make_service(Arc::new(JunkServer)));
    network.add_server("server", server);
    let mut endpoints = Vec::new();
    for i in 0..caller_count {
        endpoints.push(network.make_end(i));
        network.connect(i, "server");
        network.enable(i, true);
    }

    let started = Instant::now();
    thread::scope(|scope| {
        for endpoint in &endpoints {
            scope.spawn(move || call_repeatedly(endpoint, RPC_COUNT / caller_count));
        }
    });
    print_passed_line(started, 1, RPC_COUNT, RPC_COUNT);
}

fn call_repeatedly(endpoint: &ClientEnd, call_count: usize) {
    for _ in 0..call_count {
        let mut reply = String::new();
        let succeeded = endpoint.call("JunkServer.Handler2", &111, &mut reply);
        assert!(succeeded && reply == "handler2-111", "wrong reply");
    }
}

/// Runs the workload of `ops.go`, in which a client alternates appends and gets.
fn run_kv_workload() {
    let servers = KvServers { maxraftstate: None };
    let cluster = Cluster::new(KV_SERVER_COUNT, Latency::default(), servers);
    for server in 0..KV_SERVER_COUNT {
        cluster.start(server);
    }
    cluster.heal();
    let mut clerk = connect_clerk(&cluster);
    // This keeps the first election out of the measurement.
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

/// Creates a clerk that can reach every server in the cluster.
fn connect_clerk(cluster: &Cluster<KvServers>) -> Clerk {
    let (client, endpoints) = cluster.make_client();
    cluster.set_client_links(client, 0..cluster.n, true);
    make_clerk(endpoints)
}

/// Prints the results in the format of a test's `Passed` line, which `make compare` parses.
fn print_passed_line(started: Instant, peers: usize, rpcs: usize, operations: usize) {
    let seconds = started.elapsed().as_secs_f64();
    println!("  ... Passed --  {seconds:.3}  {peers} {rpcs} {operations}");
}
