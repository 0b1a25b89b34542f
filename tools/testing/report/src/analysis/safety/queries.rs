//! Queries about terms, restarts and commit indexes that several checkers share.

use crate::analysis::citation::Citation;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::facts::Fact;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::time::Duration;

impl<'a> Analysis<'a> {
    /// Returns proof that the receiver of `rpc` was already in a newer term than the sender when
    /// the request arrived.
    pub(crate) fn proof_of_newer_receiver_term(&self, rpc: &RaftRpc) -> Option<&Fact<'a>> {
        let incarnation = rpc.receiver_incarnation?;
        if self.highest_term_by(rpc.to, rpc.arrived?) <= rpc.term {
            return None;
        }
        let newer_terms = (rpc.to, incarnation, rpc.term? + 1)..=(rpc.to, incarnation, u64::MAX);
        self.first_fact_by_term()
            .range(newer_terms)
            .map(|(_, fact)| fact)
            .find(|fact| Some(fact.latest) < rpc.arrived)
    }

    /// Whether `rpc` was rejected for a reason other than a stale term. The reply alone does not
    /// show this, because a rejection may echo the request's term.
    pub(crate) fn is_rejected_in_same_term(&self, rpc: &RaftRpc) -> bool {
        rpc.is_rejected() && self.proof_of_newer_receiver_term(rpc).is_none()
    }

    /// If `server` crashed and restarted between `begin` and `end`, cites its last restart.
    pub(crate) fn last_restart(
        &self,
        server: usize,
        begin: Duration,
        end: Duration,
    ) -> Option<Citation> {
        self.servers
            .lives
            .iter()
            .filter(|event| event.server == server && (begin..=end).contains(&event.at))
            .skip_while(|event| event.is_up)
            .filter(|event| event.is_up)
            .last()
            .map(Citation::of_start)
    }

    /// Returns when `server` had last started as of `time`, or `None` if it was down then.
    pub(crate) fn incarnation_start_time(&self, server: usize, time: Duration) -> Option<Duration> {
        let incarnation = self.incarnations.running_at(server, time)?;
        Some(self.incarnations.start_time(server, incarnation))
    }

    /// Whether a server can have received a snapshot only in a recorded InstallSnapshot.
    pub(crate) fn shows_all_sent_snapshots(&self) -> bool {
        !self.servers.has_snapshots || self.covers(Source::Entries, TEST_START)
    }

    /// Returns the last InstallSnapshot RPC that `server` had handled by `time`.
    pub(crate) fn last_installed_snapshot(
        &self,
        server: usize,
        time: Duration,
    ) -> Option<&RaftRpc> {
        self.rpcs
            .iter()
            .filter(|rpc| rpc.is_snapshot_for(server))
            .filter(|rpc| rpc.answered.is_some_and(|answered| answered <= time))
            .max_by_key(|rpc| rpc.answered)
    }

    /// Iterates over the commit indexes that `server` had received by `time`, each with the RPC
    /// that carried it. The last index of a snapshot counts as a commit index.
    pub(crate) fn received_commit_indexes(
        &self,
        server: usize,
        time: Duration,
    ) -> impl Iterator<Item = (&'a RaftRpc, u64)> {
        self.recording.rpcs.iter().filter_map(move |rpc| {
            let mut commit = None;
            if rpc.to == server && rpc.has_arrived_by(time) {
                let snapshot_index = rpc.index.filter(|_| rpc.kind == RpcKind::Snapshot);
                commit = rpc.commit.max(snapshot_index);
            }
            if rpc.from == server && rpc.has_reply && rpc.ended.is_some_and(|ended| ended <= time) {
                commit = commit.max(rpc.reply_commit);
            }
            Some((rpc, commit?))
        })
    }

    /// Whether `server` had received or sent a commit index of at least `index` by `time`.
    pub(crate) fn knows_committed(&self, server: usize, index: u64, time: Duration) -> bool {
        let announces_commit =
            |rpc: &RaftRpc| rpc.from == server && rpc.sent <= time && rpc.commit >= Some(index);
        self.received_commit_indexes(server, time)
            .any(|(_, commit)| commit >= index)
            || self.rpcs.iter().any(announces_commit)
    }

    /// Like [`knows_committed`](Self::knows_committed), but also true if `server` could have
    /// committed `index` itself, because a follower may have confirmed that entry to it.
    pub(crate) fn may_know_committed(&self, server: usize, index: u64, time: Duration) -> bool {
        let may_confirm_entry = |rpc: &RaftRpc| {
            rpc.is_from_leader()
                && rpc.from == server
                && rpc.may_have_succeeded_by(time)
                && rpc.last_index().is_none_or(|last| last >= index)
        };
        self.rpcs.iter().any(may_confirm_entry) || self.knows_committed(server, index, time)
    }

    /// Returns an earlier RPC that shows that the follower had the entry at the `prevLogIndex` of a
    /// `rejected` AppendEntries. An RPC with entries is preferred to a heartbeat.
    ///
    /// Suppose that server 1 accepted entry 7 of term 2, and later rejected `prevLogIndex` 7 with
    /// `prevLogTerm` 2. The first RPC is proof if one leader sent both in one term. Otherwise entry
    /// 7 may have been replaced in between, unless server 1 knew that it was committed.
    pub(crate) fn find_proof_of_prev_entry(&self, rejected: &RaftRpc) -> Option<&'a RaftRpc> {
        let index = rejected.index?;
        let is_committed = self.knows_committed(rejected.to, index, rejected.sent);
        let is_proof = |rpc: &&RaftRpc| {
            let is_same_leader = rpc.from == rejected.from && rpc.term == rejected.term;
            // Another leader may have had a different entry at this index.
            let entry_term = self.sender_entry_term(rpc, index);
            let is_same_entry = rpc.kind == RpcKind::Snapshot
                || (entry_term.is_some() && rejected.index_term == entry_term);
            let matched_index = match rpc.kind {
                RpcKind::Snapshot => rpc.index,
                // A leader may count an accepted heartbeat even if the follower skipped the
                // consistency check.
                RpcKind::Append if is_same_leader && rpc.is_accepted() => rpc.last_index(),
                // This is `None` for a vote, because a voter need not have the candidate's entries.
                _ => rpc.confirmed_index(),
            };
            let is_still_there = is_same_leader || is_committed;
            rpc.to == rejected.to
                && matched_index >= Some(index)
                && is_same_entry
                && is_still_there
                && rpc.answered < rejected.answered
        };
        let proofs = self.recording.rpcs.iter().filter(is_proof);
        proofs.min_by_key(|rpc| (rpc.entry_count == Some(0), rpc.answered))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};

    #[test]
    fn prev_entry_is_proved_if_it_was_confirmed_to_the_same_leader_or_is_committed() {
        let has_proof = |prefix: &str| {
            let recording = recording_from_script(&format!("{prefix}; 10 0>1 append 2 7/2 [2] no"));
            let rejected = recording.rpcs.last().unwrap();
            Analysis::new(&recording)
                .find_proof_of_prev_entry(rejected)
                .is_some()
        };
        assert!(has_proof("1 0>1 append 2 5/2 [2,2] yes"));
        assert!(has_proof("1 0>1 append 2 7/2 yes"));
        assert!(has_proof("1 0>1 snapshot 2 7/2 yes"));
        assert!(has_proof(
            "1 2>1 append 1 6/2 [2] yes; 2 2>1 append 1 7/2 c7 yes"
        ));
        // The follower confirmed only entry 6.
        assert!(!has_proof("1 0>1 append 2 5/2 [2] yes"));
        // The entry came from another leader and may have been replaced.
        assert!(!has_proof("1 2>1 append 1 6/2 [2] yes"));
        // The committed entry has a different term.
        assert!(!has_proof(
            "1 2>1 append 1 6/1 [1] yes; 2 2>1 append 1 7/1 c7 yes"
        ));
        // A vote, a rejection and a late reply prove nothing.
        assert!(!has_proof("1 0>1 vote 2 7/2 yes"));
        assert!(!has_proof("1 0>1 append 2 6/2 [2] no"));
        assert!(!has_proof("1 0>1 append 2 6/2 [2] yes ~20"));
    }

    #[test]
    fn commit_index_is_known_from_messages_and_may_be_known_from_confirmations() {
        // Returns whether server 1 knows, and whether it may know, that entry 5 is committed.
        let knowledge = |script| {
            let recording = recording_from_script(script);
            let analysis = Analysis::new(&recording);
            let time = 10 * MILLISECOND;
            (
                analysis.knows_committed(1, 5, time),
                analysis.may_know_committed(1, 5, time),
            )
        };
        assert_eq!(knowledge("1 0>1 append 2 5/2 c5 yes"), (true, true));
        assert_eq!(knowledge("1 0>1 snapshot 2 5/2 yes"), (true, true));
        assert_eq!(knowledge("1 1>0 append 2 4/2 yes =5"), (true, true));
        assert_eq!(knowledge("1 1>0 append 2 5/2 c5 lost"), (true, true));
        // As the leader, it may have counted this reply.
        assert_eq!(knowledge("1 1>0 append 2 4/2 [2] yes"), (false, true));
        // The commit index is too low, arrives too late, or goes to another server.
        assert_eq!(knowledge("1 0>1 append 2 5/2 c4 yes"), (false, false));
        assert_eq!(knowledge("1 0>1 append 2 5/2 c5 yes +20"), (false, false));
        assert_eq!(knowledge("1 0>2 append 2 5/2 c5 yes"), (false, false));
        // The follower rejected the entry.
        assert_eq!(knowledge("1 1>0 append 2 4/2 [2] no"), (false, false));
    }

    #[test]
    fn last_restart_needs_a_crash_and_a_start_within_the_interval() {
        let last_restart = |script, server| {
            let recording = recording_from_script(script);
            let restart =
                Analysis::new(&recording).last_restart(server, Duration::ZERO, 40 * MILLISECOND);
            restart.map(Citation::time)
        };
        assert_eq!(
            last_restart("10 down 1; 20 up 1", 1),
            Some(20 * MILLISECOND)
        );
        assert_eq!(last_restart("10 down 1; 20 up 1", 0), None);
        assert_eq!(last_restart("10 down 1; 50 up 1", 1), None);
    }
}
