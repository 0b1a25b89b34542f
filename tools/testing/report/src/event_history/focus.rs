//! Cites the operation, command or hang that a failure concerns.

use super::event::{Anchor, Event};
use crate::analysis::citation::Citation;
use crate::analysis::inference::Analysis;
use record::{ClusterEvents, CommandEvent};
use std::collections::HashSet;
use std::time::Duration;

/// The maximum number of other events at the same index that are shown for a wrong command.
const MAX_EVENTS_AT_SAME_INDEX: usize = 4;

/// Cites what the test objected to. The last citation is the failure itself, and the others are
/// what it contradicts.
pub(super) fn cite_failure(analysis: &Analysis<'_>) -> Vec<Citation> {
    if let Some(command) = analysis.focused_command() {
        return cite_command(&analysis.servers, command);
    }
    Vec::from_iter(analysis.focused_operation().map(Citation::of_operation))
}

/// Cites the start or apply `focus`, and the same server's previous event of that kind.
/// For each command at the same index, it also cites the first start and the first apply.
fn cite_command(servers: &ClusterEvents, focus: &CommandEvent) -> Vec<Citation> {
    let earlier = || servers.marks.iter().filter(|event| event.id < focus.id);
    let mut seen = HashSet::new();
    let mut related: Vec<&CommandEvent> = earlier()
        .filter(|event| event.index == focus.index)
        .filter(|event| seen.insert((&event.command, event.is_applied())))
        .collect();
    related.drain(..related.len().saturating_sub(MAX_EVENTS_AT_SAME_INDEX));
    related.extend(
        earlier().rfind(|event| {
            event.server == focus.server && event.is_applied() == focus.is_applied()
        }),
    );
    related.push(focus);
    related.into_iter().map(Citation::of_command).collect()
}

/// Returns what the harness saw in the threads of a test that hung.
pub(super) fn hang_events(analysis: &Analysis<'_>) -> Vec<Event> {
    let unresponsive_server = analysis.unresponsive.map(|(server, _)| server);
    let mut events = hang_suspect_events(&analysis.servers.suspects, unresponsive_server);
    if let Some((server, since)) = analysis.unresponsive {
        let description = format!("server {server} stopped responding to get_state()");
        events.push(Event {
            anchor: Anchor::Unresponsive(server),
            ..Event::on_server(since, server, description)
        });
    }
    events
}

/// Converts each `(time, server, description)` that may explain a hang into an event.
///
/// The earliest one on the unresponsive server is marked as the cause. If that server has none, the
/// earliest of all is.
fn hang_suspect_events(
    suspects: &[(Duration, usize, String)],
    unresponsive_server: Option<usize>,
) -> Vec<Event> {
    let on_unresponsive_server = suspects
        .iter()
        .filter(|(_, server, _)| Some(*server) == unresponsive_server);
    let cause = on_unresponsive_server
        .min()
        .or_else(|| suspects.iter().min());
    let mut events = Vec::new();
    for suspect in suspects {
        let (at, server, description) = suspect;
        let event = Event::on_server(*at, *server, description);
        events.push(Event {
            is_cause: Some(suspect) == cause,
            ..event
        });
    }
    events
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::MILLISECOND;

    #[test]
    fn cause_of_a_hang_is_the_earliest_suspect_on_the_unresponsive_server() {
        let suspects = [
            (5, 0, "second on 0"),
            (1, 2, "first on 2"),
            (3, 0, "first on 0"),
        ]
        .map(|(at, server, description)| (at * MILLISECOND, server, description.to_string()));
        let causes = |unresponsive_server| -> Vec<String> {
            let events = hang_suspect_events(&suspects, unresponsive_server).into_iter();
            events
                .filter(|event| event.is_cause)
                .map(|event| event.description)
                .collect()
        };
        assert_eq!(causes(Some(0)), ["first on 0"]);
        assert_eq!(causes(None), ["first on 2"]);
        assert_eq!(causes(Some(1)), ["first on 2"]);
    }
}
