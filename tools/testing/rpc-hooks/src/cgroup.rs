//! Reads the thread and memory limits of this process's Linux cgroups.
//!
//! Containers and systemd services are cgroups. Each can have its own limits, which all the
//! processes in it share.

use std::path::{Path, PathBuf};

/// A cgroup's limit on its total number of processes and threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CgroupLimit {
    /// The maximum number of processes and threads (`pids.max`).
    pub most: u64,
    /// The current number of processes and threads (`pids.current`).
    pub used: u64,
}

/// Returns the cgroup thread limit that this process is closest to reaching. A process can be in
/// several nested cgroups, each with its own limit. Returns `None` if none of them limits threads.
pub fn cgroup_limit() -> Option<CgroupLimit> {
    // A cgroup has either both files or neither, so the two lists line up.
    let max_files = read_cgroup_files("pids", "pids.max");
    let current_files = read_cgroup_files("pids", "pids.current");
    tightest_thread_limit(&max_files, &current_files)
}

/// Returns the lowest memory limit of this process's cgroups in bytes, if any of them has one.
pub fn cgroup_memory_limit() -> Option<u64> {
    let mut limits = read_cgroup_files("memory", "memory.max");
    limits.extend(read_cgroup_files("memory", "memory.limit_in_bytes"));
    limits
        .iter()
        .filter_map(|limit| limit.trim().parse().ok())
        .min()
}

/// Reads the file `file_name`, such as `pids.max`, from each cgroup that encloses this process,
/// innermost first. Skips cgroups that lack the file because `controller` is not enabled there.
fn read_cgroup_files(controller: &str, file_name: &str) -> Vec<String> {
    let memberships = std::fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    cgroup_directories(&memberships, controller)
        .iter()
        .filter_map(|directory| std::fs::read_to_string(directory.join(file_name)).ok())
        .collect()
}

/// Lists the directories that may hold the files of a cgroup controller, such as `pids`, for this
/// process. `memberships` is the contents of `/proc/self/cgroup`.
///
/// Some of the directories may not exist. A container sees its own cgroup at the root of the mount,
/// but `/proc` may report the path that it has on the host.
fn cgroup_directories(memberships: &str, controller: &str) -> Vec<PathBuf> {
    let mut directories = Vec::new();
    for line in memberships.lines() {
        // Each line has the form `id:controllers:path`.
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(path)) = (fields.next(), fields.next()) else {
            continue;
        };
        let mount_points = if controllers.is_empty() {
            // This is cgroup v2. It is mounted at `unified` on systems that also use v1.
            vec![
                PathBuf::from("/sys/fs/cgroup"),
                PathBuf::from("/sys/fs/cgroup/unified"),
            ]
        } else if controllers.split(',').any(|name| name == controller) {
            vec![PathBuf::from(format!("/sys/fs/cgroup/{controller}"))]
        } else {
            continue;
        };
        for mount_point in mount_points {
            for cgroup in Path::new(path).ancestors() {
                directories.push(mount_point.join(cgroup.strip_prefix("/").unwrap_or(cgroup)));
            }
        }
    }
    directories
}

/// Returns the cgroup limit that allows the fewest additional threads, given the contents of each
/// cgroup's `pids.max` and `pids.current`.
fn tightest_thread_limit(max_files: &[String], current_files: &[String]) -> Option<CgroupLimit> {
    let limits = max_files
        .iter()
        .zip(current_files)
        .filter_map(|(max, current)| {
            // If there is no limit, `pids.max` contains the word "max", which does not parse.
            Some(CgroupLimit {
                most: max.trim().parse().ok()?,
                used: current.trim().parse().ok()?,
            })
        });
    limits.min_by_key(|limit| limit.most.saturating_sub(limit.used))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_directories_of_cgroup_v1_and_v2() {
        let directories = |memberships, controller| -> Vec<String> {
            cgroup_directories(memberships, controller)
                .iter()
                .map(|directory| directory.display().to_string())
                .collect()
        };
        let v2 = "0::/user.slice/a.scope\n";
        assert_eq!(
            directories(v2, "pids")[..3],
            [
                "/sys/fs/cgroup/user.slice/a.scope",
                "/sys/fs/cgroup/user.slice",
                "/sys/fs/cgroup/"
            ]
        );
        let v1 = "8:pids:/docker/1\n4:memory:/a:b\n3:cpu,cpuacct:/\n";
        assert_eq!(
            directories(v1, "pids"),
            [
                "/sys/fs/cgroup/pids/docker/1",
                "/sys/fs/cgroup/pids/docker",
                "/sys/fs/cgroup/pids/"
            ]
        );
        assert_eq!(directories(v1, "cpu"), ["/sys/fs/cgroup/cpu/"]);
        assert!(directories("", "pids").is_empty());
    }

    #[test]
    fn picks_the_limit_with_the_least_room_left() {
        let files = |values: &[&str]| -> Vec<String> {
            values.iter().map(|value| format!("{value}\n")).collect()
        };
        let limit =
            |max: &[&str], current: &[&str]| tightest_thread_limit(&files(max), &files(current));
        assert_eq!(limit(&["max", "max"], &["7", "9"]), None);
        assert_eq!(
            limit(&["max", "100"], &["7", "60"]),
            Some(CgroupLimit {
                most: 100,
                used: 60
            })
        );
        assert_eq!(
            limit(&["50", "100"], &["7", "99"]),
            Some(CgroupLimit {
                most: 100,
                used: 99
            })
        );
        assert_eq!(limit(&[], &[]), None);
    }
}
