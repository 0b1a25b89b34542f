//! Shows where threads are stuck, and then infers why with a wait-for graph.
//!
//! In a simulation, everything here runs inside `sim::unsimulated`, and does not affect the run.

mod blocked;
mod findings;
mod live_threads;
mod pending_rpc;
mod recent_requests;
mod snapshot;
#[cfg(test)]
mod tests;
mod thread_dump;
mod wait_graph;

pub(super) use blocked::describe_blocked_threads;
pub(super) use live_threads::LiveThreads;
pub(super) use pending_rpc::format_pending_rpcs;
pub(super) use recent_requests::format_recent_requests;

use super::solution_calls;
use pending_rpc::oldest_pending_rpc;
use report::{Diagnosis, Failure};
use std::collections::BTreeSet;
use std::time::Duration;
use thread_dump::{AwaitedServer, ThreadDump};
use wait_graph::WaitGraph;

/// A thread that has waited this long for a lock or in a call counts as stuck. The hunt's stalls
/// and message delays are shorter.
const MIN_STUCK_TIME: Duration = Duration::from_secs(3);

/// Adds the call and the operations that the test is waiting for.
pub(super) fn add_pending_work(failure: &mut Failure) {
    let operations = report::format_operations();
    let (oldest, others) = operations.split_once('\n').unwrap_or_default();
    failure.add_details(&solution_calls::describe_stuck_call(MIN_STUCK_TIME).unwrap_or_default());
    failure.add_details(&report::format_progress());
    failure.add_details(oldest);
    add_to_appendix(failure, others);
}

/// Adds the threads that matter to the message, and the others to its appendix.
pub(super) fn add_threads(failure: &mut Failure, threads: &LiveThreads) {
    let dump = ThreadDump::new(threads, find_awaited_server());
    failure.add_note(dump.shown.trim_end());
    add_to_appendix(failure, &dump.omitted);
}

/// Lists the threads that matter.
pub(super) fn format_threads(threads: &LiveThreads) -> String {
    ThreadDump::new(threads, find_awaited_server()).shown
}

fn add_to_appendix(failure: &mut Failure, lines: &str) {
    let appendix = format!("{}\n{lines}", failure.appendix);
    failure.appendix = appendix.trim_matches('\n').to_string();
}

/// Returns the server that the oldest pending operation of a clerk waits for, if that is known.
fn find_awaited_server() -> Option<AwaitedServer> {
    if record::out_of_scope().is_some() {
        return None;
    }
    let call = recent_requests::oldest_clerk_call()?;
    if let Some(number) = pending_rpc::server_handling(&call) {
        let reason = "is handling the request";
        return Some(AwaitedServer { number, reason });
    }
    let servers = record::with_cluster_events(|events| {
        BTreeSet::from_iter(events.lives.iter().map(|event| event.server))
    });
    let leaders = servers.into_iter().filter_map(|number| {
        let state = record::latest_state(number).filter(|state| state.is_leader)?;
        Some((state.term, number))
    });
    let (_, number) = leaders.max()?;
    let reason = "last said that it leads";
    Some(AwaitedServer { number, reason })
}

/// Explains a test that has ended in a hang, and adds the suspicious events to the recording.
pub(super) fn diagnose_hang(threads: &LiveThreads) -> Option<Diagnosis> {
    let stuck = sim::is_simulated().then(|| snapshot::stuck_threads(Duration::ZERO));
    let graph = WaitGraph::new(
        stuck.as_ref().unwrap_or(&threads.groups),
        oldest_pending_rpc,
    );
    findings::record_calls_under_locks(&graph);
    findings::diagnose(&graph)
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
        findings::diagnose(&graph)
    })
}
