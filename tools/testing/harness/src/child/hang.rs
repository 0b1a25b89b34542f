//! Shows where threads are stuck, and then infers why with a wait-for graph.
//!
//! In a simulation, everything here runs inside `sim::unsimulated`, and does not affect the run.

mod blocked;
mod findings;
mod guards;
mod live_threads;
mod pending_rpc;
mod snapshot;
mod storm;
#[cfg(test)]
mod tests;
mod thread_dump;
mod wait_graph;
mod warning;

pub(super) use live_threads::LiveThreads;
pub(super) use storm::Storm;
pub(super) use warning::{omit_shown_trace, print_requests, print_threads};

use super::solution_calls;
use findings::Cause;
use pending_rpc::oldest_pending_rpc;
use record::Invocation;
use report::{Diagnosis, Failure, FailureKind};
use std::collections::BTreeSet;
use std::time::Duration;
use thread_dump::{AwaitedServer, ThreadDump};
use wait_graph::WaitGraph;

/// A thread that has waited this long for a lock or in a call counts as stuck. The hunt's stalls
/// and message delays are shorter.
const MIN_STUCK_TIME: Duration = Duration::from_secs(3);

/// Adds the call and the operations that the test is waiting for.
pub(super) fn add_pending_work(failure: &mut Failure) {
    failure.add_details(&solution_calls::describe_stuck_call(MIN_STUCK_TIME).unwrap_or_default());
    if failure.kind == FailureKind::Timeout {
        failure.add_details(&report::format_progress());
    }
    failure.add_details(&report::format_main_operation().unwrap_or_default());
    add_pending_work_to_appendix(failure);
}

/// Like [`add_pending_work`], for a failure whose headline names the stuck call.
pub(super) fn add_pending_work_to_appendix(failure: &mut Failure) {
    add_to_appendix(failure, &report::format_operations());
}

/// Adds any storm and the threads that matter to the message, and the others to its appendix.
/// Returns the note on the threads that may be idle, for a failure that gets no diagnosis.
pub(super) fn add_threads(failure: &mut Failure, threads: &LiveThreads) -> String {
    let since = record::elapsed().saturating_sub(MIN_STUCK_TIME);
    if is_idle_since(since) {
        failure.add_note(&describe_storm(since).unwrap_or_default());
    }
    let mut dump = list_threads(threads);
    if warning::has_shown(&dump) {
        failure.add_note("Threads: as in the warning above");
        add_to_appendix(failure, &dump.shown);
        dump.maybe_idle.clear();
    } else {
        failure.add_note(dump.shown.trim_end());
    }
    add_to_appendix(failure, &dump.omitted);
    dump.maybe_idle.trim_end().to_string()
}

/// Returns the lines about any storm and the blocked threads, for a test that has just waited for
/// Raft in vain, for the time `wait`.
pub(super) fn describe_blocked_threads(wait: Duration) -> Vec<String> {
    let mut lines = Vec::from_iter(describe_storm(record::elapsed().saturating_sub(wait)));
    lines.extend(blocked::describe_blocked_threads(wait));
    lines
}

/// Whether no operation has ended since `time`.
pub(super) fn is_idle_since(time: Duration) -> bool {
    record::with_operations(|operations| operations.recently_ended().all(|op| op.ends_before(time)))
}

/// Describes a storm between servers. A clerk may retry at any rate, and its trace shows that.
fn describe_storm(since: Duration) -> Option<String> {
    let storm = Storm::find(since).filter(Storm::is_of_server)?;
    Some(storm.format())
}

fn list_threads(threads: &LiveThreads) -> ThreadDump {
    let graph = build_graph(threads);
    let roots = find_cause(&graph).map_or(Vec::new(), |cause| cause.roots);
    ThreadDump::new(&graph, &roots, find_awaited_server(), threads.crashed_count)
}

fn build_graph(threads: &LiveThreads) -> WaitGraph<'_> {
    let mut graph = WaitGraph::new(&threads.groups, oldest_pending_rpc);
    graph.keep_known_holders(&threads.stuck_holders);
    graph
}

fn find_cause(graph: &WaitGraph<'_>) -> Option<Cause> {
    let is_stuck = |call: Invocation| call.at + MIN_STUCK_TIME <= record::elapsed();
    let awaited = find_awaited_server().filter(|_| oldest_clerk_call().is_some_and(is_stuck));
    findings::find_cause(graph, awaited.map(|server| server.number))
}

fn add_to_appendix(failure: &mut Failure, lines: &str) {
    let appendix = format!("{}\n{lines}", failure.appendix);
    failure.appendix = appendix.trim_matches('\n').to_string();
}

/// Returns the operation of a clerk that has been pending the longest.
pub(super) fn oldest_clerk_call() -> Option<Invocation> {
    record::with_operations(|operations| {
        let mut pending = operations.pending();
        pending.find(|call| call.what.key().is_some()).cloned()
    })
}

/// Returns the server that the oldest pending operation of a clerk waits for, if that is known.
fn find_awaited_server() -> Option<AwaitedServer> {
    if record::out_of_scope().is_some() {
        return None;
    }
    let call = oldest_clerk_call()?;
    let number = pending_rpc::server_handling(&call).or_else(find_newest_leader)?;
    let client = call.who;
    Some(AwaitedServer { number, client })
}

fn find_newest_leader() -> Option<usize> {
    let servers = record::with_cluster_events(|events| {
        BTreeSet::from_iter(events.lives.iter().map(|event| event.server))
    });
    let leaders = servers.into_iter().filter_map(|number| {
        let state = record::latest_state(number).filter(|state| state.is_leader)?;
        Some((state.term, number))
    });
    leaders.max().map(|(_, number)| number)
}

/// Explains a test that has ended in a hang, and adds the suspicious events to the recording.
pub(super) fn diagnose_hang(threads: &LiveThreads) -> Option<Diagnosis> {
    let graph = build_graph(threads);
    findings::record_calls_under_locks(&graph);
    Some(find_cause(&graph)?.diagnosis)
}

/// Explains why threads are stuck waiting for a lock, if any are. This does not affect a simulated
/// run.
pub fn diagnose_stuck_threads() -> Option<Diagnosis> {
    sim::unsimulated(|| {
        let groups = if sim::is_simulated() {
            snapshot::stuck_threads(MIN_STUCK_TIME)
        } else {
            LiveThreads::capture().groups
        };
        let graph = WaitGraph::new(&groups, oldest_pending_rpc);
        Some(findings::find_cause(&graph, None)?.diagnosis)
    })
}
