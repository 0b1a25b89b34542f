//! Reads process information and process limits, mostly from Linux's `/proc` and cgroups.

use rustix::process::{Resource, getrlimit};
use std::fs;
use std::time::Duration;

/// The fields of `/proc/<pid>/stat` that the grader uses.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ProcessStat {
    pub pid: i32,
    pub parent_pid: i32,
    pub process_group: i32,
    /// The CPU time of the process and of the children that it has waited for, in clock ticks.
    pub cpu_ticks: u64,
}

impl ProcessStat {
    /// Parses the contents of `/proc/<pid>/stat`. Returns `None` if they are truncated.
    fn parse(stat: &str) -> Option<ProcessStat> {
        // The second field is the command name in parentheses, which can contain any character.
        // The third field is a letter, and the rest are numbers.
        let (pid_and_name, rest) = stat.rsplit_once(')')?;
        let numbers: Vec<i64> = rest
            .split_whitespace()
            .skip(1)
            .map_while(|word| word.parse().ok())
            .collect();
        // This numbers the fields as proc(5) does, so the first entry of `numbers` is field 4.
        let field = |number: usize| numbers.get(number - 4).copied();
        // These are utime, stime, cutime and cstime.
        let cpu_ticks = field(14)? + field(15)? + field(16)? + field(17)?;
        Some(ProcessStat {
            pid: pid_and_name.split(' ').next()?.parse().ok()?,
            parent_pid: field(4)?.try_into().ok()?,
            process_group: field(5)?.try_into().ok()?,
            cpu_ticks: cpu_ticks.try_into().ok()?,
        })
    }

    /// Reads the entry for this process. Returns `None` on systems without `/proc`.
    pub fn read_current() -> Option<ProcessStat> {
        ProcessStat::parse(&fs::read_to_string("/proc/self/stat").ok()?)
    }

    /// Reads the entries for all processes. Zombies are included, because a process whose main
    /// thread has exited may still have other threads.
    pub fn read_all() -> impl Iterator<Item = ProcessStat> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        entries.filter_map(|entry| {
            // This fails if the entry is not a process or the process has just exited.
            let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
            ProcessStat::parse(&stat)
        })
    }
}

/// Returns the total CPU time of a process group, including children that its members have waited
/// for. Returns `None` on systems without `/proc`.
pub fn group_cpu_time(process_group: i32) -> Option<Duration> {
    // Without `/proc`, the sum below would be a misleading zero.
    ProcessStat::read_current()?;
    let ticks: u64 = ProcessStat::read_all()
        .filter(|process| process.process_group == process_group)
        .map(|process| process.cpu_ticks)
        .sum();
    let millis = ticks * 1000 / rustix::param::clock_ticks_per_second();
    Some(Duration::from_millis(millis))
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
    // The fourth field has the form `<runnable>/<total>`.
    let loadavg = fs::read_to_string("/proc/loadavg").ok()?;
    let (_runnable, total) = loadavg.split_whitespace().nth(3)?.split_once('/')?;
    total.parse().ok()
}

/// Returns whether Linux is configured not to overcommit memory. An allocation can then fail just
/// because other processes have reserved the machine's memory.
pub fn is_overcommit_disabled() -> bool {
    fs::read_to_string("/proc/sys/vm/overcommit_memory").is_ok_and(|mode| mode.trim() == "2")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_a_command_name_with_parentheses_and_spaces() {
        let stat = "7 (a) b (c) S 1 42 42 0 -1 4194304 100 0 0 0 11 22 33 44 20 0 1 0 100 0 0";
        let expected = ProcessStat {
            pid: 7,
            parent_pid: 1,
            process_group: 42,
            cpu_ticks: 110,
        };
        assert_eq!(ProcessStat::parse(stat), Some(expected));
    }

    #[test]
    fn rejects_truncated_stat_files() {
        for stat in ["", "7 (a", "7 (a) S 1 42"] {
            assert_eq!(ProcessStat::parse(stat), None);
        }
    }

    #[test]
    fn reads_the_current_process_on_linux() {
        let is_linux = cfg!(all(target_os = "linux", not(as_macos)));
        assert_eq!(ProcessStat::read_current().is_some(), is_linux);
    }
}
