//! Decides how many real-time tests run side by side, and how much memory they may use together.
//!
//! The minimal handout gets a copy of this file, so it uses only std and labrpc.

use labrpc::{TEST_MEMORY_LIMIT_MIB, resident_memory_mib};
use std::fs;

/// How many tests can share a core. They sleep most of the time.
const TESTS_PER_CORE: u64 = 8;

/// Starting a test takes up to six file descriptors, and macOS allows a process 256 by default.
const MAX_TESTS: u64 = 32;

/// The threads to allow for one test. A direct port from Go starts a thread for each RPC.
const THREADS_PER_TEST: u64 = 1000;

/// The memory to allow for one test. In 3A, the logs grow for as long as the test runs.
const MIB_PER_TEST: u64 = 128;

/// What a machine can spare for the tests. A limit is `None` if it is unknown.
pub struct Capacity {
    pub cores: u64,
    pub threads: Option<u64>,
    pub memory_mib: Option<u64>,
}

impl Capacity {
    /// Returns how many tests can run at once.
    pub fn max_tests(&self) -> usize {
        let by_cores = MAX_TESTS.min(self.cores * TESTS_PER_CORE);
        let by_threads = self.threads.map_or(by_cores, |n| n / THREADS_PER_TEST);
        let by_memory = self.memory_budget_mib() / MIB_PER_TEST;
        by_cores.min(by_threads).min(by_memory).max(1) as usize
    }

    /// Returns how much memory the tests may use together. On two cores, that is as much as one
    /// test may use alone. With more cores, correct code does more operations, so its logs are
    /// longer. Half of the spare memory is left, because runaway code overshoots the budget.
    pub fn memory_budget_mib(&self) -> u64 {
        let by_cores = TEST_MEMORY_LIMIT_MIB * self.cores.max(2) / 2;
        let by_memory = self.memory_mib.map_or(by_cores, |mib| mib / 2);
        by_cores.min(by_memory)
    }
}

/// Returns whether the tests have exceeded their budget, and the one in this process uses the most.
/// The tests are all the processes that run the same program. Needs Linux's `/proc`.
pub fn is_largest_over_budget(process_id: u32, budget_mib: u64) -> bool {
    let own_mib = resident_memory_mib(process_id).unwrap_or(0);
    // The budget has room for this much in every test, so there is no need to look at the others.
    if own_mib <= MIB_PER_TEST {
        return false;
    }
    // A graded test hides its `exe` link, but not its command line.
    let program_of = |id: u32| {
        let command_line = fs::read_to_string(format!("/proc/{id}/cmdline")).ok()?;
        Some(command_line.split_once('\0')?.0.to_string())
    };
    let (Some(program), Ok(processes)) = (program_of(process_id), fs::read_dir("/proc")) else {
        return false;
    };
    let others_mib: Vec<u64> = processes
        .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
        .filter(|&id| id != process_id && program_of(id).as_ref() == Some(&program))
        .filter_map(resident_memory_mib)
        .collect();
    let is_largest = others_mib.iter().all(|&mib| mib <= own_mib);
    is_largest && own_mib + others_mib.iter().sum::<u64>() > budget_mib
}
