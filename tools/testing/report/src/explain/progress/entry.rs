//! Follows a command's entry from the leader's `start` until a server applies it.

use super::leadership::Leadership;
use super::{Stall, Step, Wait, seconds};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::Source;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::explain::checkers::thresholds::MAX_REACTION_TIME;
use std::time::Duration;

/// A command that a leader was given.
#[derive(Clone, Copy)]
pub(super) struct Command {
    /// The leader that has to commit it. Any leader can finish the work on a committed entry.
    pub(super) leader: Leadership,
    pub(super) given_to: usize,
    pub(super) given_at: Duration,
    /// The index that its entry has in the RPCs, if that is known.
    pub(super) index: Option<u64>,
    /// Whether the entry is known to be committed. If not, the RPCs may still show that it is.
    pub(super) is_committed: bool,
    /// The call of `start`, if the test made it.
    pub(super) source: Option<Citation>,
}

impl Command {
    /// Returns for how long the leader led after it was given the command.
    pub(super) fn time_to_commit(&self) -> Duration {
        self.leader.until.saturating_sub(self.given_at)
    }

    fn name(&self) -> String {
        let name = self.index.map(|index| format!("entry {index}"));
        name.unwrap_or_else(|| "the command".to_string())
    }

    /// Returns the start of a sentence, such as "Leader 1 was given entry 3 at 0.5 s".
    fn describe(&self) -> String {
        let at = seconds(self.given_at);
        format!("Leader {} was given {} at {at}", self.given_to, self.name())
    }

    fn was_only_given(&self) -> Progress {
        Progress::Seen(self.describe(), self.source)
    }

    /// Whether the log that `rpc` describes may reach as far as the entry.
    fn may_be_within(&self, rpc: &RaftRpc) -> bool {
        rpc.last_index().is_none_or(|last| Some(last) >= self.index)
    }

    fn may_be_carried_by(&self, rpc: &RaftRpc) -> bool {
        rpc.may_carry_entries() && self.may_be_within(rpc)
    }

    /// Whether `rpc` says that the entry is committed.
    fn is_announced_by(&self, rpc: &RaftRpc) -> bool {
        let snapshot_index = rpc.index.filter(|_| rpc.kind == RpcKind::Snapshot);
        self.index.is_some() && rpc.commit.max(snapshot_index) >= self.index
    }
}

/// How far the RPCs show that an entry has got.
pub(super) enum Progress {
    Stalled(Stall),
    /// No step of Raft's is known to be missing. The text is about the last one that was seen.
    Seen(String, Option<Citation>),
}

/// What a follower has done with an entry.
enum Replica<'a> {
    Missing(Stall),
    Accepted(&'a RaftRpc),
    Unknown,
}

impl Progress {
    /// Returns the stall in Raft, or else one at `step` of `server`, which `missing` describes.
    pub(super) fn or_stall_at(self, step: Step, server: usize, missing: &str) -> Stall {
        match self {
            Progress::Stalled(stall) => stall,
            Progress::Seen(seen, source) => {
                Stall::new(step, Some(server), format!("{seen}, but {missing}."))
                    .with_evidence(source)
            }
        }
    }
}

impl Wait<'_, '_, '_> {
    /// Follows `command` until `server` knows that it is committed. Returns `None` if the next step
    /// is not overdue.
    pub(super) fn follow_entry(&self, command: &Command, server: usize) -> Option<Progress> {
        let analysis = self.analysis;
        let leader = &command.leader;
        let mut requests = Vec::from_iter(analysis.leader_requests());
        requests.retain(|rpc| rpc.sent >= command.given_at && rpc.to != rpc.from);
        let is_own = |rpc: &RaftRpc| rpc.from == leader.server && rpc.term == Some(leader.term);
        let announces = |rpc: &&RaftRpc| is_own(rpc) && command.is_announced_by(rpc);
        let is_committed = command.is_committed || requests.iter().any(announces);
        if !is_committed {
            if let Some(stall) = self
                .find_silence(leader)
                .or_else(|| find_short_term(command))
            {
                return Some(Progress::Stalled(stall));
            }
            requests.retain(|rpc| is_own(rpc));
        }
        if !analysis.covers(Source::Entries, command.given_at) {
            Some(command.was_only_given())
        } else if is_committed {
            self.follow_committed_entry(command, server, &requests)
        } else {
            self.follow_to_majority(command, &requests)
        }
    }

    /// Follows an entry that is not committed. `requests` are those of its leader.
    fn follow_to_majority(&self, command: &Command, requests: &[&RaftRpc]) -> Option<Progress> {
        let leader = command.leader.server;
        let mut stalls = Vec::new();
        let mut acceptances = Vec::new();
        for &follower in self.servers.iter().filter(|server| **server != leader) {
            match self.follow_to_follower(command, command.describe(), follower, requests) {
                Replica::Missing(stall) => stalls.push(stall),
                Replica::Accepted(rpc) => acceptances.push(rpc),
                Replica::Unknown => {}
            }
        }
        if !self.analysis.is_majority(self.servers.len() - stalls.len()) {
            let furthest = stalls.into_iter().rev().max_by_key(|stall| stall.step);
            return furthest.map(Progress::Stalled);
        }
        acceptances.sort_by_key(|rpc| rpc.ended);
        let followers_needed = self.analysis.servers.count / 2;
        let Some(deciding) = acceptances.get(followers_needed.checked_sub(1)?) else {
            return Some(command.was_only_given());
        };
        let accepted_at = deciding.ended?;
        if accepted_at + MAX_REACTION_TIME > command.leader.until {
            return None;
        }
        let seen = format!(
            "Counting leader {leader}, a majority had {} at {}",
            command.name(),
            seconds(accepted_at)
        );
        if !are_commit_indexes_known(requests) {
            return Some(Progress::Seen(seen, Some(deciding.cite_result())));
        }
        let sentence = format!("{seen}, but no leaderCommit has covered it.");
        let stall = Stall::new(Step::Commit, Some(leader), sentence)
            .with_evidence([deciding.cite_result()])
            .with_evidence(requests.last().map(|rpc| rpc.cite_request()));
        Some(Progress::Stalled(stall))
    }

    /// Follows a committed entry to `server`. `requests` are those of all leaders.
    fn follow_committed_entry(
        &self,
        command: &Command,
        server: usize,
        requests: &[&RaftRpc],
    ) -> Option<Progress> {
        let name = command.name();
        // A follower commits only up to the last entry of the request (Figure 2, step 5).
        let tells_server =
            |rpc: &RaftRpc| rpc.to == server && may_be_accepted(rpc) && command.may_be_within(rpc);
        let started_at = self
            .analysis
            .incarnation_start_time(server, self.analysis.end)?;
        let announcement = requests.iter().find(|rpc| {
            rpc.sent >= started_at
                && command.is_announced_by(rpc)
                && (rpc.from == server || tells_server(rpc))
        });
        if let Some(rpc) = announcement {
            let source = rpc.cite_message_of(server);
            let seen = format!(
                "Leader {} told server {} at {} that {name} is committed",
                rpc.from,
                rpc.to,
                seconds(source.time())
            );
            return self
                .is_overdue(source.time())
                .then_some(Progress::Seen(seen, Some(source)));
        }
        if server == command.given_to {
            return Some(command.was_only_given());
        }
        let seen = format!("The other servers committed {name}");
        match self.follow_to_follower(command, seen, server, requests) {
            Replica::Missing(stall) => Some(Progress::Stalled(stall)),
            Replica::Accepted(rpc) if are_commit_indexes_known(requests) => {
                // A new leader cannot announce the commit until it has an entry of its own.
                if !requests.iter().any(|rpc| command.is_announced_by(rpc))
                    && let Some(stall) = find_short_term(command)
                {
                    return Some(Progress::Stalled(stall));
                }
                let accepted_at = rpc.answered?;
                let sentence = format!(
                    "Server {server} accepted {name} at {}, but no leaderCommit that it accepted \
                     has covered it.",
                    seconds(accepted_at)
                );
                let last = requests.iter().rfind(|rpc| rpc.to == server);
                let stall = Stall::new(Step::Commit, Some(rpc.from), sentence)
                    .with_evidence([rpc.cite_reply()])
                    .with_evidence(last.map(|rpc| rpc.cite_reply()));
                self.is_overdue(accepted_at)
                    .then_some(Progress::Stalled(stall))
            }
            Replica::Accepted(_) | Replica::Unknown => Some(command.was_only_given()),
        }
    }

    /// Follows the entry until `follower` accepts it. `seen` starts the sentence if it does not.
    fn follow_to_follower<'q>(
        &self,
        command: &Command,
        seen: String,
        follower: usize,
        requests: &[&'q RaftRpc],
    ) -> Replica<'q> {
        let requests = || requests.iter().copied().filter(|rpc| rpc.to == follower);
        let carriers = || requests().filter(|rpc| command.may_be_carried_by(rpc));
        let mut answered = carriers().filter(|rpc| may_be_accepted(rpc));
        // Only the reply lets a leader commit, but a follower needs no reply to apply.
        if let Some(rpc) = answered.find(|rpc| rpc.has_reply || command.is_committed) {
            return match rpc.confirmed_index().zip(command.index) {
                Some((confirmed, index)) if confirmed >= index => Replica::Accepted(rpc),
                _ => Replica::Unknown,
            };
        }

        let is_rejected =
            |rpc: &&RaftRpc| rpc.kind == RpcKind::Append && rpc.is_granted == Some(false);
        let last_answer = requests().rfind(|rpc| rpc.answered.is_some());
        let last_rejection = carriers()
            .rfind(is_rejected)
            .or(last_answer.filter(is_rejected));
        let stall = if let Some(rpc) = last_rejection {
            let count = requests().filter(is_rejected).count();
            let first = requests().find(is_rejected);
            let sentence = format!(
                "{seen}, but server {follower} has not accepted it, and has rejected {} \
                 AppendEntries since {}.",
                self.analysis
                    .coverage
                    .count(Source::RaftRpcs, command.given_at, count),
                seconds(command.given_at)
            );
            Stall::new(Step::AcceptEntry, Some(follower), sentence)
                .with_evidence(first.into_iter().chain([rpc]).map(RaftRpc::cite_reply))
        } else if let Some(rpc) = carriers().next_back() {
            let sentence =
                format!("{seen}, but no reply of server {follower} has said that it accepted it.");
            Stall::new(Step::AcceptEntry, Some(follower), sentence)
                .with_evidence([rpc.cite_reply()])
        } else {
            let last = requests().next_back();
            let sender = last.map_or(command.leader.server, |rpc| rpc.from);
            let sentence = format!("{seen}, but no RPC has carried it to server {follower}.");
            Stall::new(Step::SendEntry, Some(sender), sentence)
                .with_evidence(command.source)
                .with_evidence(last.map(RaftRpc::cite_request))
        };
        Replica::Missing(stall)
    }
}

/// Returns a stall if the leader of `command` had too little time to announce its commit.
fn find_short_term(command: &Command) -> Option<Stall> {
    let leader = &command.leader;
    let ended_by = leader.ended_by?;
    let sentence = format!(
        "{}, but its term ended at {}, before it had announced a commit.",
        command.describe(),
        seconds(leader.until)
    );
    let stall = Stall::new(Step::KeepLeading, ended_by.server(), sentence)
        .with_evidence(command.source)
        .with_evidence([ended_by]);
    (command.time_to_commit() < MAX_REACTION_TIME).then_some(stall)
}

/// Whether the handler of a leader's request returned, and its reply was no rejection.
fn may_be_accepted(rpc: &RaftRpc) -> bool {
    rpc.receiver_incarnation.is_some()
        && rpc.is_granted != Some(false)
        && rpc.reply_term <= rpc.term
}

fn are_commit_indexes_known(requests: &[&RaftRpc]) -> bool {
    let mut appends = requests.iter().filter(|rpc| rpc.kind == RpcKind::Append);
    appends.all(|rpc| rpc.commit.is_some())
}
