//! Checkers for requests that contradict the Log Matching property: entries with the same index and
//! term have the same command, and follow the same entries.

use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::inference::{Analysis, distinct_leader_requests};
use crate::analysis::raft_rpc::RaftRpc;
use std::collections::HashMap;

/// Finds an accepted AppendEntries that mixes two logs. It carries entries from a newer leader, but
/// its `prevLogTerm` does not match that leader's log.
pub(super) fn find_mixed_request(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut accepted = analysis
        .complete_rpcs()?
        .iter()
        .filter(|rpc| rpc.is_accepted());
    accepted.find_map(|rpc| {
        let term = rpc.term?;
        let prev_index = rpc.index?;
        let prev_term = rpc.index_term?;
        let (index, newer_term) = rpc.known_entries().find(|(_, entry)| *entry > term)?;
        let mut newer_logs = analysis
            .leader_logs
            .range((newer_term, 0)..=(newer_term, usize::MAX));
        let (_, newer_log) = newer_logs.next().filter(|_| rpc.is_from_leader())?;
        let expected = newer_log.get(&prev_index)?.term;
        if expected == prev_term {
            return None;
        }
        let &RaftRpc { from, to, .. } = rpc;
        let summary =
            format!("mixed request. Server {from} sent AppendEntries with parts of two logs.");
        let rule = "entries with the same index and term follow the same entries (Log Matching, \
                    Figure 3)";
        let cause = format!(
            "server {from} sent server {to} entry {index} (term {newer_term}) as the leader of \
             term {term}"
        );
        let diagnosis = Diagnosis::new(summary, rule)
            .with_cause(rpc.request_event(cause).with_index(index))
            .note(format!(
                "its prevLogTerm was {prev_term}, but the leader of term {newer_term} has term \
                 {expected} at that index"
            ))
            .help("build the whole request under one lock, with copies of the entries");
        Some(diagnosis)
    })
}

/// Finds two requests that have different commands for the same index and term.
pub(super) fn find_changed_command(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    let mut originals: HashMap<(u64, u64), (u64, &RaftRpc)> = HashMap::new();
    for rpc in distinct_leader_requests(analysis.recording) {
        for (index, entry) in rpc.indexed_entries() {
            let (Some(term), Some(digest)) = (entry.term, entry.digest) else {
                continue;
            };
            let (original_digest, original) =
                *originals.entry((index, term)).or_insert((digest, rpc));
            if original_digest != digest {
                return Some(diagnose_changed_command(
                    analysis, original, rpc, index, term,
                ));
            }
        }
    }
    None
}

/// Explains that `changed` has another command than `original` for the entry with this index and
/// term.
fn diagnose_changed_command(
    analysis: &Analysis<'_>,
    original: &RaftRpc,
    changed: &RaftRpc,
    index: u64,
    term: u64,
) -> Diagnosis {
    let server = changed.from;
    let summary =
        format!("changed command. Server {server} sent another command as entry {index}.");
    let rule =
        "entries with the same index and term have the same command (Log Matching, Figure 3)";
    let evidence = format!("leader {} sent entry {index} (term {term})", original.from);
    let cause = format!("leader {server} sent entry {index} (term {term}) with another command");
    let restart = analysis.restart_event(server, original.sent, changed.sent);
    Diagnosis::new(summary, rule)
        .help_if(
            restart.is_some(),
            "check that you restore the same log that was in memory, also after a truncation",
        )
        .with_context(restart)
        .with_cause(changed.request_event(cause).with_index(index))
        .with_evidence(original.request_event(evidence).with_index(index))
        .help("a request must carry consecutive entries, starting right after prevLogIndex")
        .help("in AppendEntries, store each entry at its own index, counting from prevLogIndex")
        .help_if(
            analysis.servers.has_snapshots,
            "if prevLogIndex is inside the snapshot, skip the entries that the snapshot covers",
        )
        .help("in `start`, check the role and add the entry under one lock")
}
