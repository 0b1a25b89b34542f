//! A checker for rejections that suggest a violation of Raft's rules about log entries.

use super::catch_up::diagnose_wrong_rejection;
use crate::analysis::citation::CitableRpc;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::raft_rpc::RpcKind;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::analysis::safety::log_safety::{
    TRUNCATION_HELP, add_possible_causes_of_lost_entry, cite_required_entry, diagnose_lost_entry,
    find_late_append,
};
use std::time::Duration;

const STORE_ENTRIES_HELP: &str =
    "store every entry that you acknowledge, and replace any entry that conflicts with it";

/// Finds a follower that rejected AppendEntries although it must have the entry at `prevLogIndex`.
pub(super) fn find_rejected_matching_append(input: &CheckerInput<'_, '_>) -> Option<Diagnosis> {
    let rpcs = input.complete_rpcs()?;
    let mut rejections = rpcs
        .iter()
        .filter(|rpc| rpc.kind == RpcKind::Append && input.is_rejected_in_same_term(rpc));
    // The highest index that each follower may have known to be committed, and since when. It saves
    // a search of all RPCs for each of many similar rejections.
    let mut known_commits = vec![(0, Duration::ZERO); input.servers.count];
    rejections.find_map(|rpc| {
        let follower = rpc.to;
        let index = rpc.index?;
        let answered = rpc.answered?;
        let incarnation = rpc.receiver_incarnation?;
        let entry =
            input.last_required_entry(follower, incarnation, rpc.term?, rpc.arrived?, answered)?;
        let own_term = input.sender_entry_term(entry.proof.rpc, index);
        let has_prev_entry =
            entry.index >= index && own_term.is_some() && rpc.index_term == own_term;
        // A follower may reject entries that it knows are committed. They could be in its snapshot.
        let (committed, since) = known_commits[follower];
        if !has_prev_entry || (index < committed && since <= answered) {
            return None;
        }
        if input.may_know_committed(follower, index + 1, answered) {
            known_commits[follower] = (index + 1, answered);
            return None;
        }
        // A RequestVote since the last restart may show that the entry survived.
        let has_survived_restart = rpcs.iter().any(|vote| {
            vote.kind == RpcKind::Vote
                && vote.from == follower
                && vote.sender_incarnation == Some(incarnation)
                && vote.sent <= answered
                && vote.index >= Some(entry.index)
                && vote.index_term >= Some(entry.term)
        });
        // A rejection after a restart is right if the entry was not persisted.
        let may_be_unpersisted = !has_survived_restart && entry.proof.incarnation < incarnation;
        if may_be_unpersisted || find_late_append(input, follower, entry, answered).is_some() {
            let diagnosis = diagnose_lost_entry(input, follower, rpc.cite_reply(), entry);
            return Some(
                diagnosis.help("if the entry was kept, check why the handler replies false"),
            );
        }
        let diagnosis =
            diagnose_wrong_rejection(input, rpc).with_evidence(cite_required_entry(entry));
        let diagnosis = if has_survived_restart {
            diagnosis.help(TRUNCATION_HELP)
        } else {
            add_possible_causes_of_lost_entry(diagnosis, input, follower, entry, answered)
        };
        Some(diagnosis.help(STORE_ENTRIES_HELP))
    })
}
