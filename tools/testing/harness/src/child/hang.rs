//! Explains why threads are stuck, with a wait-for graph and a thread dump.

mod blocked;
mod findings;
mod pending_rpc;
mod snapshot;
#[cfg(test)]
mod tests;
mod wait_graph;

pub(super) use blocked::describe_blocked_threads;
pub(super) use pending_rpc::format_pending_rpcs;

use super::thread_groups::{self, ThreadEntry, ThreadGroup};
use super::thread_list::{self, ThreadInfo};
use super::wait_reason::WaitReason;
use super::{ipc, solution_calls, source_files};
use labrpc::TaskName;
use pending_rpc::oldest_pending_rpc;
use report::Diagnosis;
use std::cmp::Reverse;
use std::time::Duration;
use wait_graph::{Node, WaitGraph, wait_reason};

/// The number of thread groups that the terminal shows for a hang without a diagnosis.
const MAX_SHOWN_GROUPS: usize = 4;

/// A thread that has waited this long for a lock or in a call counts as stuck. The hunt's stalls
/// and message delays are shorter.
const MIN_STUCK_TIME: Duration = Duration::from_secs(3);

/// The maximum number of thread groups in the dump.
const MAX_GROUPS_IN_THREAD_DUMP: usize = 18;

/// The description of a hang.
pub(super) struct HangReport {
    pub(super) diagnosis: Option<Diagnosis>,
    /// The call that is stuck. Without a diagnosis, also the most relevant operation and threads.
    pub(super) shown: String,
    /// The other operations and threads.
    pub(super) appendix: String,
}

/// The order of the groups in a thread dump, with the most relevant first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum ThreadDumpPriority {
    LockHolder,
    BlockedOnLockOrSend,
    /// An RPC handler that has not returned.
    Handler,
    /// A thread of the test that has called the code under test.
    Client,
    Other,
    /// A key/value handler or a clerk that is waiting for an operation to complete. This says
    /// little about the cause, because these threads wait whenever Raft is stuck.
    WaitingInKvraft,
    /// A server's threads that wait for an RPC reply. They come last, because their RPCs are
    /// usually just addressed to disconnected servers.
    ServerAwaitingReply,
}

/// Inspects the threads to explain a timeout, and adds the suspicious events to the recording.
pub(super) fn analyze_hang() -> HangReport {
    // List the operations first, because collecting the threads' backtraces takes a while.
    let operations = report::format_operations();
    let stuck_call = solution_calls::describe_stuck_call(MIN_STUCK_TIME).unwrap_or_default();
    // Without a simulator, the dump's threads are all that is known.
    let stuck =
        sim::is_simulated().then(|| sim::unsimulated(|| snapshot::stuck_threads(Duration::ZERO)));
    let groups = list_thread_groups();
    let graph = WaitGraph::new(stuck.as_ref().unwrap_or(&groups), oldest_pending_rpc);

    findings::record_calls_under_locks(&graph);
    let progress = report::format_progress();
    let dump = format_thread_dump(&WaitGraph::new(&groups, |_| None));
    if let Some(diagnosis) = findings::diagnose(&graph) {
        return HangReport {
            diagnosis: Some(diagnosis),
            shown: stuck_call,
            appendix: format!("{progress}{dump}{operations}"),
        };
    }
    let mut operations = operations.split_inclusive('\n');
    let mut threads = dump.split_inclusive('\n');
    let mut shown = stuck_call + &progress;
    shown.extend(operations.next());
    shown.extend(threads.by_ref().take(MAX_SHOWN_GROUPS));
    HangReport {
        diagnosis: None,
        shown,
        appendix: threads.chain(operations).collect(),
    }
}

/// Explains why threads are stuck waiting for a lock, if any are. This does not affect a simulated
/// run.
pub fn diagnose_stuck_threads() -> Option<Diagnosis> {
    sim::unsimulated(|| {
        let groups = if sim::is_simulated() {
            snapshot::stuck_threads(MIN_STUCK_TIME)
        } else {
            list_thread_groups()
        };
        let graph = WaitGraph::new(&groups, oldest_pending_rpc);
        findings::diagnose(&graph)
    })
}

/// Lists the threads in labrpc's pool, and the test's own thread.
fn list_thread_groups() -> Vec<ThreadGroup> {
    let threads = thread_list::list_threads();
    let mut tasks = thread_groups::entries_for_tasks(labrpc::running(), &threads);
    // Only the first threads get a backtrace, and there may be thousands of handlers.
    tasks.sort_by_key(|entry| matches!(entry.task, TaskName::Handler { .. }));
    let mut groups = thread_groups::group_threads(tasks, may_be_involved_in_hang);
    groups.extend(test_thread_if_in_code_under_test(&threads));
    groups
}

/// Returns the test's own thread if it is inside the code under test, such as a clerk or `start`.
fn test_thread_if_in_code_under_test(threads: &[ThreadInfo]) -> Option<ThreadGroup> {
    // The thread is named after the test, but the kernel truncates names. Younger threads may have
    // inherited the name.
    let test = &ipc::request()?.test;
    let thread = threads
        .iter()
        .find(|thread| !thread.name.is_empty() && test.starts_with(&thread.name))?;
    let entry = ThreadEntry {
        id: Some(thread.id),
        task: TaskName::Other("the test".to_string()),
        is_std_thread: false,
        spawn_site: None,
    };
    let group = thread_groups::group_threads(vec![entry], |_| false).pop()?;
    is_in_code_under_test(&group).then_some(group)
}

fn is_in_code_under_test(group: &ThreadGroup) -> bool {
    let status = group.status.as_ref();
    status.is_some_and(|status| source_files::is_code_under_test(&status.current_line.file))
}

fn is_waiting_in_kvraft(group: &ThreadGroup) -> bool {
    (group.is_handler || group.servers.is_empty()) && findings::is_in_service(group)
}

fn may_be_involved_in_hang(group: &ThreadGroup) -> bool {
    matches!(
        wait_reason(group),
        Some(WaitReason::Lock | WaitReason::RpcReply | WaitReason::ChannelSend)
    )
}

fn dump_priority(graph: &WaitGraph<'_>, node: Node) -> ThreadDumpPriority {
    let group = &graph.groups[node];
    if !graph.lock_waiters(node).is_empty() {
        return ThreadDumpPriority::LockHolder;
    }
    match wait_reason(group) {
        Some(WaitReason::Lock | WaitReason::ChannelSend) => ThreadDumpPriority::BlockedOnLockOrSend,
        _ if is_waiting_in_kvraft(group) => ThreadDumpPriority::WaitingInKvraft,
        _ if group.is_handler => ThreadDumpPriority::Handler,
        _ if group.servers.is_empty() && is_in_code_under_test(group) => ThreadDumpPriority::Client,
        Some(WaitReason::RpcReply) => ThreadDumpPriority::ServerAwaitingReply,
        _ => ThreadDumpPriority::Other,
    }
}

fn format_thread_dump(graph: &WaitGraph<'_>) -> String {
    let thread_count = |node: &Node| graph.groups[*node].thread_count;
    let mut nodes: Vec<Node> = graph.nodes().collect();
    nodes.sort_by_cached_key(|node| (dump_priority(graph, *node), Reverse(thread_count(node))));
    let omitted = nodes.split_off(nodes.len().min(MAX_GROUPS_IN_THREAD_DUMP));
    let mut text = String::new();
    for node in nodes {
        let group = &graph.groups[node];
        text += &format!("  {group}{}\n", describe_lock_holder(graph, node));
    }
    if !omitted.is_empty() {
        let count: usize = omitted.iter().map(thread_count).sum();
        text += &format!("  and {count} other threads\n");
    }
    text
}

/// Returns a clause that names the holder of the lock that `waiter` waits for, or an empty string.
fn describe_lock_holder(graph: &WaitGraph<'_>, waiter: Node) -> String {
    let group = &graph.groups[waiter];
    // Each server has its own lock, and only the holder of the first one is known.
    if group.servers.len() > 1 {
        return String::new();
    }
    let (holder, is_certain) = match (&group.lock_holder, graph.lock_edge(waiter)) {
        (Some(holder), _) => (holder, true),
        (None, Some(edge)) => (&graph.groups[edge.target].name, edge.is_certain),
        (None, None) => return String::new(),
    };
    let qualifier = if *holder == group.name {
        "another "
    } else {
        ""
    };
    let verb = findings::holding_verb(is_certain);
    format!("; {qualifier}\"{holder}\" {verb} the lock")
}
