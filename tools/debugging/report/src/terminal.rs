//! Formats the parts of a failure message that are printed in the terminal.

use crate::analysis::coverage::Count;
use crate::analysis::inference::Analysis;
use crate::analysis::text::{format_seconds, format_time, wrap_line};
use crate::event_history::EventHistory;
use crate::event_history::event::{Anchor, Event};
use crate::event_history::verification::{VERIFY_ENV_VAR, verify};
use crate::explain::client_requests::return_time;
use record::Invocation;
use std::collections::HashSet;
use std::time::Duration;

/// A test that completes no operation for longer than this is stuck, and not merely slow.
const MAX_IDLE_TIME_OF_SLOW_TEST: Duration = Duration::from_secs(10);

/// The number of pending operations that are listed individually.
const MAX_LISTED_PENDING_OPERATIONS: usize = 12;

/// The number of events besides the evidence that are shown for a hang or a panic.
const MAX_EVENTS_IN_SHORT_LIST: usize = 3;

/// Lists the current test's pending operations, oldest first, followed by those that completed most
/// recently. This shows where a hanging test is stuck.
pub fn format_operations() -> String {
    record::with_operations(|operations| {
        let now = record::elapsed();
        let mut text = String::new();
        for Invocation { who, what, at } in operations.pending().take(MAX_LISTED_PENDING_OPERATIONS)
        {
            let seconds = now.saturating_sub(*at).as_secs_f64();
            text += &format!("  pending for {seconds:.1} s: {who}: {what}\n");
        }
        let unlisted = operations
            .pending()
            .count()
            .saturating_sub(MAX_LISTED_PENDING_OPERATIONS);
        if unlisted > 0 {
            text += &format!("  and {unlisted} other operations are pending\n");
        }
        for operation in operations.recently_ended() {
            let Some((_, returned_at)) = operation.ret else {
                continue;
            };
            let Invocation { who, what, at } = &operation.call;
            let age = now.saturating_sub(returned_at).as_secs_f64();
            let duration = returned_at.saturating_sub(*at).as_secs_f64();
            text += &format!("  ended {age:.1} s ago, took {duration:.3} s: {who}: {what}\n");
        }
        text
    })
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

/// Formats the trace of the operation that went wrong, and the event history as a list with times.
/// Returns "" if there is neither.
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
    let mut text = match &history.trace {
        Some(trace) => format!("\n{trace}"),
        None => String::new(),
    };
    let advice = format_advice(analysis, history, debug_command);
    let used_lines = text.matches('\n').count() + advice.matches('\n').count();
    let events = select_events(history, used_lines);
    text += &format_events(history, &events);
    if std::env::var_os(VERIFY_ENV_VAR).is_some() {
        text += &match verify_events(analysis, history, &events) {
            Ok(count) => format!("\nverified events: {count}"),
            Err(problem) => format!("\nunfaithful events: {problem}"),
        };
    }
    text + &advice
}

/// Formats the lines after the events, which are about unreadable RPCs and the debugger.
fn format_advice(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    debug_command: Option<&str>,
) -> String {
    let mut text = String::new();
    if history.needs_naming_hints {
        text += "\nSome RPCs are partly unclear, so fewer bugs can be diagnosed. See \
                 docs/reference/diagnoses.md.";
        for gap in &analysis.gaps {
            text += "\n";
            text += &wrap_line("  ", &format!("{gap}."));
        }
    }
    // Stop at the cause, or else at the trace's main request, or else at the last event.
    let events = history.events.iter().chain(&history.main_request);
    let on_servers = events.filter(|event| event.server.is_some());
    if let Some(event) = on_servers.max_by_key(|event| event.is_cause)
        && let (Some(server), Some(command)) = (event.server, debug_command)
    {
        text += &format!("\n  debugger: {command}");
        if event.is_cause || !history.are_events_hidden {
            text += &format!(" AT={} SERVER={server}", format_seconds(event.at));
        }
    }
    text
}

/// Compares what [`format_event_history`] prints with the recording.
#[cfg(test)]
pub(crate) fn verify_printed_events(
    analysis: &Analysis<'_>,
    history: &EventHistory,
) -> Result<usize, String> {
    verify_events(analysis, history, &select_events(history, 0))
}

/// Compares the trace and the printed `events` with the recording. Returns the number of recorded
/// events that they have to account for.
fn verify_events(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    events: &[&Event],
) -> Result<usize, String> {
    let omitted_count = history.count_omitted(events).lower_bound();
    verify(analysis, history, events, omitted_count)
}

/// Returns the events for the terminal, which always include the evidence. A list that is not short
/// shares its lines with the trace and the advice, which take `used_lines`.
fn select_events(history: &EventHistory, used_lines: usize) -> Vec<&Event> {
    if history.are_events_hidden {
        return Vec::new();
    }
    let mut events = Vec::from_iter(history.listed_events());
    let Some(max_lines) = history.max_event_lines else {
        return events;
    };
    let required_count = events.iter().filter(|event| event.is_required()).count();
    let min_other_count = match history.evidence().next() {
        Some(_) => 1,
        None => MAX_EVENTS_IN_SHORT_LIST,
    };
    let is_too_long = |events: &[&Event]| {
        let line_count = format_events(history, events).matches('\n').count();
        if history.is_list_short {
            line_count > max_lines || events.len() > required_count + MAX_EVENTS_IN_SHORT_LIST
        } else {
            used_lines + line_count > max_lines && events.len() > required_count + min_other_count
        }
    };
    while is_too_long(&events)
        && let Some(position) = find_least_useful(history, &events)
    {
        events.remove(position);
    }
    events
}

/// Returns the position of the event to leave out next. In a short list, that is the oldest.
/// Otherwise, it is the oldest that differs from a later one only in its numbers, if there is one.
/// Faults go last, because each takes one line and explains the events after it.
fn find_least_useful(history: &EventHistory, events: &[&Event]) -> Option<usize> {
    let mut optional = (0..events.len()).filter(|position| !events[*position].is_required());
    if history.is_list_short {
        return optional.next();
    }
    let words = |event: &Event| event.description.replace(char::is_numeric, "");
    optional.min_by_key(|position| {
        let event = events[*position];
        let is_fault = matches!(
            event.anchor,
            Anchor::Cluster | Anchor::Network | Anchor::Start(_) | Anchor::Crash(_)
        );
        let mut later = events[position + 1..].iter();
        (is_fault, later.all(|other| words(other) != words(event)))
    })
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

/// Returns the line above the events, which explains the notation that they use.
fn format_heading(history: &EventHistory, events: &[&Event]) -> String {
    let mut heading = "\nWhat happened before".to_string();
    if let (Some(server), Some(begin)) = (history.suspect_server(), history.begin()) {
        heading += &format!(" on server {server}, from {}", format_time(begin));
    }
    let mut remarks = Vec::new();
    if history.evidence().next().is_some() {
        remarks.push("* is evidence".to_string());
    }
    let mut anchors = events.iter().map(|event| event.anchor);
    if anchors.any(|anchor| matches!(anchor, Anchor::Rpc { .. })) {
        remarks.push("2/1 is index/term".to_string());
    }
    match history.count_omitted(events) {
        Count::Exactly(0) => {}
        Count::Exactly(count) => remarks.push(format!("{count} left out")),
        Count::AtLeast(count) => remarks.push(format!("{count}+ left out")),
    }
    if !remarks.is_empty() {
        heading += &format!(" ({})", remarks.join("; "));
    }
    heading + ":"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn repeats_are_left_out_first_and_then_the_oldest_but_never_evidence() {
        let mut recording = recording_from_script("10 apply 1 1 a");
        recording.focus = Some(record::Focus::Mark(0));
        let template = crate::event_history(&Analysis::new(&recording), false).events[0].clone();
        let event = |anchor, text: &str| {
            let mut event = template.clone();
            event.anchor = anchor;
            event.description = text.to_string();
            event.is_evidence = text == "evidence";
            event
        };
        let events = vec![
            event(Anchor::Role(0), "evidence"),
            event(Anchor::Cluster, "fault"),
            event(Anchor::Role(0), "old"),
            event(Anchor::Role(0), "reply 1"),
            event(Anchor::Role(0), "reply 22"),
        ];
        let mut history = EventHistory {
            events,
            ..EventHistory::default()
        };
        // The heading takes one line.
        for (room, expected) in [
            (6, "evidence, fault, old, reply 1, reply 22"),
            (5, "evidence, fault, old, reply 22"),
            (4, "evidence, fault, reply 22"),
            (0, "evidence, fault"),
        ] {
            history.trim_events(room + 1);
            let events = select_events(&history, 1);
            let texts = Vec::from_iter(events.iter().map(|event| event.description.as_str()));
            assert_eq!(texts.join(", "), expected);
        }
    }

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
