//! Lists the servers' threads that were blocked while a simulated test waited in vain for a
//! leader or an agreement.

use super::MIN_STUCK_TIME;
use super::findings::is_in_service;
use super::snapshot::{NamedThread, began_after_restart, group, list_blocked_threads};
use super::wait_graph::wait_reason;
use crate::child::thread_groups::ThreadGroup;
use crate::child::wait_reason::WaitReason::{ChannelReceive, Condvar, Parked, RpcReply, Select};
use std::cmp::Reverse;
use std::time::Duration;

/// The number of groups of threads that are listed.
const MAX_LISTED_GROUPS: usize = 2;

/// A shorter wait is ordinary, however briefly the test waited.
const MIN_BLOCKED_TIME: Duration = Duration::from_secs(1);

/// A thread that blocked this soon after its server started has never had any work.
const STARTUP_TIME: Duration = Duration::from_millis(50);

/// Returns a line for each group of threads that has been blocked for most of the test's `wait`, or
/// for [`MIN_STUCK_TIME`]. Threads that are known to wait only for work are left out.
pub(super) fn describe_blocked_threads(wait: Duration) -> Vec<String> {
    let min_wait = (wait / 2).clamp(MIN_BLOCKED_TIME, MIN_STUCK_TIME);
    let mut threads = list_blocked_threads();
    threads.retain(|_, thread| thread.state.waited >= min_wait && is_in_running_server(thread));
    let (maybe_idle, others) = threads.values().partition(|thread| may_lack_work(thread));

    let mut groups = group(others, false);
    // The service waits whenever Raft is stuck.
    groups.retain(|group| !(is_passive(group) && is_in_service(group)));
    let not_idle = group(maybe_idle, false).into_iter();
    groups.extend(not_idle.filter(|group| !is_passive(group)));
    // A call to a disconnected server takes seconds, and the events show it. A correct thread may
    // wait on a condition variable for any length of time.
    groups.retain(|group| {
        let status = group.status.as_ref();
        status.is_some_and(|status| !status.solution_lines().is_empty())
            && !matches!(wait_reason(group), Some(RpcReply | Condvar))
    });
    groups.sort_by_key(|group| (is_passive(group), Reverse(group.thread_count)));

    let unlisted = groups.split_off(groups.len().min(MAX_LISTED_GROUPS));
    let mut lines = Vec::new();
    for group in &groups {
        let waits = group.ids.iter().map(|id| threads[id].state.waited);
        let tenths = waits.min().unwrap_or(min_wait).as_millis() / 100;
        let seconds = tenths as f64 / 10.0;
        lines.push(format!("  blocked for the last {seconds:.1} s: {group}"));
    }
    let unlisted_count: usize = unlisted.iter().map(|group| group.thread_count).sum();
    if unlisted_count > 0 {
        lines.push(format!("  other blocked threads: {unlisted_count}"));
    }
    lines
}

/// Whether the threads wait in a way in which an idle thread does.
fn is_passive(group: &ThreadGroup) -> bool {
    matches!(wait_reason(group), Some(ChannelReceive | Parked | Select))
}

/// Returns when `server` started, unless it is down.
fn start_time(server: usize) -> Option<Duration> {
    record::with_cluster_events(|events| {
        let last = events.lives.iter().rfind(|event| event.server == server)?;
        last.is_up.then_some(last.at)
    })
}

fn is_in_running_server(thread: &NamedThread) -> bool {
    let server = thread.task.server();
    server.is_some_and(|server| start_time(server).is_some() && began_after_restart(thread, server))
}

/// Whether `thread` has never had work, or is the applier of a server that went on without it.
fn may_lack_work(thread: &NamedThread) -> bool {
    let Some(server) = thread.task.server() else {
        return false;
    };
    let since = record::elapsed().saturating_sub(thread.state.waited);
    let has_server_gone_on = || {
        record::with_rpcs(|rpcs, _| {
            rpcs.iter().rev().any(|rpc| {
                let is_receiver = rpc.server.map(usize::from) == Some(server);
                (rpc.sender == record::Sender::Server(server) && rpc.sent() > since)
                    || (is_receiver && rpc.answered() > Some(since))
            })
        })
    };
    start_time(server).is_some_and(|started| since <= started + STARTUP_TIME)
        || (record::has_woken_apply_reader(thread.state.id) && has_server_gone_on())
}
