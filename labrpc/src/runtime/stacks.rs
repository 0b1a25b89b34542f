//! The stack sizes of a test's threads.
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
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let is_about_memory = |line: &str| line.contains("address space") || line.contains("data size");
    let is_limit = |line: &str| is_about_memory(line) && line.contains(char::is_numeric);
    let has_limit = read("/proc/self/limits").lines().any(is_limit);
    usize::BITS == 64 && !has_limit && read("/proc/sys/vm/overcommit_memory") != "2\n"
}
