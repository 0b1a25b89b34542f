//! Queries that relate client operations to their requests and to entries in the Raft log.
//!
//! A write is found in the log by searching the entries' commands for its value.

use crate::analysis::client_requests::{ClientRequest, final_request, return_time};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind};
use record::HistoryEntry;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How many completed operations are sampled to find out whether values are visible in log entries.
const MAX_SAMPLED_OPERATIONS: usize = 20;

/// A client operation and all requests that were sent for it.
pub(super) struct OperationRequests<'a> {
    pub(super) operation: &'a HistoryEntry,
    pub(super) requests: Vec<&'a ClientRequest>,
}

impl<'a> OperationRequests<'a> {
    /// Returns the request whose reply completed the operation.
    pub(super) fn final_request(&self) -> Option<&'a ClientRequest> {
        final_request(&self.requests, return_time(self.operation)?)
    }
}

impl Analysis<'_> {
    /// Iterates over the operations that may be involved in the failure and satisfy `predicate`.
    pub(super) fn related_operations_where(
        &self,
        predicate: impl Fn(&HistoryEntry) -> bool,
    ) -> impl Iterator<Item = OperationRequests<'_>> {
        let mut requests_by_operation: BTreeMap<usize, Vec<&ClientRequest>> = self
            .related_operations
            .iter()
            .filter(|position| predicate(&self.operations[**position]))
            .map(|position| (*position, Vec::new()))
            .collect();
        for request in &self.requests {
            if let Some(requests) = requests_by_operation.get_mut(&request.operation) {
                requests.push(request);
            }
        }
        requests_by_operation
            .into_iter()
            .map(|(position, requests)| OperationRequests {
                operation: &self.operations[position],
                requests,
            })
    }

    /// Iterates over the puts and appends that may be involved in the failure.
    pub(super) fn related_writes(&self) -> impl Iterator<Item = OperationRequests<'_>> {
        self.related_operations_where(|operation| operation.call.what.written_value().is_some())
    }

    /// Whether the test found the result of `operation` to be wrong.
    pub(super) fn has_wrong_result(&self, operation: &HistoryEntry) -> bool {
        self.wrong_operation_ids.contains(&operation.id)
    }

    /// Whether the value of `write` identifies it. No other operation may contain that text in its
    /// key or value, except for operations that returned before the write began.
    pub(super) fn has_unique_value(&self, write: &HistoryEntry) -> bool {
        let value = write.call.what.written_value().unwrap_or_default();
        let may_be_confused = |other: &HistoryEntry| {
            let texts = [other.call.what.key(), other.call.what.written_value()];
            other.id != write.id
                && !other.ends_before(write.call.at)
                && texts.into_iter().flatten().any(|text| text.contains(value))
        };
        !value.is_empty() && !self.operations.iter().any(may_be_confused)
    }

    /// Iterates over the AppendEntries RPCs with an entry that contains `value`, each with the log
    /// index of the first such entry.
    pub(super) fn appends_containing(&self, value: &str) -> impl Iterator<Item = (&RaftRpc, u64)> {
        self.rpcs.iter().filter_map(move |rpc| {
            let offset = rpc
                .entries
                .iter()
                .position(|entry| entry.command.contains(value))?;
            Some((rpc, rpc.index? + 1 + offset as u64))
        })
    }

    /// Returns the servers that may have had a write of `value` in their logs by `time`, or `None`
    /// if written values are not visible in the recorded log entries.
    pub(super) fn possible_replicas(&self, value: &str, time: Duration) -> Option<BTreeSet<usize>> {
        // If this value is in no entry, that proves something only if other values are.
        let mut sampled_values = self
            .operations
            .iter()
            .filter(|operation| operation.ret.is_some())
            .take(MAX_SAMPLED_OPERATIONS)
            .filter_map(|operation| operation.call.what.written_value());
        if value.is_empty()
            || !sampled_values.any(|sample| self.appends_containing(sample).next().is_some())
        {
            return None;
        }
        let mut replicas = BTreeSet::new();
        for rpc in self.rpcs.iter().take_while(|rpc| rpc.sent <= time) {
            let may_carry_write = match rpc.kind {
                // The write could be any entry that was not recorded or has no readable command.
                RpcKind::Append => {
                    let mut commands = rpc.entries.iter().map(|entry| &entry.command);
                    !rpc.has_all_entries()
                        || commands.any(|command| command.is_empty() || command.contains(value))
                }
                // A snapshot can contain the write only if its sender had it.
                RpcKind::Snapshot => replicas.contains(&rpc.from),
                RpcKind::Vote | RpcKind::PreVote => false,
                RpcKind::Unknown => true,
            };
            if may_carry_write {
                replicas.insert(rpc.from);
                if rpc.has_arrived_by(time) && rpc.is_granted != Some(false) {
                    replicas.insert(rpc.to);
                }
            }
        }
        Some(replicas)
    }

    /// Returns the lowest log index at which `write` was committed, or `None` if that is unknown or
    /// if its value is ambiguous.
    pub(super) fn committed_index(&self, write: &HistoryEntry) -> Option<u64> {
        let value = write.call.what.written_value()?;
        if !self.has_unique_value(write) {
            return None;
        }
        // Entries that were sent before the write began belong to older operations.
        let last_older_index = self
            .appends_containing(value)
            .filter(|(rpc, _)| rpc.sent < write.call.at)
            .map(|(_, index)| index)
            .max();
        self.appends_containing(value)
            .filter(|(_, index)| Some(*index) > last_older_index)
            .filter(|(rpc, index)| self.is_committed_by_sender(rpc, *index))
            .map(|(_, index)| index)
            .min()
    }

    /// Whether the leader that sent `append` committed entry `index` in that term. It must have
    /// either announced this, or replicated the entry to a majority in the entry's own term.
    fn is_committed_by_sender(&self, append: &RaftRpc, index: u64) -> bool {
        let leader_requests = || {
            let rpcs = self.rpcs.iter().filter(|rpc| rpc.is_from_leader());
            rpcs.filter(|rpc| rpc.from == append.from && rpc.term == append.term)
        };
        let followers: BTreeSet<usize> = leader_requests()
            .filter(|rpc| rpc.confirmed_index() >= Some(index))
            .map(|rpc| rpc.to)
            .collect();
        let is_replicated = self.is_majority(followers.len() + 1)
            && self.sender_entry_term(append, index) == append.term;
        is_replicated || leader_requests().any(|rpc| rpc.commit >= Some(index))
    }

    /// Returns the last InstallSnapshot RPC that `server` had handled by `time`.
    pub(crate) fn last_installed_snapshot(
        &self,
        server: usize,
        time: Duration,
    ) -> Option<&RaftRpc> {
        self.rpcs
            .iter()
            .filter(|rpc| rpc.kind == RpcKind::Snapshot && rpc.to == server)
            .filter(|rpc| rpc.answered.is_some_and(|answered| answered <= time))
            .max_by_key(|rpc| rpc.answered)
    }
}
