//! Describes which server handled a client's request, and the role that it had at the time.

use super::client_requests::ClientRequest;
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::inference::Analysis;
use crate::analysis::roles::RoleChange;
use std::time::Duration;

/// One execution of a server's handler for a client request.
pub(crate) struct HandlerRun {
    pub(crate) reply: Citation,
    pub(crate) server: usize,
    pub(crate) arrived: Duration,
    pub(crate) answered: Duration,
}

impl HandlerRun {
    /// Returns `None` unless the request reached a server and its handler returned.
    pub(crate) fn from_request(request: &ClientRequest) -> Option<HandlerRun> {
        Some(HandlerRun {
            reply: request.cite_reply(),
            server: request.server?,
            arrived: request.arrived?,
            answered: request.answered?,
        })
    }
}

impl Analysis<'_> {
    /// Returns the role in which `server` was last seen by `time`, unless it has crashed since.
    pub(crate) fn role_at(&self, server: usize, time: Duration) -> Option<RoleChange> {
        let started = self.incarnation_start_time(server, time)?;
        let changes = self.role_changes();
        let earlier = &changes[..changes.partition_point(|change| change.at <= time)];
        let change = earlier.iter().rfind(|change| change.server == server)?;
        (change.at >= started).then_some(*change)
    }

    /// Iterates over the changes of the term or role of `server` after `begin`, until `end`.
    pub(crate) fn role_changes_of(
        &self,
        server: usize,
        begin: Duration,
        end: Duration,
    ) -> impl Iterator<Item = &RoleChange> {
        let changes = self.role_changes();
        let later = &changes[changes.partition_point(|change| change.at <= begin)..];
        let during = later.iter().take_while(move |change| change.at <= end);
        during.filter(move |change| change.server == server)
    }
}
