//! Kills the processes that a test leaves behind.
//!
//! Killing the test's process group misses a process that has left the group. On Linux, the kernel makes the grader the
//! parent of all orphans below it ([`adopt`]). Every process that a test has started therefore stays a descendant of the
//! grader. The user's other processes are not its descendants, and are left alone. Other systems do not tell the grader of any.

use crate::processes::Process;
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};
use std::time::{Duration, Instant};

/// How long to try: a process that does not die must not keep the grader from its result.
const PATIENCE: Duration = Duration::from_secs(10);

/// From now on, orphans below this process become its children.
pub fn adopt() {
    // Ignore an error: then only processes that have left their group are missed.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// From now on, the end of the process that started this one stops this one, however that ends.
pub fn end_with_parent() {
    // Ignore an error: then only Ctrl-C stops both.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(Signal::TERM));
}

/// Kills every descendant of this process. No thread may be waiting for a child.
pub fn kill_all() {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let left = descendants();
        // Stop all first: a stopped process starts no others.
        for signal in [Signal::STOP, Signal::KILL] {
            left.iter().for_each(|pid| _ = kill_process(*pid, signal));
        }
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if left.is_empty() || Instant::now() > deadline {
            return;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
}

fn descendants() -> Vec<Pid> {
    let mut others: Vec<Process> = Process::all().collect();
    let mut found = vec![getpid().as_raw_nonzero().get()];
    let mut next = 0;
    while let Some(parent) = found.get(next).copied() {
        found.extend(
            others
                .extract_if(.., |process| process.parent == parent)
                .map(|process| process.id),
        );
        next += 1;
    }
    found[1..]
        .iter()
        .filter_map(|pid| Pid::from_raw(*pid))
        .collect()
}
