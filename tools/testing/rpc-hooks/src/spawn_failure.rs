//! Explains why the operating system cannot start a thread: how many threads this process has,
//! which limit it hit, and whether other processes are to blame.

use crate::cgroup::cgroup_limit;
use labrpc::read_number;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

/// The exit code of a process that cannot start a thread because other processes used up the limit.
pub const OTHERS_HAVE_THREADS_CODE: i32 = 75;

/// The margin of error, in threads, for the estimate of how many threads this process can have.
///
/// If starting a thread fails, other processes are blamed only if this process is more than this
/// many threads below the estimate.
const THREAD_ALLOWANCE_TOLERANCE: usize = 10;

/// A generous estimate of the stack size of a new thread. If starting a thread fails while less
/// memory than this is left, the error message blames the memory limit.
const LARGE_STACK_BYTES: u64 = 8 << 20;

/// The maximum number of threads that the system's limits left for this process when its test
/// began, or 0 if that is unknown.
static INITIAL_THREAD_ALLOWANCE: AtomicUsize = AtomicUsize::new(0);

/// Whether this process failed to start a thread, and concluded that other processes had used up
/// the limit.
static BLAMED_OTHER_PROCESSES: AtomicBool = AtomicBool::new(false);

/// Records the maximum number of threads that the system's limits currently leave for this process.
///
/// If starting a thread later fails well below this number, the error blames other processes.
pub fn record_thread_allowance(allowance: usize) {
    INITIAL_THREAD_ALLOWANCE.store(allowance, Ordering::Relaxed);
}

/// Returns whether this process has reported that it could not start a thread because other
/// processes of the same user had used up the limit.
pub fn others_have_threads() -> bool {
    BLAMED_OTHER_PROCESSES.load(Ordering::Relaxed)
}

/// Describes how many threads this process has and which limit prevents it from starting more.
///
/// If other processes are to blame, the text says so, and [`others_have_threads`] returns `true`
/// from then on. Returns `None` on systems without `/proc`.
pub(crate) fn explain_spawn_failure() -> Option<String> {
    let threads = read_number("/proc/self/status", "Threads:")? as usize;
    let memory_limits = [
        MemoryLimit::read("address space (ulimit -v)", "VmSize:", "Max address space"),
        MemoryLimit::read("memory (ulimit -d)", "VmData:", "Max data size"),
    ];
    let mut memory_limits = memory_limits.iter().flatten();
    if let Some(limit) = memory_limits.find_map(MemoryLimit::describe_if_exhausted) {
        return Some(format!(
            "This process has {threads} threads; {limit}, which leaves no room for another \
             thread's stack."
        ));
    }
    let max_user_threads = read_number("/proc/self/limits", "Max processes");
    let limit = describe_thread_limit(max_user_threads, cgroup_limit().map(|limit| limit.most));
    let mut message = format!("This process has {threads} threads; {limit}.");
    let allowance = INITIAL_THREAD_ALLOWANCE.load(Ordering::Relaxed);
    if threads.saturating_add(THREAD_ALLOWANCE_TOLERANCE) < allowance {
        BLAMED_OTHER_PROCESSES.store(true, Ordering::Relaxed);
        message += &format!(
            " There was room for {allowance} when the test began. \
             Other processes of the same user have taken the rest."
        );
    }
    Some(message)
}

/// A limit on this process's memory, which includes the stacks of its threads.
struct MemoryLimit {
    /// What is limited, and the option of `ulimit` that sets the limit.
    name: &'static str,
    used_bytes: u64,
    max_bytes: u64,
}

impl MemoryLimit {
    /// Returns `None` if the limit is unlimited or unknown.
    fn read(name: &'static str, status_label: &str, limits_label: &str) -> Option<MemoryLimit> {
        let used_kib = read_number("/proc/self/status", status_label)?;
        let max_bytes = read_number("/proc/self/limits", limits_label)?;
        Some(MemoryLimit {
            name,
            used_bytes: used_kib << 10,
            max_bytes,
        })
    }

    /// Describes this limit if it leaves no room for another stack.
    fn describe_if_exhausted(&self) -> Option<String> {
        if self.used_bytes + LARGE_STACK_BYTES <= self.max_bytes {
            return None;
        }
        Some(format!(
            "it uses {} KiB of its {} KiB of {}",
            self.used_bytes >> 10,
            self.max_bytes >> 10,
            self.name
        ))
    }
}

/// Describes the lower of two limits on the number of threads. `None` means unlimited.
fn describe_thread_limit(max_user_threads: Option<u64>, max_cgroup_threads: Option<u64>) -> String {
    // The per-user limit does not apply to root.
    let is_root = read_number("/proc/self/status", "Uid:") == Some(0);
    let effective_user_limit = max_user_threads.filter(|_| !is_root).unwrap_or(u64::MAX);
    if let Some(max) = max_cgroup_threads.filter(|max| *max < effective_user_limit) {
        format!(
            "the limit for all processes and threads in this container or service is {max} \
             (the cgroup's pids.max, set by `docker run --pids-limit` or systemd's TasksMax=)"
        )
    } else {
        let max = max_user_threads.map_or("unlimited".to_string(), |max| max.to_string());
        format!("the limit for all of this user's processes and threads is {max} (ulimit -u)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memory_limit_is_blamed_only_if_it_is_exhausted() {
        let limit = |used_kib: u64| MemoryLimit {
            name: "memory",
            used_bytes: used_kib << 10,
            max_bytes: 2_000_000 << 10,
        };
        assert_eq!(
            limit(1_999_780).describe_if_exhausted().as_deref(),
            Some("it uses 1999780 KiB of its 2000000 KiB of memory")
        );
        assert_eq!(limit(90_000).describe_if_exhausted(), None);
    }

    #[test]
    fn the_lowest_thread_limit_is_named() {
        assert_eq!(
            describe_thread_limit(Some(100), None),
            "the limit for all of this user's processes and threads is 100 (ulimit -u)"
        );
        let message = describe_thread_limit(Some(100), Some(50));
        assert!(message.contains("is 50 (the cgroup's pids.max"));
    }
}
