//! `make bench`: how long an RPC, encoding, an agreement and an operation of the service take.
//!
//! With the name of a workload, it does this workload of `make compare`, and prints the line that a test prints when it has passed. With
//! `porcupine FOLDER`, it compares the linearizability checker with porcupine.
#![forbid(unsafe_code)]

mod porcupine;
mod servers;

use anyhow::{Result, bail};
use labgob::Bytes;
use labrpc::ClientEnd;
use serde::{Deserialize, Serialize};
use servers::{Rafts, call, clerk, start_rpcs, start_service};
use std::hint::black_box;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex};
use std::thread;
use std::time::{Duration, Instant};

const SERVERS: usize = 5;
const CALLERS: usize = 20;

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(e) => {
            eprintln!("bench: {e:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => {
            wake_ups();
            rpc();
            encoding();
            agreement();
            service();
        }
        ["rpc-sequential"] => rpcs(1),
        ["rpc-twenty-callers"] => rpcs(CALLERS),
        ["operations"] => operations(),
        ["porcupine", folder] => porcupine::compare(folder.as_ref())?,
        _ => bail!(
            "give rpc-sequential, rpc-twenty-callers, operations, porcupine FOLDER, or nothing"
        ),
    }
    Ok(())
}

/// Prints how long one of the `calls` takes that `batch` makes: the median of many batches.
fn measure(what: &str, calls: u32, mut batch: impl FnMut()) {
    const BATCHES: usize = 301;
    let mut time = || {
        let begun = Instant::now();
        batch();
        begun.elapsed()
    };
    let mut times: Vec<Duration> = (0..BATCHES).map(|_| time()).collect();
    times.sort_unstable();
    println!(
        "{what:40} {:>8.2} us",
        (times[BATCHES / 2] / calls).as_secs_f64() * 1e6
    );
}

/// The part of an RPC that its two threads cannot do without, where they share one processor.
fn wake_ups() {
    static TURN: Mutex<usize> = Mutex::new(0);
    static CHANGED: Condvar = Condvar::new();
    const EACH: u32 = 100;
    /// Waits for the turn of this thread, and hands it to the other one.
    fn pass(mine: usize) {
        let turn = TURN.lock().expect("no thread panics");
        let mut turn = CHANGED
            .wait_while(turn, |turn| *turn != mine)
            .expect("no thread panics");
        *turn = 1 - mine;
        drop(turn);
        CHANGED.notify_one();
    }
    thread::spawn(|| {
        loop {
            pass(1);
        }
    });
    measure("two threads wake each other", EACH, || {
        (0..EACH).for_each(|_| pass(0))
    });
}

fn rpc() {
    const EACH: u32 = 100;
    for (what, clients) in [("RPC, sequential", 1), ("RPC, 20 callers", CALLERS)] {
        let (_net, clients) = start_rpcs(clients);
        measure(what, EACH * clients.len() as u32, || {
            call_from_all(&clients, EACH as usize)
        });
    }
}

/// Makes so many calls from each client, from all at the same time.
fn call_from_all(clients: &[ClientEnd], each: usize) {
    let calls = |client| (0..each).for_each(|_| call(client));
    match clients {
        [client] => calls(client),
        _ => thread::scope(|scope| {
            clients
                .iter()
                .for_each(|client| _ = scope.spawn(move || calls(client)))
        }),
    }
}

/// Arguments like those of AppendEntries.
#[derive(Serialize, Deserialize)]
struct Args {
    term: u64,
    leader: usize,
    entries: Vec<(u64, Bytes)>,
}

fn encoding() {
    const EACH: u32 = 100;
    for (name, entries, size) in [
        ("10 entries of 100 B", 10, 100),
        ("1 entry of 1 MiB", 1, 1 << 20),
    ] {
        let command: Bytes = vec![b'x'; size].into();
        let args = Args {
            term: 7,
            leader: 2,
            entries: vec![(7, command); entries],
        };
        let encode = |args| labgob::encode::<Args>(args).expect("it can be encoded");
        let bytes = encode(&args);
        measure(&format!("encode {name}"), EACH, || {
            (0..EACH).for_each(|_| drop(encode(black_box(&args))))
        });
        measure(&format!("decode {name}"), EACH, || {
            (0..EACH).for_each(|_| _ = black_box(labgob::decode::<Args>(black_box(&bytes))));
        });
    }
}

fn agreement() {
    for peers in [3, 5] {
        let rafts = Rafts::start(peers);
        rafts.agree("");
        measure(&format!("from start to applied, {peers} peers"), 1, || {
            rafts.agree("command")
        });
    }
}

/// Operations a second and their latencies, by the number of clients and the size of the values. Half of the operations are puts, half are
/// gets.
fn service() {
    const TIME: Duration = Duration::from_secs(2);
    println!(
        "\n{SERVERS} servers; latencies in ms\nclients    value  operations/s     p50     p99"
    );
    for clients in [1, 15] {
        for (name, size) in [("10 B", 10), ("1 MiB", 1 << 20)] {
            let cluster = start_service(SERVERS);
            let (value, done) = ("x".repeat(size), AtomicBool::new(false));
            let client = |number: usize| {
                let (mut ck, key, mut latencies) =
                    (clerk(&cluster), number.to_string(), Vec::new());
                while !done.load(Ordering::Relaxed) {
                    let begun = Instant::now();
                    if latencies.len() % 2 == 0 {
                        ck.put(&key, &value)
                    } else {
                        _ = ck.get(&key)
                    }
                    latencies.push(begun.elapsed());
                }
                latencies
            };
            let mut latencies: Vec<Duration> = thread::scope(|scope| {
                let clients: Vec<_> = (0..clients)
                    .map(|number| scope.spawn(move || client(number)))
                    .collect();
                thread::sleep(TIME);
                done.store(true, Ordering::Relaxed);
                clients
                    .into_iter()
                    .flat_map(|client| client.join().expect("it does not panic"))
                    .collect()
            });
            latencies.sort_unstable();
            let percentile =
                |percent: usize| latencies[latencies.len() * percent / 100].as_secs_f64() * 1e3;
            let rate = latencies.len() as f64 / TIME.as_secs_f64();
            println!(
                "{clients:7} {name:>8} {rate:13.0} {:7.2} {:7.2}",
                percentile(50),
                percentile(99)
            );
        }
    }
}

fn passed(begun: Instant, peers: usize, rpcs: usize, operations: usize) {
    println!(
        "  ... Passed --  {:.3}  {peers} {rpcs} {operations}",
        begun.elapsed().as_secs_f64()
    );
}

/// The workload of course/compare/rpc.go.
fn rpcs(clients: usize) {
    const RPCS: usize = 100_000;
    let (_net, clients) = start_rpcs(clients);
    let begun = Instant::now();
    call_from_all(&clients, RPCS / clients.len());
    passed(begun, 1, RPCS, RPCS);
}

/// The workload of course/compare/ops.go.
fn operations() {
    const OPERATIONS: usize = 3000;
    let cluster = start_service(SERVERS);
    let mut ck = clerk(&cluster);
    ck.put("0", "");
    let (begun, rpcs) = (Instant::now(), cluster.net.get_total_count());
    for i in 0..OPERATIONS / 2 {
        ck.append("0", &format!("x 0 {i} y"));
        ck.get("0");
    }
    passed(
        begun,
        SERVERS,
        cluster.net.get_total_count() - rpcs,
        OPERATIONS,
    );
}
