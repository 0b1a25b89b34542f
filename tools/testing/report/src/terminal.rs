//! Formats the parts of a failure message that are printed in the terminal.

use crate::analysis::coverage::Count;
use crate::analysis::inference::Analysis;
use crate::analysis::text::{format_seconds, format_time, wrap_line};
use crate::event_history::EventHistory;
use crate::event_history::event::Event;
use crate::event_history::verification::{VERIFY_ENV_VAR, verify};
use crate::explain::client_requests::return_time;
use record::{HistoryEntry, Invocation};
use std::collections::HashSet;
use std::time::Duration;

/// A test that completes no operation for longer than this is stuck, and not merely slow.
const MAX_IDLE_TIME_OF_SLOW_TEST: Duration = Duration::from_secs(10);

/// The number of pending operations that are listed individually.
const MAX_LISTED_PENDING_OPERATIONS: usize = 12;

/// The start of the line above the events, with the line break before it.
pub const EVENTS_HEADING: &str = "\nWhat happened before";

/// Lists the current test's pending operations, oldest first, followed by those that completed most
/// recently. This shows where a hanging test is stuck.
pub fn format_operations() -> String {
    record::with_operations(|operations| {
        let mut text = String::new();
        for call in operations.pending().take(MAX_LISTED_PENDING_OPERATIONS) {
            text += &format!("{}\n", format_pending(call));
        }
        let unlisted = operations
            .pending()
            .count()
            .saturating_sub(MAX_LISTED_PENDING_OPERATIONS);
        if unlisted > 0 {
            text += &format!("  and {unlisted} other operations are pending\n");
        }
        let recent = Vec::from_iter(operations.recently_ended().filter_map(format_ended));
        let (listed, ended) = (recent.len(), operations.ended_count());
        if ended > listed as u64 {
            text += &format!("  the last {listed} of {ended} operations that ended:\n");
        }
        for line in recent {
            text += &format!("{line}\n");
        }
        text
    })
}

/// Returns the one line of [`format_operations`] that says most, with the number of its kind. That
/// is the oldest pending operation, or else the one that ended last.
pub fn format_main_operation() -> Option<String> {
    record::with_operations(|operations| {
        if let Some(call) = operations.pending().next() {
            let line = format_pending(call);
            return Some(match operations.pending().count() {
                1 => line,
                count => format!("{line} (the oldest of {count} pending operations)"),
            });
        }
        let line = format_ended(operations.recently_ended().last()?)?;
        Some(match operations.ended_count() {
            1 => line,
            count => format!("{line} (the last of {count} operations)"),
        })
    })
}

fn format_pending(Invocation { who, what, at }: &Invocation) -> String {
    let seconds = record::elapsed().saturating_sub(*at).as_secs_f64();
    format!("  pending for {seconds:.1} s: {who}: {what}")
}

fn format_ended(operation: &HistoryEntry) -> Option<String> {
    let Invocation { who, what, at } = &operation.call;
    let returned_at = return_time(operation)?;
    let age = record::elapsed().saturating_sub(returned_at).as_secs_f64();
    let duration = returned_at.saturating_sub(*at).as_secs_f64();
    Some(format!(
        "  ended {age:.1} s ago, took {duration:.3} s: {who}: {what}"
    ))
}

/// Returns a line with the numbers of operations and RPCs of a test that timed out, or nothing if
/// no RPC was recorded.
pub fn format_progress() -> String {
    let rpcs = record::with_rpcs(|rpcs, _| {
        rpcs.dropped() + rpcs.omitted_repeats() + rpcs.iter().count() as u64
    });
    let (operations, last_return) = record::with_operations(|operations| {
        let last = operations.recently_ended().last();
        (operations.ended_count(), last.and_then(return_time))
    });
    if rpcs == 0 {
        return String::new();
    }
    let idle_time = record::elapsed().saturating_sub(last_return.unwrap_or_default());
    let plural = if operations == 1 { "" } else { "s" };
    format!(
        "  {operations} operation{plural} completed using {rpcs} RPCs; {}\n",
        progress_advice(idle_time)
    )
}

/// Returns the advice for a test that timed out, `idle_time` after its last completed operation. It
/// suggests `make cost` for a slow test, but not for a stuck one.
fn progress_advice(idle_time: Duration) -> String {
    let idle_seconds = idle_time.as_secs_f64();
    if idle_time > MAX_IDLE_TIME_OF_SLOW_TEST {
        format!("none completed in the last {idle_seconds:.1} s")
    } else if sim::SUPPORTED {
        "run `make cost` to compare with correct solutions".to_string()
    } else {
        format!("the last one completed {idle_seconds:.1} s ago")
    }
}

/// Formats the trace of the operation that went wrong, the commands for its key, and the event
/// history as a list with times. Returns "" if there is none of these.
///
/// If `debug_command` is the result of `SimulatedRun::debug_command`, the
/// text is followed by a command that stops in a debugger at the most relevant event.
pub fn format_event_history(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    debug_command: Option<&str>,
) -> String {
    if history.events.is_empty() && history.trace.is_none() {
        return String::new();
    }
    let mut text = format_evidence(history);
    if std::env::var_os(VERIFY_ENV_VAR).is_some() {
        text += &match verify_printed_events(analysis, history) {
            Ok(count) => format!("\nverified events: {count}"),
            Err(problem) => format!("\nunfaithful events: {problem}"),
        };
    }
    // Stop at the cause, or else at the trace's main request, or else at the last event.
    let events = history.events.iter().chain(&history.main_request);
    let on_servers = events.filter(|event| event.server.is_some());
    if let Some(event) = on_servers.max_by_key(|event| event.is_cause)
        && let (Some(server), Some(command)) = (event.server, debug_command)
    {
        text += &format!("\n  debugger: {command}");
        if event.is_cause || !history.are_events_hidden || history.trace.is_some() {
            text += &format!(" AT={} SERVER={server}", format_seconds(event.at));
        }
    }
    text
}

/// Formats the trace, the commands, the events and the advice on names. Each starts with a line
/// break.
pub(crate) fn format_evidence(history: &EventHistory) -> String {
    let mut text = String::new();
    if let Some(trace) = &history.trace {
        text += &format!("\n{trace}");
    }
    if let Some(commands) = history.printed_commands() {
        text += &format!("\n{commands}");
    }
    text += &format_events(history, &history.printed_events());
    if history.shows_naming_advice && !history.naming_advice.is_empty() {
        text += &format!("\n{}", history.naming_advice);
    }
    text
}

/// Compares the trace and the printed events with the recording. Returns the number of recorded
/// events that they have to account for.
pub(crate) fn verify_printed_events(
    analysis: &Analysis<'_>,
    history: &EventHistory,
) -> Result<usize, String> {
    let events = history.printed_events();
    let omitted_count = history.count_omitted(&events).lower_bound();
    verify(analysis, history, &events, omitted_count)
}

fn format_events(history: &EventHistory, events: &[&Event]) -> String {
    let Some(time_width) = events.iter().map(|event| format_time(event.at).len()).max() else {
        return String::new();
    };
    let mut text = format_heading(history, events);
    let mut shown_locations = HashSet::new();
    for event in events {
        let mark = if event.is_evidence { '*' } else { ' ' };
        let prefix = format!("{mark} {:>time_width$}  ", format_time(event.at));
        let mut line = event.description.clone();
        for location in &event.source_locations {
            if shown_locations.insert(location) {
                line += &format!(" [{location}]");
            }
        }
        text += "\n";
        text += &wrap_line(&prefix, &line);
    }
    text
}

/// Returns the line above the events, which explains the notation that they use. Its time is where
/// the count of omitted events starts, and older events may be listed too.
fn format_heading(history: &EventHistory, events: &[&Event]) -> String {
    let mut heading = EVENTS_HEADING.to_string();
    let mut since = String::new();
    if let Some(subject) = history.subject {
        heading += &format!(" on server {}", subject.server);
        since = format!(" since {}", format_time(subject.begin));
    }
    let mut remarks = Vec::new();
    if events.iter().any(|event| event.is_evidence) {
        remarks.push("* is evidence".to_string());
    }
    let is_used = |label: &str| events.iter().any(|event| event.description.contains(label));
    if is_used(", prevLog ") || is_used(", lastLog ") || is_used(", lastIncluded ") {
        remarks.push("2/1 is index/term".to_string());
    }
    match history.count_omitted(events) {
        Count::AtLeast(0) if since.is_empty() => {}
        Count::Exactly(count) => remarks.push(format!("{count} left out{since}")),
        Count::AtLeast(count) => remarks.push(format!("{count}+ left out{since}")),
    }
    if !remarks.is_empty() {
        heading += &format!(" ({})", remarks.join("; "));
    }
    heading + ":"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn make_cost_is_suggested_only_while_operations_complete() {
        assert_eq!(
            progress_advice(Duration::from_secs(1)).contains("make cost"),
            sim::SUPPORTED
        );
        assert_eq!(
            progress_advice(Duration::from_secs(117)),
            "none completed in the last 117.0 s"
        );
    }
}
