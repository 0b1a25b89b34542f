//! Shortens a failure for the terminal. The log and the failure report have all of it.
//!
//! Evidence and the tables outrank the limit. Only repeats, healthy traffic, the rule and the
//! test's further details are cut. If that is not enough, so are the events that are no evidence.
//! So a failure that has much to show stays longer than the limit.

use crate::event_history::EventHistory;
use crate::event_history::event::{Anchor, Event};
use crate::failure::{Explanation, Failure, FailureKind, HELP_PREFIX};
use crate::terminal::format_evidence;
use std::time::Duration;

/// The lines that a failure should fit in. With its `debugger:`, `log:` and `picture:`, it has 25.
const MAX_LINES: usize = 22;

/// How much shorter a hang or a panic should be, so that `make next` prints at most 40 lines.
const SHORT_LIST_SAVING_LINES: usize = 4;

/// How many of the newest events never make room for the tables, if no event is evidence.
const MIN_EVENTS_WITHOUT_EVIDENCE: usize = 3;

/// Cuts the least useful lines of `failure` and `history` until they fit the limit, or until only
/// evidence and helps are left. `count_lines` measures a failure as printed.
pub fn shorten_for_terminal(
    failure: &mut Failure,
    history: &mut EventHistory,
    count_lines: &dyn Fn(&Failure) -> usize,
) {
    failure.appendix.clear();
    let tables = std::mem::take(&mut failure.tables);
    let room = MAX_LINES.saturating_sub(count_lines(failure));
    let is_check = failure.kind.is_check();
    // The evidence of a hang or a panic is its threads or its backtrace.
    if !is_check && failure.diagnosis.is_some() && history.diagnosis.is_none() {
        history.hide_events();
    } else if !is_check {
        history.shows_naming_advice = false;
        let room = room.saturating_sub(SHORT_LIST_SAVING_LINES);
        cut_events(history, |_| true, room);
    }
    // The last event before a violation often causes it, even if it looks healthy.
    let optional = history.events.iter().filter(|event| !event.is_required());
    let last = optional.map(|event| event.at).max();
    let words = |event: &Event| event.description.replace(char::is_numeric, "");
    let rows = Vec::from_iter(history.events.iter().map(|event| (event.at, words(event))));
    let is_repeated = |e: &Event| {
        rows.iter()
            .any(|(at, text)| *at > e.at && *text == words(e))
    };
    let is_routine = |event: &Event| event.is_healthy && Some(event.at) != last;
    cut_events(history, is_repeated, room);
    cut_events(history, is_routine, room);

    let max_lines = cut_text(failure, history, count_lines);

    // The tables displace events before they displace any more of the text.
    let room = max_lines.saturating_sub(count_lines(failure) + tables.lines().count());
    failure.tables = tables;
    cut_events(history, is_repeated, room);
    cut_events(history, is_routine, room);
    let printed = history.printed_events();
    let optional = printed.iter().filter(|event| !event.is_required());
    let first_kept = optional.rev().nth(MIN_EVENTS_WITHOUT_EVIDENCE - 1);
    let first_kept = match history.evidence().next() {
        Some(_) => Some(Duration::MAX),
        None => first_kept.map(|event| event.at),
    };
    // The table has only a server's last role, so it does not show which server led before.
    let is_old = |e: &Event| Some(e.at) < first_kept && !matches!(e.anchor, Anchor::Role(_));
    cut_events(history, is_old, room);
    cut_text(failure, history, count_lines);
}

/// Cuts the rule and the test's further details if the failure is too long. Returns its limit.
fn cut_text(
    failure: &mut Failure,
    history: &EventHistory,
    count_lines: &dyn Fn(&Failure) -> usize,
) -> usize {
    let event_lines = count_event_lines(history);
    let mut max_lines = MAX_LINES;
    if count_lines(failure) + event_lines > max_lines
        && let Some(diagnosis) = &mut failure.diagnosis
    {
        cut_rule(diagnosis);
        // A second and a third help make the failure longer, instead of displacing its details.
        max_lines += diagnosis.body.matches(HELP_PREFIX).skip(1).count();
    }
    // The details of a panic are its backtrace.
    let has_details_to_spare = failure.kind != FailureKind::Panic && history.mistake.is_some();
    while has_details_to_spare
        && count_lines(failure) + event_lines > max_lines
        && failure.remove_last_detail()
    {}
    max_lines
}

/// Cuts the oldest events that satisfy `may_cut` and are no evidence, until the history fits in
/// `max_lines`.
pub(crate) fn cut_events(
    history: &mut EventHistory,
    may_cut: impl Fn(&Event) -> bool,
    max_lines: usize,
) {
    for position in 0..history.events.len() {
        let event = &history.events[position];
        if !event.is_required() && may_cut(event) && count_event_lines(history) > max_lines {
            history.events[position].is_cut = true;
        }
    }
}

fn count_event_lines(history: &EventHistory) -> usize {
    format_evidence(history).matches('\n').count()
}

/// Removes the `rule:` line of `diagnosis`, and the lines onto which it wraps.
fn cut_rule(diagnosis: &mut Explanation) {
    let mut lines = Vec::from_iter(diagnosis.body.lines());
    let Some(start) = lines.iter().position(|line| line.starts_with("  rule: ")) else {
        return;
    };
    let later = lines[start + 1..].iter();
    let wrapped_count = later.take_while(|line| line.starts_with("   ")).count();
    lines.drain(start..=start + wrapped_count);
    diagnosis.body = lines.join("\n");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;
    use crate::{Analysis, Diagnosis};

    #[test]
    fn rule_and_healthy_traffic_are_cut_but_never_a_help() {
        let mut recording = recording_from_script("10 apply 1 1 a");
        recording.focus = Some(record::Focus::Mark(0));
        let template = crate::event_history(&Analysis::new(&recording), false).events[0].clone();
        let diagnosis = Diagnosis::new("why".to_string(), "rule").help("h1");
        let diagnosis = diagnosis.help("h2").help("h3");
        for (excess, expected) in [
            (0, "rule h1 h2 h3 save apply reply last proof"),
            (1, "rule h1 h2 h3 save reply last proof"),
            (3, "h1 h2 h3 save last proof"),
            (9, "h1 h2 h3 proof"),
        ] {
            let mut history = EventHistory::default();
            for text in ["save", "apply", "reply", "last", "proof"] {
                let mut event = template.clone();
                event.at *= history.events.len() as u32;
                event.description = text.to_string();
                event.is_healthy = text != "save";
                event.is_evidence = text == "proof";
                history.events.push(event);
            }
            let mut failure = Failure::default().with_diagnosis(Some(&diagnosis));
            // The diagnosis has five lines, and the events have six with their heading.
            let count = |one: &Failure| one.to_string().lines().count() + MAX_LINES - 11 + excess;
            shorten_for_terminal(&mut failure, &mut history, &count);
            let body = failure.diagnosis.unwrap().body;
            let mut kept = Vec::from_iter(body.lines().map(|line| &line[HELP_PREFIX.len()..]));
            kept.extend(history.printed_events().iter().map(|e| &*e.description));
            assert_eq!(kept.join(" "), expected);
        }
    }

    #[test]
    fn tables_displace_the_oldest_events_but_not_the_newest() {
        let mut recording = recording_from_script("10 apply 1 1 a");
        recording.focus = Some(record::Focus::Mark(0));
        let template = crate::event_history(&Analysis::new(&recording), false).events[0].clone();
        // The headline and the events take 8 of the 22 lines.
        for (table_lines, expected) in [(14, "abcdef"), (15, "bcdef"), (30, "def")] {
            let mut history = EventHistory::default();
            for text in "abcdef".chars() {
                let mut event = template.clone();
                event.at *= history.events.len() as u32;
                event.description = text.to_string();
                event.is_healthy = false;
                history.events.push(event);
            }
            let mut failure = Failure::from_message("headline");
            failure.tables = "row\n".repeat(table_lines);
            let count = |one: &Failure| one.to_string().lines().count();
            shorten_for_terminal(&mut failure, &mut history, &count);
            let kept = String::from_iter(history.printed_events().iter().map(|e| &*e.description));
            assert_eq!(
                (&*kept, failure.tables.lines().count()),
                (expected, table_lines)
            );
        }
    }
}
