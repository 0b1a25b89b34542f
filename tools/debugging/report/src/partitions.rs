//! The network partitions of a test.

use crate::analysis::event::{Anchor, Event};
use record::{Groups, Servers};
use std::cmp::Reverse;
use std::time::Duration;

/// Changes of links and crashes that follow each other within this time are one event.
pub(super) const SAME_EVENT_WINDOW: Duration = Duration::from_millis(1);

/// Groups of servers that reach each other, the largest first. Empty: all reach each other.
type Division = Vec<Vec<usize>>;

/// Which of the running servers reach each other, an item for each change. Servers that are down reach nobody: that is no news.
pub(super) fn partition_changes(servers: &Servers) -> Vec<(Duration, Division)> {
    let is_up = |server: usize, at: Duration| {
        let last = servers
            .lives
            .iter()
            .rfind(|life| life.server == server && life.at <= at);
        last.is_some_and(|life| life.is_up)
    };
    let mut divisions: Vec<(Duration, Division)> = Vec::new();
    let later = servers
        .groups
        .iter()
        .skip(1)
        .map(|next| next.at)
        .chain([Duration::MAX]);
    for (Groups { at, lowest }, later) in servers.groups.iter().zip(later) {
        let up: Vec<usize> = (0..lowest.len())
            .filter(|server| is_up(*server, *at))
            .collect();
        if later <= *at + SAME_EVENT_WINDOW || up.len() < 2 {
            continue;
        }
        let mut parts = Division::new();
        for server in &up {
            match parts
                .iter_mut()
                .find(|part| lowest[part[0]] == lowest[*server])
            {
                Some(part) => part.push(*server),
                None => parts.push(vec![*server]),
            }
        }
        parts.sort_by_key(|part| (Reverse(part.len()), part[0]));
        if parts.len() == 1 {
            parts.clear();
        }
        // A server that restarts is connected again: that is no news either.
        if divisions.last().is_none_or(|(_, before)| *before != parts) {
            divisions.push((*at, parts));
        }
    }
    divisions
}

/// The groups in words: "0 1 2 | 3 4".
pub(super) fn format_partition(groups: &Division) -> String {
    groups
        .iter()
        .map(|group| joined(group))
        .collect::<Vec<_>>()
        .join(" | ")
}

/// The partitions, and their ends.
pub(super) fn partitions(servers: &Servers) -> Vec<Event> {
    let divisions = partition_changes(servers);
    let later = divisions
        .iter()
        .skip(1)
        .map(|next| next.0)
        .chain([Duration::MAX]);
    let events = divisions.iter().zip(later).map(|((at, groups), later)| {
        let (what, until) = match &groups[..] {
            [] => ("all servers reach each other again".to_string(), *at),
            [_, alone] if alone.len() == 1 => (
                format!("server {} is cut off from the others", alone[0]),
                later,
            ),
            _ => (
                format!("the servers are divided: {}", format_partition(groups)),
                later,
            ),
        };
        Event {
            until,
            ..Event::new(*at, Anchor::Partition, what)
        }
    });
    // That they reach each other at first is no news.
    events
        .skip(usize::from(
            divisions
                .first()
                .is_some_and(|(_, groups)| groups.is_empty()),
        ))
        .collect()
}

pub(crate) fn joined(servers: &[usize]) -> String {
    servers
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join(" ")
}
