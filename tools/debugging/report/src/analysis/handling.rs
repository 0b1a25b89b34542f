//! Describes which server handled a client's request, and the role that it had at the time.

use super::client_requests::ClientRequest;
use super::event::format_time;
use super::facts::Role;
use super::roles::RoleChange;
use std::time::Duration;

/// One execution of a server's handler for a client request.
pub(crate) struct HandlerRun {
    pub(crate) server: usize,
    pub(crate) arrived: Duration,
    pub(crate) answered: Duration,
}

/// The role of a server that answered a client, in words.
struct RoleDescription {
    text: String,
    /// Whether the server was the leader, and no server had been elected in a newer term.
    is_newest_leader: bool,
}

impl HandlerRun {
    /// Returns `None` unless the request reached a server and its handler returned.
    pub(crate) fn from_request(request: &ClientRequest) -> Option<HandlerRun> {
        Some(HandlerRun {
            server: request.server?,
            arrived: request.arrived?,
            answered: request.answered?,
        })
    }

    /// Returns a phrase such as ", as a follower in term 2", or "" if the role is unknown.
    pub(crate) fn role_phrase(&self, changes: &[RoleChange]) -> String {
        match self.describe_role(changes) {
            Some(role) => format!(", as {}", role.text),
            None => String::new(),
        }
    }

    /// Returns a phrase such as " by server 1", which completes "the write is acknowledged". It
    /// includes the server's role unless the server was the newest leader.
    pub(crate) fn acknowledged_by_phrase(&self, changes: &[RoleChange]) -> String {
        match self.describe_role(changes) {
            Some(role) if !role.is_newest_leader => {
                format!(" by server {}, {}", self.server, role.text)
            }
            _ => format!(" by server {}", self.server),
        }
    }

    /// Describes the server's role when it answered. Also mentions any leader of a newer term, and
    /// the server's role when the request arrived if that was different.
    fn describe_role(&self, changes: &[RoleChange]) -> Option<RoleDescription> {
        let role_at = |time| {
            changes
                .iter()
                .rfind(|change| change.server == self.server && change.at <= time)
        };
        let on_reply = role_at(self.answered)?;
        let mut text = on_reply.describe();

        let newer_leader = changes
            .iter()
            .filter(|change| change.at <= self.answered)
            .filter(|change| change.is_leader() && change.term > on_reply.term)
            .max_by_key(|change| change.term);
        if let Some(RoleChange {
            at, server, term, ..
        }) = newer_leader
        {
            let since = format_time(*at);
            text += &format!(", although server {server} has led in term {term} since {since}");
        }

        if let Some(on_arrival) = role_at(self.arrived) {
            // Going from `NonLeader` to a specific role only means that more became known.
            let has_role_changed =
                on_arrival.role != on_reply.role && on_arrival.role != Role::NonLeader;
            if on_arrival.term != on_reply.term || has_role_changed {
                text += &format!("; it received the request as {}", on_arrival.describe());
            }
        }
        let is_newest_leader = on_reply.is_leader() && newer_leader.is_none();
        Some(RoleDescription {
            text,
            is_newest_leader,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::MILLISECOND;

    #[test]
    fn acknowledgment_mentions_the_role_unless_the_server_is_the_newest_leader() {
        let change = |at: u32, server, term, role| RoleChange {
            at: at * MILLISECOND,
            server,
            term,
            role,
        };
        let changes = [
            change(1, 2, 1, Role::Leader),
            change(5, 0, 2, Role::Leader),
            change(9, 2, 2, Role::Follower),
            change(12, 1, 3, Role::Candidate),
        ];
        let phrase = |server, arrived: u32, answered: u32| {
            let run = HandlerRun {
                server,
                arrived: arrived * MILLISECOND,
                answered: answered * MILLISECOND,
            };
            run.acknowledged_by_phrase(&changes)
        };
        assert_eq!(
            phrase(2, 4, 10),
            " by server 2, a follower in term 2; it received the request as the leader of term 1"
        );
        assert_eq!(
            phrase(2, 4, 7),
            " by server 2, the leader of term 1, although server 0 has led in term 2 since 0.0050 s"
        );
        assert_eq!(phrase(1, 12, 13), " by server 1, a candidate in term 3");
        // These servers were the newest leaders when they answered.
        assert_eq!(phrase(0, 5, 13), " by server 0");
        assert_eq!(phrase(2, 2, 3), " by server 2");
        // This server's role was not known yet.
        assert_eq!(phrase(1, 2, 3), " by server 1");
    }
}
