//! Events for servers that became the leader or stepped down.

use crate::analysis::event::{Anchor, Event};
use crate::analysis::inference::Analysis;
use crate::analysis::roles::RoleChange;
use record::Focus;

/// A period of leadership whose end has not been seen yet.
#[derive(Clone, Copy)]
struct OpenLeadership {
    term: u64,
    /// The position of the event that announced it.
    event_position: usize,
}

/// Returns an event for each time that a server became the leader or stepped down.
pub(super) fn leadership_events(analysis: &Analysis<'_>) -> Vec<Event> {
    // If the test found two leaders in one term, the other terms are irrelevant.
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
        if only_term.is_some_and(|only_term| only_term != term) {
            continue;
        }
        if let Some(OpenLeadership {
            term: old_term,
            event_position,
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
                let mut description =
                    format!("server {server} stepped down as leader of term {old_term}");
                if term != old_term {
                    description += &format!(" (now in term {term})");
                }
                events.push(Event::new(at, Anchor::Role(server), description).lasting_until(at));
            }
        }
        if change.is_leader() {
            leaderships[server] = Some(OpenLeadership {
                term,
                event_position: events.len(),
            });
            let description = format!("server {server} became leader in term {term}");
            events.push(Event::new(at, Anchor::Role(server), description));
        }
    }
    events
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
