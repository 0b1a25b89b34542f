//! Follows the steps of a leader until it is given a command.

use super::{Stall, Step, Wait, seconds};
use crate::analysis::citation::Citation;
use crate::analysis::coverage::Source;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RaftRpc;
use crate::analysis::roles::RoleChange;
use crate::explain::checkers::thresholds::MAX_REACTION_TIME;
use crate::explain::command_log::MAX_ROLE_DELAY;
use std::time::Duration;

/// The period in which a server led a term.
#[derive(Clone, Copy)]
pub(super) struct Leadership {
    pub(super) server: usize,
    pub(super) term: u64,
    /// The event in which the server was first seen as the leader.
    pub(super) first_seen: Citation,
    /// When it stepped down or any server was seen in a newer term, or else when the test ended.
    pub(super) until: Duration,
    /// The event that showed this, or `None` if the server still leads.
    pub(super) ended_by: Option<Citation>,
}

impl Leadership {
    pub(super) fn began_at(&self) -> Duration {
        self.first_seen.time()
    }

    /// Returns the start of a sentence, such as "Server 1 has led since 0.5 s".
    pub(super) fn describe(&self) -> String {
        let Leadership { server, term, .. } = self;
        let began_at = seconds(self.began_at());
        match self.ended_by {
            None => format!("Server {server} has led since {began_at}"),
            Some(_) => format!(
                "Server {server} led term {term} from {began_at} to {}",
                seconds(self.until)
            ),
        }
    }
}

/// Returns the terms that the running incarnations of `servers` led at any time from `since` on.
pub(super) fn collect_leaderships(
    analysis: &Analysis<'_>,
    servers: &[usize],
    since: Duration,
) -> Vec<Leadership> {
    let is_relevant = |change: &&RoleChange| {
        servers.contains(&change.server)
            && change.at <= analysis.end
            && analysis.incarnation_start_time(change.server, analysis.end) <= Some(change.at)
    };
    let mut leaderships: Vec<Leadership> = Vec::new();
    let mut newest: Option<&RoleChange> = None;
    for change in analysis.role_changes().iter().filter(is_relevant) {
        let current = leaderships.iter_mut().rev();
        for led in current.take_while(|led| led.ended_by.is_none()) {
            if change.term > led.term || change.server == led.server {
                led.until = change.at;
                led.ended_by = Some(change.source);
            }
        }
        let newer = newest.filter(|newest| newest.term > change.term);
        newest = newer.or(Some(change));
        if change.is_leader() && newer.is_none() {
            leaderships.push(Leadership {
                server: change.server,
                term: change.term,
                first_seen: change.source,
                until: analysis.end,
                ended_by: None,
            });
        }
    }
    leaderships.retain(|led| led.until >= since);
    leaderships
}

impl Wait<'_, '_, '_> {
    /// Returns the leadership of `server` that includes `time`.
    pub(super) fn leadership_at(&self, server: usize, time: Duration) -> Option<&Leadership> {
        let mut leaderships = self.leaderships.iter();
        leaderships.rfind(|led| led.server == server && led.began_at() <= time && time <= led.until)
    }

    /// Returns for how long `leader` led during the wait.
    fn time_in_office(&self, leader: &Leadership) -> Duration {
        leader.until - leader.began_at().max(self.since)
    }

    /// Returns the first missing step of the leader that had the most time, if it was given no
    /// command. `follow_command` says why not.
    pub(super) fn follow_idle_leader(
        &self,
        follow_command: impl FnOnce(&Leadership) -> Option<Stall>,
    ) -> Option<Stall> {
        let leaderships = self.leaderships.iter();
        let leader = leaderships.max_by_key(|led| {
            let time = self.time_in_office(led);
            (led.ended_by.is_none() && time >= MAX_REACTION_TIME, time)
        })?;
        let time_in_office = self.time_in_office(leader);
        if time_in_office < MAX_REACTION_TIME && leader.ended_by.is_none() {
            return None;
        }
        let Leadership { server, term, .. } = *leader;
        let stall = |step, sentence| {
            Stall::new(step, Some(server), sentence).with_evidence([leader.first_seen])
        };
        let mut states = self.analysis.servers.states.iter();
        if !states.any(|state| state.is_leader && (state.server, state.term) == (server, term))
            && self.are_states_known(leader.began_at())
            && time_in_office > MAX_ROLE_DELAY
        {
            let sentence = format!(
                "Server {server} sent AppendEntries in term {term} at {}, but `get_state` did not \
                 show it as the leader.",
                seconds(leader.began_at())
            );
            return Some(stall(Step::ClaimToLead, sentence));
        }
        if let Some(stall) = self.find_silence(leader) {
            return Some(stall);
        }
        if time_in_office < MAX_REACTION_TIME {
            let sentence = format!("{}, but no leader has lasted longer.", leader.describe());
            return Some(stall(Step::KeepLeading, sentence).with_evidence(leader.ended_by));
        }
        follow_command(leader)
    }

    /// Returns a stall if `leader` sent no AppendEntries at all.
    pub(super) fn find_silence(&self, leader: &Leadership) -> Option<Stall> {
        let period = leader.began_at()..=leader.until;
        let is_own = |rpc: &RaftRpc| {
            rpc.from == leader.server
                && (rpc.term == Some(leader.term) || period.contains(&rpc.sent))
        };
        if !self.analysis.covers(Source::RaftRpcs, leader.began_at())
            || self.analysis.leader_requests().any(is_own)
        {
            return None;
        }
        let verb = leader.ended_by.map_or("has sent", |_| "sent");
        let sentence = format!("{}, but {verb} no AppendEntries.", leader.describe());
        let stall = Stall::new(Step::SendAppendEntries, Some(leader.server), sentence);
        Some(stall.with_evidence([leader.first_seen]))
    }
}
