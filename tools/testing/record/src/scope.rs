//! Decides whether a test is of the kind that the analysis of a failure assumes.
//!
//! The recording identifies a server only by its number. If two groups both have a server 0, their
//! events merge, and a correct Raft seems to vote twice. So whatever infers something from the
//! servers' events asks [`out_of_scope`] first.

use crate::recording::{with_cluster_events, with_rpcs};
use crate::rpcs::{RecordedRpcs, Sender};
use std::fmt;

/// The start of the names of Raft's RPC methods.
const RAFT_METHOD_PREFIX: &str = "Raft.";

/// How a test differs from one Raft group whose servers are numbered and declared. It displays as
/// a clause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutOfScope {
    /// The test has more than one Raft group, side by side or one after the other.
    SeveralGroups,
    /// The test has a server with a name, or with a number that it did not declare.
    UndeclaredServer,
}

impl fmt::Display for OutOfScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            OutOfScope::SeveralGroups => "the test has several Raft groups",
            OutOfScope::UndeclaredServer => "the test has a server without a declared number",
        })
    }
}

/// Returns why nothing may be inferred from the servers' events, if that is so. It reads all RPCs.
pub fn out_of_scope() -> Option<OutOfScope> {
    let (cluster_count, server_count) =
        with_cluster_events(|events| (events.cluster_count, events.count));
    if cluster_count > 1 {
        return Some(OutOfScope::SeveralGroups);
    }
    with_rpcs(|rpcs, _| check_rpcs(rpcs, server_count))
}

/// Checks the RPCs of a test that declared one cluster of `server_count` servers.
///
/// Two servers are in one group if one sent the other an RPC of Raft. It need not have arrived, so
/// a partition does not split a group.
fn check_rpcs(rpcs: &RecordedRpcs, server_count: usize) -> Option<OutOfScope> {
    let methods = rpcs.methods.iter();
    let is_raft = Vec::from_iter(methods.map(|method| method.name.starts_with(RAFT_METHOD_PREFIX)));
    // Each server's group, which is named after one of its members.
    let mut groups = Vec::from_iter(0..server_count);
    for rpc in rpcs.iter() {
        let to = match rpc.server.map(usize::from) {
            Some(server) if server < server_count => server,
            // The endpoint may not be connected to any server.
            None if server_count > 0 && rpc.arrived().is_none() => continue,
            _ => return Some(OutOfScope::UndeclaredServer),
        };
        let (Sender::Server(from) | Sender::Crashed(from)) = rpc.sender else {
            continue;
        };
        let Some(&senders_group) = groups.get(from) else {
            return Some(OutOfScope::UndeclaredServer);
        };
        let receivers_group = groups[to];
        if is_raft[usize::from(rpc.method)] && senders_group != receivers_group {
            for group in groups.iter_mut().filter(|group| **group == receivers_group) {
                *group = senders_group;
            }
        }
    }
    // A server that has exchanged no RPC may belong to any group.
    let has_peers = |name: &usize| groups.iter().filter(|group| *group == name).count() > 1;
    ((0..server_count).filter(has_peers).count() > 1).then_some(OutOfScope::SeveralGroups)
}

#[cfg(test)]
mod tests {
    use super::OutOfScope::{SeveralGroups, UndeclaredServer};
    use super::*;
    use labrpc::Step;
    use std::time::Duration;

    /// Records calls such as `0>1`, which do not arrive unless a `!` follows. A sender that is not
    /// a number is a client. A call is Raft's unless it starts with `kv:`.
    fn record_calls(script: &str) -> RecordedRpcs {
        let mut rpcs = RecordedRpcs::new();
        for call in script.split_whitespace() {
            let (method, call) = match call.strip_prefix("kv:") {
                Some(call) => ("KVServer.Get", call),
                None => ("Raft.RequestVote", call),
            };
            let (from, to) = call.trim_end_matches('!').split_once('>').unwrap();
            if let Ok(server) = from.parse() {
                rpcs.register_endpoint(from, Sender::Server(server));
            }
            let id = rpcs.record_request(Duration::ZERO, from, to.parse().ok(), method, &[], None);
            if call.ends_with('!') {
                rpcs.record_progress(Duration::ZERO, id, Step::Arrives);
            }
        }
        rpcs
    }

    #[test]
    fn only_one_group_of_declared_servers_is_in_scope() {
        for (server_count, script, expected) in [
            (0, "", None),
            (5, "0>1! 0>2! kv:clerk>4!", None),
            (4, "0>1! 2>3! 1>2", None),
            (3, "0>1! kv:clerk>unconnected", None),
            (4, "0>1! 2>3!", Some(SeveralGroups)),
            (4, "0>1! 2>3! kv:1>2!", Some(SeveralGroups)),
            (0, "kv:clerk>0", Some(UndeclaredServer)),
            (0, "kv:clerk>master", Some(UndeclaredServer)),
            (3, "0>1! kv:clerk>master!", Some(UndeclaredServer)),
            (3, "0>3", Some(UndeclaredServer)),
            (3, "3>0", Some(UndeclaredServer)),
        ] {
            let actual = check_rpcs(&record_calls(script), server_count);
            assert_eq!(actual, expected, "{server_count} servers: {script}");
        }
    }
}
