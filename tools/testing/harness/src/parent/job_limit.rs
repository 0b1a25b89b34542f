//! Decides how many tests run at once.

use crate::environment::{Environment, Jobs};
use crate::thread_limit::{macos_thread_budget, thread_headroom};

/// How many real-time tests can share a core. They sleep most of the time.
const REAL_TIME_TESTS_PER_CORE: u64 = 8;

/// Starting a test takes up to six file descriptors, and macOS allows a process 256 by default.
const MAX_REAL_TIME_TESTS: u64 = 32;

/// The threads to allow for one test. A direct port from Go starts a thread for each RPC.
const THREADS_PER_TEST: u64 = 1000;

/// The memory to allow for one test. In 3A, the logs grow for as long as the test runs.
const BYTES_PER_TEST: u64 = 256 << 20;

/// Returns how many simulations run at once.
pub(super) fn max_simulations(environment: &Environment) -> usize {
    match environment.jobs {
        Some(Jobs::Fixed(count)) => count,
        Some(Jobs::Auto) | None => core_count(),
    }
}

/// Returns how many real-time tests run at once.
pub(super) fn max_real_time_tests(environment: &Environment) -> usize {
    match environment.jobs {
        Some(Jobs::Fixed(count)) => count,
        // Only a test that runs alone can write its log straight to standard error.
        Some(Jobs::Auto) if !environment.prints_log => {
            let limits = [
                sim::os::available_memory(),
                rpc_hooks::cgroup_memory_limit(),
            ];
            let free_bytes = limits.into_iter().flatten().min();
            let free_threads = thread_headroom().or_else(macos_thread_budget);
            tests_that_fit(core_count(), free_threads, free_bytes)
        }
        Some(Jobs::Auto) | None => 1,
    }
}

fn core_count() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns how many real-time tests fit on a machine. A limit that is unknown does not count.
fn tests_that_fit(cores: usize, free_threads: Option<u64>, free_bytes: Option<u64>) -> usize {
    let by_cores = MAX_REAL_TIME_TESTS.min(cores as u64 * REAL_TIME_TESTS_PER_CORE);
    let by_threads = free_threads.map_or(by_cores, |threads| threads / THREADS_PER_TEST);
    let by_memory = free_bytes.map_or(by_cores, |bytes| bytes / BYTES_PER_TEST);
    by_cores.min(by_threads).min(by_memory).max(1) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scarcest_resource_limits_the_tests() {
        assert_eq!(tests_that_fit(2, None, None), 16);
        assert_eq!(tests_that_fit(16, None, None), 32);
        assert_eq!(tests_that_fit(2, Some(3500), Some(16 << 30)), 3);
        assert_eq!(tests_that_fit(8, Some(60_000), Some(1 << 30)), 4);
        assert_eq!(tests_that_fit(8, Some(100), None), 1);
    }
}
