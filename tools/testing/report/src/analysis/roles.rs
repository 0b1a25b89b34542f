//! Reduces the facts about each server to a list of its term and role changes.

use super::citation::Citation;
use super::facts::{Fact, Role};

use super::recording::Recording;

use std::time::Duration;

/// The time at which a server was first seen in a new term or role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoleChange {
    pub(crate) at: Duration,
    pub(crate) server: usize,
    pub(crate) term: u64,
    pub(crate) role: Role,
    /// The entry of the recording in which the server was first seen like this.
    pub(crate) source: Citation,
}

impl RoleChange {
    pub(crate) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    /// Returns a noun phrase such as "a follower in term 3".
    pub(crate) fn describe(&self) -> String {
        let role = match self.role {
            Role::Leader => "the leader of",
            Role::Candidate => "a candidate in",
            Role::Follower => "a follower in",
            Role::NonLeader => "a follower or candidate in",
        };
        format!("{role} term {}", self.term)
    }
}

/// Returns the role changes of all servers in chronological order.
pub(super) fn collect_role_changes(recording: &Recording, facts: &[Fact<'_>]) -> Vec<RoleChange> {
    let mut trackers = vec![RoleTracker::default(); recording.servers.count];
    let mut changes = Vec::new();
    for fact in facts {
        let tracker = &mut trackers[fact.server];
        // The harness stops calling `get_state()` on all servers once one call hangs.
        if recording
            .unresponsive
            .is_some_and(|(_, since)| fact.latest >= since)
        {
            tracker.note_polling_stopped();
        }
        if let Some(role) = tracker.update(fact) {
            changes.push(RoleChange {
                at: fact.latest,
                server: fact.server,
                term: fact.term,
                role,
                source: fact.cite(),
            });
        }
    }
    changes
}

/// Tracks the most recent term and role of one server.
#[derive(Clone, Default)]
struct RoleTracker<'a> {
    highest_term: u64,
    /// The fact that showed the server's current term and role.
    current: Option<Fact<'a>>,
    has_polling_stopped: bool,
    /// Whether the role has been unknown since polling stopped. If so, the next fact that confirms
    /// the old role is reported like a change.
    needs_confirmation: bool,
}

impl<'a> RoleTracker<'a> {
    fn note_polling_stopped(&mut self) {
        if !self.has_polling_stopped {
            self.has_polling_stopped = true;
            self.needs_confirmation = true;
        }
    }

    /// Processes the next fact about the server, and returns its role if that should be reported.
    ///
    /// Suppose that the server is a follower in term 3. Its RequestVote of term 3 or 2 is then
    /// ignored, because a stalled thread sent it late. So is "not leader" in term 3 from
    /// `get_state()`, which says less than is known.
    fn update(&mut self, fact: &Fact<'a>) -> Option<Role> {
        let &Fact { term, role, .. } = fact;
        let is_from_get_state = fact.source.is_none();
        let old_role = self
            .current
            .filter(|current| current.incarnation == fact.incarnation && current.term == term)
            .map(|current| current.role);
        let is_change = match (old_role, role) {
            (None, _) => {
                term > self.highest_term
                    || is_from_get_state
                    || (term == self.highest_term && role != Role::NonLeader)
            }
            (Some(old), Role::Leader) => old != Role::Leader,
            (Some(old), Role::Candidate) => old == Role::NonLeader,
            (Some(old), Role::Follower) => matches!(old, Role::NonLeader | Role::Candidate),
            (Some(old), Role::NonLeader) => old == Role::Leader && is_from_get_state,
        };
        if is_change {
            self.current = Some(*fact);
            self.highest_term = self.highest_term.max(term);
            self.needs_confirmation = false;
            return Some(role);
        }
        let old_role = old_role?;
        if self.needs_confirmation && (role == Role::NonLeader || role == old_role) {
            self.needs_confirmation = false;
            return Some(old_role);
        }
        None
    }
}
