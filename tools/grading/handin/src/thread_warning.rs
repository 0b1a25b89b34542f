//! Warns students whose solution uses very many threads. The warning does not affect their score.

use handin::write_atomically;
use lab::{CargoMessages, LabPart, ThreadStats};
use std::fs;
use std::path::Path;
use std::process::Stdio;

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
/// threads. The count is kept in `cache_dir`.
///
/// It does not matter whether the test passes, because the solution may be incomplete. Prints
/// nothing on a system that cannot simulate.
pub(crate) fn warn_if_many_threads(workspace: &Path, cache_dir: &Path, part: LabPart) {
    if cfg!(windows) {
        return;
    }
    let threshold = std::env::var("PROCESSES")
        .ok()
        .and_then(|value| value.parse().ok())
        .unwrap_or(DEFAULT_THREAD_WARNING_THRESHOLD);
    let test = most_thread_intensive_test(part);
    let Some(stats) = measure_threads(workspace, cache_dir, part, test) else {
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

/// Returns the thread statistics of one test, or `None` if it could not be run. The test is
/// simulated once for each build of its program, because the simulation is deterministic.
fn measure_threads(
    workspace: &Path,
    cache_dir: &Path,
    part: LabPart,
    test: &str,
) -> Option<ThreadStats> {
    let run_cargo_test = |arguments: &[&str]| {
        let output = lab::quiet_cargo(workspace)
            .args(["test", "--package", part.lab().package()])
            .args(["--test", "test_test"])
            .args(arguments)
            .env("LAB_SIM", "1")
            .env("LAB_SEED", "1")
            .env("LAB_PEAK_THREADS", "1")
            .env("LAB_PICTURE", "0")
            .stdin(Stdio::null())
            .output()
            .ok()?;
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let messages = run_cargo_test(&["--no-run", "--message-format=json"])?;
    let program = CargoMessages::parse(&messages).executable_path("test_test")?;
    let built_at = program.metadata().ok()?.modified().ok()?;
    let build_line = format!("{} {built_at:?}\n", program.display());

    let cache_file = cache_dir.join(test);
    let cached = fs::read_to_string(&cache_file).unwrap_or_default();
    if let Some(stats) = cached.strip_prefix(&build_line) {
        return ThreadStats::from_test_output(stats);
    }
    println!("Counting your solution's threads ...");
    let stats = ThreadStats::from_test_output(&run_cargo_test(&["--", "--exact", test])?)?;
    // If this fails, the next run merely has to count again.
    let _ = write_atomically(&cache_file, format!("{build_line}{stats}\n"));
    Some(stats)
}
