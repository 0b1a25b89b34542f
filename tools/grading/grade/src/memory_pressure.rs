//! Reads how long processes have waited for memory, from Linux's pressure stall information.
//!
//! Near its memory limit, a container is not always killed. The kernel may instead keep evicting
//! its programs' code and reading it again, which stalls them.

use procfs_core::{FromRead, MemoryPressure};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

/// The time that processes have waited for memory, in this process's cgroup and on the machine.
pub struct MemoryStalls(Vec<Option<Duration>>);

impl MemoryStalls {
    pub fn read() -> MemoryStalls {
        let memberships = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        let read = |path: PathBuf| {
            let pressure = MemoryPressure::from_file(path).ok()?;
            Some(Duration::from_micros(pressure.some.total))
        };
        MemoryStalls(pressure_files(&memberships).into_iter().map(read).collect())
    }

    /// Returns the longest time that any of the counters has gained since `earlier`.
    pub fn since(&self, earlier: &MemoryStalls) -> Duration {
        let pairs = self.0.iter().zip(&earlier.0);
        let gains = pairs.filter_map(|(now, before)| (*now)?.checked_sub((*before)?));
        gains.max().unwrap_or_default()
    }
}

/// Lists the files that may count this process's stalls. A container sees its own cgroup at the
/// root of the mount, and cgroup v1 has only the machine's counter.
fn pressure_files(memberships: &str) -> Vec<PathBuf> {
    let mount = PathBuf::from("/sys/fs/cgroup");
    let own = memberships
        .lines()
        .find_map(|line| line.strip_prefix("0::/"));
    vec![
        mount.join(own.unwrap_or_default()).join("memory.pressure"),
        mount.join("memory.pressure"),
        PathBuf::from("/proc/pressure/memory"),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_counter_that_gained_most_decides() {
        let stalls = |seconds: [Option<u64>; 3]| {
            MemoryStalls(seconds.map(|total| total.map(Duration::from_secs)).into())
        };
        let before = stalls([None, Some(1), Some(90)]);
        let after = stalls([Some(7), Some(4), Some(91)]);
        assert_eq!(after.since(&before), Duration::from_secs(3));
    }

    #[test]
    fn the_cgroup_of_a_service_is_read_first() {
        let files = pressure_files("4:memory:/a\n0::/system.slice/b.service\n");
        let expected = "/sys/fs/cgroup/system.slice/b.service/memory.pressure";
        assert_eq!(files[0], PathBuf::from(expected));
    }
}
