//! Warns students whose solution uses very many threads. The warning does not affect their score.

use lab::{LabPart, ThreadStats};
use std::process::{Command, Stdio};

/// The default thread count above which `make handin` prints a warning. The `PROCESSES` variable
/// overrides it.
const DEFAULT_THREAD_WARNING_THRESHOLD: usize = 100;

/// Advice for a solution in which most threads are waiting for RPC replies.
const RPC_THREAD_ADVICE: &str =
    "One thread can wait for many replies. See \"RPCs without threads\" in docs/rust-primer.md.";

/// Advice for a solution in which most threads are RPC handlers. It lists several causes, because
/// the threads' names do not reveal which one applies.
const HANDLER_THREAD_ADVICE: &str = "\
    Each RPC handler occupies a thread until it returns. Return as soon as the server is no \
    longer\n\
    the leader, and hold no lock while waiting. A clerk that retries before its previous call has\n\
    returned leaves one more handler behind each time.";

/// Simulates the most thread-intensive test of `part`, and prints a warning if it uses too many
/// threads. `cargo` is a cargo command without arguments.
///
/// It does not matter whether the test passes, because the solution may be incomplete. Prints
/// nothing on a system that cannot simulate.
pub(crate) fn warn_if_many_threads(cargo: Command, part: LabPart) {
    if cfg!(windows) {
        return;
    }
    let threshold = std::env::var("PROCESSES")
        .ok()
        .and_then(|value| value.parse().ok())
        .unwrap_or(DEFAULT_THREAD_WARNING_THRESHOLD);
    let test = most_thread_intensive_test(part);
    let Some(stats) = measure_threads(cargo, part, test) else {
        return;
    };
    if stats.peak <= threshold {
        return;
    }
    println!(
        "warning: your solution used {} threads in {test}.",
        stats.peak
    );
    if !stats.busy.is_empty() {
        println!("The most common tasks were: {}.", stats.busy.join(", "));
    }
    println!("If your course's grader allows fewer threads, it cannot run the tests in real time.");
    match stats.busy.first() {
        Some(task) if task.ends_with(" handler") => println!("{HANDLER_THREAD_ADVICE}"),
        _ => println!("{RPC_THREAD_ADVICE}"),
    }
}

fn most_thread_intensive_test(part: LabPart) -> &'static str {
    match part {
        LabPart::Lab2A => "test_re_election_2a",
        LabPart::Lab2B => "test_backup_2b",
        LabPart::Lab2C | LabPart::Lab2 => "test_figure8_unreliable_2c",
        LabPart::Lab2D => "test_snapshot_install_unreliable_2d",
        _ => "test_persist_partition_unreliable_linearizable_3a",
    }
}

/// Simulates one test and returns its thread statistics, or `None` if it could not be run.
fn measure_threads(mut cargo: Command, part: LabPart, test: &str) -> Option<ThreadStats> {
    let output = cargo
        .args(["test", "--package", part.lab().package()])
        .args(["--test", "test_test", "--", "--exact", test])
        .env("LAB_SIM", "1")
        .env("LAB_SEED", "1")
        .env("LAB_PEAK_THREADS", "1")
        .env("LAB_PICTURE", "0")
        .stdin(Stdio::null())
        .output()
        .ok()?;
    ThreadStats::from_test_output(&String::from_utf8_lossy(&output.stdout))
}
