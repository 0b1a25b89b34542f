//! Kills the processes that a test or a build leaves behind.
//!
//! Killing a test's process group would miss any process that has left the group. On Linux, the
//! caller therefore becomes a subreaper, so every process that a test starts remains a descendant
//! of the caller. The user's other processes are not descendants and are never killed. On other
//! systems, the caller cannot find its descendants.

use procfs_core::FromRead;
use procfs_core::process::Stat;
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};
use std::fs;
use std::time::{Duration, Instant};

/// How long to keep trying to kill descendants. An unkillable process must not block the result.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

const KILL_RETRY_DELAY: Duration = Duration::from_millis(2);

/// Makes this process the parent of any descendant whose own parent exits. Such an orphan would
/// otherwise go to `init`, and this process could no longer find it.
pub fn become_subreaper() {
    // If this fails, only processes that have left their process group can escape.
    #[cfg(all(target_os = "linux", not(as_macos)))]
    let _ = rustix::process::set_child_subreaper(Some(getpid()));
}

/// Makes the kernel send `SIGTERM` to this process when its parent exits for any reason.
pub fn terminate_with_parent() {
    // If this fails, Ctrl-C still stops both processes.
    #[cfg(all(target_os = "linux", not(as_macos)))]
    let _ = rustix::process::set_parent_process_death_signal(Some(Signal::TERM));
}

/// Kills and reaps every descendant of this process. No other thread may be waiting for a child.
pub fn kill_descendants() {
    let deadline = Instant::now() + KILL_TIMEOUT;
    loop {
        let descendants = find_descendants();
        // Stop all of them first, because a stopped process cannot fork.
        for signal in [Signal::STOP, Signal::KILL] {
            for pid in &descendants {
                let _ = kill_process(*pid, signal);
            }
        }
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if descendants.is_empty() || Instant::now() > deadline {
            return;
        }
        std::thread::sleep(KILL_RETRY_DELAY);
    }
}

/// Reads the entries for all processes. Zombies are included, because a process whose main thread
/// has exited may still have other threads.
pub fn all_processes() -> impl Iterator<Item = Stat> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    // This fails if the entry is not a process or the process has just exited.
    entries.filter_map(|entry| Stat::from_file(entry.path().join("stat")).ok())
}

/// Returns all descendants of this process, in breadth-first order.
fn find_descendants() -> Vec<Pid> {
    let mut unvisited = Vec::from_iter(all_processes());
    let mut tree = vec![getpid().as_raw_nonzero().get()];
    let mut next = 0;
    while let Some(&parent) = tree.get(next) {
        let children = unvisited.extract_if(.., |process| process.ppid == parent);
        tree.extend(children.map(|child| child.pid));
        next += 1;
    }
    // The first entry is this process.
    tree.into_iter().skip(1).filter_map(Pid::from_raw).collect()
}
