//! Derives the network partitions of a test from the recorded link changes.

use record::ClusterEvents;
use std::cmp::Reverse;
use std::time::Duration;

/// Link changes or crashes that follow each other within this time are reported as one event.
pub(crate) const SAME_EVENT_WINDOW: Duration = Duration::from_millis(1);

/// The groups of servers that can reach each other, largest first. It is empty if all running
/// servers are connected.
pub(crate) type Partition = Vec<Vec<usize>>;

/// Returns each change in how the running servers are partitioned, with its time.
///
/// Crashed servers are ignored, so a crash or a restart alone is not a change.
pub(crate) fn partition_changes(servers: &ClusterEvents) -> Vec<(Duration, Partition)> {
    let mut changes: Vec<(Duration, Partition)> = Vec::new();
    let mut link_changes = servers.groups.iter().peekable();
    while let Some(change) = link_changes.next() {
        // A test changes links one at a time. Skip the intermediate states.
        if link_changes
            .peek()
            .is_some_and(|next| next.at <= change.at + SAME_EVENT_WINDOW)
        {
            continue;
        }
        let running: Vec<usize> = (0..change.lowest.len())
            .filter(|server| is_running(servers, *server, change.at))
            .collect();
        if running.len() < 2 {
            continue;
        }
        let partition = group_servers(&running, &change.lowest);
        if changes
            .last()
            .is_none_or(|(_, previous)| *previous != partition)
        {
            changes.push((change.at, partition));
        }
    }
    changes
}

/// Returns how the servers that are running at `time` are partitioned. Unlike
/// [`partition_changes`], this notices a server that restarts without any link.
pub(crate) fn partition_at(servers: &ClusterEvents, time: Duration) -> Partition {
    let Some(change) = servers.groups.iter().rfind(|change| change.at <= time) else {
        return Partition::new();
    };
    let mut running: Vec<usize> = (0..change.lowest.len()).collect();
    running.retain(|server| is_running(servers, *server, time));
    group_servers(&running, &change.lowest)
}

fn is_running(servers: &ClusterEvents, server: usize, time: Duration) -> bool {
    let mut events = servers.lives.iter();
    let last_event = events.rfind(|event| event.server == server && event.at <= time);
    last_event.is_some_and(|event| event.is_up)
}

/// Groups `servers` by their connected component, which is `components[server]`.
fn group_servers(servers: &[usize], components: &[usize]) -> Partition {
    let mut groups = Partition::new();
    for &server in servers {
        match groups
            .iter_mut()
            .find(|group| components[group[0]] == components[server])
        {
            Some(group) => group.push(server),
            None => groups.push(vec![server]),
        }
    }
    if groups.len() == 1 {
        return Partition::new();
    }
    groups.sort_by_key(|group| (Reverse(group.len()), group[0]));
    groups
}

/// Formats a partition, as in "0 1 2 | 3 4".
pub(crate) fn format_partition(partition: &Partition) -> String {
    let groups: Vec<String> = partition
        .iter()
        .map(|group| format_server_list(group))
        .collect();
    groups.join(" | ")
}

/// Formats server numbers with spaces between them.
pub(crate) fn format_server_list(servers: &[usize]) -> String {
    servers
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}
