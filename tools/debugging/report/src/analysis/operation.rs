//! The story of an operation that a failure is about: the writes before it, who answered it, and in which role.

use super::client_requests::{Request, final_request};
use super::event::{Anchor, Event, s};
use super::facts::Role;
use super::inference::Analysis;
use super::roles::RoleChange;
use record::{Call, Focus, Seen};
use std::time::Duration;

/// How many acknowledged writes before a wrong get are told.
const WRITES: usize = 2;

/// The events of an operation that has returned. `i`: its place in the list of all operations.
pub(crate) fn events(case: &Analysis<'_>, i: usize) -> Vec<Event> {
    let Seen {
        id,
        call: Call { who, what, at },
        ret: Some((result, end)),
    } = &case.operations[i]
    else {
        return Vec::new();
    };
    let place = Anchor::Focus(Focus::Operation(*id));
    let mut events = writes_before(case, i);
    events.push(Event::new(*at, place, format!("{who} calls {what}")));
    if let Some(handling) = final_request(&tries(case, i), *end).and_then(Handling::of) {
        let server = handling.server;
        let what = format!(
            "server {server} answers it{}",
            handling.as_role(case.role_changes())
        );
        events.push(Event::new(handling.answered, Anchor::Message(server), what));
    }
    let result = if result.is_empty() {
        String::new()
    } else {
        format!(" {result}")
    };
    events.push(Event::new(
        *end,
        place,
        format!("{who}: {what} returns{result}"),
    ));
    events
}

fn tries<'a>(case: &'a Analysis<'_>, operation: usize) -> Vec<&'a Request> {
    case.requests
        .iter()
        .filter(|request| request.operation == operation)
        .collect()
}

/// The last writes that were acknowledged before the call of an operation: those on the same key, those on the same part
/// of the history, or those with the text that the failure is about.
fn writes_before(case: &Analysis<'_>, i: usize) -> Vec<Event> {
    let Seen {
        id,
        call: Call { what, at, .. },
        ..
    } = &case.operations[i];
    let part = case
        .servers
        .findings
        .iter()
        .map(|finding| &finding.part)
        .find(|part| part.contains(id));
    let is_sought = |seen: &Seen| {
        !case.test.sought.is_empty() && seen.call.what.written() == Some(&*case.test.sought)
    };
    let is_about = |seen: &Seen| match part {
        Some(part) => part.contains(&seen.id),
        None => what.key().is_some() && seen.call.what.key() == what.key(),
    };
    let mut writes: Vec<(Duration, usize, &Seen)> = (case.operations.iter().enumerate())
        .filter(|(_, seen)| seen.id != *id && seen.call.what.written().is_some())
        .filter(|(_, seen)| is_sought(seen) || is_about(seen))
        .filter_map(|(i, seen)| Some((seen.ret.as_ref()?.1, i, seen)))
        .filter(|(end, ..)| end <= at)
        .collect();
    writes.sort_by_key(|(end, ..)| *end);
    // What is looked for may have been written long ago. It is told beside the last write.
    let sought = writes
        .iter()
        .rposition(|(.., seen)| is_sought(seen))
        .map(|i| writes.remove(i));
    let others = WRITES - usize::from(sought.is_some());
    let last = writes
        .split_off(writes.len().saturating_sub(others))
        .into_iter()
        .chain(sought);
    let acknowledged = |(end, i, seen): (Duration, usize, &Seen)| {
        let Call { who, what, at } = &seen.call;
        let tries = tries(case, i);
        let by = final_request(&tries, end)
            .and_then(Handling::of)
            .map_or(String::new(), |handling| handling.by(case.role_changes()));
        let requests = match tries.len() {
            0 | 1 => String::new(),
            count => format!(", after {count} requests since {}", s(*at)),
        };
        let place = Anchor::Focus(Focus::Operation(seen.id));
        Event::new(
            end,
            place,
            format!("{who}: {what} is acknowledged{by}{requests}"),
        )
    };
    last.map(acknowledged).collect()
}

/// Who handled an RPC, and when.
pub(crate) struct Handling {
    pub(crate) server: usize,
    pub(crate) arrived: Duration,
    pub(crate) answered: Duration,
}

impl Handling {
    pub(crate) fn of(request: &Request) -> Option<Handling> {
        Some(Handling {
            server: request.server?,
            arrived: request.arrived?,
            answered: request.answered?,
        })
    }

    /// The role in which the server answered, as the end of a sentence.
    pub(crate) fn as_role(&self, roles: &[RoleChange]) -> String {
        self.role(roles)
            .map_or(String::new(), |(role, _)| format!(", as {role}"))
    }

    /// Who has acknowledged a write, with its role if it was not the leader of the newest term.
    fn by(&self, roles: &[RoleChange]) -> String {
        let role = self.role(roles).filter(|(_, is_usual)| !is_usual);
        format!(
            " by server {}{}",
            self.server,
            role.map_or(String::new(), |(role, _)| format!(", {role}"))
        )
    }

    /// The role in which the server answered, who led in a newer term then, and the role in which the server got the request, if that
    /// was another. Also returns whether all that is as usual: the server led, and in no older term than others.
    fn role(&self, roles: &[RoleChange]) -> Option<(String, bool)> {
        let known_at = |at| {
            roles
                .iter()
                .rfind(|known| known.server == self.server && known.at <= at)
        };
        let now = known_at(self.answered)?;
        let newer = roles.iter().filter(|known| {
            known.at <= self.answered && known.is_leader() && known.term > now.term
        });
        let newer = newer.max_by_key(|known| known.term);
        let although = newer.map_or(
            String::new(),
            |RoleChange {
                 at, server, term, ..
             }| {
                format!(
                    ", although server {server} has led in term {term} since {}",
                    s(*at)
                )
            },
        );
        // That more becomes known of its role is no change.
        let is_other = |then: &&RoleChange| {
            then.term != now.term || then.role != now.role && then.role != Role::Other
        };
        let before = known_at(self.arrived).filter(is_other);
        let before = before.map_or(String::new(), |then| {
            format!("; it received the request as {}", then.describe())
        });
        Some((
            format!("{}{although}{before}", now.describe()),
            now.is_leader() && newer.is_none(),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::MILLISECOND;

    #[test]
    fn a_write_that_another_than_the_newest_leader_acknowledges_says_so() {
        let known = |at: u32, server, term, role| RoleChange {
            at: at * MILLISECOND,
            server,
            term,
            role,
        };
        let roles = [
            known(1, 2, 1, Role::Leader),
            known(5, 0, 2, Role::Leader),
            known(9, 2, 2, Role::Follower),
            known(12, 1, 3, Role::Candidate),
        ];
        let by = |server, arrived: u32, answered: u32| {
            Handling {
                server,
                arrived: arrived * MILLISECOND,
                answered: answered * MILLISECOND,
            }
            .by(&roles)
        };
        let follower =
            " by server 2, a follower in term 2; it received the request as the leader of term 1";
        assert_eq!(by(2, 4, 10), follower);
        let deposed = " by server 2, the leader of term 1, although server 0 has led in term 2 since 0.0050 s";
        assert_eq!(by(2, 4, 7), deposed);
        assert_eq!(by(1, 12, 13), " by server 1, a candidate in term 3");
        // The usual case, and a server of which nothing is known.
        assert_eq!(
            [by(0, 5, 13), by(2, 2, 3), by(1, 2, 3)],
            [" by server 0", " by server 2", " by server 1"]
        );
    }
}
