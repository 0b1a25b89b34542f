//! Events for the operation, command or hang that a failure concerns.

use super::operation::{completed_operation_events, describe_call};
use super::recorded::command_event;
use crate::analysis::event::{Anchor, Event};
use crate::analysis::inference::Analysis;
use record::{ClusterEvents, CommandEvent, Focus, HistoryEntry, TEST_CLIENT_NAME};
use std::collections::HashSet;
use std::time::Duration;

/// The maximum number of other events at the same index that are shown for a wrong command.
const MAX_EVENTS_AT_SAME_INDEX: usize = 4;

/// If the failure concerns an operation, returns its position in the list of operations.
pub(super) fn focused_operation(analysis: &Analysis<'_>) -> Option<usize> {
    let is_focus =
        |operation: &HistoryEntry| analysis.focus == Some(Focus::Operation(operation.id));
    analysis.operations.iter().position(is_focus)
}

/// Whether the failure concerns the result of a key/value operation that returned.
pub(super) fn has_wrong_result(analysis: &Analysis<'_>) -> bool {
    focused_operation(analysis).is_some_and(|position| {
        let operation = &analysis.operations[position];
        operation.call.what.key().is_some() && operation.ret.is_some()
    })
}

/// Returns the events that show the failure itself. They are never omitted from the history.
pub(super) fn focus_events(analysis: &Analysis<'_>) -> Vec<Event> {
    if let Some(Focus::Mark(id)) = analysis.focus {
        return command_events(&analysis.servers, id);
    }
    let Some(position) = focused_operation(analysis) else {
        return hang_events(analysis);
    };
    let HistoryEntry { id, call, ret } = &analysis.operations[position];
    if let Some((_, returned_at)) = ret {
        return completed_operation_events(analysis, position, *returned_at);
    }
    let mut events = hang_events(analysis);
    let mut description = describe_call(call);
    if call.who != TEST_CLIENT_NAME {
        description += ", which never returned";
    }
    events.push(Event::new(
        call.at,
        Anchor::Focus(Focus::Operation(*id)),
        description,
    ));
    events
}

/// Returns events for the suspected causes of a hang, and for the server that stopped responding.
fn hang_events(analysis: &Analysis<'_>) -> Vec<Event> {
    let unresponsive_server = analysis.unresponsive.map(|(server, _)| server);
    let mut events = hang_suspect_events(&analysis.servers.suspects, unresponsive_server);
    if let Some((server, since)) = analysis.unresponsive {
        let description = format!("server {server} stopped responding to get_state()");
        events.push(Event::new(since, Anchor::Unresponsive(server), description));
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
        let event = Event::new(*at, Anchor::Message(*server), description);
        events.push(Event {
            is_cause: Some(suspect) == cause,
            ..event
        });
    }
    events
}

/// Returns the start or apply with this `id`, and the same server's previous event of that kind.
/// For each command at the same index, it also returns the first start and the first apply.
fn command_events(servers: &ClusterEvents, id: u64) -> Vec<Event> {
    let Some(focus) = servers.marks.iter().find(|event| event.id == id) else {
        return Vec::new();
    };
    let earlier = || servers.marks.iter().filter(|event| event.id < id);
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
    related.sort_by_key(|event| event.id);
    related.dedup_by_key(|event| event.id);
    related.into_iter().map(command_event).collect()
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
