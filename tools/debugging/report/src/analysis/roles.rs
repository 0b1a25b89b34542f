//! The changes of each server's term and role.

use super::facts::{Fact, Role};
use std::time::Duration;

/// From a time on, what is known of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoleChange {
    pub(crate) at: Duration,
    pub(crate) server: usize,
    pub(crate) term: u64,
    pub(crate) role: Role,
}

impl RoleChange {
    pub(crate) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }
}

/// What is known of a server at a time.
#[derive(Clone, Default)]
pub(crate) struct Server {
    highest: u64,
    /// Its life, and its term and role since it began.
    last: Option<(usize, u64, Role)>,
    /// Whether the harness asks it no more, and whether it has not been heard of since: what was told last would be news.
    pub(crate) was_silent: bool,
    pub(crate) is_unknown: bool,
}

impl Server {
    /// Returns the server's role, if a fact is news. If not, it says less than what is known, or a thread sends late what it prepared in an
    /// earlier term, or before the server's role has changed. In a term, a server can become a leader or a follower, but not a candidate
    /// again.
    pub(crate) fn hear(
        &mut self,
        &Fact {
            life,
            term,
            role,
            told,
            ..
        }: &Fact<'_>,
    ) -> Option<Role> {
        let before = self
            .last
            .filter(|last| (last.0, last.1) == (life, term))
            .map(|last| last.2);
        let is_news = match (before, role) {
            (None, _) => {
                term > self.highest || told.is_none() || term == self.highest && role != Role::Other
            }
            (Some(before), Role::Leader) => before != Role::Leader,
            (Some(before), Role::Candidate) => before == Role::Other,
            (Some(before), Role::Follower) => matches!(before, Role::Other | Role::Candidate),
            (Some(before), Role::Other) => before == Role::Leader && told.is_none(),
        };
        if is_news {
            self.last = Some((life, term, role));
            self.highest = self.highest.max(term);
        }
        let is_same = self.is_unknown && (role == Role::Other || before == Some(role));
        let news = if is_news {
            Some(role)
        } else {
            before.filter(|_| is_same)
        };
        self.is_unknown &= news.is_none();
        news
    }
}

impl RoleChange {
    /// A server's role and term in words.
    pub(crate) fn describe(&self) -> String {
        let noun = match self.role {
            Role::Leader => "the leader of",
            Role::Candidate => "a candidate in",
            Role::Follower => "a follower in",
            Role::Other => "a follower or candidate in",
        };
        format!("{noun} term {}", self.term)
    }
}
