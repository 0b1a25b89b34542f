//! The table of servers and the table of RPCs, which the minimal handout shows too.

use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::RpcKind;
use crate::analysis::server_events::ServerEventKind;
use crate::analysis::text::message_width;
use crate::event_history::EventHistory;
use crate::event_history::event::Anchor;
use std::time::Duration;
use tables::{Observation, RpcTable, ServerTable};

/// Both tables at the moment of a failure.
pub struct FailureTables {
    time: Duration,
    servers: ServerTable,
    rpcs: Option<RpcTable>,
}

impl FailureTables {
    /// Copies the tables of a test that failed at `time`. See [`record::server_table`].
    pub fn capture(time: Duration, asks_servers: bool) -> FailureTables {
        let rpcs = record::rpc_table();
        // The servers of several groups would share rows.
        let servers = match record::out_of_scope() {
            Some(_) => ServerTable::new(),
            None => record::server_table(asks_servers),
        };
        FailureTables {
            time,
            servers,
            rpcs,
        }
    }

    /// Adds the log index and the commit index that each server's own messages stated. Nothing is
    /// deduced from Figure 2, because the solution may not follow it.
    pub fn add_log_positions(&mut self, analysis: &Analysis<'_>) {
        if !analysis.assumptions.is_empty() || !analysis.indexes_match_tests() {
            return;
        }
        for server in 0..analysis.servers.count {
            let started = analysis.incarnation_start_time(server, self.time);
            let period = started.unwrap_or_default()..=self.time;
            let events = analysis.server_events().iter();
            let mut highest = (None, None);
            for event in events.filter(|e| e.server == server && period.contains(&e.at)) {
                let (verb, rpc, index) = match event.kind {
                    ServerEventKind::SentRequest(rpc) if rpc.is_from_leader() => {
                        ("sent", rpc, rpc.last_index())
                    }
                    ServerEventKind::SentRequest(rpc) if rpc.kind == RpcKind::Vote => {
                        ("claims", rpc, rpc.index)
                    }
                    ServerEventKind::SentReply(rpc)
                        if rpc.kind == RpcKind::Append && rpc.is_accepted() =>
                    {
                        ("acked", rpc, rpc.confirmed_index().or(rpc.index))
                    }
                    _ => continue,
                };
                let mut record = |value| self.servers.record(server, event.at, value);
                if rpc.kind != RpcKind::Snapshot {
                    record(Observation::Commit(
                        rpc.commit.filter(|_| rpc.from == server),
                    ));
                }
                // A request for a lagging follower, or a delayed one, does not shorten the log.
                if index.is_none() || highest <= (rpc.term, index) {
                    highest = (rpc.term, index);
                    record(Observation::LogEnd(verb, index));
                }
            }
        }
    }

    /// Formats the table of servers, unless the test had already shut them down.
    pub fn describe_servers(&self) -> String {
        match record::with_cluster_events(|events| events.stopped_at) {
            Some(_) => String::new(),
            None => self.servers.describe(message_width()),
        }
    }

    /// Formats both tables in full.
    pub fn describe(&self) -> String {
        let describe = |rpcs: &RpcTable| rpcs.describe(self.time, message_width());
        self.servers.describe(message_width()) + &self.rpcs.as_ref().map_or(String::new(), describe)
    }

    /// Formats the table of RPCs for the terminal. A method's last request is left out if the
    /// events or the trace in `history` show that method.
    pub fn describe_rpcs_briefly(&self, history: &EventHistory) -> String {
        let mut shown_methods = Vec::new();
        record::with_rpcs(|rpcs, _| {
            for event in history.printed_events() {
                if let Anchor::Rpc { number, .. } = event.anchor
                    && let Some(rpc) = rpcs.iter().nth(number)
                {
                    shown_methods.push(rpcs.methods[usize::from(rpc.method)].name.clone());
                }
            }
        });
        let is_wanted = |method: &str| {
            let is_traced = history.trace.is_some() && !method.starts_with("Raft.");
            !is_traced && !shown_methods.iter().any(|shown| shown == method)
        };
        let describe =
            |rpcs: &RpcTable| rpcs.describe_briefly(self.time, message_width(), &is_wanted);
        self.rpcs.as_ref().map_or(String::new(), describe)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn follower_gets_no_commit_index_from_its_leader() {
        let script = "100 0>1 append 1 0/0 [1,1] yes; 200 0>2 append 1 0/0 [1] no";
        let mut recording = recording_from_script(script);
        recording
            .rpcs
            .iter_mut()
            .for_each(|rpc| rpc.commit = Some(1));
        let mut tables = FailureTables {
            time: Duration::from_secs(1),
            servers: ServerTable::new(),
            rpcs: None,
        };
        tables.add_log_positions(&Analysis::new(&recording));
        let expected = "Server  log          commit\n  \
            0     sent 2@0.1   1@0.1\n  \
            1     acked 2@0.1  -\n";
        assert_eq!(tables.describe(), expected);
    }
}
