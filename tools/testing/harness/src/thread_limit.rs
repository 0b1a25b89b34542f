//! How many threads this process can have.

use labrpc::cgroup_limit;
use rustix::process::{Resource, getrlimit, getuid};

/// More threads than any test needs.
const PLENTY: u64 = 4096;

/// The number of threads that are left to those that do not come from labrpc's pool.
const SPARE: u64 = 6;

/// How many threads labrpc's pool can have. None: it is not limited, or the limit is not known. On Linux there are two limits: the
/// user's (ulimit -u), for all his processes and threads together, and that of a container, for all those in it.
pub(crate) fn threads_of_the_pool() -> Option<usize> {
    let of_cgroup = cgroup_limit().map(|limit| limit.most.saturating_sub(limit.used));
    let room = room_of_user().into_iter().chain(of_cgroup).min()?;
    (room < PLENTY).then(|| usize::try_from(room.saturating_sub(SPARE).max(1)).ok())?
}

/// How many more threads the user can have. None: it is not limited, or the limit is not known.
fn room_of_user() -> Option<u64> {
    let user = getuid();
    // The limit does not hold for root.
    if user.is_root() {
        return None;
    }
    // There is at least this process.
    let used = Some(user_thread_count(user.as_raw())).filter(|used| *used > 0)?;
    Some(getrlimit(Resource::Nproc).current?.saturating_sub(used))
}

/// The number of processes and threads of a user, as far as they can be seen from here; 0 where there is no /proc.
pub fn user_thread_count(user: u32) -> u64 {
    let user = user.to_string();
    let processes = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let threads = processes.filter_map(|process| {
        let status = std::fs::read_to_string(process.path().join("status")).ok()?;
        let field = |label: &str| {
            let line = status.lines().find(|line| line.starts_with(label))?;
            line[label.len()..].split_whitespace().next()
        };
        (field("Uid:")? == user).then(|| field("Threads:")?.parse::<u64>().ok())?
    });
    threads.sum()
}
