//! `make bench-porcupine PORCUPINE=FOLDER`: compares the speed of our linearizability checker with
//! that of Porcupine, the successor of the Go lab's checker.
//!
//! Both checkers run on the histories from Porcupine's own benchmarks, and both must return the
//! results that Porcupine's tests expect.

use crate::cas::CasModel;
use crate::jepsen_history::{parse_kv_history, parse_register_history};
use anyhow::{Context, Result, ensure};
use linearizability::{CheckResult, Event, KvModel, Model, check_events_timeout};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The minimum time to spend measuring one history. The checker runs on that history repeatedly
/// until this time has passed.
const MIN_MEASUREMENT_TIME: Duration = Duration::from_millis(100);

/// The total time that each checker took for the histories in one row of the table.
#[derive(Default)]
struct CheckerTimes {
    ours: Duration,
    porcupine: Duration,
}

/// Runs Porcupine's benchmarks, checks the same histories with our checker, and prints the times
/// side by side. `checkout` is the directory that contains Porcupine's source code.
pub fn compare_checkers(checkout: &Path) -> Result<()> {
    let read = |file: &str| fs::read_to_string(checkout.join(file));
    let go_test_source = read("porcupine_test.go").with_context(|| {
        format!(
            "PORCUPINE={} is not a checkout of github.com/anishathalye/porcupine",
            checkout.display()
        )
    })?;
    let go_output = run_go_benchmarks(checkout)?;

    let mut rows: BTreeMap<&str, CheckerTimes> = BTreeMap::new();
    for line in go_output.lines() {
        // A result looks like this: BenchmarkKv10ClientsOk-2   16   6884375 ns/op
        let words: Vec<&str> = line.split_whitespace().collect();
        let [full_name, _, nanoseconds, "ns/op"] = words[..] else {
            continue;
        };
        let name = full_name
            .trim_start_matches("Benchmark")
            .split('-')
            .next()
            .unwrap_or_default();
        let (row, our_time) = if let Some(number) = name.strip_prefix("EtcdJepsen") {
            let history =
                parse_register_history(&read(&format!("test_data/jepsen/etcd_{number}.log"))?);
            let is_linearizable = go_test_source
                .contains(&format!("benchJepsen(b, {}, true)", number.parse::<u32>()?));
            (
                "all registers",
                fastest_check_time(&CasModel, &history, is_linearizable),
            )
        } else {
            let client_count = name.replace(|c: char| !c.is_ascii_digit(), "");
            let is_linearizable = name.ends_with("Ok");
            let suffix = if is_linearizable { "ok" } else { "bad" };
            let history = parse_kv_history(&read(&format!(
                "test_data/kv/c{client_count:0>2}-{suffix}.txt"
            ))?);
            (
                name,
                fastest_check_time(&KvModel, &history, is_linearizable),
            )
        };
        let times = rows.entry(row).or_default();
        times.ours += our_time;
        times.porcupine += Duration::from_secs_f64(nanoseconds.parse::<f64>()? / 1e9);
    }

    println!(
        "{:20} {:>10} {:>10} {:>8}",
        "", "ours", "porcupine", "ratio"
    );
    for (row, CheckerTimes { ours, porcupine }) in rows {
        let speedup = porcupine.as_secs_f64() / ours.as_secs_f64();
        println!("{row:20} {ours:>10.1?} {porcupine:>10.1?} {speedup:>7.1}x");
    }
    Ok(())
}

/// Runs Porcupine's benchmarks with `go test`, and returns the output.
fn run_go_benchmarks(checkout: &Path) -> Result<String> {
    let output = Command::new("go")
        .args([
            "test",
            "-run=^$",
            "-bench=EtcdJepsen|Kv[0-9]",
            "-benchtime=100ms",
            "-timeout=60m",
        ])
        .current_dir(checkout)
        .stderr(Stdio::inherit())
        .output()
        .context("cannot run go; install Go (on Debian, the package golang-go)")?;
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "Porcupine's benchmarks failed:\n{stdout}"
    );
    Ok(stdout)
}

/// Checks `history` repeatedly with our checker, and returns the time of the fastest check.
///
/// # Panics
/// Panics if the checker's result disagrees with `is_linearizable`.
fn fastest_check_time<M>(
    model: &M,
    history: &[Event<M::Input, M::Output>],
    is_linearizable: bool,
) -> Duration
where
    M: Model<Input: Sync, Output: Sync> + Sync,
{
    let expected = if is_linearizable {
        CheckResult::Ok
    } else {
        CheckResult::Illegal
    };
    let measurement_started = Instant::now();
    let mut fastest = Duration::MAX;
    loop {
        let check_started = Instant::now();
        let result = check_events_timeout(model, history, Duration::MAX);
        fastest = fastest.min(check_started.elapsed());
        assert!(result == expected, "the checker returned the wrong result");
        if measurement_started.elapsed() >= MIN_MEASUREMENT_TIME {
            return fastest;
        }
    }
}
