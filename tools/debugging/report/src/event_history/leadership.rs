//! Events for servers that became the leader or stepped down.

use crate::analysis::event::{Anchor, Event};
use crate::analysis::inference::Analysis;
use crate::analysis::roles::{LeaderEvidence, RoleChange};
use record::Focus;

/// A period of leadership whose end has not been seen yet.
#[derive(Clone, Copy)]
struct OpenLeadership {
    term: u64,
    /// The position of the event that announced it.
    event_position: usize,
    is_unconfirmed: bool,
}

/// Returns an event for each time that a relevant server became the leader or stepped down.
pub(super) fn leadership_events(
    analysis: &Analysis<'_>,
    is_relevant: &dyn Fn(usize) -> bool,
) -> Vec<Event> {
    // If the test found two leaders in one term, both are relevant, and the other terms are not.
    let only_term = match analysis.focus {
        Some(Focus::Server(server)) => term_with_two_leaders(analysis.role_changes(), server),
        _ => None,
    };
    let mut leaderships: Vec<Option<OpenLeadership>> = vec![None; analysis.servers.count];
    let mut events: Vec<Event> = Vec::new();
    for change in analysis.role_changes() {
        let &RoleChange {
            at, server, term, ..
        } = change;
        if !only_term.map_or_else(|| is_relevant(server), |only_term| only_term == term) {
            continue;
        }
        if let Some(OpenLeadership {
            term: old_term,
            event_position,
            is_unconfirmed,
        }) = leaderships[server]
        {
            let period = events[event_position].at..at;
            let crash =
                analysis.servers.lives.iter().find(|event| {
                    event.server == server && !event.is_up && period.contains(&event.at)
                });
            if crash.is_none() && change.is_leader() && term == old_term {
                continue;
            }
            events[event_position].until = crash.map_or(at, |crash| crash.at);
            leaderships[server] = None;
            // A crash has an event of its own.
            if crash.is_none() && !change.is_leader() {
                events.push(step_down_event(change, old_term, is_unconfirmed).lasting_until(at));
            }
        }
        if change.is_leader() {
            leaderships[server] = Some(OpenLeadership {
                term,
                event_position: events.len(),
                is_unconfirmed: change.leadership != Some(LeaderEvidence::Elected),
            });
            events.push(change.election_event());
        }
    }
    events
}

/// Creates the event for the `change` that ended a server's leadership of `old_term`.
fn step_down_event(change: &RoleChange, old_term: u64, was_unconfirmed: bool) -> Event {
    let &RoleChange {
        at, server, term, ..
    } = change;
    // Only `get_state()` can show the end of a leadership within its term.
    if term == old_term {
        let claim =
            format!("get_state() on server {server} said that it was not leader in term {term}");
        return Event::for_state(at, server, claim);
    }
    let description = if was_unconfirmed {
        format!("server {server} had seen term {term}")
    } else {
        format!("server {server} stepped down as leader of term {old_term} (it saw term {term})")
    };
    Event::new(at, Anchor::Role(server), description)
}

/// Returns the last term in which `server` was the leader, if another server was too.
fn term_with_two_leaders(changes: &[RoleChange], server: usize) -> Option<u64> {
    let mut elections = changes.iter().filter(|change| change.is_leader());
    let term = elections
        .clone()
        .rfind(|change| change.server == server)?
        .term;
    elections
        .any(|change| change.term == term && change.server != server)
        .then_some(term)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};
    use lines::ServerState;

    #[test]
    fn request_alone_does_not_prove_an_election() {
        let recording = recording_from_script("10 0>1 vote 1 0/0 no; 20 0>1 append 1 0/0 yes");
        let events = leadership_events(&Analysis::new(&recording), &|_| true);
        assert_eq!(
            events[0].description,
            "server 0 sent its first AppendEntries in term 1"
        );
    }

    #[test]
    fn get_state_alone_does_not_prove_a_change_of_leader() {
        for (vote, election) in [
            ("yes", "server 0 became leader in term 1"),
            (
                "no",
                "get_state() on server 0 said that it was leader in term 1",
            ),
        ] {
            let mut recording = recording_from_script(&format!("10 0>1 vote 1 0/0 {vote}"));
            for (millis, is_leader) in [(20, true), (30, false)] {
                let at = millis * MILLISECOND;
                let state = ServerState { term: 1, is_leader };
                recording.servers.record_state(at, at, 0, state);
            }
            let events = leadership_events(&Analysis::new(&recording), &|_| true);
            let lines: Vec<&str> = events.iter().map(|event| &*event.description).collect();
            let denial = "get_state() on server 0 said that it was not leader in term 1";
            assert_eq!(lines, [election, denial]);
        }
    }
}
