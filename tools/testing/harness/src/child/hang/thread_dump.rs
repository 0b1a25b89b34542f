//! Lists threads with what they wait for and their lines in the solution. It infers nothing.
//!
//! Threads with the same purpose at the same place share a line, whatever their server. Those that
//! wait for a lock or in a send come first, and are always shown. The other threads of their
//! servers and of the awaited server follow, with the clerks. The rest are counted.

use super::findings::is_in_service;
use super::live_threads::LiveThreads;
use super::wait_graph::wait_reason;
use crate::child::source_files::is_server_or_clerk_file;
use crate::child::thread_groups::{ThreadGroup, mask_numbers, task_name_without_server};
use crate::child::wait_reason::WaitReason;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The maximum number of lines for threads that wait neither for a lock nor in a send.
const MAX_UNBLOCKED_LINES: usize = 8;

const MAX_SHOWN_CALLERS: usize = 2;

/// The server that a clerk waits for.
#[derive(Clone, Copy)]
pub(super) struct AwaitedServer {
    pub(super) number: usize,
    /// A phrase that completes "server 2 ...".
    pub(super) reason: &'static str,
}

#[derive(Default)]
pub(super) struct ThreadDump {
    pub(super) shown: String,
    /// The lines of the threads that `shown` only counts.
    pub(super) omitted: String,
}

impl ThreadDump {
    /// Lists the threads of all servers if there is no `awaited` one.
    pub(super) fn new(threads: &LiveThreads, awaited: Option<AwaitedServer>) -> ThreadDump {
        let mut dump = ThreadDump::default();
        let mut relevant_servers = BTreeSet::from_iter(awaited.map(|server| server.number));
        let mut room = MAX_UNBLOCKED_LINES;
        let mut omitted_count = 0;
        for line in merge_groups(&threads.groups) {
            let servers = line.servers();
            let is_relevant =
                awaited.is_none() || servers.is_empty() || !servers.is_disjoint(&relevant_servers);
            if line.priority == Priority::Blocked {
                relevant_servers.extend(servers);
            } else if is_relevant && room > 0 && line.priority != Priority::OutsideSolution {
                room -= 1;
            } else {
                omitted_count += line.thread_count();
                dump.omitted += &format!("  {line}\n");
                continue;
            }
            dump.shown += &format!("  {line}\n");
        }
        if dump.shown.is_empty() {
            return dump;
        }
        let heading = match awaited {
            Some(AwaitedServer { number, reason }) => {
                format!("Threads (server {number} {reason}):")
            }
            None => "Threads:".to_string(),
        };
        dump.shown = format!("{heading}\n{}", dump.shown);
        dump.shown += &match (omitted_count, threads.crashed_count) {
            (0, 0) => String::new(),
            (others, 0) => format!("  other threads: {others}\n"),
            (others, crashed) => {
                format!("  other threads: {others}, and {crashed} of crashed servers\n")
            }
        };
        dump
    }
}

/// The order of the lines.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Priority {
    /// Waits for a lock or in a send.
    Blocked,
    Handler,
    Service,
    Other,
    /// Such an RPC is usually just addressed to a disconnected server.
    RaftAwaitingReply,
    /// Runs only the code of the test or of labrpc, and is never shown.
    OutsideSolution,
}

/// Threads with the same purpose at the same place.
struct DumpLine<'a> {
    priority: Priority,
    /// A clause that starts with "; ", or nothing if the place is unknown.
    place: String,
    /// There is at least one.
    groups: Vec<&'a ThreadGroup>,
}

impl DumpLine<'_> {
    fn servers(&self) -> BTreeSet<usize> {
        self.groups
            .iter()
            .filter_map(|group| group.single_server())
            .collect()
    }

    fn thread_count(&self) -> usize {
        self.groups.iter().map(|group| group.thread_count).sum()
    }
}

impl fmt::Display for DumpLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.thread_count() {
            1 => f.write_str("1 thread: ")?,
            count => write!(f, "{count} threads: ")?,
        }
        let name = &self.groups[0].name;
        let servers = Vec::from_iter(self.servers().iter().map(usize::to_string));
        match &servers[..] {
            _ if self.groups.len() == 1 => f.write_str(name)?,
            [] => f.write_str(&purpose(name))?,
            [server] => write!(f, "server {server}: {}", purpose(name))?,
            _ => write!(f, "{} of servers {}", purpose(name), servers.join(" "))?,
        }
        f.write_str(&self.place)
    }
}

/// Returns "append to …" for "server 1: append to 2".
fn purpose(name: &str) -> String {
    mask_numbers(&task_name_without_server(&name.into()))
}

/// Returns the lines in the order of their priorities.
fn merge_groups(groups: &[ThreadGroup]) -> Vec<DumpLine<'_>> {
    let mut lines = BTreeMap::new();
    for group in groups {
        let place = describe_place_in_solution(group);
        let priority = find_priority(group, place.is_some());
        let place = place.unwrap_or_else(|| group.describe_location());
        let key = (priority, purpose(&group.name), place.clone());
        let line = lines.entry(key).or_insert(DumpLine {
            priority,
            place,
            groups: Vec::new(),
        });
        line.groups.push(group);
    }
    lines.into_values().collect()
}

fn find_priority(group: &ThreadGroup, is_in_solution: bool) -> Priority {
    // Without a backtrace, only the name and the origin of a thread are known.
    let may_be_in_solution = group.status.is_none()
        && match group.spawn_site {
            Some(site) => is_server_or_clerk_file(sim::os::source_file(site)),
            None => !group.servers.is_empty(),
        };
    match wait_reason(group) {
        _ if !is_in_solution && !may_be_in_solution => Priority::OutsideSolution,
        Some(WaitReason::Lock | WaitReason::ChannelSend) => Priority::Blocked,
        _ if group.is_handler => Priority::Handler,
        _ if is_in_service(group) => Priority::Service,
        Some(WaitReason::RpcReply) => Priority::RaftAwaitingReply,
        _ => Priority::Other,
    }
}

/// Returns a clause such as "; sleeps at FILE:LINE", if the backtrace has a line of the solution.
fn describe_place_in_solution(group: &ThreadGroup) -> Option<String> {
    let status = group.status.as_ref()?;
    let mut lines = status
        .lines()
        .filter(|line| is_server_or_clerk_file(&line.file));
    let mut text = format!("; {} at {}", status.wait_reason, lines.next()?);
    // The compiler merges equal closures, so the line of one that only calls on may be wrong.
    let callers = lines.filter(|line| !line.function.is_empty());
    for caller in callers.take(MAX_SHOWN_CALLERS) {
        text += &format!(", called from {caller}");
    }
    if let Some(holder) = &group.lock_holder {
        text += &format!("; held by \"{}\"", purpose(holder));
    }
    Some(text)
}
