//! Measures how long it takes to explain a failed run, at its usual size and at ten times that.
//!
//!     cargo run -p bench --bin explain [RUN [SCALE]]
//!
//! The time covers the diagnosis, the trace, the log and the failure report. Do not add
//! `--release`, because a student's tests run this code unoptimized. A ratio of 10 is linear
//! growth, and a lower one means that the recording or the analysis has reached a size limit.

mod runs;
mod scripted_cluster;

use anyhow::{Context, Result, bail, ensure};
use report::{Analysis, Artifacts, Recording, ReportInput};
use runs::{RUNS, Run};
use scripted_cluster::ScriptedCluster;
use std::process::Command;

const LARGE_SCALE: u32 = 10;

/// A higher ratio prints a warning. It is not an error, because timings are noisy.
const WARNING_RATIO: f64 = 15.0;

fn main() -> Result<()> {
    let args = Vec::from_iter(std::env::args().skip(1));
    match &args[..] {
        [] => compare_sizes(RUNS),
        [name] => compare_sizes(&[find_run(name)?]),
        [name, scale] => explain(
            find_run(name)?,
            scale.parse().context("SCALE must be a number")?,
        ),
        _ => bail!("usage: explain [RUN [SCALE]]"),
    }
}

fn find_run(name: &str) -> Result<Run> {
    let names = Vec::from_iter(RUNS.iter().map(|run| run.name)).join(", ");
    let run = RUNS.iter().find(|run| run.name == name).copied();
    run.with_context(|| format!("unknown run {name:?}. Choose from: {names}"))
}

fn compare_sizes(runs: &[Run]) -> Result<()> {
    println!(
        "{:20} {:>7} {LARGE_SCALE:>6}x {:>7}",
        "CPU seconds", "usual", "ratio"
    );
    for Run { name, .. } in runs {
        let usual = measure_in_child(name, 1)?;
        let large = measure_in_child(name, LARGE_SCALE)?;
        let ratio = large / usual;
        println!("{name:20} {usual:7.2} {large:7.2} {ratio:7.1}");
        if ratio > WARNING_RATIO {
            println!("warning: the time for {name} grows faster than the run");
        }
    }
    Ok(())
}

/// Each measurement needs a process of its own, because a process has only one recording.
fn measure_in_child(name: &str, scale: u32) -> Result<f64> {
    let output = Command::new(std::env::current_exe()?)
        .args([name, &scale.to_string()])
        .output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{name} failed:\n{errors}");
    Ok(String::from_utf8(output.stdout)?.trim().parse()?)
}

/// Prints the explanation of `run` to stderr, and the CPU seconds that it took to stdout.
fn explain(run: Run, scale: u32) -> Result<()> {
    let mut cluster = ScriptedCluster::new();
    (run.record)(&mut cluster, scale);

    let started = sim::os::process_cpu_time();
    let recording = Recording::capture(cluster.now(), cluster.focus());
    let analysis = Analysis::new(&recording);
    let history = report::event_history(&analysis, false);
    let text = report::format_event_history(&analysis, &history, None);
    let input = ReportInput::failed("explain-benchmark", run.name, &history);
    if let Artifacts::NotDrawn { why } = report::write_artifacts(&analysis, &input) {
        bail!(why);
    }
    println!("{}", (sim::os::process_cpu_time() - started).as_secs_f64());
    eprintln!("{text}");
    Ok(())
}
