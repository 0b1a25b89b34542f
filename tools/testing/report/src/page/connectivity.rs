//! Combines the partitions of the network with the links that are blocked inside a partition.

use crate::partitions::{self, Partition, SAME_EVENT_WINDOW};
use record::{ClusterEvents, LinkSet};
use std::time::Duration;

/// Which servers can send requests to which.
#[derive(Default, PartialEq)]
pub(super) struct Connectivity {
    pub(super) groups: Partition,
    /// The links within a group that carry no requests, as pairs of sender and receiver.
    pub(super) blocked: Vec<(usize, usize)>,
}

impl Connectivity {
    fn new(groups: Partition, links: LinkSet, server_count: usize) -> Connectivity {
        let group_of = |server: usize| groups.iter().position(|group| group.contains(&server));
        let blocked = (0..server_count)
            .flat_map(|from| (0..server_count).map(move |to| (from, to)))
            .filter(|&(from, to)| from != to && group_of(from) == group_of(to))
            .filter(|&(from, to)| links.contains(from, to))
            .collect();
        Connectivity { groups, blocked }
    }

    /// Returns the label for the network's lane, such as "0 1 | 2 3 4" or "blocked: 0→1 2→1".
    pub(super) fn describe(&self) -> String {
        let mut parts = Vec::new();
        if !self.groups.is_empty() {
            parts.push(partitions::format_partition(&self.groups));
        }
        if !self.blocked.is_empty() {
            let links = self.blocked.iter().map(|(from, to)| format!("{from}→{to}"));
            parts.push(format!("blocked: {}", Vec::from_iter(links).join(" ")));
        }
        if parts.is_empty() {
            return "all connected".to_string();
        }
        parts.join("; ")
    }
}

/// Returns each change in the connectivity of the running servers, with its time.
pub(super) fn connectivity_changes(cluster: &ClusterEvents) -> Vec<(Duration, Connectivity)> {
    let blocked_links: Vec<(Duration, LinkSet)> = cluster.blocked_links.iter().copied().collect();
    let mut times: Vec<Duration> = cluster.groups.iter().map(|change| change.at).collect();
    // A server that restarts with no other server in reach changes no link.
    if let Some(&links_known_since) = times.first() {
        let starts = cluster.lives.iter().filter(|event| event.is_up);
        let start_times = starts.map(|event| event.at);
        times.extend(start_times.filter(|at| *at > links_known_since));
    }
    times.extend(blocked_links.iter().map(|(at, _)| *at));
    times.sort();

    let mut changes: Vec<(Duration, Connectivity)> = Vec::new();
    // A test changes links one at a time. Skip the intermediate states.
    for burst in times.chunk_by(|time, next| *next <= *time + SAME_EVENT_WINDOW) {
        let end = burst[burst.len() - 1];
        let earlier = &blocked_links[..blocked_links.partition_point(|(at, _)| *at <= end)];
        let links = earlier.last().map(|(_, links)| *links).unwrap_or_default();
        let groups = partitions::partition_at(cluster, end);
        let connectivity = Connectivity::new(groups, links, cluster.count);
        if changes.last().is_none_or(|(_, last)| *last != connectivity) {
            changes.push((end, connectivity));
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn server_that_restarts_without_a_link_is_cut_off() {
        let at = Duration::from_secs;
        let mut cluster = recording_from_script("1000 down 0; 3000 up 0").servers;
        cluster.record_link(at(2), 1, 2, true);

        let changes = connectivity_changes(&cluster);
        let labels = Vec::from_iter(changes.iter().map(|(at, state)| (*at, state.describe())));
        let expected = [(at(2), "all connected".into()), (at(3), "1 2 | 0".into())];
        assert_eq!(labels, expected);
    }
}
