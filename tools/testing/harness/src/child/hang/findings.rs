//! Turns the wait-for graph into a diagnosis.

use super::wait_graph::{LockId, Node, WaitGraph, wait_reason};
use crate::child::deadlock;
use crate::child::thread_groups::{ThreadGroup, sum_by_name};
use crate::child::thread_status::ThreadStatus;
use crate::child::wait_reason::WaitReason;
use report::Diagnosis;

const NO_BLOCKING_UNDER_LOCK_RULE: &str =
    "a thread must not wait for another thread while it holds a lock";

const RELEASE_LOCK_BEFORE_RPC_HELP: &str =
    "build the request, release the lock, and then make the call";

/// The maximum number of source lines that a diagnosis lists for the waiting threads.
const MAX_LISTED_WAIT_LOCATIONS: usize = 4;

/// The threads that hold the others up, and the diagnosis that names them.
pub(super) struct Cause {
    pub(super) roots: Vec<Node>,
    pub(super) diagnosis: Diagnosis,
}

/// Finds the likeliest cause in `graph`, which is a cycle or else the end of a path. `awaited` is
/// the server for which a clerk has long been waiting.
pub(super) fn find_cause(graph: &WaitGraph<'_>, awaited: Option<usize>) -> Option<Cause> {
    if let Some(cause) = diagnose_lock_cycle(graph).or_else(|| diagnose_rpc_cycle(graph)) {
        return Some(cause);
    }
    // Raft's applier waits for the service, so a stuck service explains a stuck Raft.
    let held_locks = find_held_locks(graph).into_iter();
    let Some(held) = held_locks.min_by_key(|held| {
        let is_elsewhere = Some(held.server) != awaited;
        (is_elsewhere, held.server, !is_in_service(held.holder()))
    }) else {
        return diagnose_blocked_service(graph, awaited?);
    };
    if held.status.wait_reason == WaitReason::ChannelSend
        && !is_in_service(held.holder())
        && let Some(cause) = diagnose_blocked_service(graph, held.server)
    {
        return Some(cause);
    }
    Some(Cause {
        roots: vec![held.node],
        diagnosis: held.diagnosis(),
    })
}

fn diagnose_lock_cycle(graph: &WaitGraph<'_>) -> Option<Cause> {
    let roots = graph.find_lock_cycle()?;
    let mut notes = Vec::new();
    let mut is_certain = true;
    for node in &roots {
        let group = &graph.groups[*node];
        is_certain &= graph.lock_edge(*node)?.is_certain;
        notes.push(format!("\"{}\" {}", group.name, group.status.as_ref()?));
    }
    let diagnosis = deadlock::diagnose_cycle(notes, is_certain);
    Some(Cause { roots, diagnosis })
}

/// Adds the RPCs that threads sent while they held a lock to the event history.
pub(super) fn record_calls_under_locks(graph: &WaitGraph<'_>) {
    for held in find_held_locks(graph) {
        if let Some(rpc) = graph.rpc(held.node) {
            let hedge = if held.is_certain { "" } else { "apparently " };
            let description = format!(
                "server {} sent {} to server {} and waited for the reply, {hedge}with {} held ({})",
                held.server,
                rpc.method,
                rpc.target,
                held.describe_lock(),
                held.status.current_line.file_and_line()
            );
            record::add_hang_suspect(rpc.sent_at, held.server, description);
        }
    }
}

pub(super) fn is_in_service(group: &ThreadGroup) -> bool {
    let status = group.status.as_ref();
    status.is_some_and(|status| status.current_line.file.starts_with("kvraft/src/"))
}

/// Says where `waiter` waits for a lock, and which thread holds that lock.
fn describe_link(graph: &WaitGraph<'_>, waiter: Node) -> Option<String> {
    let group = &graph.groups[waiter];
    let edge = graph.lock_edge(waiter)?;
    Some(format!(
        "\"{}\" {}; \"{}\" {} that lock",
        group.name,
        group.status.as_ref()?,
        graph.groups[edge.target].name,
        holding_verb(edge.is_certain)
    ))
}

/// Explains servers that each hold a lock while they call another, whose handler needs its lock.
fn diagnose_rpc_cycle(graph: &WaitGraph<'_>) -> Option<Cause> {
    let mut roots = Vec::new();
    let mut calls = Vec::new();
    for node in graph.find_rpc_cycle()? {
        if let Some(rpc) = graph.rpc(node) {
            roots.push(node);
            let caller = &graph.groups[node];
            calls.push((caller.single_server()?, caller, rpc));
        }
    }
    calls.sort_by_key(|(server, ..)| *server);
    let servers: Vec<String> = calls
        .iter()
        .map(|(server, ..)| server.to_string())
        .collect();
    let summary = match &servers[..] {
        [server] => format!("lock held across an RPC. Server {server} seems to wait for itself."),
        _ => format!(
            "lock held across an RPC. Servers {} seem to be deadlocked.",
            servers.join(" and ")
        ),
    };
    let mut diagnosis =
        Diagnosis::new(summary, NO_BLOCKING_UNDER_LOCK_RULE).help(RELEASE_LOCK_BEFORE_RPC_HELP);
    for (_, caller, rpc) in calls {
        diagnosis = diagnosis.note(format!(
            "\"{}\" waits at {} for the {} handler of server {}, which waits for a lock",
            caller.name,
            caller.status.as_ref()?.describe_place(),
            rpc.method,
            rpc.target
        ));
    }
    Some(Cause { roots, diagnosis })
}

/// Explains a thread of the key/value service that is blocked on a send, and so does not receive
/// from the apply channel.
///
/// A helper thread may be left in a send without any harm. So Raft must be blocked on a send too,
/// or else the service must have no other thread that could receive.
fn diagnose_blocked_service(graph: &WaitGraph<'_>, server: usize) -> Option<Cause> {
    let is_sending =
        |node: &Node| wait_reason(&graph.groups[*node]) == Some(WaitReason::ChannelSend);
    let on_server = graph
        .nodes()
        .filter(|node| graph.groups[*node].single_server() == Some(server));
    let (mut service, raft): (Vec<_>, Vec<_>) =
        on_server.partition(|node| is_in_service(&graph.groups[*node]));
    service.retain(|node| !graph.groups[*node].is_handler);
    if !raft.iter().any(is_sending) && !service.iter().all(is_sending) {
        return None;
    }
    let root = service.into_iter().find(is_sending)?;
    let sender = &graph.groups[root];
    let summary = format!("blocked send. The service of server {server} waits on a channel.");
    let rule = "the service must keep receiving from the apply channel";
    let diagnosis = Diagnosis::new(summary, rule)
        .note(format!("\"{}\" {}", sender.name, sender.status.as_ref()?))
        .help(BLOCKED_SERVICE_HELP);
    Some(Cause {
        roots: vec![root],
        diagnosis,
    })
}

const BLOCKED_SERVICE_HELP: &str =
    "a result may have no handler waiting for it, so give that channel room for one message";

/// A thread that other threads wait for, and that itself waits for something other than a lock.
struct HeldLock<'a> {
    graph: &'a WaitGraph<'a>,
    node: Node,
    server: usize,
    status: &'a ThreadStatus,
    /// The groups that wait for the lock. There is at least one.
    waiters: Vec<&'a ThreadGroup>,
    /// Whether the simulator identified the holder, so that it is not just a guess.
    is_certain: bool,
}

fn find_held_locks<'a>(graph: &'a WaitGraph<'a>) -> Vec<HeldLock<'a>> {
    let held_by = |node: Node| {
        let holder = &graph.groups[node];
        let status = holder.status.as_ref()?;
        let is_waiting = !matches!(
            status.wait_reason,
            WaitReason::Lock | WaitReason::Running | WaitReason::Unknown
        );
        let waiters = graph.lock_waiters(node);
        let first_edge = graph.lock_edge(*waiters.first()?)?;
        is_waiting.then_some(HeldLock {
            graph,
            node,
            // A thread of the test holds the lock of the server that it has called.
            server: (std::iter::once(&node).chain(&waiters))
                .find_map(|node| graph.groups[*node].single_server())?,
            status,
            waiters: waiters.iter().map(|node| &graph.groups[*node]).collect(),
            is_certain: first_edge.is_certain,
        })
    };
    graph.nodes().filter_map(held_by).collect()
}

/// Returns "holds" for a fact, and "seems to hold" for a guess.
pub(super) fn holding_verb(is_certain: bool) -> &'static str {
    if is_certain { "holds" } else { "seems to hold" }
}

impl HeldLock<'_> {
    fn holder(&self) -> &ThreadGroup {
        &self.graph.groups[self.node]
    }

    fn diagnosis(&self) -> Diagnosis {
        let (activity, wait, help) = match self.status.wait_reason {
            WaitReason::RpcReply => (
                "an RPC",
                "waits for a reply".to_string(),
                RELEASE_LOCK_BEFORE_RPC_HELP,
            ),
            WaitReason::ChannelSend => (
                "a send",
                "waits on a channel".to_string(),
                if is_in_service(self.holder()) {
                    BLOCKED_SERVICE_HELP
                } else {
                    "copy what you need, release the lock, and then send"
                },
            ),
            other => (
                "a wait",
                other.to_string(),
                "release the lock before you wait, for example with `drop`",
            ),
        };
        let summary = format!(
            "lock held across {activity}. Server {} {} a lock while it {wait}.",
            self.server,
            holding_verb(self.is_certain)
        );
        let mut threads_wait = match self.waiters.iter().map(|group| group.thread_count).sum() {
            1_usize => "1 thread waits".to_string(),
            count => format!("{count} threads wait"),
        };
        let lacks_backtrace = |group: &ThreadGroup| {
            group.status.is_none() && group.single_server() == Some(self.server)
        };
        if self.graph.groups.iter().any(lacks_backtrace) {
            threads_wait.insert_str(0, "at least ");
        }
        let locations = format_wait_locations(&self.waiters);
        let diagnosis = Diagnosis::new(summary, NO_BLOCKING_UNDER_LOCK_RULE)
            .note(format!(
                "\"{}\" {}",
                self.holder().name,
                self.describe_wait()
            ))
            .note(format!(
                "{threads_wait} for {} at {locations}",
                self.describe_lock()
            ))
            .help(help);
        self.describe_chain()
            .into_iter()
            .fold(diagnosis, Diagnosis::note)
    }

    fn describe_lock(&self) -> String {
        let lock = self
            .waiters
            .iter()
            .find_map(|group| LockId::awaited_by(group));
        lock.map_or("its lock".to_string(), |lock| lock.describe())
    }

    /// Returns a verb phrase that says why and where the holder is waiting.
    fn describe_wait(&self) -> String {
        let status = self.status;
        let Some(rpc) = self.graph.rpc(self.node) else {
            return status.to_string();
        };
        let mut text = format!("waits for the reply to {rpc}, at {}", status.current_line);
        if let Some(caller) = status.displayed_callers().next() {
            text += &format!(", called from {caller}");
        }
        text
    }

    /// Describes each link of the longest chain of threads that wait for the holder through other
    /// locks. The result is empty if all of them wait for it directly.
    fn describe_chain(&self) -> Vec<String> {
        let chain = self.graph.longest_lock_chain_to(self.node);
        if chain.len() <= 2 {
            return Vec::new();
        }
        let describe = |node: &Node| describe_link(self.graph, *node);
        chain.iter().filter_map(describe).collect()
    }
}

/// Lists the source lines at which these threads are waiting, with the most common first.
pub(super) fn format_wait_locations(groups: &[&ThreadGroup]) -> String {
    let counts = groups.iter().filter_map(|group| {
        let location = group.status.as_ref()?.current_line.to_string();
        Some((location, group.thread_count))
    });
    let totals = sum_by_name(counts);
    let mut locations = Vec::from_iter(totals.into_iter().map(|(location, _)| location));
    if locations.len() > MAX_LISTED_WAIT_LOCATIONS {
        locations.truncate(MAX_LISTED_WAIT_LOCATIONS);
        locations.push("elsewhere".to_string());
    }
    locations.join(" and ")
}
