//! The limits on a test's stacks, memory and threads.
//!
//! A goroutine's stack grows up to 1 GB, so a Go clerk can retry by calling itself. A thread's
//! stack has a fixed size. The threads that run clerks get a deep one. The others do not, because
//! endless recursion in a few servers would then exhaust the machine's memory.

use std::fs;
use std::process::Command;
use std::thread::Builder;

/// Enough stack for a clerk that retries by recursion, at 100 MB for each second without a leader.
const DEEP_STACK_BYTES: usize = 512 << 20;

/// The stack size of a test's other threads.
const ORDINARY_STACK_BYTES: usize = 8 << 20;

/// The default limit on a test's memory, which its parent process enforces. It lets a machine with
/// 4 GB survive runaway code.
pub const TEST_MEMORY_LIMIT_MIB: u64 = 3072;

const LIMITS_FILE: &str = "/proc/self/limits";

/// Returns a builder for a thread that may run a clerk.
pub fn deep_stack_builder() -> Builder {
    if is_unused_stack_free() {
        Builder::new().stack_size(DEEP_STACK_BYTES)
    } else {
        Builder::new()
    }
}

/// Sets the default stack size in the process that `test_command` starts.
pub fn set_default_stack_size(test_command: &mut Command) {
    if is_unused_stack_free() {
        test_command.env("RUST_MIN_STACK", ORDINARY_STACK_BYTES.to_string());
    }
}

/// Returns false if even the unused part of a stack counts toward a limit, as it does with
/// `ulimit -v`, `ulimit -d` or strict overcommit.
fn is_unused_stack_free() -> bool {
    let overcommit_mode = read_number("/proc/sys/vm/overcommit_memory", "");
    usize::BITS == 64
        && read_number(LIMITS_FILE, "Max address space").is_none()
        && read_number(LIMITS_FILE, "Max data size").is_none()
        && overcommit_mode != Some(2)
}

/// Returns how much physical memory a process is using, or `None` without Linux's `/proc`.
pub fn resident_memory_mib(process_id: u32) -> Option<u64> {
    read_number(&format!("/proc/{process_id}/status"), "VmRSS:").map(|kib| kib >> 10)
}

/// Returns whether a panic's message says that the system refused a new thread. It may come from
/// `thread::spawn`, or from unwrapping the result of `thread::Builder::spawn`.
pub fn is_spawn_failure(message: &str) -> bool {
    message.contains("failed to spawn thread") || message.contains("kind: WouldBlock")
}

/// Describes how many threads this process has, and the limits that can keep it from starting more.
pub(super) fn describe_thread_limits() -> String {
    let Some(threads) = read_number("/proc/self/status", "Threads:") else {
        return "The number of threads and their limit are only available on Linux.".to_string();
    };
    let mut text = format!("This process has {threads} threads; its limits are");
    for (path, label, unit) in [
        (LIMITS_FILE, "Max processes", "threads (ulimit -u)"),
        ("/sys/fs/cgroup/pids.max", "", "threads (pids.max)"),
        ("/sys/fs/cgroup/pids/pids.max", "", "threads (pids.max)"),
        (LIMITS_FILE, "Max address space", "bytes (ulimit -v)"),
        (LIMITS_FILE, "Max data size", "bytes (ulimit -d)"),
    ] {
        if let Some(limit) = read_number(path, label) {
            text += &format!(" {limit} {unit},");
        }
    }
    text + " and any that the system sets elsewhere."
}

/// Returns the number after `label`, on the first line of a file that starts with `label`. Returns
/// `None` if there is a word such as "unlimited" instead.
pub fn read_number(path: &str, label: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let rest = text.lines().find_map(|line| line.strip_prefix(label))?;
    rest.split_whitespace().next()?.parse().ok()
}
