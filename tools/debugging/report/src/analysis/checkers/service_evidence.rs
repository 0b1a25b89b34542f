//! The events, rules and advice that the checkers of the key/value service share.

use super::operation_queries::OperationRequests;
use crate::analysis::applied_logs::find_snapshot_source;
use crate::analysis::client_requests::return_time;
use crate::analysis::event::{Anchor, Event};
use crate::analysis::handling::HandlerRun;
use crate::analysis::inference::Analysis;
use record::{Focus, HistoryEntry, Invocation, OpKind, ServiceEvent};
use std::time::Duration;

/// How long an operation must have waited to count as stuck. The hunt allows it 5 s.
const MIN_STUCK_OPERATION_TIME: Duration = Duration::from_secs(4);

pub(super) const FRESH_READ_RULE: &str =
    "a Get reflects every write that completed before it was called (section 8)";

pub(super) const SNAPSHOT_CONTENTS_HELP: &str = "a snapshot must hold the values and the duplicate \
    table exactly as of its last index, and restoring it must replace both";

pub(super) const READ_THROUGH_LOG_HELP: &str =
    "send Gets through the log, and reply only when the Get's own entry is applied";

/// Creates an event in which the client of `operation` performs `action`.
pub(super) fn client_event(at: Duration, operation: &HistoryEntry, action: &str) -> Event {
    let description = format!("{} {action}", operation.call.who);
    Event::new(
        at,
        Anchor::Focus(Focus::Operation(operation.id)),
        description,
    )
}

/// Creates the event for a server's reply to `operation`.
pub(super) fn server_reply_event(
    analysis: &Analysis<'_>,
    handler: &HandlerRun,
    operation: &HistoryEntry,
) -> Event {
    let what = &operation.call.what;
    let action = match (what, operation.returned_value()) {
        (OpKind::Get(_), Some(value)) => format!("answered {what} with {value}"),
        _ => format!("acknowledged {what}"),
    };
    handler.reply_event(analysis.role_changes(), &action)
}

/// Creates the event in which `write` returned to its client.
pub(super) fn completion_event(write: &HistoryEntry) -> Option<Event> {
    Some(client_event(
        return_time(write)?,
        write,
        &format!("completed {}", write.call.what),
    ))
}

/// Returns the handler run that completed an operation, if its reply is known to report success.
pub(super) fn successful_handler(operation: &OperationRequests<'_>) -> Option<HandlerRun> {
    let request = operation
        .final_request()
        .filter(|request| request.is_success == Some(true))?;
    HandlerRun::from_request(request)
}

/// Whether a pending operation has been blocked since `since` for long enough to explain the
/// failure. That must be most of its duration, because a handler may time out after a few seconds.
pub(super) fn is_stuck_since(analysis: &Analysis<'_>, call: &Invocation, since: Duration) -> bool {
    let blocked_time = analysis.end.saturating_sub(since);
    let total_time = analysis.end.saturating_sub(call.at);
    blocked_time >= MIN_STUCK_OPERATION_TIME && 2 * blocked_time >= total_time
}

/// Creates the event in which a request for `operation` reached `server`.
pub(super) fn arrival_event(operation: &HistoryEntry, server: usize, at: Duration) -> Event {
    let Invocation { who, what, .. } = &operation.call;
    let description = format!("{what} from {who} reached server {server}");
    Event::new(at, Anchor::Message(server), description)
}

/// Returns the events in which a snapshot was encoded and then `restored`, as far as they are
/// known.
pub(super) fn snapshot_events(
    analysis: &Analysis<'_>,
    restored: Option<&ServiceEvent>,
) -> impl Iterator<Item = Event> + use<> {
    let taken = restored.and_then(|restored| find_snapshot_source(analysis, restored));
    let events = [
        taken.map(|event| Event::for_service(event, "encoded a snapshot")),
        restored.map(|event| Event::for_service(event, "restored a snapshot")),
    ];
    events.into_iter().flatten()
}
