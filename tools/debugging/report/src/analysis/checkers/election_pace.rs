//! A checker for a server that starts one election after another without waiting for a timeout.

use super::diagnosis::Diagnosis;
use super::thresholds::MIN_REPEATED_RPCS;
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use std::time::Duration;

/// No election timeout that works with ten heartbeats a second is this short.
const MAX_HASTY_INTERVAL: Duration = Duration::from_millis(50);

/// Finds a server that starts many elections in a row, each right after the previous one.
pub(super) fn find_hasty_elections(analysis: &Analysis<'_>) -> Option<Diagnosis> {
    (0..analysis.servers.count).find_map(|server| {
        let mut elections: Vec<&RaftRpc> = Vec::new();
        for rpc in &analysis.rpcs {
            let is_own_vote =
                rpc.kind == RpcKind::Vote && rpc.from == server && rpc.sender_incarnation.is_some();
            if is_own_vote && rpc.term > elections.last().and_then(|last| last.term) {
                elections.push(rpc);
            }
        }
        let streak = elections
            .chunk_by(|one, next| next.sent <= one.sent + MAX_HASTY_INTERVAL)
            .find(|streak| streak.len() >= MIN_REPEATED_RPCS)?;
        let first = streak[0];
        let second = streak[1];
        let summary = format!(
            "hasty elections. Server {server} started new elections without waiting for a timeout."
        );
        let rule = "a candidate resets its election timer when it starts an election (Figure 2, \
                    Candidates)";
        let evidence = format!("server {server} sent RequestVote in term {}", first.term?);
        let cause = format!(
            "server {server} sent RequestVote in term {}, only {} ms later",
            second.term?,
            (second.sent - first.sent).as_millis()
        );
        let diagnosis = Diagnosis::new(summary, rule)
            .cause(second.request_event(cause))
            .evidence(first.request_event(evidence))
            .note(format!(
                "it started {} elections at this pace",
                streak.len()
            ))
            .help("set a new deadline at the start of every election")
            .help("make the election timeout several times as long as the heartbeat interval");
        Some(diagnosis)
    })
}
