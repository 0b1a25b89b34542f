//! What is printed under the message of a failure: the operations of a test that hangs, and what led to the failure.

use super::event_history::EventHistory;
use crate::analysis::event::{Event, seconds};
use crate::analysis::inference::Analysis;
use record::{Call, Seen};

/// How many pending operations are listed.
const MOST_PENDING: usize = 12;

/// The operations that are pending, the oldest first, and the last ones that ended.
pub fn format_operations() -> String {
    record::operations(|operations| {
        let now = record::elapsed();
        let mut text = String::new();
        for Call { who, what, at } in operations.pending().take(MOST_PENDING) {
            let seconds = now.saturating_sub(*at).as_secs_f64();
            text += &format!("  pending for {seconds:.1} s: {who}: {what}\n");
        }
        let more = operations.pending().count().saturating_sub(MOST_PENDING);
        if more > 0 {
            text += &format!("  and {more} other operations are pending\n");
        }
        for Seen {
            call:
                Call {
                    who,
                    what,
                    at: call,
                },
            ret,
            ..
        } in operations.last_ended()
        {
            let Some((_, at)) = ret else { continue };
            let (ago, took) = (
                now.saturating_sub(*at).as_secs_f64(),
                at.saturating_sub(*call).as_secs_f64(),
            );
            text += &format!("  ended {ago:.1} s ago, took {took:.3} s: {who}: {what}\n");
        }
        text
    })
}

/// What the line begins with that says why a test has failed.
pub const DIAGNOSIS_PREFIX: &str = "Why: ";

/// A failure's message with the reason for its second line, if the reason is known and the message does not tell it.
pub fn with_diagnosis(message: &str, EventHistory { why, .. }: &EventHistory) -> String {
    let (first, rest) = message.split_at(message.find('\n').unwrap_or(message.len()));
    match why {
        Some(why) if !rest.starts_with(&format!("\n{DIAGNOSIS_PREFIX}")) => {
            format!("{first}\n{DIAGNOSIS_PREFIX}{why}{rest}")
        }
        _ => message.to_string(),
    }
}

/// What the message of a test that has reached its time limit begins with.
pub const TIMEOUT_MESSAGE_PREFIX: &str = "test took longer than";

/// The lines of such a message that say what has failed, and why. That it took too long says nothing if the reason is known.
pub fn failure_summary(message: &str) -> String {
    let mut lines = message.lines();
    let first = lines.next().unwrap_or_default();
    match lines
        .next()
        .filter(|line| line.starts_with(DIAGNOSIS_PREFIX))
    {
        Some(why) if first.starts_with(TIMEOUT_MESSAGE_PREFIX) => why.to_string(),
        Some(why) => format!("{first}\n{why}"),
        None => first.to_string(),
    }
}

/// What led to the failure, as a numbered list with times. Empty if nothing is known. `debug`: the beginning of the
/// command that replays the simulation in a debugger, if there is one.
pub fn format_event_history(
    case: &Analysis<'_>,
    EventHistory {
        events,
        omitted_events,
        lacks_names,
        ..
    }: &EventHistory,
    debug: Option<&str>,
) -> String {
    if events.is_empty() {
        return String::new();
    }
    let omitted = if *omitted_events > 0 {
        format!(" ({omitted_events} earlier events left out)")
    } else {
        String::new()
    };
    let mut text = format!("\nWhat happened before{omitted}:");
    for (
        i,
        Event {
            at,
            description: what,
            ..
        },
    ) in events.iter().enumerate()
    {
        text += &format!("\n  {:2}. {:>9} s  {what}", i + 1, seconds(*at));
    }
    if *lacks_names {
        text += "\nThe messages between the servers have other names than in Figure 2 of the paper, so less can be proved \
                 (docs/reading-failures.md).";
        text.extend(case.naming.hints.iter().map(|cure| format!("\n  {cure}.")));
    }
    let places = events.iter().enumerate();
    let places = places.filter_map(|(i, event)| Some((i, event, event.server(&case.servers)?)));
    let place = places.max_by_key(|(i, event, _)| (event.is_cause, *i));
    if let (Some((i, event, server)), Some(debug)) = (place, debug) {
        let at = seconds(event.at);
        text += &format!(
            "\nThis stops there in a debugger ({}.):\n  {debug} AT={at} SERVER={server}",
            i + 1
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_says_why_a_test_took_too_long() {
        assert_eq!(
            failure_summary("test took longer than 120 seconds\nWhy: x\n  y"),
            "Why: x"
        );
        assert_eq!(
            [failure_summary("a\nWhy: x\n  y"), failure_summary("a\n  y")],
            ["a\nWhy: x", "a"]
        );
    }
}
