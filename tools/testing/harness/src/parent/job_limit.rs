//! Decides how many tests run at once.

use super::capacity::Capacity;
use crate::environment::{Environment, Jobs};
use crate::thread_limit::{macos_thread_budget, thread_headroom};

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
        Some(Jobs::Auto) if !environment.prints_log => measure_capacity().max_tests(),
        Some(Jobs::Auto) | None => 1,
    }
}

/// Returns what this machine can spare now.
pub fn measure_capacity() -> Capacity {
    let memory_limits = [
        sim::os::available_memory(),
        rpc_hooks::cgroup_memory_limit(),
    ];
    let memory_bytes = memory_limits.into_iter().flatten().min();
    Capacity {
        cores: core_count() as u64,
        threads: thread_headroom().or_else(macos_thread_budget),
        memory_mib: memory_bytes.map(|bytes| bytes >> 20),
    }
}

fn core_count() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scarcest_resource_limits_the_tests_and_their_memory() {
        for (cores, threads, memory_mib, tests, budget_mib) in [
            (1, None, None, 8, 3072),
            (2, None, None, 16, 3072),
            (16, None, None, 32, 24_576),
            (2, Some(3500), Some(16_384), 3, 3072),
            (8, Some(60_000), Some(1024), 4, 512),
            (8, Some(100), None, 1, 12_288),
            (2, None, Some(100), 1, 50),
        ] {
            let capacity = Capacity {
                cores,
                threads,
                memory_mib,
            };
            assert_eq!(capacity.max_tests(), tests);
            assert_eq!(capacity.memory_budget_mib(), budget_mib);
        }
    }
}
