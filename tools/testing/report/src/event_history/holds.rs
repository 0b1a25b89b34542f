//! Events for the pauses and holds that a test imposed on a server's threads and messages.
//!
//! They explain the delays between other events, so none is left out.

use super::event::{Anchor, Event};
use crate::analysis::recording::Recording;
use crate::analysis::text::{format_seconds, format_time};
use labrpc::Fate;
use record::Focus;
use record::actions::{Action, Step};
use std::cmp::Reverse;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The number of rows for the holds of one server. If there are more, the rest share the last.
const MAX_HOLD_ROWS: usize = 3;

/// A period in which a server, one of its threads or one of its messages was delayed.
pub(crate) struct Hold {
    pub(crate) at: Duration,
    duration: Duration,
    servers: Vec<usize>,
    /// The server whose threads were delayed, or that got the message late.
    target: Option<usize>,
    pub(crate) description: String,
}

/// Returns how long `step` delays something, unless it is not a pause or a hold.
pub(crate) fn hold_duration(step: &Step) -> Option<Duration> {
    match step.act {
        Action::Pause(_, duration)
        | Action::Stall(_, duration)
        | Action::Decide(_, _, Fate::Late(duration) | Fate::GivenUp(duration)) => Some(duration),
        _ => None,
    }
}

/// Lists the pauses and holds of all servers, unsorted.
pub(crate) fn list_holds(recording: &Recording) -> Vec<Hold> {
    let mut holds = Vec::new();
    let mut add = |at: Duration, duration: Duration, action: &Action| {
        let Some(mut description) = action.describe() else {
            return;
        };
        if at + duration > recording.end {
            description += " (the run ended sooner)";
        }
        let servers = action.referenced_servers();
        holds.push(Hold {
            at,
            duration,
            target: servers.last().copied(),
            servers,
            description,
        });
    };
    // These include the pauses that force an election, which are not steps.
    for pause in recording.servers.pauses.iter() {
        let duration = Duration::from_micros((pause.until - pause.from).as_micros() as u64);
        if !duration.is_zero() {
            add(pause.from, duration, &Action::Pause(pause.server, duration));
        }
    }
    for step in recording.steps.as_slice() {
        if let Some(duration) = hold_duration(step)
            && !matches!(step.act, Action::Pause(..))
        {
            add(step.at, duration, &step.act);
        }
    }
    for &(at, server) in &recording.servers.stalls_before_crashes {
        holds.push(Hold {
            at,
            duration: Duration::ZERO,
            servers: vec![server],
            target: Some(server),
            description: format!("a thread of server {server} was paused until the crash"),
        });
    }
    holds
}

/// Returns rows for all pauses and holds of `server` that overlap `period`.
pub(super) fn hold_events(
    recording: &Recording,
    server: usize,
    period: RangeInclusive<Duration>,
) -> Vec<Event> {
    let mut holds = list_holds(recording);
    holds.retain(|hold| {
        hold.servers.contains(&server)
            && hold.at <= *period.end()
            && hold.at + hold.duration >= *period.start()
    });
    // A hold of the server's own message says least about it, and so does a short one.
    holds.sort_by_key(|hold| (hold.target != Some(server), Reverse(hold.duration)));
    let new_event = |at, description| Event {
        is_pinned: true,
        ..Event::new(at, Anchor::Focus(Focus::Server(server)), description)
    };
    let mut events = Vec::new();
    if holds.len() > MAX_HOLD_ROWS {
        let rest = holds.split_off(MAX_HOLD_ROWS - 1);
        let times = || rest.iter().map(|hold| hold.at);
        let longest = rest.iter().map(|hold| hold.duration).max();
        let description = format!(
            "{} more pauses or holds on server {server} since {}, of up to {} s each (see the log)",
            rest.len(),
            format_time(times().min().unwrap_or_default()),
            format_seconds(longest.unwrap_or_default()),
        );
        events.push(new_event(times().max().unwrap_or_default(), description));
    }
    for hold in holds {
        events.push(new_event(hold.at, hold.description));
    }
    events
}

#[cfg(test)]
mod tests {
    use crate::analysis::inference::Analysis;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use crate::event_history::event_history;

    /// Returns the events of a double vote, in which server 1 handled the first request for 0.5 s.
    fn list_events(steps: &str) -> Vec<String> {
        let script = "100 0>1 vote 2 0/0 yes ~500; 700 2>1 vote 2 0/0 yes";
        let mut recording = recording_from_script(script);
        recording.end = 1000 * MILLISECOND;
        recording.steps = steps.parse().unwrap();
        let history = event_history(&Analysis::new(&recording), false);
        Vec::from_iter(history.events.into_iter().map(|event| event.description))
    }

    #[test]
    fn hold_of_a_handler_is_shown_although_it_ended_before_the_evidence() {
        let events = list_events("0.01 stall 1 0.01; 0.1 stall 1 0.499; 0.2 stall 2 0.3");
        let holds = Vec::from_iter(events.iter().filter(|text| text.contains("paused")));
        assert_eq!(holds, ["a thread of server 1 was paused for 0.499 s"]);
    }

    #[test]
    fn the_shortest_holds_share_a_row() {
        let steps = "0.1 stall 1 0.499; 0.2 stall 1 0.01; 0.3 stall 1 0.2; 0.4 stall 1 0.02";
        let events = list_events(steps);
        let summary = "2 more pauses or holds on server 1 since 0.2000 s, of up to 0.0200 s each";
        assert!(events[2].starts_with(summary), "{events:?}");
    }
}
