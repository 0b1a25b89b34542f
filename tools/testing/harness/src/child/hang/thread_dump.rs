//! Lists threads with what they wait for and their lines in the solution, with the cause first.
//!
//! The threads that hold others up come first, then those that wait for a lock, and then the
//! handlers and clerks. Idle threads are only counted. Threads with the same purpose at the same
//! place share a line, whatever their server. The order rests on guesses, but the text does not.

use super::findings::is_in_service;
use super::live_threads::TEST_THREAD_NAME;
use super::wait_graph::{Node, WaitGraph, wait_reason};
use crate::child::source_files::is_server_or_clerk_file;
use crate::child::thread_groups::{ThreadGroup, mask_numbers, sum_by_name};
use crate::child::wait_reason::WaitReason;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The maximum number of lines for threads that wait neither for a lock nor in a send. If the cause
/// is known, only the pending operation's handler and clerk get one.
const MAX_UNBLOCKED_LINES: usize = 5;

const MAX_SHOWN_CALLERS: usize = 2;

/// How many purposes a line of several kinds of threads names.
const MAX_NAMED_PURPOSES: usize = 4;

/// The server that a clerk waits for.
pub(super) struct AwaitedServer {
    pub(super) number: usize,
    /// The name of the client that waits, such as "client 3".
    pub(super) client: String,
}

#[derive(Default)]
pub(super) struct ThreadDump {
    pub(super) shown: String,
    /// The lines of the threads that `shown` only counts or sums up.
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
        let mut idle = Vec::new();
        let mut other_count = 0;
        let last_shown = match roots {
            [] => Role::Active,
            _ => Role::AwaitedClient,
        };
        for queue in lines.chunk_by(|a, b| a.role == Role::Victim && b.role == Role::Victim) {
            let line = &queue[0];
            if queue.len() > 1 {
                dump.shown += &format!("  {}\n", describe_queue(queue));
            } else if line.role <= Role::LockWaiter || (line.role <= last_shown && room > 0) {
                room -= usize::from(line.role > Role::LockWaiter);
                dump.shown += &format!("  {line}\n");
                dump.places.extend(line.lasting_place());
                continue;
            } else if line.role == Role::Idle {
                idle.push(line);
            } else if line.role != Role::OutsideSolution {
                other_count += line.thread_count();
            }
            dump.omitted
                .extend(queue.iter().map(|l| format!("  {l}\n")));
        }
        if dump.shown.is_empty() && idle.is_empty() {
            return dump;
        }
        let counts = format_counts(&idle, other_count, crashed_count);
        dump.shown = format!("Threads:\n{}{counts}", dump.shown);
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
    /// Any other thread that is not known to be idle.
    Active,
    /// A server's own thread that sleeps or waits for work, without a lock.
    Idle,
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
        let count = format_thread_count(self.thread_count());
        write!(f, "{count}: {name}{}", self.place)
    }
}

fn format_thread_count(count: usize) -> String {
    match count {
        1 => "1 thread".to_string(),
        _ => format!("{count} threads"),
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

/// Sums up the lines of threads that only wait for a lock.
fn describe_queue(queue: &[DumpLine<'_>]) -> String {
    let mut numbers: BTreeMap<&str, BTreeSet<u32>> = BTreeMap::new();
    let groups = queue.iter().flat_map(|line| &line.groups);
    for status in groups.filter_map(|group| group.status.as_ref()) {
        let line = &status.current_line;
        numbers.entry(&line.file).or_default().insert(line.line);
    }
    let places = numbers.iter().map(|(file, numbers)| {
        let numbers = Vec::from_iter(numbers.iter().map(u32::to_string));
        format!("{file}:{}", numbers.join(", "))
    });
    format!(
        "{}: {}; each waits for a lock at {}",
        format_thread_count(queue.iter().map(DumpLine::thread_count).sum()),
        list_purposes(queue.iter()),
        Vec::from_iter(places).join(" or ")
    )
}

/// Returns a list such as "5 ticker, 4 apply loop", with the most common purpose first.
fn list_purposes<'a>(lines: impl Iterator<Item = &'a DumpLine<'a>>) -> String {
    let totals = sum_by_name(lines.map(|line| (line.purpose(), line.thread_count())));
    let (named, others) = totals.split_at(totals.len().min(MAX_NAMED_PURPOSES));
    let mut parts = Vec::from_iter(named.iter().map(|(name, count)| format!("{count} {name}")));
    if !others.is_empty() {
        let count: usize = others.iter().map(|(_, count)| count).sum();
        parts.push(format!("{count} more"));
    }
    parts.join(", ")
}

/// Returns the line that counts the threads that have no line of their own, if there are any.
fn format_counts(idle: &[&DumpLine<'_>], other_count: usize, crashed_count: usize) -> String {
    let mut parts = Vec::new();
    if !idle.is_empty() {
        parts.push(format!("idle: {}", list_purposes(idle.iter().copied())));
    }
    if other_count > 0 {
        parts.push(format!("other threads: {other_count}"));
    }
    if crashed_count > 0 {
        parts.push(format!("of crashed servers: {crashed_count}"));
    }
    if parts.is_empty() {
        return String::new();
    }
    format!("  {}\n", parts.join("; "))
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
    // If most apply loops wait at one line, those at another line do not wait for work.
    for index in 0..lines.len() {
        let line = &lines[index];
        let is_more_common = |other: &DumpLine<'_>| {
            other.role == Role::Idle
                && other.purpose() == line.purpose()
                && other.thread_count() > line.thread_count()
        };
        if line.role == Role::Idle
            && is_in_service(line.groups[0])
            && lines.iter().any(is_more_common)
        {
            lines[index].role = Role::Active;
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
    use WaitReason::{ChannelReceive, ChannelSend, Condvar, Lock, Parked, Select, Sleep};
    let group = &graph.groups[node];
    let has_waiters = !graph.lock_waiters(node).is_empty();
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
        Some(ChannelReceive | Condvar | Parked | Select | Sleep)
            // If every thread is blocked for good, no work can come.
            if graph.guards(node).is_empty() && !sim::is_deadlocked() =>
        {
            Role::Idle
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
    let mut text = format!("; {} at {innermost}", status.wait_reason);
    // The compiler merges equal closures, so the line of one that only calls on may be wrong.
    let callers = lines.filter(|line| !line.function.is_empty());
    // The trace shows which request a clerk waits for.
    let is_clerks_call = group.servers.is_empty() && status.wait_reason == WaitReason::RpcReply;
    for caller in callers.take(if is_clerks_call { 0 } else { MAX_SHOWN_CALLERS }) {
        let file = file_name(&caller.file);
        text += &format!(", from {file}:{} {}", caller.line, caller.function);
    }
    if let Some(holder) = &group.lock_holder {
        text += &format!("; held by \"{}\"", purpose(holder));
    }
    if let Some(guard) = graph.guards(node).first() {
        let file = file_name(&guard.file);
        text += &format!("; locked {} at {file}:{}", guard.lock, guard.line);
    }
    Some(text)
}

fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or(path)
}
