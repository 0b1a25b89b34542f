//! Events for crashes, partitions and other injected faults.

use super::event::{Anchor, Event};
use crate::partitions::{
    SAME_EVENT_WINDOW, format_partition, format_server_list, partition_changes,
};
use record::actions::{Action, Step, Steps};
use record::{ClusterEvents, Focus, LifecycleEvent};
use std::collections::HashSet;
use std::time::Duration;

/// Returns the events for all faults, unsorted. Faults that affect a single server are included
/// only if that server satisfies `is_relevant`.
pub(super) fn fault_events(
    servers: &ClusterEvents,
    steps: &Steps,
    is_relevant: &dyn Fn(usize) -> bool,
) -> Vec<Event> {
    let mut events: Vec<Event> = group_lifecycle_events(servers, is_relevant)
        .iter()
        .map(|group| group.to_event(servers, steps))
        .collect();
    events.extend(partition_events(servers));
    events.extend(network_events(servers));
    events.extend(
        steps
            .as_slice()
            .iter()
            .filter_map(|step| step_event(step, is_relevant)),
    );
    events
}

/// Returns the event for an injected action. Returns `None` if its servers are irrelevant, or if it
/// is reported elsewhere, as crashes are.
fn step_event(step: &Step, is_relevant: &dyn Fn(usize) -> bool) -> Option<Event> {
    let Step {
        at, act: action, ..
    } = step;
    let servers = action.referenced_servers();
    if !servers.is_empty() && !servers.iter().any(|server| is_relevant(*server)) {
        return None;
    }
    let anchor = match servers[..] {
        [server] => Anchor::Focus(Focus::Server(server)),
        _ => Anchor::Cluster,
    };
    let until = match action {
        Action::CrashAt(..) => return None,
        Action::Pause(_, duration) | Action::Stall(_, duration) => *at + *duration,
        // Any other action can have consequences much later.
        _ => Duration::MAX,
    };
    Some(Event::new(*at, anchor, action.describe()?).lasting_until(until))
}

/// Returns an event for each time that the network was partitioned or healed.
pub(crate) fn partition_events(servers: &ClusterEvents) -> Vec<Event> {
    let changes = partition_changes(servers);
    let mut events = Vec::new();
    for (position, (at, partition)) in changes.iter().enumerate() {
        let event = |description| Event::new(*at, Anchor::Cluster, description);
        let next_change = changes
            .get(position + 1)
            .map_or(Duration::MAX, |(next, _)| *next);
        events.push(match &partition[..] {
            // A network that starts out fully connected is not worth mentioning.
            [] if position == 0 => continue,
            [] => event("the network was healed".to_string()).lasting_until(*at),
            [_, isolated] if isolated.len() == 1 => {
                let server = isolated[0];
                let was_isolated = position > 0 && changes[position - 1].1.contains(isolated);
                let description = if was_isolated {
                    format!("the network was healed, except for server {server}")
                } else {
                    format!("server {server} was disconnected")
                };
                event(description).lasting_until(next_change)
            }
            _ => event(format!(
                "the network was partitioned: {}",
                format_partition(partition)
            ))
            .lasting_until(next_change),
        });
    }
    events
}

/// Returns an event for each change in the network's reliability after the initial setting.
fn network_events(servers: &ClusterEvents) -> Vec<Event> {
    let settings: Vec<_> = servers.networks.iter().collect();
    let mut events = Vec::new();
    for position in 1..settings.len() {
        let (_, previous) = settings[position - 1];
        let &(at, current) = settings[position];
        let next_change = settings
            .get(position + 1)
            .map_or(Duration::MAX, |(next, _)| *next);
        let mut add = |description, until| {
            events.push(Event::new(at, Anchor::Network, description).lasting_until(until));
        };
        match (previous.is_unreliable, current.is_unreliable) {
            (false, true) => add("the network became unreliable", next_change),
            (true, false) => add("the network became reliable", at),
            _ => {}
        }
        match (previous.reorders, current.reorders) {
            (false, true) => add("the network began to reorder replies", next_change),
            (true, false) => add("the network stopped reordering replies", at),
            _ => {}
        }
    }
    events
}

/// The ways in which a server can go down or come up.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LifecycleChange {
    Crash,
    Start,
    /// A crash that is immediately followed by a start.
    Restart,
}

/// Servers that crashed, started or restarted at practically the same time.
struct LifecycleGroup {
    at: Duration,
    change: LifecycleChange,
    servers: Vec<usize>,
}

/// Groups the simultaneous crashes and starts of relevant servers. Initial starts are skipped.
fn group_lifecycle_events(
    servers: &ClusterEvents,
    is_relevant: &dyn Fn(usize) -> bool,
) -> Vec<LifecycleGroup> {
    let mut started_servers = HashSet::new();
    let mut groups: Vec<LifecycleGroup> = Vec::new();
    for &LifecycleEvent { at, server, is_up } in servers.lives.iter() {
        let is_initial_start = started_servers.insert(server);
        if is_initial_start || !is_relevant(server) {
            continue;
        }
        let is_simultaneous = |group: &LifecycleGroup| at <= group.at + SAME_EVENT_WINDOW;
        let has_just_crashed = groups.last().is_some_and(|last| {
            last.change == LifecycleChange::Crash
                && last.servers == [server]
                && is_simultaneous(last)
        });
        let change = if !is_up {
            LifecycleChange::Crash
        } else if has_just_crashed {
            groups.pop();
            LifecycleChange::Restart
        } else {
            LifecycleChange::Start
        };
        match groups.last_mut() {
            Some(last)
                if last.change == change
                    && is_simultaneous(last)
                    && !last.servers.contains(&server) =>
            {
                last.servers.push(server)
            }
            _ => groups.push(LifecycleGroup {
                at,
                change,
                servers: vec![server],
            }),
        }
    }
    groups
}

impl LifecycleGroup {
    fn to_event(&self, cluster: &ClusterEvents, steps: &Steps) -> Event {
        let description = self.describe(steps);
        let first_server = self.servers[0];
        if self.change != LifecycleChange::Crash {
            return Event::new(self.at, Anchor::Start(first_server), description)
                .lasting_until(self.at);
        }
        let next_start = cluster.lives.iter().find(|event| {
            event.is_up && event.at > self.at && self.servers.contains(&event.server)
        });
        let until = next_start.map_or(Duration::MAX, |start| start.at);
        Event::new(self.at, Anchor::Crash(first_server), description).lasting_until(until)
    }

    fn describe(&self, steps: &Steps) -> String {
        let verb = match self.change {
            LifecycleChange::Crash => "crashed",
            LifecycleChange::Start => "restarted",
            LifecycleChange::Restart => "crashed and restarted",
        };
        let [server] = self.servers[..] else {
            return format!("servers {} {verb}", format_server_list(&self.servers));
        };
        if self.change == LifecycleChange::Crash
            && let Some(description) = describe_crash_point(steps, server, self.at)
        {
            return description;
        }
        format!("server {server} {verb}")
    }
}

/// If the crash of `server` at `time` was injected at a crash point, returns that step's
/// description.
fn describe_crash_point(steps: &Steps, server: usize, time: Duration) -> Option<String> {
    let step = steps.as_slice().iter().find(|step| {
        matches!(step.act, Action::CrashAt(target, _) if target == server)
            && (step.at..step.at + SAME_EVENT_WINDOW).contains(&time)
    })?;
    step.act.describe()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};

    #[test]
    fn two_quick_restarts_of_one_server_are_two_events() {
        let servers = recording_from_script("10 down 0; 10 up 0; 10 down 0; 10 up 0").servers;

        let groups = group_lifecycle_events(&servers, &|_| true);
        let describe = |group: &LifecycleGroup| group.describe(&Steps::NONE);
        let descriptions: Vec<String> = groups.iter().map(describe).collect();
        assert_eq!(descriptions, ["server 0 crashed and restarted"; 2]);
    }

    #[test]
    fn fault_that_goes_on_is_not_reported_as_beginning_or_ending() {
        let mut servers = recording_from_script("").servers;
        for (at, other, is_connected) in [(0, 1, true), (0, 2, true), (1, 1, false), (1, 2, false)]
        {
            servers.record_link(at * 100 * MILLISECOND, 0, other, is_connected);
        }
        servers.record_link(200 * MILLISECOND, 0, 1, true);
        for reorders in [true, false] {
            servers.update_network_faults(300 * MILLISECOND, |faults| {
                faults.is_unreliable = true;
                faults.reorders = reorders;
            });
        }
        let events = fault_events(&servers, &Steps::NONE, &|_| true);
        let texts = Vec::from_iter(events.iter().map(|event| &event.description));
        let expected = [
            "the network was partitioned: 0 | 1 | 2",
            "the network was healed, except for server 2",
            "the network stopped reordering replies",
        ];
        assert_eq!(texts, expected);
    }

    #[test]
    fn fault_events_last_until_the_fault_ends() {
        let mut servers = recording_from_script("10 down 0; 20 up 0").servers;
        for (one, other) in [(0, 1), (0, 2), (1, 2)] {
            servers.record_link(Duration::ZERO, one, other, true);
        }
        for (at, is_connected) in [(30, false), (40, true), (50, false)] {
            servers.record_link(at * MILLISECOND, 0, 2, is_connected);
            servers.record_link(at * MILLISECOND, 1, 2, is_connected);
        }
        for (at, is_unreliable) in [(0, false), (60, true), (70, false)] {
            servers.update_network_faults(at * MILLISECOND, |faults| {
                faults.is_unreliable = is_unreliable;
            });
        }

        let events = fault_events(&servers, &Steps::NONE, &|_| true);
        let actual = events
            .iter()
            .map(|e| (e.at.as_millis(), e.until, &*e.description));
        let isolation = "server 2 was disconnected";
        let expected = [
            (10, 20 * MILLISECOND, "server 0 crashed"),
            (20, 20 * MILLISECOND, "server 0 restarted"),
            (30, 40 * MILLISECOND, isolation),
            (40, 40 * MILLISECOND, "the network was healed"),
            (50, Duration::MAX, isolation),
            (60, 70 * MILLISECOND, "the network became unreliable"),
            (70, 70 * MILLISECOND, "the network became reliable"),
        ];
        assert_eq!(Vec::from_iter(actual), expected);

        let events = fault_events(&servers, &Steps::NONE, &|server| server == 1);
        assert_eq!(
            events.len(),
            5,
            "the crash and restart of server 0 should be omitted"
        );
    }
}
