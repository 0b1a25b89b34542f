//! Decides which of several violations of Raft's rules best explains a failure.
//!
//! A solution with one bug often breaks a rule several times before any harm is done. The first
//! violation is then a poor explanation, because it has nothing to do with what the test saw.

use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::facts::Role;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RpcKind;
use record::Focus;
use std::collections::{BTreeMap, BTreeSet};

/// How a violation relates to the failure. The best explanation sorts first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Relevance {
    /// The test saw two leaders in one term, and the violation helped to elect them.
    LedToFailure,
    /// The recording does not show whether the violation led to the failure.
    #[default]
    Unknown,
    /// The violation had no effect.
    Harmless,
}

/// The servers that acted as the leader of each term.
pub(super) struct LeadersByTerm {
    by_term: BTreeMap<u64, BTreeSet<usize>>,
    /// The last term that had several leaders, one of which is the server that the test's failure
    /// is about.
    failed_term: Option<u64>,
}

impl LeadersByTerm {
    pub(super) fn new(analysis: &Analysis<'_>) -> LeadersByTerm {
        let mut by_term: BTreeMap<u64, BTreeSet<usize>> = BTreeMap::new();
        for fact in &analysis.facts {
            if fact.role == Role::Leader {
                by_term.entry(fact.term).or_default().insert(fact.server);
            }
        }
        let is_focus = |server: &usize| analysis.focus == Some(Focus::Server(*server));
        let failed_term = by_term
            .iter()
            .rfind(|(_, leaders)| leaders.len() > 1 && leaders.iter().any(is_focus))
            .map(|(term, _)| *term);
        LeadersByTerm {
            by_term,
            failed_term,
        }
    }

    fn has_led(&self, server: usize, term: u64) -> bool {
        let leaders = self.by_term.get(&term);
        leaders.is_some_and(|leaders| leaders.contains(&server))
    }

    /// Returns how relevant it is to the failure that a server wrongly became the leader of `term`.
    pub(super) fn election_relevance(&self, term: u64) -> Relevance {
        if self.failed_term == Some(term) {
            Relevance::LedToFailure
        } else {
            Relevance::Unknown
        }
    }

    /// Returns how relevant it is to the failure that one server voted for both `candidates` in
    /// `term`.
    pub(super) fn double_vote_relevance(
        &self,
        analysis: &Analysis<'_>,
        term: u64,
        candidates: [usize; 2],
    ) -> Relevance {
        if candidates.iter().all(|server| self.has_led(*server, term)) {
            self.election_relevance(term)
        } else if analysis.covers(Source::RaftRpcs, TEST_START) {
            Relevance::Harmless
        } else {
            Relevance::Unknown
        }
    }

    /// Returns how relevant it is to the failure that `server` went back from `newer_term` to
    /// `older_term`. If the test failed because servers 0 and 2 both led term 5, then server 1's
    /// return from term 5 to term 4 led to that if it voted for both.
    pub(super) fn lost_term_relevance(
        &self,
        analysis: &Analysis<'_>,
        server: usize,
        older_term: u64,
        newer_term: u64,
    ) -> Relevance {
        let lost_terms = older_term + 1..=newer_term;
        let Some(term) = self.failed_term.filter(|term| lost_terms.contains(term)) else {
            return Relevance::Unknown;
        };
        let has_voted_for = |leader: &usize| {
            *leader == server
                || analysis.rpcs.iter().any(|rpc| {
                    (rpc.kind, rpc.term) == (RpcKind::Vote, Some(term))
                        && (rpc.from, rpc.to) == (*leader, server)
                        && rpc.is_accepted()
                })
        };
        if self.by_term[&term].iter().all(has_voted_for) {
            Relevance::LedToFailure
        } else {
            Relevance::Unknown
        }
    }
}
