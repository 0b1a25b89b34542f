//! Benchmarks of the lab's libraries and of the reference solution.
//!
//! - Without arguments (`make bench`), measures RPCs, encoding, Raft agreement and key/value
//!   operations.
//! - With the name of a workload, runs that workload for `make compare`.
//! - With `porcupine FOLDER`, compares the linearizability checker with Porcupine.
#![forbid(unsafe_code)]

#[path = "../../../../../linearizability/examples/history/cas.rs"]
mod cas;
mod fixtures;
mod go_workloads;
mod jepsen_history;
mod microbenchmarks;
mod porcupine;

use anyhow::{Result, bail};
use fixtures::CONCURRENT_CALLER_COUNT;
use std::process::ExitCode;

fn main() -> ExitCode {
    match run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match arguments[..] {
        [] => microbenchmarks::run_all(),
        ["rpc-sequential"] => go_workloads::run_rpc_workload(1),
        ["rpc-twenty-callers"] => go_workloads::run_rpc_workload(CONCURRENT_CALLER_COUNT),
        ["operations"] => go_workloads::run_kv_workload(),
        ["porcupine", folder] => porcupine::compare_checkers(folder.as_ref())?,
        _ => bail!(
            "unexpected arguments\n\
             usage: ours [rpc-sequential | rpc-twenty-callers | operations | porcupine FOLDER]"
        ),
    }
    Ok(())
}
