//! Follows the steps of an election, for servers that have no leader.

use super::{Stall, Step, Wait, seconds};
use crate::analysis::citation::CitableRpc;
use crate::analysis::coverage::Source;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::explain::checkers::elections::find_election_wins;
use crate::explain::checkers::thresholds::{MAX_ELECTION_TIMEOUT, MAX_HEARTBEAT_INTERVAL};
use crate::explain::command_log::MAX_ROLE_DELAY;
use std::time::Duration;

impl Wait<'_, '_, '_> {
    /// Returns the step at which the elections stopped. No server has led from `since` on.
    pub(super) fn follow_election(&self, since: Duration) -> Option<Stall> {
        let analysis = self.analysis;
        if !self.is_overdue(since) {
            return None;
        }
        let stall = analysis
            .covers(Source::RaftRpcs, since)
            .then(|| self.follow_vote_requests(since));
        stall.flatten().or_else(|| {
            let sentence = format!("No server has claimed to lead since {}.", seconds(since));
            self.are_states_known(since)
                .then(|| Stall::new(Step::ClaimToLead, None, sentence))
        })
    }

    /// Whether `get_state` was polled all the time from `since` on.
    pub(super) fn are_states_known(&self, since: Duration) -> bool {
        let mut states = self.analysis.servers.states.iter();
        self.analysis.covers(Source::States, since) && states.any(|state| !state.asked.is_zero())
    }

    fn follow_vote_requests(&self, since: Duration) -> Option<Stall> {
        let analysis = self.analysis;
        // An election in the last moments may not be over.
        let period = since..=analysis.end - MAX_HEARTBEAT_INTERVAL;
        let is_request = |rpc: &&RaftRpc| {
            matches!(rpc.kind, RpcKind::Vote | RpcKind::PreVote)
                && rpc.sender_incarnation.is_some()
                && rpc.sent >= since
                && self.servers.contains(&rpc.from)
        };
        let requests = Vec::from_iter(analysis.rpcs.iter().filter(is_request));
        let Some(last) = requests.last() else {
            let sentence = format!(
                "The servers have had no leader since {}, but none has asked for votes.",
                seconds(since)
            );
            return Some(Stall::new(Step::AskForVotes, None, sentence));
        };
        if let Some(win) = self.find_unused_win(since.max(recently_before(last.sent))) {
            return self.describe_unused_win(win);
        }
        if last.sent <= recently_before(analysis.end) {
            let sentence = format!(
                "Server {} asked for votes at {}, but did not become the leader, and no server has \
                 asked since.",
                last.from,
                seconds(last.sent)
            );
            let stall = Stall::new(Step::AskForVotes, Some(last.from), sentence);
            return Some(stall.with_evidence([last.cite_request()]));
        }

        let possible_wins = find_election_wins(analysis, |rpc| rpc.is_granted != Some(false));
        let lost = requests.iter().rfind(|rpc| {
            let is_won = |term| possible_wins.contains_key(&(rpc.from, term));
            rpc.kind == RpcKind::Vote
                && period.contains(&rpc.sent)
                && self.servers.contains(&rpc.to)
                && !rpc.term.is_none_or(is_won)
                && !(rpc.has_reply && rpc.is_granted != Some(false))
        })?;
        let voter = lost.to;
        let is_idle = !requests
            .iter()
            .any(|rpc| rpc.from == voter && rpc.sent > recently_before(analysis.end));
        if is_idle && lost.is_granted == Some(false) && since <= recently_before(analysis.end) {
            let sentence = format!(
                "The servers have had no leader since {}. Server {voter} denies its vote, but has \
                 not asked for votes in the last {}.",
                seconds(since),
                seconds(MAX_ELECTION_TIMEOUT)
            );
            let stall = Stall::new(Step::AskForVotes, Some(voter), sentence);
            return Some(stall.with_evidence([lost.cite_reply()]));
        }
        let sentence = format!(
            "The servers have had no leader since {}. Server {} asked for votes in term {}, but \
             got no majority.",
            seconds(since),
            lost.from,
            lost.term?
        );
        let stall = Stall::new(Step::GetMajority, Some(lost.to), sentence);
        Some(stall.with_evidence([lost.cite_reply()]))
    }

    /// Returns the last vote from `since` on that completed a majority for a candidate that stayed
    /// in its term long enough to be seen as the leader.
    fn find_unused_win(&self, since: Duration) -> Option<&RaftRpc> {
        let analysis = self.analysis;
        let wins = find_election_wins(analysis, |rpc| rpc.is_granted == Some(true));
        let had_time = |win: &&RaftRpc| {
            let won_at = win.ended.unwrap_or_default();
            (since..=analysis.end - MAX_HEARTBEAT_INTERVAL).contains(&won_at)
                && self.servers.contains(&win.from)
                && analysis.highest_term_by(win.from, won_at + MAX_ROLE_DELAY) <= win.term
                && !self
                    .leaderships
                    .iter()
                    .any(|led| Some(led.term) == win.term)
        };
        wins.into_values()
            .filter(had_time)
            .max_by_key(|win| win.ended)
    }

    fn describe_unused_win(&self, win: &RaftRpc) -> Option<Stall> {
        let (step, missing) = if self.are_states_known(win.sent) {
            (Step::ClaimToLead, "did not claim to lead")
        } else {
            (Step::SendAppendEntries, "sent no AppendEntries")
        };
        let sentence = format!(
            "Server {} got a majority of votes in term {}, counting its own, but {missing}.",
            win.from, win.term?
        );
        Some(Stall::new(step, Some(win.from), sentence).with_evidence([win.cite_result()]))
    }
}

/// Returns a time so long before `time` that every election timer must have fired in between.
fn recently_before(time: Duration) -> Duration {
    time.saturating_sub(MAX_ELECTION_TIMEOUT)
}
