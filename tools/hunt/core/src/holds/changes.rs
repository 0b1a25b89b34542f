//! Infers the servers' changes of role from the pattern of their RPCs, without reading any names.
//!
//! The first method that servers call is taken to be RequestVote, the most frequent other one to be
//! AppendEntries, and any further one to be InstallSnapshot. A wrong guess only makes the hunt less
//! effective, because no check depends on it.

use cluster::{Endpoint, Route};
use std::time::Duration;

/// A leader sends AppendEntries at least this often, so one after a longer gap is taken to mean a
/// new leader.
const MAX_LEADER_SILENCE: Duration = Duration::from_millis(240);

/// An event on a server that a held message or thread may wait for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    BecomesLeader,
    OtherBecomesLeader,
    /// The server replies to a leader that is new to it, or that it has not heard from recently.
    FollowsNewLeader,
    /// The server replies to a request for its vote.
    Votes,
    InstallsSnapshot,
    /// The cluster has done some more work. No message reveals this, so it is announced at the end
    /// of a move that targets the server.
    Progresses,
    /// The server replies to any other server.
    Replies,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MethodKind {
    Vote,
    Append,
    Snapshot,
}

#[derive(Clone, Default)]
struct ServerActivity {
    last_append_sent: Option<Duration>,
    /// The leader to which the server last replied, and when.
    last_leader: Option<(usize, Duration)>,
}

pub(super) struct ChangeDetector {
    /// The methods that servers have called, with their message counts, in order of first use.
    methods: Vec<(String, u32)>,
    servers: Vec<ServerActivity>,
}

impl ChangeDetector {
    pub(super) fn new(server_count: usize) -> ChangeDetector {
        ChangeDetector {
            methods: Vec::new(),
            servers: vec![ServerActivity::default(); server_count],
        }
    }

    /// Returns the changes that a message reveals, each with the server that it concerns.
    pub(super) fn observe(
        &mut self,
        route: Route,
        method: &str,
        is_reply: bool,
    ) -> Vec<(usize, Change)> {
        let (Endpoint::Server(from), Endpoint::Server(to)) = (route.from, route.to) else {
            return Vec::new();
        };
        let kind = self.count_and_classify(method);
        let now = harness::elapsed();
        if is_reply {
            let change = match kind {
                MethodKind::Vote => Some(Change::Votes),
                MethodKind::Snapshot => Some(Change::InstallsSnapshot),
                MethodKind::Append => self.observe_append_reply(from, to, now),
            };
            let changes = change.into_iter().chain([Change::Replies]);
            return changes.map(|change| (from, change)).collect();
        }
        if kind != MethodKind::Append {
            return Vec::new();
        }
        let previous = self.servers[from].last_append_sent.replace(now);
        if previous.is_some_and(|sent| now <= sent + MAX_LEADER_SILENCE) {
            return Vec::new();
        }
        let mut changes: Vec<(usize, Change)> = (0..self.servers.len())
            .map(|server| (server, Change::OtherBecomesLeader))
            .collect();
        changes[from] = (from, Change::BecomesLeader);
        changes
    }

    fn observe_append_reply(
        &mut self,
        from: usize,
        leader: usize,
        now: Duration,
    ) -> Option<Change> {
        let previous = self.servers[from].last_leader.replace((leader, now));
        let is_same_leader =
            previous.is_some_and(|(known, at)| known == leader && now <= at + MAX_LEADER_SILENCE);
        (!is_same_leader).then_some(Change::FollowsNewLeader)
    }

    fn count_and_classify(&mut self, method: &str) -> MethodKind {
        let known = self.methods.iter().position(|(name, _)| name == method);
        let position = known.unwrap_or_else(|| {
            self.methods.push((method.to_string(), 0));
            self.methods.len() - 1
        });
        self.methods[position].1 += 1;
        let count = self.methods[position].1;
        if position == 0 {
            MethodKind::Vote
        } else if self.methods[1..].iter().all(|(_, other)| *other <= count) {
            MethodKind::Append
        } else {
            MethodKind::Snapshot
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_are_inferred_from_methods_with_any_names() {
        let mut detector = ChangeDetector::new(2);
        let mut observe = |from, method, is_reply| {
            let route = Route {
                from: Endpoint::Server(from),
                to: Endpoint::Server(1 - from),
            };
            detector.observe(route, method, is_reply)
        };
        assert_eq!(observe(0, "A", false), []);
        assert_eq!(observe(1, "A", true)[0], (1, Change::Votes));
        let elected = [(0, Change::BecomesLeader), (1, Change::OtherBecomesLeader)];
        assert_eq!(observe(0, "B", false), elected);
        assert_eq!(observe(1, "B", true)[0], (1, Change::FollowsNewLeader));
        assert_eq!(observe(0, "B", false), []);
        assert_eq!(observe(1, "B", true), [(1, Change::Replies)]);
        assert_eq!(observe(1, "C", true)[0], (1, Change::InstallsSnapshot));
    }
}
