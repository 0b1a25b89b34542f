//! Measures what this machine can spare for the tests.

use crate::capacity::Capacity;
use labrpc::read_number;
use std::{fs, path::Path, process::Command, thread};

/// Returns the number of cores, and the tightest limits on threads and memory.
pub fn measure_capacity() -> Capacity {
    let thread_limits = [
        read_number("/proc/self/limits", "Max processes"),
        read_cgroup_limit("pids.max"),
        read_macos_share("kern.num_threads"),
    ];
    let memory_limits = [
        read_number("/proc/meminfo", "MemAvailable:").map(|kib| kib << 10),
        read_cgroup_limit("memory.max"),
        read_cgroup_limit("memory.limit_in_bytes"),
        read_macos_share("hw.memsize"),
    ];
    let memory_bytes = memory_limits.into_iter().flatten().min();
    Capacity {
        cores: thread::available_parallelism().map_or(1, |cores| cores.get() as u64),
        threads: thread_limits.into_iter().flatten().min(),
        memory_mib: memory_bytes.map(|bytes| bytes >> 20),
    }
}

/// Returns the lowest number in the file `name` of the cgroups, such as a container, that enclose
/// this process.
fn read_cgroup_limit(name: &str) -> Option<u64> {
    let memberships = fs::read_to_string("/proc/self/cgroup").ok()?;
    // Each line has the form `id:controller:path`. With cgroup v2, the controller is empty.
    let limits = memberships.lines().filter_map(|line| {
        let (controller, path) = line.split_once(':')?.1.split_once(':')?;
        let to_file =
            |cgroup: &Path| format!("/sys/fs/cgroup/{controller}{}/{name}", cgroup.display());
        let files = Path::new(path).ancestors().map(to_file);
        files.filter_map(|file| read_number(&file, "")).min()
    });
    limits.min()
}

/// On macOS, returns half of one of the kernel's limits, because other programs share them.
fn read_macos_share(name: &str) -> Option<u64> {
    if !cfg!(target_os = "macos") {
        return None;
    }
    let output = Command::new("sysctl").args(["-n", name]).output().ok()?;
    let limit: u64 = str::from_utf8(&output.stdout).ok()?.trim().parse().ok()?;
    Some(limit / 2)
}
