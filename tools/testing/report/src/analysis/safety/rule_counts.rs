//! Counts the messages that the safety checkers were able to check, for each of Raft's rules.

use super::log_safety::can_check_commit_indexes;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RpcKind;

/// How many messages of one run were checked against each rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RuleCounts {
    /// The number of granted votes, which were checked for double votes. If the purpose of every
    /// RPC is known, they were also checked for leaders without a majority.
    pub votes: u64,
    /// The number of granted votes for which the candidate's non-empty log was compared with the
    /// voter's.
    pub candidate_logs: u64,
    /// The number of accepted AppendEntries whose consistency check was verified.
    pub consistency_checks: u64,
    /// The number of `leaderCommit` values that were checked against what a majority had stored.
    pub commit_indexes: u64,
}

/// Counts the messages to which each safety rule applies. Only votes are checked if the purpose of
/// an RPC is unknown.
pub(crate) fn count_checked_messages(analysis: &Analysis<'_>) -> RuleCounts {
    let can_check_commit_indexes = can_check_commit_indexes(analysis);
    let mut counts = RuleCounts::default();
    for rpc in &analysis.rpcs {
        let names_entry = analysis.covers(Source::RaftRpcs, TEST_START)
            && rpc.index > Some(0)
            && rpc.index_term.is_some();
        let is_vote = rpc.kind == RpcKind::Vote && rpc.is_accepted();
        let is_confirmed = rpc.confirmed_index() > rpc.index;
        counts.votes += u64::from(is_vote);
        counts.candidate_logs += u64::from(is_vote && names_entry);
        counts.consistency_checks += u64::from(is_confirmed && names_entry);
        counts.commit_indexes +=
            u64::from(can_check_commit_indexes && rpc.is_from_leader() && rpc.commit > Some(0));
    }
    counts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn a_rule_counts_only_messages_whose_values_are_known() {
        let mut recording = recording_from_script(
            "1 0>1 vote 2 0/0 yes; 5 0>1 append 2 0/0 [2] yes; 10 0>1 append 2 1/2 [2] c1 yes; \
             20 1>2 vote 3 2/2 yes; 21 1>0 vote 3 2/2 no",
        );
        let all = RuleCounts {
            votes: 2,
            candidate_logs: 1,
            consistency_checks: 1,
            commit_indexes: 1,
        };
        assert_eq!(count_checked_messages(&Analysis::new(&recording)), all);
        for rpc in &mut recording.rpcs {
            rpc.index = None;
        }
        let only_votes = RuleCounts {
            votes: 2,
            ..RuleCounts::default()
        };
        assert_eq!(
            count_checked_messages(&Analysis::new(&recording)),
            only_votes
        );
    }
}
