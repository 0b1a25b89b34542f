//! The limit on the memory that a test's process uses. The test's parent process enforces it.

/// The default limit. It lets a machine with 4 GB survive runaway code.
pub const TEST_MEMORY_LIMIT_MIB: u64 = 3072;

/// Returns how much physical memory a process is using, or `None` without Linux's `/proc`.
pub fn resident_memory_mib(process_id: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process_id}/status")).ok()?;
    let (_, rest) = status.split_once("\nVmRSS:")?;
    let kib: u64 = rest.split_whitespace().next()?.parse().ok()?;
    Some(kib >> 10)
}
