//! Reads process information and process limits, mostly from Linux's `/proc` and cgroups.

use procfs_core::process::Stat;
use procfs_core::{FromRead, LoadAverage};
use rustix::process::{Resource, getrlimit};
use sandbox::reaper::all_processes;
use std::time::{Duration, Instant};

/// Reads the entry for this process. Returns `None` on systems without `/proc`.
fn current_process() -> Option<Stat> {
    Stat::from_file("/proc/self/stat").ok()
}

/// Returns the CPU time of a process and of the children that it has waited for, in clock ticks.
fn cpu_ticks(process: &Stat) -> u64 {
    (process.utime + process.stime).saturating_add_signed(process.cutime + process.cstime)
}

/// Measures how much of the CPU this process and its children get. It judges a test whose process
/// was killed before it could report whether it was late.
pub struct CpuMeter {
    started: Instant,
    ticks_at_start: Option<u64>,
}

impl CpuMeter {
    pub fn start() -> CpuMeter {
        CpuMeter {
            started: Instant::now(),
            ticks_at_start: current_process().as_ref().map(cpu_ticks),
        }
    }

    /// Returns whether they have had less than half of these `cores` since the start. Only children
    /// that have been waited for count. Returns false on systems without `/proc`.
    pub fn had_less_than_half_of(&self, cores: usize) -> bool {
        let Some((start, process)) = self.ticks_at_start.zip(current_process()) else {
            return false;
        };
        let cpu_time = ticks_to_duration(cpu_ticks(&process) - start);
        cpu_time < self.started.elapsed().mul_f64(cores as f64 / 2.0)
    }
}

fn ticks_to_duration(ticks: u64) -> Duration {
    Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second())
}

/// Returns the total CPU time of a process group, including children that its members have waited
/// for. Returns `None` on systems without `/proc`.
pub fn group_cpu_time(process_group: i32) -> Option<Duration> {
    // Without `/proc`, the sum below would be a misleading zero.
    current_process()?;
    let ticks: u64 = all_processes()
        .filter(|process| process.pgrp == process_group)
        .map(|process| cpu_ticks(&process))
        .sum();
    Some(ticks_to_duration(ticks))
}

/// Returns the limit on processes and threads, which is the lower of `ulimit -u` and the cgroup's
/// limit. Returns `None` if neither is set.
pub fn process_limit() -> Option<u64> {
    let user_limit = getrlimit(Resource::Nproc).current;
    let cgroup_limit = harness::cgroup_limit().map(|limit| limit.most);
    user_limit.into_iter().chain(cgroup_limit).min()
}

/// Returns how many more processes and threads the non-root user `uid` can start before reaching
/// [`process_limit`]. Returns `None` if there is no limit.
pub fn process_headroom(uid: u32) -> Option<u64> {
    let cgroup_headroom =
        harness::cgroup_limit().map(|limit| limit.most.saturating_sub(limit.used));
    let user_limit = getrlimit(Resource::Nproc).current;
    let user_headroom =
        user_limit.map(|limit| limit.saturating_sub(harness::user_thread_count(uid)));
    user_headroom.into_iter().chain(cgroup_headroom).min()
}

/// Returns the number of threads on the whole machine, or `None` on systems without `/proc`.
pub fn machine_thread_count() -> Option<u64> {
    let load = LoadAverage::from_file("/proc/loadavg").ok()?;
    Some(load.max.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_current_process_on_linux() {
        let is_linux = cfg!(all(target_os = "linux", not(as_macos)));
        assert_eq!(current_process().is_some(), is_linux);
        assert_eq!(machine_thread_count().is_some(), is_linux);
    }
}
