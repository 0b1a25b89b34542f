//! Follows an operation through its requests and its log entries.

mod wrong_write;

use super::applied_logs::find_snapshot_source;
use super::client_requests::ClientRequest;
use super::command_log::{AppliedEntry, LogEntry};
use super::service_analysis::ServiceAnalysis;
use super::trace::{Attempt, Delivery, MIN_STUCK_OPERATION_TIME, OperationTrace, StartUse, Trace};
use crate::analysis::coverage::{Source, TEST_START};
use record::{Focus, OpKind, ServiceEvent};
use std::time::Duration;

impl<'a> Trace<'a> {
    pub(super) fn of_failure(analysis: &ServiceAnalysis<'_, 'a>) -> Option<Trace<'a>> {
        let position = analysis.operations.iter().position(|operation| {
            analysis.focus == Some(Focus::Operation(operation.id))
                && operation.call.what.key().is_some()
        })?;
        let failed = trace_operation(analysis, position);
        Some(match wrong_write::find(analysis, &failed) {
            Some(wrong) => Trace {
                subject: trace_operation(analysis, wrong.position),
                witness: Some((failed, wrong)),
            },
            None => Trace {
                subject: failed,
                witness: None,
            },
        })
    }

    /// Traces the oldest pending operation, if it is stuck and the failure has no other focus.
    /// It is not the cause of a history that is not linearizable.
    pub(super) fn of_oldest_pending(analysis: &ServiceAnalysis<'_, 'a>) -> Option<Trace<'a>> {
        if analysis.focus.is_some() || !analysis.servers.findings.is_empty() {
            return None;
        }
        let position = analysis.operations.iter().position(|operation| {
            operation.ret.is_none()
                && operation.call.what.key().is_some()
                && operation.call.at + MIN_STUCK_OPERATION_TIME <= analysis.end
        })?;
        Some(Trace {
            subject: trace_operation(analysis, position),
            witness: None,
        })
    }
}

pub(super) fn trace_operation<'a>(
    analysis: &ServiceAnalysis<'_, 'a>,
    position: usize,
) -> OperationTrace<'a> {
    let recording = analysis.recording;
    let operation = &recording.operations[position];
    let log = analysis.command_log();
    let calls = &recording.servers.start_calls;
    let covers = |source| analysis.covers(source, operation.call.at);
    // If no call at all was seen, this Raft may encode commands where the lab cannot see it.
    let are_calls_recorded = calls.iter().len() > 0 && covers(Source::StartCalls);
    let are_refusals_visible = log.entries.iter().any(Option::is_none);
    let mut calls_of_other_threads = Vec::from_iter(calls.iter());
    calls_of_other_threads.retain(|call| call.rpc_id.is_none() && call.at >= operation.call.at);
    let use_without_call = |request: &ClientRequest| {
        let (Some(server), Some(arrived)) = (request.server, request.arrived) else {
            return StartUse::NotCalled;
        };
        let first = calls_of_other_threads.partition_point(|call| call.at < arrived);
        let mut meanwhile = calls_of_other_threads[first..]
            .iter()
            .take_while(|call| request.answered.is_none_or(|at| call.at <= at));
        let role = analysis.role_at(server, arrived);
        if !are_calls_recorded || meanwhile.any(|call| call.server == server) {
            StartUse::Unknown
        } else if are_refusals_visible || role.is_some_and(|role| role.is_leader()) {
            StartUse::NotCalled
        } else {
            StartUse::RefusedOrNotCalled
        }
    };

    let operations = recording.operations.iter().map(|other| &other.call.what);
    let same_key = operations.filter(|what| what.key() == operation.call.what.key());
    let written = Vec::from_iter(same_key.filter_map(OpKind::written_value));
    // A reply may also have a status, a key or a name. A value starts with what was written.
    let has_other_result = |request: &ClientRequest, has_entry: bool| {
        let is_success = has_entry && request.is_success == Some(true);
        request.other_texts.iter().any(|text| match text.as_str() {
            "" => is_success && operation.returned_value() != Some("\"\""),
            _ => written.iter().any(|w| !w.is_empty() && text.starts_with(w)),
        })
    };

    let mut attempts = Vec::new();
    let mut is_tied = vec![false; log.entries.len()];
    for request in &recording.requests {
        for number in &request.start_calls {
            is_tied[*number] = true;
        }
        if request.operation != position {
            continue;
        }
        let entries = Vec::from_iter(request.start_calls.iter().filter_map(|n| log.entries[*n]));
        let start = match (request.start_calls.is_empty(), entries.is_empty()) {
            (true, _) => use_without_call(request),
            (false, true) => StartUse::Refused,
            (false, false) => StartUse::Called,
        };
        attempts.push(Attempt {
            request,
            start,
            has_other_result: has_other_result(request, !entries.is_empty()),
            entries,
        });
    }
    let has_untied_entry = log.entries.iter().enumerate().any(|(number, entry)| {
        entry.is_some_and(|e| e.call.at >= operation.call.at) && !is_tied[number]
    });
    let is_known = |attempt: &Attempt<'_>| attempt.start != StartUse::Unknown;
    OperationTrace {
        operation,
        has_all_entries: covers(Source::Requests)
            && !attempts.is_empty()
            && !has_untied_entry
            && attempts.iter().all(is_known),
        attempts,
        omitted_count: recording
            .omitted_request_counts
            .get(position)
            .copied()
            .unwrap_or(0),
    }
}

impl<'a> ServiceAnalysis<'_, 'a> {
    /// Returns how `entry` had reached the service on `server` between its last start and `time`.
    pub(crate) fn delivery(
        &self,
        entry: &LogEntry<'_>,
        server: usize,
        time: Duration,
    ) -> Delivery<'a> {
        if !self.covers(Source::Conversions, entry.call.at) {
            return Delivery::Unknown;
        }
        let log = self.command_log();
        let mut applies = log.applies_until(self, server, time);
        applies.retain(|apply| apply.event.at >= entry.call.at);
        let own = applies.iter().find(|apply| {
            apply.event.digest == entry.call.digest
                && apply
                    .index
                    .zip(entry.index)
                    .is_none_or(|(one, other)| one == other)
        });
        if let Some(apply) = own {
            return Delivery::Applied(apply.event);
        }
        let Some(started) = self.incarnation_start_time(server, time) else {
            return Delivery::Unknown;
        };
        // Only a snapshot between the entries before this one and those after it can include it.
        let indexed = || {
            applies
                .iter()
                .filter(|apply| apply.index.and(entry.index).is_some())
        };
        let previous = indexed().rfind(|apply| apply.index < entry.index);
        let next = indexed().find(|apply| apply.index > entry.index);
        let begin = previous.map_or(started.max(entry.call.at), |apply| apply.event.at);
        let end = next.map_or(time, |apply| apply.event.at);
        let logs = self.applied_logs();
        let restored = logs.snapshots_restored_by(server, begin, end).last();
        let may_include_entry = |restored: &&ServiceEvent| {
            let Some(taken) = find_snapshot_source(self, restored) else {
                // If its encoding was dropped, the snapshot is older than the entry.
                let mut events = self.servers.service_events.iter();
                return self.covers(Source::Conversions, TEST_START)
                    || events.any(|event| event.is_encoding && event.digest == restored.digest);
            };
            // Unless a later entry followed the snapshot, Raft may still be about to deliver this
            // one.
            let is_too_early = next.is_none()
                && taken.at < restored.at
                && matches!(
                    self.delivery(entry, taken.server, taken.at),
                    Delivery::NotYet
                );
            taken.at >= entry.call.at && !is_too_early
        };

        if let Some(restored) = restored.filter(may_include_entry) {
            return Delivery::Snapshot(restored);
        }
        let events = &self.servers.service_events;
        let is_recorded = events.iter().len() > 0;
        match next {
            _ if !is_recorded || !logs.are_snapshots_visible => Delivery::Unknown,
            _ if !logs.has_one_decoding_thread(self, server, time) => Delivery::Unknown,
            Some(next) => Delivery::Skipped(next.event),
            None if applies
                .last()
                .is_some_and(|last| self.may_follow(last, entry)) =>
            {
                Delivery::Unknown
            }
            None => Delivery::NotYet,
        }
    }

    /// Whether `apply` may be of a later entry than `entry`, although their indexes do not show it.
    fn may_follow(&self, apply: &AppliedEntry<'_>, entry: &LogEntry<'_>) -> bool {
        if apply.index.and(entry.index).is_none() && !self.covers(Source::Entries, TEST_START) {
            return true;
        }
        // A command that was first started after a server had applied the entry comes later.
        let mut calls = self.servers.start_calls.iter();
        let Some(first_call) = calls.find(|call| call.digest == apply.event.digest) else {
            return false;
        };
        self.command_log().applies.iter().any(|other| {
            other.event.digest == entry.call.digest
                && (entry.call.at..first_call.at).contains(&other.event.at)
        })
    }
}
