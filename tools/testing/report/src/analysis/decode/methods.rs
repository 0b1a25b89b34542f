//! Guesses which Raft RPC each method is from its name.

use super::names::{PRE_VOTE_KEYWORDS, contains_any, normalize_name};
use crate::analysis::raft_rpc::RpcKind;
use record::{RecordedRpcs, Rpc, Sender};

/// Whether both the sender and the receiver of an RPC are servers.
pub(super) fn is_between_servers(rpc: &Rpc) -> bool {
    !matches!(rpc.sender, Sender::Client(_)) && rpc.server.is_some()
}

/// Returns the kind of each recorded method, indexed by method number.
pub(super) fn classify_methods(recorded: &RecordedRpcs) -> Vec<RpcKind> {
    let names: Vec<String> = recorded
        .methods
        .iter()
        .map(|method| normalize_name(&method.name))
        .collect();
    let mut has_server_calls = vec![false; names.len()];
    let mut has_client_calls = vec![false; names.len()];
    for rpc in recorded.iter() {
        match (&rpc.sender, rpc.server) {
            (Sender::Client(_), _) => has_client_calls[usize::from(rpc.method)] = true,
            (_, Some(_)) => has_server_calls[usize::from(rpc.method)] = true,
            (_, None) => {}
        }
    }
    let is_called_by_server = |name: &String| {
        (0..names.len()).any(|method| has_server_calls[method] && names[method] == *name)
    };
    let mentions_vote = |name: &String| name.contains("vote");

    // `AskVote` means RequestVote only if no other name has "vote", and servers call no method such
    // as `Elect`, which could be the real one.
    let has_single_vote_method = names.iter().filter(|name| mentions_vote(name)).count() == 1
        && names.iter().all(|name| {
            mentions_vote(name) || is_leader_method(name) || !is_called_by_server(name)
        });

    let classify = |(method, name): (usize, &String)| {
        if name == "requestvote" {
            RpcKind::Vote
        } else if mentions_vote(name) && contains_any(name, &PRE_VOTE_KEYWORDS) {
            RpcKind::PreVote
        } else if mentions_vote(name) && has_single_vote_method {
            RpcKind::Vote
        } else if !is_leader_method(name) || has_client_calls[method] {
            // A server may forward a client's `Append` to the leader. That is not AppendEntries.
            RpcKind::Unknown
        } else if name.contains("snapshot") {
            RpcKind::Snapshot
        } else {
            RpcKind::Append
        }
    };
    names.iter().enumerate().map(classify).collect()
}

/// Whether a normalized method name denotes an RPC that only leaders send.
///
/// The name must consist entirely of known words, because a method such as `AppendReply` may be
/// sent by followers. So may `RequestSnapshot`.
pub(super) fn is_leader_method(name: &str) -> bool {
    let keywords = ["append", "heartbeat", "snapshot"];
    let filler_words = [
        "entries", "entry", "install", "request", "handle", "chunk", "send", "logs", "log", "rpc",
        "on", "s",
    ];
    let mut remainder = name.to_string();
    for word in keywords.iter().chain(&filler_words) {
        remainder = remainder.replace(word, "");
    }
    let requests_snapshot = name.contains("snapshot") && name.contains("request");
    remainder.is_empty() && contains_any(name, &keywords) && !requests_snapshot
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leader_methods_are_recognized_by_name() {
        for name in [
            "appendentries",
            "heartbeat",
            "installsnapshot",
            "requestappend",
        ] {
            assert!(is_leader_method(name), "{name}");
        }
        for name in [
            "putappend",
            "appendentriesreply",
            "requestsnapshot",
            "appendack",
            "install",
        ] {
            assert!(!is_leader_method(name), "{name}");
        }
    }
}
