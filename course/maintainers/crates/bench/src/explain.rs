//! Measures the explanation of a wrong get, in histories of the usual length and of ten times that.
//!
//!     cargo run --release -p bench --bin explain
//!
//! A ratio of 10 is linear growth. Times are CPU time. Memory is the peak on top of the history,
//! read from Linux's `/proc`. `explain WORKLOAD LENGTH` prints one measurement.
#![forbid(unsafe_code)]

use anyhow::{Context, Result, bail, ensure};
use history::find_read_anomaly;
use linearizability::{KvInput, KvModel, KvOp, KvOutput, Operation, explain_operations};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use sim::os::process_cpu_time;
use std::process::Command;
use std::time::Duration;

/// This is about as many operations as the reference solution completes in a test without faults.
const USUAL_LENGTH: usize = 100_000;

const EXPLANATION_TIMEOUT: Duration = Duration::from_secs(10);

/// A higher ratio prints a warning. It is not an error, because timings are noisy.
const WARNING_RATIO: f64 = 15.0;

/// Clients that are always busy. The operations that are neither appends nor puts are gets.
struct Workload {
    name: &'static str,
    clients: usize,
    keys: usize,
    append_percent: u32,
    put_percent: u32,
    /// Whether the wrong get, which returns last, overlaps all other operations.
    has_slow_get: bool,
}

/// The workload of the lab's linearizability tests.
const LAB: Workload = Workload {
    name: "lab",
    clients: 15,
    keys: 15,
    append_percent: 50,
    put_percent: 5,
    has_slow_get: false,
};

const WORKLOADS: [Workload; 4] = [
    LAB,
    Workload {
        name: "one-key",
        clients: 2,
        keys: 1,
        ..LAB
    },
    Workload {
        name: "appends",
        clients: 2,
        keys: 1,
        append_percent: 100,
        put_percent: 0,
        ..LAB
    },
    Workload {
        name: "slow-get",
        clients: 1,
        keys: 1,
        append_percent: 0,
        put_percent: 100,
        has_slow_get: true,
    },
];

fn main() -> Result<()> {
    match &Vec::from_iter(std::env::args().skip(1))[..] {
        [] => compare_lengths(),
        [name, length] => {
            let workload = WORKLOADS.iter().find(|workload| workload.name == name);
            let workload = workload.with_context(|| format!("unknown workload {name:?}"))?;
            measure(workload, length.parse().context("LENGTH must be a number")?)
        }
        _ => bail!("usage: explain [WORKLOAD LENGTH]"),
    }
}

fn compare_lengths() -> Result<()> {
    println!("{:12} {:>8} {:>8} {:>6}", "", "usual", "tenfold", "ratio");
    for Workload { name, .. } in WORKLOADS {
        let usual = measure_in_child(name, USUAL_LENGTH)?;
        let tenfold = measure_in_child(name, 10 * USUAL_LENGTH)?;
        for (unit, (usual, tenfold)) in ["ms", "MB"].iter().zip(usual.iter().zip(tenfold)) {
            let ratio = tenfold / usual;
            println!("{name:9} {unit} {usual:8.0} {tenfold:8.0} {ratio:6.1}");
            if ratio > WARNING_RATIO {
                println!("warning: this grows faster than the history");
            }
        }
    }
    Ok(())
}

/// Returns milliseconds and megabytes. A process has only one peak, so each needs its own.
fn measure_in_child(name: &str, length: usize) -> Result<[f64; 2]> {
    let mut command = Command::new(std::env::current_exe()?);
    let output = command.args([name, &length.to_string()]).output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{name} failed:\n{errors}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Does the searches of `History::explain`, and prints their milliseconds and megabytes as JSON.
fn measure(workload: &Workload, length: usize) -> Result<()> {
    let history = make_history(workload, length);
    let megabytes_before = read_peak_megabytes()?;
    let started = process_cpu_time();
    let explanation = explain_operations(&KvModel, &history, EXPLANATION_TIMEOUT);
    let violation = explanation.violations.first().context("timed out")?;
    ensure!(violation.refused == [length], "the wrong get is not blamed");
    let same_key = Vec::from_iter(violation.operations.iter().map(|&index| &history[index]));
    std::hint::black_box(find_read_anomaly(&same_key, &history[length]));
    let milliseconds = (process_cpu_time() - started).as_secs_f64() * 1000.0;
    let megabytes = read_peak_megabytes()? - megabytes_before;
    println!("{}", serde_json::json!([milliseconds, megabytes]));
    Ok(())
}

/// Returns `length` correct operations, and then a get of key 0 that returns one byte too many.
fn make_history(workload: &Workload, length: usize) -> Vec<Operation<KvInput, KvOutput>> {
    let mut rng = StdRng::seed_from_u64(0);
    let mut values = vec![String::new(); workload.keys];
    let mut history = Vec::with_capacity(length + 1);
    for number in 0..length {
        let key = rng.random_range(0..workload.keys);
        let value = format!("x {} {number} y", number % workload.clients);
        let mut output = String::new();
        let percentile = rng.random_range(0..100);
        let op = if percentile < workload.append_percent {
            values[key] += &value;
            KvOp::Append
        } else if percentile < workload.append_percent + workload.put_percent {
            values[key].clone_from(&value);
            KvOp::Put
        } else {
            output.clone_from(&values[key]);
            KvOp::Get
        };
        // The operations take effect 10 ticks apart, and the clients take turns.
        let effect = 10 * number as i64;
        let reach = 5 * workload.clients as i64;
        let key = key.to_string();
        history.push(Operation {
            input: KvInput { op, key, value },
            call: effect - rng.random_range(0..reach),
            output: KvOutput { value: output },
            ret: effect + rng.random_range(0..reach),
        });
    }
    let end = 10 * (length + workload.clients) as i64;
    history.push(Operation {
        input: KvInput {
            op: KvOp::Get,
            key: "0".to_string(),
            value: String::new(),
        },
        call: if workload.has_slow_get { 0 } else { end },
        output: KvOutput {
            value: format!("{}?", values[0]),
        },
        ret: end,
    });
    history
}

fn read_peak_megabytes() -> Result<f64> {
    let status = std::fs::read_to_string("/proc/self/status").context("this needs Linux")?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kilobytes = peak.context("no VmHWM")?.trim_end_matches("kB").trim();
    Ok(kilobytes.parse::<f64>()? / 1024.0)
}
