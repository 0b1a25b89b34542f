//! What several judges ask of a case.

use crate::analysis::facts::Fact;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use crate::analysis::vec_map::Sorted;
use std::time::Duration;

impl<'a> Analysis<'a> {
    /// What shows that the receiver of a request was in a newer term than the sender before the request came.
    pub(super) fn newer(&self, one: &RaftRpc) -> Option<&Fact<'a>> {
        let terms = self.terms.get_or_init(|| {
            let mut first = Sorted::default();
            for fact in self.facts.iter().filter(|fact| fact.is_sure) {
                first.at((fact.server, fact.life, fact.term), || *fact);
            }
            first
        });
        let (server, life) = (one.to, one.receiver_incarnation?);
        let mut newer = terms.range((server, life, one.term? + 1)..=(server, life, u64::MAX));
        newer
            .find(|(_, fact)| Some(fact.at) < one.arrived)
            .map(|(_, fact)| fact)
    }

    /// Whether the receiver has said no for another reason than its newer term, which its answer may hide.
    pub(super) fn refuses(&self, one: &RaftRpc) -> bool {
        one.is_refused() && self.newer(one).is_none()
    }

    /// The last start of a server after a crash, from one time to another.
    pub(super) fn restart(
        &self,
        server: usize,
        begin: Duration,
        end: Duration,
    ) -> Option<Duration> {
        let lives = self.trace.servers.lives.iter();
        let own = lives.filter(|life| life.server == server && (begin..=end).contains(&life.at));
        own.skip_while(|life| life.is_up)
            .filter(|life| life.is_up)
            .last()
            .map(|life| life.at)
    }

    /// The messages that have come to a server by then, each with the last entry that it calls committed.
    pub(super) fn told_committed(
        &self,
        server: usize,
        by: Duration,
    ) -> impl Iterator<Item = (&'a RaftRpc, u64)> {
        let has_come = move |at: Option<Duration>| at.is_some_and(|at| at <= by);
        self.trace.rpcs.iter().filter_map(move |one| {
            let snapshot = one.index.filter(|_| one.kind == RpcKind::Snapshot);
            let request = one
                .commit
                .max(snapshot)
                .filter(|_| one.to == server && has_come(one.arrived));
            let reply = one
                .reply_commit
                .filter(|_| one.from == server && one.has_reply && has_come(one.ended));
            Some((one, request.max(reply)?))
        })
    }

    /// Whether a server knows that an entry is committed: it has heard it from others, or has told them.
    pub(super) fn knows_committed(&self, server: usize, index: u64, by: Duration) -> bool {
        let tells =
            |one: &RaftRpc| one.from == server && one.sent <= by && one.commit >= Some(index);
        self.told_committed(server, by)
            .any(|(_, commit)| commit >= index)
            || self.trace.rpcs.iter().any(tells)
    }

    /// Whether a server may know that an entry is committed, although nobody has told it so: others have confirmed the entry to it.
    pub(super) fn may_know_committed(&self, server: usize, index: u64, by: Duration) -> bool {
        let has_counted = |one: &RaftRpc| {
            let may_have = one.last_index().is_none_or(|last| last >= index);
            one.is_from_leader() && one.from == server && one.may_count(by) && may_have
        };
        self.trace.rpcs.iter().any(has_counted) || self.knows_committed(server, index, by)
    }

    /// What shows that a follower had the entry that an append follows, although it refuses this append: its answer to an earlier request,
    /// if possible to one with entries.
    pub(super) fn had_entry_before(&self, refused: &RaftRpc) -> Option<&'a RaftRpc> {
        let index = refused.index?;
        // A leader goes back no further than to what the follower has confirmed to it, and what is committed stays.
        let is_committed = self.knows_committed(refused.to, index, refused.sent);
        let has_it = |one: &&RaftRpc| {
            let is_own = (one.from, one.term) == (refused.from, refused.term);
            // What it has confirmed to another leader may be another entry.
            let term = self.term_of(one, index);
            let is_same =
                one.kind == RpcKind::Snapshot || term.is_some() && term == refused.index_term;
            let has = match one.kind {
                RpcKind::Snapshot => one.index,
                // A leader may count an answer to an append without entries, although the follower need not have compared its log.
                RpcKind::Append if is_own && one.is_accepted() => one.last_index(),
                // Who votes for a candidate need not have the entry with which the candidate's log ends.
                _ => one.confirmed(),
            };
            one.to == refused.to
                && has >= Some(index)
                && is_same
                && (is_own || is_committed)
                && one.answered < refused.answered
        };
        let held = self.trace.rpcs.iter().filter(has_it);
        held.min_by_key(|one| (one.entry_count == Some(0), one.answered))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::{MILLISECOND, recording_from_script};

    /// What a question about a script is answered with.
    fn answers<const N: usize>(
        scripts: [&str; N],
        question: impl Fn(&Analysis<'_>) -> bool,
    ) -> [bool; N] {
        scripts.map(|script| question(&Analysis::new(&recording_from_script(script))))
    }

    #[test]
    fn a_follower_had_an_entry_if_it_has_confirmed_it_to_the_same_leader_or_if_it_is_committed() {
        let scripts = [
            "1 0>1 append 2 5/2 [2,2] yes",
            "1 0>1 append 2 7/2 yes",
            "1 0>1 snapshot 2 7/2 yes",
            "1 2>1 append 1 6/2 [2] yes; 2 2>1 append 1 7/2 c7 yes",
            // It may be another entry, or be replaced since; it has none; or it says so too late.
            "1 0>1 append 2 5/2 [2] yes",
            "1 2>1 append 1 6/2 [2] yes",
            "1 2>1 append 1 6/1 [1] yes; 2 2>1 append 1 7/1 c7 yes",
            "1 0>1 vote 2 7/2 yes",
            "1 0>1 append 2 6/2 [2] no",
            "1 0>1 append 2 6/2 [2] yes ~20",
        ];
        let scripts = scripts.map(|before| format!("{before}; 10 0>1 append 2 7/2 [2] no"));
        let had = answers(scripts.each_ref().map(|script| &**script), |case| {
            case.had_entry_before(case.rpcs.last().unwrap()).is_some()
        });
        assert_eq!(
            had,
            [
                true, true, true, true, false, false, false, false, false, false
            ]
        );
    }

    #[test]
    fn a_server_knows_what_is_committed_from_messages_or_as_a_leader_from_what_others_confirm() {
        let scripts = [
            "1 0>1 append 2 5/2 c5 yes",
            "1 0>1 snapshot 2 5/2 yes",
            "1 1>0 append 2 4/2 yes =5",
            "1 1>0 append 2 5/2 c5 lost",
            // Others may have told it enough to find it out.
            "1 1>0 append 2 4/2 [2] yes",
            // It is told less, or too late; or others know it.
            "1 0>1 append 2 5/2 c4 yes",
            "1 0>1 append 2 5/2 c5 yes +20",
            "1 0>2 append 2 5/2 c5 yes",
            "1 1>0 append 2 4/2 [2] no",
        ];
        let knows = answers(scripts, |case| case.knows_committed(1, 5, 10 * MILLISECOND));
        assert_eq!(
            knows,
            [true, true, true, true, false, false, false, false, false]
        );
        let may_know = answers(scripts, |case| {
            case.may_know_committed(1, 5, 10 * MILLISECOND)
        });
        assert_eq!(
            may_know,
            [true, true, true, true, true, false, false, false, false]
        );
    }

    #[test]
    fn a_restart_is_a_start_after_a_crash() {
        let restart = |script, server| {
            Analysis::new(&recording_from_script(script)).restart(
                server,
                Duration::ZERO,
                40 * MILLISECOND,
            )
        };
        assert_eq!(restart("10 down 1; 20 up 1", 1), Some(20 * MILLISECOND));
        assert_eq!(
            [
                restart("10 down 1; 20 up 1", 0),
                restart("10 down 1; 50 up 1", 1)
            ],
            [None, None]
        );
    }
}
