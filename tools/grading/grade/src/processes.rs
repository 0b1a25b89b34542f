//! What the system tells of processes: Linux in /proc and of cgroups, others little.

use rustix::process::{Resource, getrlimit};
use std::time::Duration;

/// A process in /proc.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Process {
    pub id: i32,
    pub parent: i32,
    pub group: i32,
    /// The clock ticks that it and the processes that it has waited for have used.
    pub ticks: u64,
}

impl Process {
    /// `stat` is the text of /proc/PID/stat. None: it is cut off.
    fn parse(stat: &str) -> Option<Process> {
        // Behind the program's name, which may hold anything, come the state (the third field) and then numbers.
        let (start, rest) = stat.rsplit_once(')')?;
        let numbers: Vec<i64> = rest
            .split_whitespace()
            .skip(1)
            .map_while(|word| word.parse().ok())
            .collect();
        Some(Process {
            id: start.split(' ').next()?.parse().ok()?,
            parent: i32::try_from(*numbers.first()?).ok()?,
            group: i32::try_from(*numbers.get(1)?).ok()?,
            ticks: numbers
                .get(14 - 4..=17 - 4)?
                .iter()
                .sum::<i64>()
                .try_into()
                .ok()?,
        })
    }

    /// This process. None: this system does not tell it.
    pub fn own() -> Option<Process> {
        Process::parse(&std::fs::read_to_string("/proc/self/stat").ok()?)
    }

    /// All processes of the machine, with zombies: a process whose first thread has ended may have others.
    pub fn all() -> impl Iterator<Item = Process> {
        let folders = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        // A process may have ended meanwhile.
        folders.filter_map(|folder| {
            Process::parse(&std::fs::read_to_string(folder.path().join("stat")).ok()?)
        })
    }
}

/// The processor time of all processes in a group, and of those that they have waited for. None: this system does not tell it.
pub fn time_of_group(group: i32) -> Option<Duration> {
    Process::own()?;
    let ticks: u64 = Process::all()
        .filter(|process| process.group == group)
        .map(|process| process.ticks)
        .sum();
    Some(Duration::from_millis(
        ticks * 1000 / rustix::param::clock_ticks_per_second(),
    ))
}

/// How many processes and threads the user, or this container, may have; None if only the machine limits them.
pub fn limit() -> Option<u64> {
    let of_cgroup = harness::cgroup_limit().map(|limit| limit.most);
    getrlimit(Resource::Nproc)
        .current
        .into_iter()
        .chain(of_cgroup)
        .min()
}

/// How many more processes and threads this user may have, who is not root; None if only the machine limits them.
pub fn room(user: u32) -> Option<u64> {
    let of_cgroup = harness::cgroup_limit().map(|limit| limit.most.saturating_sub(limit.used));
    let of_user = getrlimit(Resource::Nproc).current;
    of_user
        .map(|most| most.saturating_sub(harness::threads_of_user(user)))
        .into_iter()
        .chain(of_cgroup)
        .min()
}

/// The limit on the user's processes and threads while a hand-in is compiled: far above what a compiler needs, far below what
/// freezes a machine.
pub fn limit_for_compilers() -> u64 {
    const ROOM: u64 = 2000;
    // The threads of all users are at least as many as the user's own.
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let threads = load
        .split_whitespace()
        .nth(3)
        .and_then(|field| field.split_once('/')?.1.parse::<u64>().ok());
    threads.unwrap_or_default() + ROOM
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_read_whatever_its_name() {
        let line = "7 (a) b (c) S 1 42 42 0 -1 4194304 100 0 0 0 11 22 33 44 20 0 1 0 100 0 0";
        assert_eq!(
            Process::parse(line),
            Some(Process {
                id: 7,
                parent: 1,
                group: 42,
                ticks: 110
            })
        );
        for cut in ["", "7 (a", "7 (a) S 1 42"] {
            assert_eq!(Process::parse(cut), None);
        }
        assert_eq!(Process::own().is_some(), cfg!(target_os = "linux"));
    }
}
