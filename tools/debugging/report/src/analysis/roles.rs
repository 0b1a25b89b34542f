//! Reduces the facts about each server to a list of its term and role changes.

use super::event::{Anchor, Event};
use super::facts::{Fact, Role};
use super::raft_rpc::RpcKind;
use super::recording::Recording;
use std::collections::BTreeSet;
use std::time::Duration;

/// The time at which a server was first seen in a new term or role.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RoleChange {
    pub(crate) at: Duration,
    pub(crate) server: usize,
    pub(crate) term: u64,
    pub(crate) role: Role,
    /// What shows that the server was the leader, or `None` for another role.
    pub(crate) leadership: Option<LeaderEvidence>,
}

/// The recorded fact from which a server's role as the leader was concluded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaderEvidence {
    /// It had received a majority of the votes, and then acted as the leader.
    Elected,
    /// It sent a request that only leaders send.
    Sent(RpcKind),
    /// `get_state()` said so.
    Claimed,
}

impl RoleChange {
    pub(crate) fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }

    /// Creates the event for a change to the role of leader.
    pub(crate) fn election_event(&self) -> Event {
        let &RoleChange {
            at, server, term, ..
        } = self;
        let description = match self.leadership {
            Some(LeaderEvidence::Elected) => {
                format!("server {server} became leader in term {term}")
            }
            Some(LeaderEvidence::Sent(kind)) => {
                format!(
                    "server {server} sent its first {} in term {term}",
                    kind.name()
                )
            }
            Some(LeaderEvidence::Claimed) | None => {
                let claim = format!(
                    "get_state() on server {server} said that it was leader in term {term}"
                );
                return Event::for_state(at, server, claim);
            }
        };
        Event::new(at, Anchor::Role(server), description)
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
                leadership: (role == Role::Leader).then(|| find_leader_evidence(recording, fact)),
            });
        }
    }
    changes
}

/// Returns the strongest evidence that the server in `fact` was the leader of its term.
fn find_leader_evidence(recording: &Recording, fact: &Fact<'_>) -> LeaderEvidence {
    let mut voters = BTreeSet::from([fact.server]);
    for rpc in recording
        .rpcs
        .iter()
        .take_while(|rpc| rpc.sent <= fact.latest)
    {
        if rpc.from != fact.server || rpc.term != Some(fact.term) {
            continue;
        }
        let has_arrived = rpc.has_reply && rpc.ended <= Some(fact.latest);
        if rpc.kind == RpcKind::Vote && rpc.is_accepted() && has_arrived {
            voters.insert(rpc.to);
        }
    }
    match fact.source {
        _ if recording.is_majority(voters.len()) => LeaderEvidence::Elected,
        Some(request) => LeaderEvidence::Sent(request.kind),
        None => LeaderEvidence::Claimed,
    }
}

/// Tracks the most recent term and role of one server.
#[derive(Clone, Default)]
struct RoleTracker {
    highest_term: u64,
    current: Option<TrackedRole>,
    has_polling_stopped: bool,
    /// Whether the role has been unknown since polling stopped. If so, the next fact that confirms
    /// the old role is reported like a change.
    needs_confirmation: bool,
}

/// The role that one incarnation of a server has in a term.
#[derive(Clone, Copy)]
struct TrackedRole {
    incarnation: usize,
    term: u64,
    role: Role,
}

impl RoleTracker {
    fn note_polling_stopped(&mut self) {
        if !self.has_polling_stopped {
            self.has_polling_stopped = true;
            self.needs_confirmation = true;
        }
    }

    /// Processes the next fact about the server, and returns its role if that should be reported.
    ///
    /// A fact is ignored if it is less specific than the known role, or if it comes from a message
    /// that a stalled thread prepared in an earlier term or role. Within a term, a server can
    /// become a leader or a follower, but it cannot become a candidate again.
    fn update(&mut self, fact: &Fact<'_>) -> Option<Role> {
        let &Fact {
            incarnation,
            term,
            role,
            ..
        } = fact;
        let is_from_get_state = fact.source.is_none();
        let old_role = self
            .current
            .filter(|current| current.incarnation == incarnation && current.term == term)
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
            self.current = Some(TrackedRole {
                incarnation,
                term,
                role,
            });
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
