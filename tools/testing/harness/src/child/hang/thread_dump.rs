//! Lists threads with what they wait for and their lines in the solution, with the cause first.
//!
//! The threads that hold others up come first, then those that wait for a lock, and then the
//! handlers and clerks. The rest are listed briefly. Threads with the same purpose and place share
//! an entry, whatever their server. The order rests on guesses, but the text does not.

use super::findings::is_in_service;
use super::live_threads::TEST_THREAD_NAME;
use super::wait_graph::{Node, WaitGraph, wait_reason};
use crate::child::source_files::is_server_or_clerk_file;
use crate::child::thread_groups::{ThreadGroup, mask_numbers};
use crate::child::wait_reason::WaitReason;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The maximum number of lines for threads that wait neither for a lock nor in a send. If the cause
/// is known, only the pending operation's handler and clerk get one.
const MAX_UNBLOCKED_LINES: usize = 5;

const MAX_SHOWN_CALLERS: usize = 2;

/// The number of entries in a line of a brief list. A longer line could be cut off.
const MAX_BRIEF_ENTRIES: usize = 5;

/// The server that a clerk waits for.
pub(super) struct AwaitedServer {
    pub(super) number: usize,
    /// The name of the client that waits, such as "client 3".
    pub(super) client: String,
}

#[derive(Default)]
pub(super) struct ThreadDump {
    pub(super) shown: String,
    /// The lines after `shown`, for the threads that may be idle. A diagnosis makes them needless.
    pub(super) maybe_idle: String,
    /// The lines of the threads that the two above list only briefly or not at all.
    pub(super) omitted: String,
    /// Where the threads of `shown` wait. Unlike their number, this stays the same during a hang.
    pub(super) places: BTreeSet<String>,
}

impl ThreadDump {
    /// Lists the threads in `graph`, starting with `roots`. It only counts the `crashed_count`
    /// threads of crashed servers.
    pub(super) fn new(
        graph: &WaitGraph<'_>,
        roots: &[Node],
        awaited: Option<AwaitedServer>,
        crashed_count: usize,
    ) -> ThreadDump {
        let mut dump = ThreadDump::default();
        let lines = merge_groups(graph, roots, awaited.as_ref());
        let mut room = MAX_UNBLOCKED_LINES;
        let mut waiting = Vec::new();
        let mut others = Vec::new();
        let last_shown = match roots {
            [] => Role::Active,
            _ => Role::AwaitedClient,
        };
        for queue in lines.chunk_by(|a, b| a.role == Role::Victim && b.role == Role::Victim) {
            let line = &queue[0];
            if queue.len() > 1 {
                dump.shown += &list_briefly("waiting for a lock", &Vec::from_iter(queue));
            } else if line.role <= Role::LockWaiter || (line.role <= last_shown && room > 0) {
                room -= usize::from(line.role > Role::LockWaiter);
                dump.shown += &format!("  {line}\n");
                dump.places.extend(line.lasting_place());
                continue;
            } else if line.role == Role::Waiting {
                waiting.push(line);
            } else if line.role != Role::OutsideSolution {
                others.push(line);
            }
            dump.omitted
                .extend(queue.iter().map(|l| format!("  {l}\n")));
        }
        dump.shown += &list_briefly("others", &others);
        dump.maybe_idle = list_briefly("on a channel, condition variable or timer", &waiting);
        let parts = [&mut dump.shown, &mut dump.maybe_idle];
        if let Some(first) = parts.into_iter().find(|part| !part.is_empty()) {
            first.insert_str(0, "Threads:\n");
            if crashed_count > 0 {
                *first += &format!("  of crashed servers: {crashed_count}\n");
            }
        }
        dump
    }
}

/// The part that threads play in a hang, in the order of their lines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    /// The diagnosis is about it.
    Root,
    /// Others wait for its lock, and it waits for something else than a lock.
    Holder,
    /// A thread of the key/value service that waits in a send. Raft may be waiting for it.
    ServiceSender,
    Sender,
    /// Others wait for its lock, and it waits for another lock.
    Link,
    /// It only waits for a lock whose holder has been found.
    Victim,
    /// It waits for a lock whose holder is unknown.
    LockWaiter,
    /// A handler on the server that a clerk waits for.
    AwaitedHandler,
    /// That clerk, or the test.
    AwaitedClient,
    Client,
    Handler,
    /// Any other thread of the solution that is not `Waiting`.
    Active,
    /// A server's own thread that sleeps, receives or awaits a notification, without a known lock.
    Waiting,
    /// It runs only the code of the test or of labrpc, and is listed only in the log.
    OutsideSolution,
}

/// Threads with the same purpose at the same place.
struct DumpLine<'a> {
    role: Role,
    /// A clause that starts with "; ", or nothing if the place is unknown.
    place: String,
    /// There is at least one.
    groups: Vec<&'a ThreadGroup>,
}

impl DumpLine<'_> {
    fn thread_count(&self) -> usize {
        self.groups.iter().map(|group| group.thread_count).sum()
    }

    fn purpose(&self) -> String {
        purpose(&self.groups[0].name)
    }

    /// Returns the place, unless such threads come and go in a hang, as a clerk that retries does.
    fn lasting_place(&self) -> Option<String> {
        match self.role {
            Role::Victim | Role::AwaitedClient | Role::Client | Role::Active => None,
            _ => Some(self.place.clone()),
        }
    }
}

impl fmt::Display for DumpLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match &self.groups[..] {
            [group] => group.name.clone(),
            groups => add_servers(&self.purpose(), groups),
        };
        match self.thread_count() {
            1 => write!(f, "1 thread: {name}{}", self.place),
            count => write!(f, "{count} threads: {name}{}", self.place),
        }
    }
}

/// Returns "server 1: NAME" or "NAME of servers 1 2".
fn add_servers(name: &str, groups: &[&ThreadGroup]) -> String {
    let servers = BTreeSet::from_iter(groups.iter().filter_map(|group| group.single_server()));
    match &Vec::from_iter(servers.iter().map(usize::to_string))[..] {
        [] => name.to_string(),
        [server] => format!("server {server}: {name}"),
        servers => format!("{name} of servers {}", servers.join(" ")),
    }
}

/// Returns lines such as "LABEL: 5 ticker at raft.rs:7; 4 apply loop at server.rs:9".
fn list_briefly(label: &str, lines: &[&DumpLine<'_>]) -> String {
    let mut text = String::new();
    for chunk in lines.chunks(MAX_BRIEF_ENTRIES) {
        let entries = chunk.iter().map(|line| {
            let place = describe_brief_place(line.groups[0]).unwrap_or_default();
            format!("{} {}{place}", line.thread_count(), line.purpose())
        });
        text += &format!("  {label}: {}\n", Vec::from_iter(entries).join("; "));
    }
    text
}

/// Returns "append to …" for "server 1: append to 2".
fn purpose(name: &str) -> String {
    mask_numbers(&record::task_name_without_server(&name.into()))
}

/// Returns the lines in the order of their roles. A line has the first role of any of its groups.
fn merge_groups<'a>(
    graph: &WaitGraph<'a>,
    roots: &[Node],
    awaited: Option<&AwaitedServer>,
) -> Vec<DumpLine<'a>> {
    let mut lines = BTreeMap::new();
    for (node, group) in graph.groups.iter().enumerate() {
        let place = describe_place_in_solution(graph, node);
        let role = if roots.contains(&node) {
            Role::Root
        } else if place.is_some() || may_be_in_solution(group) {
            find_role(graph, node, awaited)
        } else {
            Role::OutsideSolution
        };
        let place = place.unwrap_or_else(|| group.describe_location());
        let key = (purpose(&group.name), place.clone());
        let line = lines.entry(key).or_insert(DumpLine {
            role,
            place,
            groups: Vec::new(),
        });
        line.role = line.role.min(role);
        line.groups.push(group);
    }
    let mut lines = Vec::from_iter(lines.into_values());
    // If apply loops wait at different places, some may be stuck, so each gets a line of its own.
    let waiting = lines.iter().filter(|line| line.role == Role::Waiting);
    let purposes = Vec::from_iter(waiting.map(DumpLine::purpose));
    for line in &mut lines {
        let is_split = purposes.iter().filter(|p| **p == line.purpose()).count() > 1;
        if line.role == Role::Waiting && is_in_service(line.groups[0]) && is_split {
            line.role = Role::Active;
        }
    }
    lines.sort_by_key(|line| line.role);
    lines
}

/// Without a backtrace, only the name and the origin of a thread are known.
fn may_be_in_solution(group: &ThreadGroup) -> bool {
    group.status.is_none()
        && match group.spawn_site {
            Some(site) => is_server_or_clerk_file(sim::os::source_file(site)),
            None => !group.servers.is_empty(),
        }
}

fn find_role(graph: &WaitGraph<'_>, node: Node, awaited: Option<&AwaitedServer>) -> Role {
    use WaitReason::{ChannelReceive, ChannelSend, Condvar, Lock, Select, Sleep};
    let group = &graph.groups[node];
    let has_waiters = !graph.lock_waiters(node).is_empty();
    let may_hold_lock = group.holds_lock == Some(true) || !graph.guards(node).is_empty();
    let is_on_awaited_server = awaited.is_some_and(|server| group.servers.contains(&server.number));
    let is_awaited_client = awaited.is_some_and(|server| {
        let mut names = group
            .clients
            .iter()
            .map(|number| format!("client {number}"));
        names.any(|name| name == server.client)
    });
    match wait_reason(group) {
        Some(Lock) if has_waiters => Role::Link,
        Some(Lock) if graph.lock_edge(node).is_some() => Role::Victim,
        Some(Lock) => Role::LockWaiter,
        _ if has_waiters => Role::Holder,
        Some(ChannelSend) if is_in_service(group) => Role::ServiceSender,
        Some(ChannelSend) => Role::Sender,
        _ if group.is_handler && is_on_awaited_server => Role::AwaitedHandler,
        _ if group.is_handler => Role::Handler,
        _ if is_awaited_client || group.name == TEST_THREAD_NAME => Role::AwaitedClient,
        _ if group.servers.is_empty() => Role::Client,
        Some(ChannelReceive | Condvar | Select | Sleep)
            // If every thread is blocked for good, each of them matters.
            if !may_hold_lock && !sim::is_deadlocked() =>
        {
            Role::Waiting
        }
        _ => Role::Active,
    }
}

/// Returns a clause such as "; sleeps at FILE:LINE", if the backtrace has a line of the solution.
fn describe_place_in_solution(graph: &WaitGraph<'_>, node: Node) -> Option<String> {
    let group = &graph.groups[node];
    let status = group.status.as_ref()?;
    let mut lines = status
        .lines()
        .filter(|line| is_server_or_clerk_file(&line.file));
    let innermost = lines.next()?;
    let reason = status.wait_reason;
    let mut text = format!("; {reason} {} {innermost}", status.preposition);
    // The compiler merges equal closures, so the line of one that only calls on may be wrong.
    let callers = lines.filter(|line| !line.function.is_empty());
    // The trace shows which request a clerk waits for.
    let is_clerks_call = group.servers.is_empty() && status.wait_reason == WaitReason::RpcReply;
    for caller in callers.take(if is_clerks_call { 0 } else { MAX_SHOWN_CALLERS }) {
        let file = file_name(&caller.file);
        text += &format!(", from {file}:{} {}", caller.line, caller.function);
    }
    if let Some(id) = group.lock_holder_id
        && let Some(holder) = graph.groups.iter().find(|other| other.ids.contains(&id))
    {
        text += &format!("; held by \"{}\"", purpose(&holder.name));
    }
    if group.holds_lock == Some(true) {
        text += "; holds a lock";
    }
    if let Some(guard) = graph.guards(node).first() {
        let file = file_name(&guard.file);
        text += &format!("; guard in scope: {} at {file}:{}", guard.lock, guard.line);
    }
    Some(text)
}

/// Returns the innermost line of the solution, or else the line that started the threads.
fn describe_brief_place(group: &ThreadGroup) -> Option<String> {
    let Some(status) = &group.status else {
        let site = group.spawn_site?;
        let file = file_name(site.file());
        return Some(format!(" started at {file}:{}", site.line()));
    };
    let line = status.lines().find(|l| is_server_or_clerk_file(&l.file))?;
    let file = file_name(&line.file);
    Some(format!(" {} {file}:{}", status.preposition, line.line))
}

fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or(path)
}
