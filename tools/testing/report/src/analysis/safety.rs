//! The checkers that can fail a run, because they prove a violation of Raft's safety rules.
//!
//! A checker reports a bug only if no correct solution could have sent the same messages, however
//! its threads were stalled. The `facts` module explains how much a message proves.

pub(crate) mod log_evidence;
pub(crate) mod log_safety;
mod queries;
pub(crate) mod relevance;
#[allow(
    dead_code,
    reason = "only the `optimized-checkers` crate reports what was checked"
)]
pub(crate) mod rule_counts;
pub(crate) mod terms;

use super::checker::{Checker, best_diagnosis, checkers};
use super::diagnosis::Diagnosis;
use super::inference::Analysis;
use super::recording::Recording;
use log_evidence::CheckerInput;

/// Checkers that prove a violation of Raft's safety rules. One violation tends to cause others, so
/// of the most [relevant](relevance::Relevance) ones, the one that is proved first is reported.
pub(crate) const SAFETY_CHECKERS: &[Checker] = checkers! {
    terms::find_term_regression:
        "A server accepts an RPC from an older term, or loses its term in a restart.",
    terms::find_double_vote:
        "A server votes for two candidates in one term.",
    terms::find_leader_without_majority:
        "A server acts as leader without a majority of votes.",
    log_safety::find_lost_entry:
        "A server loses an entry, or votes for a candidate whose log is behind its own.",
    log_safety::find_skipped_consistency_check:
        "A follower accepts entries although it cannot have the one at prevLogIndex.",
    log_safety::find_changed_entry_term:
        "A leader sends the same entry with two different terms.",
    log_safety::find_entry_from_future_term:
        "A request describes an entry whose term is too new.",
    log_safety::find_premature_commit:
        "A server commits an entry too soon, or applies one that it never matched with a leader.",
    log_safety::find_conflicting_apply:
        "A follower applies an entry that it should have replaced.",
};

/// Whether the RPCs recorded so far prove that a server violated one of Raft's safety rules.
///
/// An RPC whose purpose is unknown could carry votes, entries or a commit index. If there is one,
/// only a violation that consists of recognized messages counts, such as a double vote.
pub fn has_safety_violation() -> bool {
    if record::out_of_scope().is_some() {
        return false;
    }
    Recording::with_server_data(|recording| {
        recording.can_prove_violations
            && first_safety_violation(&CheckerInput::new(&Analysis::new(recording))).is_some()
    })
}

/// Returns the first of the most relevant violations of a safety rule.
pub(crate) fn first_safety_violation(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let checkers = SAFETY_CHECKERS.iter();
    best_diagnosis(checkers.filter_map(|checker| checker.run(input)))
}
