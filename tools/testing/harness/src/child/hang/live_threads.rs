//! Takes the backtraces of the running servers' threads, the clerks and the test.

use super::snapshot;
use super::wait_graph::wait_reason;
use crate::child::backtraces::SourceLine;
use crate::child::thread_groups::{self, ThreadEntry, ThreadGroup, parse_task_name};
use crate::child::thread_leaks::HARNESS_THREAD_PREFIX;
use crate::child::thread_list::{self, POOL_THREAD_PREFIX, ThreadInfo};
use crate::child::thread_status::ThreadStatus;
use crate::child::wait_reason::WaitReason;
use crate::child::{ipc, server_threads, thread_owners, thread_tags};
use labrpc::TaskName;
use std::collections::{BTreeSet, HashSet};

pub(super) const TEST_THREAD_NAME: &str = "the test";

/// The threads at one moment, without the harness's own and the unused ones in labrpc's pool.
pub(in crate::child) struct LiveThreads {
    /// No group has threads of two servers.
    pub(super) groups: Vec<ThreadGroup>,
    /// The number of threads that crashed servers have left behind. They are not in `groups`.
    pub(super) crashed_count: usize,
    /// The threads that the simulator knows to keep the test waiting for their locks.
    pub(super) stuck_holders: BTreeSet<usize>,
}

impl LiveThreads {
    pub(in crate::child) fn capture() -> LiveThreads {
        let threads = thread_list::list_inspectable_threads();
        let (mut entries, crashed_count) = if sim::is_simulated() {
            list_simulated(&threads)
        } else {
            list_in_real_time(&threads)
        };
        let test_id = find_test_thread(&threads);
        for entry in &mut entries {
            if test_id.is_some() && entry.id == test_id {
                entry.task = TaskName::Other(TEST_THREAD_NAME.to_string());
            }
        }
        entries.retain(|entry| !entry.task.to_string().starts_with(HARNESS_THREAD_PREFIX));
        LiveThreads {
            groups: thread_groups::group_all_threads(entries),
            crashed_count,
            stuck_holders: snapshot::stuck_holders(),
        }
    }

    /// Returns the servers on which a handler of the key/value service waits for a lock, or a call
    /// of `start` has not returned.
    pub(in crate::child) fn servers_with_locked_out_handlers(&self) -> Vec<usize> {
        let is_start = |line: &SourceLine| {
            line.file.starts_with("raft/") && line.function.rsplit("::").next() == Some("start")
        };
        let is_locked_out = |group: &&ThreadGroup| {
            let lines = || group.status.iter().flat_map(ThreadStatus::lines);
            let waits_for_lock = group.is_handler && wait_reason(group) == Some(WaitReason::Lock);
            (waits_for_lock || lines().any(is_start))
                && lines().any(|line| line.file.starts_with("kvraft/"))
        };
        let waiting = self.groups.iter().filter(is_locked_out);
        waiting.filter_map(ThreadGroup::single_server).collect()
    }
}

/// Returns the entries, and the number of threads of crashed servers. This cannot ask labrpc,
/// because a simulated thread may hold the pool's lock.
fn list_simulated(threads: &[ThreadInfo]) -> (Vec<ThreadEntry>, usize) {
    let crashed = sim::retired_threads();
    let mut entries = Vec::new();
    // The first thread is the simulator's own.
    for thread in threads.iter().skip(1) {
        if crashed.binary_search(&thread.id).is_err() {
            let name = sim::describe_thread(thread.id).unwrap_or("unnamed thread".to_string());
            let task = parse_task_name(name);
            // An idle thread of the pool has the number of the server that started it.
            if !record::task_name_without_server(&task).starts_with(POOL_THREAD_PREFIX) {
                entries.push(ThreadEntry::new(thread.id, task));
            }
        }
    }
    (entries, crashed.len())
}

/// Returns the entries, and the number of threads of crashed servers.
fn list_in_real_time(threads: &[ThreadInfo]) -> (Vec<ThreadEntry>, usize) {
    let crashed_threads: HashSet<_> =
        HashSet::from_iter(thread_tags::find_pool_threads(server_threads::is_killed));
    let (crashed, tasks): (Vec<_>, Vec<_>) = labrpc::running()
        .into_iter()
        .partition(|task| task.thread.is_some_and(|id| crashed_threads.contains(&id)));
    let mut crashed_count = crashed.len();
    let mut entries = thread_groups::entries_for_tasks(tasks, threads);
    for thread in thread_list::threads_outside_pool(threads) {
        let task = thread_owners::task_name_for_thread(thread);
        let task = task.unwrap_or_else(|| TaskName::from(thread.name.as_str()));
        if thread_owners::tag_of_thread(thread).is_some_and(server_threads::is_killed) {
            crashed_count += 1;
        } else {
            entries.push(ThreadEntry::new(thread.id, task));
        }
    }
    (entries, crashed_count)
}

fn find_test_thread(threads: &[ThreadInfo]) -> Option<usize> {
    // The thread is named after the test, but the kernel truncates names. Younger threads may have
    // inherited the name.
    let test = &ipc::request()?.test;
    let has_test_name =
        |thread: &&ThreadInfo| !thread.name.is_empty() && test.starts_with(&thread.name);
    Some(threads.iter().find(has_test_name)?.id)
}
