//! The checkers, each of which recognizes one kind of bug in the recording of a test.
//!
//! A wrong diagnosis is worse than none. A checker therefore reports a bug only if no correct
//! solution could have sent the same messages, however its threads were stalled. The `facts` module
//! explains how much a message proves.

mod clerks;
pub(crate) mod diagnosis;
mod elections;
mod log_evidence;
mod log_safety;
mod operation_queries;
mod queries;
#[cfg(test)]
mod raft_model;
mod replication;
mod request_ids;
#[cfg(test)]
mod soundness_tests;
mod terms;
#[cfg(test)]
mod tests;
mod thresholds;

use super::inference::Analysis;
use super::recording::Recording;
use diagnosis::Diagnosis;
use log_evidence::CheckerInput;

/// A named function that looks for one kind of bug.
struct Checker {
    /// The function's path. It heads the checker's test cases in `cases.txt`, and the hunt's
    /// survey prints it.
    name: &'static str,
    check: fn(&CheckerInput<'_, '_>) -> Option<Diagnosis>,
    /// The line that describes the bug in docs/reading-failures.md.
    #[cfg(test)]
    manual_entry: &'static str,
}

/// Builds a list of [`Checker`]s from lines of the form `module::function: "manual entry",`.
macro_rules! checkers {
    ($($module:ident::$function:ident: $manual_entry:literal,)*) => {
        &[$(Checker {
            name: concat!(stringify!($module), "::", stringify!($function)),
            // The closure lets a function take either `&CheckerInput` or `&Analysis`.
            check: |input| $module::$function(input),
            #[cfg(test)]
            manual_entry: $manual_entry,
        }),*]
    };
}

/// Checkers that prove a violation of Raft's safety rules. One violation tends to cause others, so
/// the one that is proved first is reported.
const SAFETY_CHECKERS: &[Checker] = checkers! {
    terms::find_term_regression:
        "A server accepts something in an older term than it was in before, or begins with one \
         after a restart.",
    terms::find_double_vote:
        "A server votes for two candidates in a term.",
    terms::find_leader_without_majority:
        "A server leads that no majority has voted for.",
    log_safety::find_lost_entry:
        "A server lacks an entry that it must have: it asks for votes with a shorter log, or votes \
         for a candidate with one.",
    log_safety::find_skipped_consistency_check:
        "A follower accepts what follows an entry that it cannot have.",
    log_safety::find_changed_entry_term:
        "A leader says that an entry is of one term, and then that it is of another.",
    log_safety::find_entry_from_future_term:
        "A server tells of an entry that cannot exist yet: a leader of an older term has it, or a \
         candidate for the entry's term.",
    log_safety::find_premature_commit:
        "A server takes an entry for committed that no majority can have, or applies one that it \
         has not compared with a leader's.",
    log_safety::find_conflicting_apply:
        "A server accepts what a leader sends, and applies another entry than this leader has.",
};

/// Checkers for behavior that is suspicious but could be correct. They can explain a test that has
/// already failed, but they never make one fail.
const HEURISTIC_CHECKERS: &[Checker] = checkers! {
    terms::find_accepted_stale_append:
        "A server says in a newer term that it has accepted the entries of an older one. It may \
         have added none: the leader will not count the answer.",
    log_safety::find_rejected_matching_append:
        "A server refuses what follows an entry that it has confirmed. It may lack the entry, or \
         have another reason.",
};

/// Checkers for bugs in the key/value clerk and server, in order of priority.
const KEY_VALUE_CHECKERS: &[Checker] = checkers! {
    clerks::find_reused_request_id:
        "A write that is lost has the numbers of another: a server takes the second for the first.",
    clerks::find_return_without_success:
        "A clerk returns from an operation although no server has said that it is done.",
    clerks::find_acknowledged_uncommitted_write:
        "A server says that a write is done, although too few servers have had it in their logs.",
    clerks::find_write_applied_twice:
        "A write is executed twice: its requests have different numbers, or a server does not \
         recognise the same one.",
    clerks::find_stale_read:
        "A server answers a get without a write that was acknowledged before: it had not executed \
         the write, or has got a snapshot without it.",
    clerks::find_clerk_never_trying_leader:
        "A clerk asks the same servers again and again, and never the leader.",
    clerks::find_stuck_handler:
        "A handler goes on waiting although nothing more can come of the request: its server \
         follows another leader, or has committed all there is.",
};

/// Checkers for behavior that is safe, but that prevents elections or agreement if it persists.
/// They are listed in order of priority.
const LIVENESS_CHECKERS: &[Checker] = checkers! {
    elections::find_leader_ignoring_newer_term:
        "A leader goes on in its term long after it has heard of a newer one.",
    elections::find_missing_timer_reset:
        "Followers begin one election after the other, although appends reach them without a \
         break.",
    replication::find_wrong_start_index:
        "Servers apply a command at another index than the one that `start` has returned.",
    replication::find_missing_commit:
        "A leader has heard that a majority has an entry of its term, and does not take the entry \
         for committed.",
    replication::find_missing_apply:
        "A server knows that an entry is committed, has it, and does not apply it.",
    elections::find_candidate_stuck_in_term:
        "A candidate asks for votes again and again without a new term, although a majority has \
         answered it and it has not won.",
    elections::find_sequential_rpcs:
        "A server waits for the answer to one request before it sends the next one.",
    elections::find_winner_not_becoming_leader:
        "Candidates win one election after the other, and none of them leads.",
    elections::find_wrongly_denied_votes:
        "A server denies its vote in term after term, although it has voted for nobody there, and \
         its log cannot be better than the candidates'.",
    elections::find_repeated_split_votes:
        "Most servers ask for votes at the same moment, term after term: each votes for itself, \
         and nobody wins.",
    replication::find_next_index_advancing_on_rejection:
        "A leader goes on to later entries and never back, although the follower refuses them: it \
         lacks those before.",
    replication::find_repeatedly_rejected_append:
        "A leader sends the same append again and again, although the follower refuses it.",
    replication::find_slow_log_backtracking:
        "A leader goes back by one entry after each refusal.",
    // This is correct in Lab 2A, so it is reported only if nothing else explains the failure.
    elections::find_vote_request_without_last_entry:
        "A request for votes holds the term and the candidate, and cannot say where the log ends. \
         Lab 2A needs no more: this may be the reason if nothing else is.",
};

/// A diagnosis, together with the name of the checker that made it.
pub(crate) struct CheckerResult {
    pub(crate) checker_name: &'static str,
    pub(crate) diagnosis: Diagnosis,
}

impl Checker {
    fn run(&self, input: &CheckerInput<'_, '_>) -> Option<CheckerResult> {
        let diagnosis = (self.check)(input)?;
        Some(CheckerResult {
            checker_name: self.name,
            diagnosis,
        })
    }
}

/// Runs the checkers on a failed test, and returns the best explanation.
///
/// The liveness checkers are skipped if `server_thread_failed` is set, because slow progress does
/// not explain a panic in a server's thread.
pub(crate) fn diagnose_failure(
    analysis: &Analysis<'_>,
    server_thread_failed: bool,
) -> Option<CheckerResult> {
    let input = CheckerInput::new(analysis);
    let liveness_checkers = if server_thread_failed {
        &[]
    } else {
        LIVENESS_CHECKERS
    };
    earliest_result(&input, SAFETY_CHECKERS.iter().chain(HEURISTIC_CHECKERS)).or_else(|| {
        KEY_VALUE_CHECKERS
            .iter()
            .chain(liveness_checkers)
            .find_map(|checker| checker.run(&input))
    })
}

/// Whether the RPCs recorded so far prove that a server violated one of Raft's safety rules.
///
/// Returns false if any RPC could not be recognized as one from the Raft paper.
pub fn has_safety_violation() -> bool {
    Recording::with_server_data(|recording| {
        recording.is_complete && first_safety_violation(&Analysis::new(recording)).is_some()
    })
}

/// Returns the earliest provable violation of a safety rule.
fn first_safety_violation(analysis: &Analysis<'_>) -> Option<CheckerResult> {
    earliest_result(&CheckerInput::new(analysis), SAFETY_CHECKERS.iter())
}

/// Runs all of `checkers`, and returns the result whose evidence was complete first.
fn earliest_result<'a>(
    input: &CheckerInput<'_, '_>,
    checkers: impl Iterator<Item = &'a Checker>,
) -> Option<CheckerResult> {
    checkers
        .filter_map(|checker| checker.run(input))
        .min_by_key(|result| result.diagnosis.events.iter().map(|event| event.at).max())
}
