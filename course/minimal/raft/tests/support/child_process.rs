//! Supervises the child process of a test: shows its output, and limits its memory.

use labrpc::TEST_MEMORY_LIMIT_MIB;
use side_by_side::{is_largest_over_budget, memory_budget_mib, with_queued_output};
use std::io::{self, BufRead, BufReader, PipeReader, Read, Write, stdout};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use std::{fmt, fs, thread};

/// Starts a line on which a child tells its parent its state.
pub const STATE_MARKER: &str = "\0state ";

/// How much output is read at once, because endless output may have no newlines.
const MAX_LINE_BYTES: u64 = 1 << 16;

/// How often to measure the child's memory. A runaway thread fills a few gigabytes per second.
const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// How a child process ended.
pub enum Ending {
    Exited(ExitStatus),
    OutOfMemory(String),
}

impl Ending {
    pub fn code(&self) -> Option<i32> {
        match self {
            Ending::Exited(status) => status.code(),
            Ending::OutOfMemory(_) => None,
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ending::Exited(status) => status.fmt(f),
            Ending::OutOfMemory(reason) => reason.fmt(f),
        }
    }
}

/// Runs `command`, which starts the test `name`. Returns how it ended, and its last state.
pub fn run(mut command: Command, name: &str) -> io::Result<(Ending, String)> {
    // A core dump would otherwise include the unused part of each deep stack.
    let _ = fs::write("/proc/self/coredump_filter", "0");
    labrpc::set_default_stack_size(&mut command);
    let (reader, writer) = io::pipe()?;
    let name = name.to_string();
    let output_thread = thread::Builder::new().spawn(move || match memory_budget_mib() {
        Some(_) => with_queued_output(|show| show_output(reader, &name, show)),
        // This avoids `println!`, whose output Rust's test runner would hold back.
        None => show_output(reader, &name, &mut |text| _ = write!(stdout(), "{text}")),
    })?;
    let mut child = command
        // Each Get copies a value that is a little longer than the last, so no copy fits the hole
        // that an earlier one left in the heap. This makes glibc keep large blocks out of it.
        .env("MALLOC_MMAP_THRESHOLD_", "16384")
        // The child exits if its input is closed, which means that this process has died.
        .stdin(Stdio::piped())
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    // The command still has the pipe open, so the output would never end.
    drop(command);
    let ending = wait_for_end(&mut child)?;
    Ok((ending, output_thread.join().expect("it does not panic")?))
}

fn wait_for_end(child: &mut Child) -> io::Result<Ending> {
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Ending::Exited(status));
        }
        if let Some(reason) = check_memory(child.id()) {
            child.kill()?;
            child.wait()?;
            return Ok(Ending::OutOfMemory(reason));
        }
        thread::sleep(MEMORY_POLL_INTERVAL);
    }
}

/// Returns the reason to kill a child, if it uses too much memory.
fn check_memory(process_id: u32) -> Option<String> {
    if labrpc::resident_memory_mib(process_id)? > TEST_MEMORY_LIMIT_MIB {
        return Some(format!(
            "it used more than {TEST_MEMORY_LIMIT_MIB} MiB of memory"
        ));
    }
    let budget = memory_budget_mib()?;
    is_largest_over_budget(process_id, budget)
        .then(|| format!("the tests used more than {budget} MiB of memory, and it used the most"))
}

/// Passes the child's output to `show` as it arrives, and returns the child's last state.
fn show_output(pipe: PipeReader, name: &str, show: &mut dyn FnMut(&str)) -> io::Result<String> {
    let mut reader = BufReader::new(pipe);
    let mut read_more = |line: &mut Vec<u8>| {
        let mut limited = reader.by_ref().take(MAX_LINE_BYTES);
        limited.read_until(b'\n', line)
    };
    let mut state = String::new();
    let mut line = Vec::new();
    while read_more(&mut line)? > 0 {
        // A state can follow an unfinished line, and must not be cut in two.
        if !line.ends_with(b"\n") && line.contains(&0) {
            read_more(&mut line)?;
        }
        let text = String::from_utf8_lossy(&line);
        if let Some((unfinished_line, new_state)) = text.split_once(STATE_MARKER) {
            show(unfinished_line);
            state = new_state.trim_end_matches('\n').replace('\r', "\n");
        } else if text != "running 1 test\n" {
            // Rust prints this before it aborts. Even after a pass, the test's own thread counts.
            if text.ends_with("overflowed its stack\n") && text.contains(&format!("'{name}'")) {
                state.clear();
            }
            show(&text);
        }
        line.clear();
    }
    Ok(state)
}
