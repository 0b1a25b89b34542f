//! Describes which server handled a client's request, and the role that it had at the time.

use super::client_requests::ClientRequest;
use crate::analysis::event::{Anchor, Event};
use crate::analysis::roles::RoleChange;
use std::time::Duration;

/// One execution of a server's handler for a client request.
pub(crate) struct HandlerRun {
    /// The number of the RPC.
    pub(crate) rpc: usize,
    pub(crate) server: usize,
    pub(crate) arrived: Duration,
    pub(crate) answered: Duration,
}

impl HandlerRun {
    /// Returns `None` unless the request reached a server and its handler returned.
    pub(crate) fn from_request(request: &ClientRequest) -> Option<HandlerRun> {
        Some(HandlerRun {
            rpc: request.number,
            server: request.server?,
            arrived: request.arrived?,
            answered: request.answered?,
        })
    }

    /// Creates the event for the reply, which reads "server 1 `action` as a follower in term 2".
    pub(crate) fn reply_event(&self, changes: &[RoleChange], action: &str) -> Event {
        let mut description = format!("server {} {action}", self.server);
        if let Some(role) = self.role_at(changes, self.answered) {
            description += &format!(" as {}", role.describe());
        }
        Event::new(self.answered, Anchor::Message(self.server), description).in_handler_of(self.rpc)
    }

    /// Returns the server's role at `time`, if it is known.
    pub(crate) fn role_at<'a>(
        &self,
        changes: &'a [RoleChange],
        time: Duration,
    ) -> Option<&'a RoleChange> {
        changes
            .iter()
            .rfind(|change| change.server == self.server && change.at <= time)
    }

    /// If this server had been replaced as leader without knowing it when it replied, returns the
    /// event in which the newest leader was elected.
    pub(crate) fn superseding_election_event(&self, changes: &[RoleChange]) -> Option<Event> {
        let own_term = self.role_at(changes, self.answered)?.term;
        let election = changes
            .iter()
            .filter(|change| change.at <= self.answered)
            .filter(|change| change.is_leader() && change.term > own_term)
            .max_by_key(|change| change.term)?;
        Some(election.election_event())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::facts::Role;
    use crate::analysis::roles::LeaderEvidence;
    use crate::analysis::test_fixtures::MILLISECOND;

    #[test]
    fn reply_names_the_role_and_any_newer_leader() {
        let change = |at: u32, server, term, role| RoleChange {
            at: at * MILLISECOND,
            server,
            term,
            role,
            leadership: (role == Role::Leader).then_some(LeaderEvidence::Elected),
        };
        let changes = [
            change(1, 2, 1, Role::Leader),
            change(5, 0, 2, Role::Leader),
            change(9, 2, 2, Role::Follower),
            change(12, 1, 3, Role::Candidate),
        ];
        let run = |server, answered: u32| HandlerRun {
            rpc: 0,
            server,
            arrived: Duration::ZERO,
            answered: answered * MILLISECOND,
        };
        let reply = |server, answered| {
            run(server, answered)
                .reply_event(&changes, "replied")
                .description
        };
        assert_eq!(reply(2, 10), "server 2 replied as a follower in term 2");
        assert_eq!(reply(1, 13), "server 1 replied as a candidate in term 3");
        // This server's role was not known yet.
        assert_eq!(reply(1, 3), "server 1 replied");

        let election = run(2, 7).superseding_election_event(&changes).unwrap();
        assert_eq!(election.description, "server 0 became leader in term 2");
        assert!(run(2, 3).superseding_election_event(&changes).is_none());
        assert!(run(0, 13).superseding_election_event(&changes).is_none());
    }
}
