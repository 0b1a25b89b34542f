//! Runs tests side by side for `make`, and prints their output as if they had run in turn.
//!
//! The arguments are a test program and the names of its tests. Each test gets its own run of that
//! program, whose output waits in a pipe until that of the earlier tests has been printed.
#![forbid(unsafe_code)]

use side_by_side::{BUDGET_VARIABLE, measure_capacity};
use std::io::{self, BufRead, BufReader, PipeReader, Read, Write, stdout};
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use std::{env, thread};

const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// How much output is read at once, because endless output may have no newlines.
const MAX_LINE_BYTES: u64 = 1 << 16;

fn main() -> io::Result<ExitCode> {
    let mut arguments = env::args().skip(1);
    let program = arguments.next().unwrap_or_default();
    let names = Vec::from_iter(arguments);
    let capacity = measure_capacity();
    let jobs = env::var("LAB_JOBS").unwrap_or_default();
    let job_count = match jobs.to_lowercase().as_str() {
        // Only a test that runs alone can print a long log in full.
        "" | "auto" if env::var("RUST_LOG").is_ok_and(|filter| !filter.is_empty()) => 1,
        "" | "auto" => capacity.max_tests(),
        number => number.parse().unwrap_or(0),
    };
    if job_count == 0 {
        eprintln!("LAB_JOBS={jobs}: expected a positive integer or auto");
        return Ok(ExitCode::from(2));
    }
    let is_side_by_side = job_count.min(names.len()) > 1;

    let (job_sender, queue) = crossbeam_channel::unbounded();
    let mut outputs = Vec::new();
    for name in &names {
        let (reader, writer) = io::pipe()?;
        let mut command = Command::new(&program);
        // With more than one thread, Rust prints a test's name after its output.
        command.env("RUST_TEST_THREADS", "2");
        if is_side_by_side {
            command.env(BUDGET_VARIABLE, capacity.memory_budget_mib().to_string());
        }
        command.args(["--exact", name]).stdout(writer);
        let (status_sender, status) = crossbeam_channel::bounded(1);
        let _ = job_sender.send((command, status_sender));
        outputs.push((name, reader, status));
    }
    drop(job_sender);

    // This is a static because the threads are never joined.
    static FINISHED_COUNT: AtomicUsize = AtomicUsize::new(0);
    for _ in 0..job_count.min(names.len()) {
        let queue = queue.clone();
        thread::spawn(move || {
            for (mut command, status_sender) in queue {
                let _ = status_sender.send(command.status());
                FINISHED_COUNT.fetch_add(1, Ordering::SeqCst);
            }
        });
    }
    if is_side_by_side {
        let test_count = names.len();
        thread::spawn(move || show_progress(&FINISHED_COUNT, test_count));
    }

    let mut passed = 0;
    let mut failed = 0;
    for (name, reader, status) in outputs {
        let has_run = print_output(reader, name)?;
        if !status.recv().map_err(io::Error::other)??.success() {
            failed += 1;
        } else if has_run {
            passed += 1;
        }
    }
    println!("{passed} passed, {failed} failed");
    Ok(ExitCode::from(u8::from(passed == 0 || failed > 0)))
}

fn show_progress(finished_count: &AtomicUsize, test_count: usize) {
    loop {
        thread::sleep(PROGRESS_INTERVAL);
        let finished = finished_count.load(Ordering::SeqCst);
        eprintln!("  [{finished} of {test_count} tests have finished]");
    }
}

/// Prints the output of the test `name`, without the summary of Rust's test runner. Returns false
/// if the test has `#[ignore]`.
fn print_output(pipe: PipeReader, name: &str) -> io::Result<bool> {
    let mut reader = BufReader::new(pipe).take(MAX_LINE_BYTES);
    let mut has_run = true;
    let mut line = Vec::new();
    while reader.read_until(b'\n', &mut line)? > 0 {
        let text = String::from_utf8_lossy(&line);
        if text.starts_with("test result: ") {
            has_run = !text.contains(" 1 ignored;");
        } else if !["", "running 1 test", "failures:", name].contains(&text.trim()) {
            stdout().write_all(&line)?;
        }
        line.clear();
        reader.set_limit(MAX_LINE_BYTES);
    }
    Ok(has_run)
}
