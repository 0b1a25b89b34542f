//! Events for an operation that returned a wrong result, and for the writes before it.

use crate::analysis::event::{Anchor, Event, format_time};
use crate::analysis::inference::Analysis;
use crate::explain::client_requests::{ClientRequest, final_request, return_time};
use crate::explain::handling::HandlerRun;
use record::{Focus, HistoryEntry, Invocation, TEST_CLIENT_NAME};
use std::time::Duration;

/// How many acknowledged writes are shown before a wrong get.
const MAX_SHOWN_WRITES: usize = 2;

/// Returns the events for the operation at `position`, which returned at `returned_at`.
/// They cover the preceding writes, the call, the server's reply and the return.
pub(super) fn completed_operation_events(
    analysis: &Analysis<'_>,
    position: usize,
    returned_at: Duration,
) -> Vec<Event> {
    let operation = &analysis.operations[position];
    let call = &operation.call;
    let anchor = Anchor::Focus(Focus::Operation(operation.id));
    let mut events: Vec<Event> = select_preceding_writes(analysis, operation)
        .iter()
        .map(|write| write.to_event(analysis))
        .collect();
    events.push(Event::new(call.at, anchor, describe_call(call)));
    if let Some(handler) = final_handler(&requests_for(analysis, position), returned_at) {
        let action = format!("replied to {}", call.who);
        events.push(handler.reply_event(analysis.role_changes(), &action));
    }
    events.push(Event::new(returned_at, anchor, describe_return(operation)));
    events
}

/// Describes the start of an operation.
pub(super) fn describe_call(Invocation { who, what, .. }: &Invocation) -> String {
    if who == TEST_CLIENT_NAME {
        format!("the test began to wait for {what}")
    } else {
        format!("{who} called {what}")
    }
}

/// Describes the end of an operation.
fn describe_return(operation: &HistoryEntry) -> String {
    let Invocation { who, what, .. } = &operation.call;
    match operation.returned_value() {
        Some(value) => format!("{who}'s {what} returned {value}"),
        None if who == TEST_CLIENT_NAME => format!("the test saw {what}"),
        None => format!("{who} completed {what}"),
    }
}

/// Returns the requests that were sent for the operation at `position`.
fn requests_for<'a>(analysis: &'a Analysis<'_>, position: usize) -> Vec<&'a ClientRequest> {
    analysis
        .requests
        .iter()
        .filter(|request| request.operation == position)
        .collect()
}

/// Returns the handler run whose reply completed an operation with these `requests`.
fn final_handler(requests: &[&ClientRequest], returned_at: Duration) -> Option<HandlerRun> {
    HandlerRun::from_request(final_request(requests, returned_at)?)
}

/// A put or append that returned to its client.
struct AcknowledgedWrite<'a> {
    /// The position of `operation` in the list of operations.
    position: usize,
    operation: &'a HistoryEntry,
    returned_at: Duration,
}

/// Selects the last few relevant writes that were acknowledged before `read` was invoked.
///
/// A write is relevant if it has the value that the test complained about, or if it is in the same
/// linearizability counterexample as `read`. Without a counterexample, it must have the same key.
fn select_preceding_writes<'a>(
    analysis: &'a Analysis<'_>,
    read: &HistoryEntry,
) -> Vec<AcknowledgedWrite<'a>> {
    let counterexample = analysis
        .servers
        .findings
        .iter()
        .find(|example| example.part.contains(&read.id));
    let key = read.call.what.key();
    let is_relevant = |write: &HistoryEntry| {
        let is_related = match counterexample {
            Some(example) => example.part.contains(&write.id),
            None => key.is_some() && write.call.what.key() == key,
        };
        is_related || analysis.writes_reported_value(write)
    };
    let mut writes = Vec::new();
    for (position, operation) in analysis.operations.iter().enumerate() {
        if operation.id != read.id
            && operation.call.what.written_value().is_some()
            && let Some(returned_at) = return_time(operation)
            && returned_at <= read.call.at
            && is_relevant(operation)
        {
            writes.push(AcknowledgedWrite {
                position,
                operation,
                returned_at,
            });
        }
    }
    writes.sort_by_key(|write| write.returned_at);
    // The value that the test complained about is always shown, however long ago it was written.
    if let Some(focused) = writes
        .iter()
        .rposition(|write| analysis.writes_reported_value(write.operation))
    {
        writes[focused..].rotate_left(1);
    }
    writes.split_off(writes.len().saturating_sub(MAX_SHOWN_WRITES))
}

impl AcknowledgedWrite<'_> {
    fn to_event(&self, analysis: &Analysis<'_>) -> Event {
        let Invocation { who, what, at } = &self.operation.call;
        let requests = requests_for(analysis, self.position);
        let mut description = format!("{who} completed {what}");
        if let Some(handler) = final_handler(&requests, self.returned_at) {
            description += &format!(" through server {}", handler.server);
        }
        if requests.len() > 1 {
            description += &format!(" ({} requests since {})", requests.len(), format_time(*at));
        }
        Event::new(
            self.returned_at,
            Anchor::Focus(Focus::Operation(self.operation.id)),
            description,
        )
    }
}
