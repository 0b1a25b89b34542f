//! Queries that relate client operations to their requests and to entries in the Raft log.
//!
//! A write is found in the log by searching the entries' commands for its value.

use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry, contains_words};
use crate::explain::client_requests::{ClientRequest, final_request, return_time};
use crate::explain::service_analysis::ServiceAnalysis;
use record::{HistoryEntry, OpKind};
use std::collections::{BTreeMap, BTreeSet, HashSet};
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

impl ServiceAnalysis<'_, '_> {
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

    /// Returns `operation` with its requests.
    pub(super) fn operation_with_requests<'a>(
        &'a self,
        operation: &'a HistoryEntry,
    ) -> OperationRequests<'a> {
        let requests = self.requests.iter();
        let requests =
            requests.filter(|request| self.operations[request.operation].id == operation.id);
        OperationRequests {
            operation,
            requests: requests.collect(),
        }
    }

    /// Iterates over the puts and appends that may be involved in the failure.
    pub(super) fn related_writes(&self) -> impl Iterator<Item = OperationRequests<'_>> {
        self.related_operations_where(|operation| operation.call.what.written_value().is_some())
    }

    /// Iterates over the gets that returned a wrong result.
    pub(super) fn wrong_gets(&self) -> impl Iterator<Item = OperationRequests<'_>> {
        self.related_operations_where(|operation| {
            matches!(operation.call.what, OpKind::Get(_)) && self.has_wrong_result(operation)
        })
    }

    /// Whether the test found the result of `operation` to be wrong.
    pub(super) fn has_wrong_result(&self, operation: &HistoryEntry) -> bool {
        self.wrong_operation_ids.contains(&operation.id)
    }

    /// Whether `server` may have sent or received an entry with `write` by `time`.
    pub(super) fn may_have_write_in_log(
        &self,
        server: usize,
        write: &HistoryEntry,
        time: Duration,
    ) -> bool {
        let value = write.call.what.written_value().unwrap_or_default();
        let may_carry_write = |rpc: &RaftRpc| {
            let may_be_write =
                |entry: &SentEntry| entry.command.is_empty() || entry.mentions(value);
            rpc.may_carry_entries()
                && (rpc.kind != RpcKind::Append
                    || !rpc.has_all_entries()
                    || rpc.entries.iter().any(may_be_write))
        };
        self.rpcs.iter().any(|rpc| {
            let is_involved = (rpc.from == server && rpc.sent <= time)
                || (rpc.to == server && rpc.has_arrived_by(time));
            is_involved && rpc.sent >= write.call.at && may_carry_write(rpc)
        })
    }

    /// Whether a log entry that has the value of `write` must belong to that write. Operations that
    /// began after `until` are ignored.
    pub(super) fn is_value_unique_in_log(&self, write: &HistoryEntry, until: Duration) -> bool {
        !self.may_match_other_operation(write, until, contains_words)
    }

    /// Whether the value of `write` can appear in a get's result only because of that write.
    /// Operations that began after `until` are ignored.
    ///
    /// Appends are concatenated without separators, so the value must not be a substring of
    /// another. A test may repeat a value, and the key can still hold the earlier one.
    pub(super) fn is_value_unique_in_results(&self, write: &HistoryEntry, until: Duration) -> bool {
        let what = &write.call.what;
        let value = what.written_value().unwrap_or_default();
        let is_earlier_copy = |other: &HistoryEntry| {
            let other_value = other.call.what.written_value();
            other.ends_before(write.call.at)
                && other.call.what.key() == what.key()
                && other_value.is_some_and(|text| text.contains(value))
        };
        !self.operations.iter().any(is_earlier_copy)
            && !self.may_match_other_operation(write, until, |text, value| text.contains(value))
    }

    /// Whether the key or value of another operation `contains` the value of `write`. Operations
    /// that returned before the write began, or that began after `until`, do not count.
    fn may_match_other_operation(
        &self,
        write: &HistoryEntry,
        until: Duration,
        contains: fn(&str, &str) -> bool,
    ) -> bool {
        let value = write.call.what.written_value().unwrap_or_default();
        let is_similar = |other: &HistoryEntry| {
            let texts = [other.call.what.key(), other.call.what.written_value()];
            other.id != write.id
                && other.call.at <= until
                && !other.ends_before(write.call.at)
                && texts
                    .into_iter()
                    .flatten()
                    .any(|text| contains(text, value))
        };
        value.is_empty() || self.operations.iter().any(is_similar)
    }

    /// Returns the digests of the log commands that carry `write`. Only commands that were first
    /// sent before the write returned are included.
    ///
    /// The set is empty if they cannot be distinguished from the commands of other operations.
    pub(super) fn command_digests_of_write(&self, write: &HistoryEntry) -> HashSet<u64> {
        let until = return_time(write).unwrap_or(self.end);
        let what = &write.call.what;
        let overlaps = |other: &HistoryEntry| {
            other.id != write.id
                && other.call.what.key() == what.key()
                && other.call.at <= until
                && !other.ends_before(write.call.at)
        };
        let text = match (what.key(), what.written_value()) {
            (_, Some(value)) if self.is_value_unique_in_log(write, until) => value,
            (Some(key), Some("")) if !self.operations.iter().any(overlaps) => key,
            _ => return HashSet::new(),
        };
        self.command_digests_first_sent_in(text, |rpc| (write.call.at..=until).contains(&rpc.sent))
    }

    /// Like [`command_digests_of_write`](Self::command_digests_of_write), but includes those that
    /// were first sent after `write` returned.
    pub(super) fn all_command_digests_of_write(&self, write: &HistoryEntry) -> HashSet<u64> {
        match write.call.what.written_value() {
            Some(value) if self.is_value_unique_in_log(write, self.end) => {
                self.command_digests_first_sent_in(value, |rpc| rpc.sent >= write.call.at)
            }
            _ => HashSet::new(),
        }
    }

    /// Returns the digests of the commands with `key` that `leader` first sent after `since`.
    pub(super) fn command_digests_sent_by(
        &self,
        leader: usize,
        key: &str,
        since: Duration,
    ) -> HashSet<u64> {
        self.command_digests_first_sent_in(key, |rpc| rpc.from == leader && rpc.sent >= since)
    }

    /// Returns the digests of the commands that mention `text`, and that first appeared in an RPC
    /// that satisfies `is_selected`.
    fn command_digests_first_sent_in(
        &self,
        text: &str,
        is_selected: impl Fn(&RaftRpc) -> bool,
    ) -> HashSet<u64> {
        let mut seen = HashSet::new();
        let mut selected = HashSet::new();
        for rpc in &self.rpcs {
            let entries = rpc.entries.iter().filter(|entry| entry.mentions(text));
            for digest in entries.filter_map(|entry| entry.digest) {
                if seen.insert(digest) && is_selected(rpc) {
                    selected.insert(digest);
                }
            }
        }
        selected
    }

    /// Returns the first RPC of each log entry that holds the command with this digest. A clerk's
    /// retries put one command into several entries.
    pub(super) fn first_rpcs_of_copies(&self, digest: u64) -> Vec<&RaftRpc> {
        let mut first_rpcs = BTreeMap::new();
        for rpc in &self.rpcs {
            for (offset, entry) in (1..).zip(rpc.entries.iter()) {
                if entry.digest == Some(digest) {
                    let index = rpc.index.map(|previous| previous + offset);
                    first_rpcs.entry((index, entry.term)).or_insert(rpc);
                }
            }
        }
        first_rpcs.into_values().collect()
    }

    /// Whether the service on `server` has applied the last command that any server applied.
    pub(super) fn has_applied_all_commands(&self, server: usize) -> bool {
        let logs = self.applied_logs();
        let last_digest = |server| {
            logs.commands_applied_by(server)
                .last()
                .map(|last| last.digest)
        };
        let own: HashSet<u64> = logs
            .commands_applied_by(server)
            .map(|command| command.digest)
            .collect();
        logs.are_known_identical()
            && (0..self.servers.count)
                .filter_map(last_digest)
                .all(|digest| own.contains(&digest))
    }

    /// Iterates over the AppendEntries RPCs with an entry that contains `value`, each with the log
    /// index of the first such entry.
    pub(super) fn appends_containing(&self, value: &str) -> impl Iterator<Item = (&RaftRpc, u64)> {
        self.rpcs.iter().filter_map(move |rpc| {
            let offset = rpc.entries.iter().position(|entry| entry.mentions(value))?;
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
        if !self.is_value_unique_in_log(write, self.end) {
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
}
