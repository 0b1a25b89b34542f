//! A checker for writes that took effect more than once.

use super::request_ids::RequestIds;
use super::service_evidence::{REQUEST_ID_RULE, SNAPSHOT_CONTENTS_HELP};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::explain::client_requests::{ClientRequest, IdFields};
use crate::explain::command_log::Fate;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, OperationTrace, WriteFault};

const EXACTLY_ONCE_RULE: &str = "a server applies each client request only once (section 8)";

const DETECT_DUPLICATES_HELP: &str = "when any server applies a write, skip it unless its \
    sequence number is above the highest that the server has applied for that client";

const REBUILD_DUPLICATE_TABLE_HELP: &str =
    "after a restart, a server must rebuild its duplicate table along with its values";

/// Finds a write that took effect again, and blames either the clerk for changing the request ID in
/// a retry or the server for not detecting the duplicate.
pub(super) fn find_write_applied_twice(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let write = analysis.trace()?.write_with(WriteFault::Repeated)?;
    // If entries may have gone unseen, it means little that one was not seen to be replaced.
    let has_all_rpcs = analysis.covers(Source::Entries, TEST_START);
    let may_be_committed = |attempt: &&Attempt<'_>| {
        let mut fates = attempt
            .entries
            .iter()
            .map(|e| analysis.command_log().fate(e));
        let is_in_log =
            fates.any(|fate| fate == Fate::Committed || (fate == Fate::Open && has_all_rpcs));
        let request = attempt.request;
        request.is_matched_by_value
            && (is_in_log || (!write.has_all_entries && request.arrived.is_some()))
    };
    let attempts = write.attempts.iter().filter(may_be_committed);
    let copies = Vec::from_iter(attempts.map(|attempt| attempt.request));
    let [first, .., last] = copies[..] else {
        return None;
    };
    let ids = RequestIds::new(&analysis.requests, &analysis.operations);
    let stable_id = write.common_id();
    if ids.has_sequence_field(&stable_id) {
        diagnose_undetected_duplicate(analysis, write, last, &ids, &stable_id)
    } else {
        diagnose_changed_request_id(first, last, &ids, &stable_id)
    }
}

/// Explains that the request `last` had another sequence number than `first`. `stable_id` has the
/// fields that stayed the same.
fn diagnose_changed_request_id(
    first: &ClientRequest,
    last: &ClientRequest,
    ids: &RequestIds,
    stable_id: &IdFields,
) -> Option<Diagnosis> {
    let last_fields = last
        .id_fields
        .as_ref()
        .filter(|id| first.id_fields.as_ref() != Some(id))?;
    let (sequence_field, _) = last_fields
        .iter()
        .find(|(name, _)| ids.is_sequence_field(name))?;
    // If no client made two writes, the real sequence number may be one of the stable fields.
    if ids.varying_fields.is_empty() && stable_id.len() > 1 {
        return None;
    }
    let summary =
        "changed request ID. A clerk retried a write under a new ID, and it took effect again.";
    let diagnosis = Diagnosis::new(summary.to_string(), REQUEST_ID_RULE)
        .with_cause(last.cite_request())
        .with_evidence(first.cite_request())
        .note(format!("the requests differ in {sequence_field}"))
        .help("choose a new sequence number once for each operation, before the retry loop")
        .with_layer(Some(Layer::Clerk));
    Some(diagnosis)
}

/// Explains that a server applied `write` twice although its entries had the request ID
/// `stable_id`. `last` is the request that made the last of them.
fn diagnose_undetected_duplicate(
    analysis: &ServiceAnalysis<'_, '_>,
    write: &OperationTrace<'_>,
    last: &ClientRequest,
    ids: &RequestIds,
    stable_id: &IdFields,
) -> Option<Diagnosis> {
    let call = &write.operation.call;
    // Another client with the same client ID may have overwritten the server's record of this one.
    let client_id: IdFields = stable_id
        .iter()
        .filter(|(name, _)| !ids.is_sequence_field(name))
        .cloned()
        .collect();
    let is_client_id_shared = ids.by_write.iter().any(|(position, other_id)| {
        analysis.operations[*position].call.who != call.who
            && client_id.iter().all(|field| other_id.contains(field))
    });
    if !client_id.is_empty() && is_client_id_shared {
        return None;
    }

    let summary = "duplicate write. A retried write took effect more than once.";
    let log = analysis.command_log();
    let digests = write.digests();
    let mut applies = log.applies.iter().map(|apply| apply.event);
    let applied =
        applies.find(|event| digests.contains(&event.digest) && Some(event.at) >= last.arrived);
    let servers = || 0..analysis.servers.count;
    let logs = analysis.applied_logs();
    let has_restored =
        servers().any(|s| logs.snapshots_restored_by(s, call.at, analysis.end).count() > 0);
    let has_restarted =
        servers().any(|s| analysis.last_restart(s, call.at, analysis.end).is_some());
    let diagnosis = Diagnosis::new(summary.to_string(), EXACTLY_ONCE_RULE)
        .with_cause(last.cite_reply())
        .with_context(applied.map(Citation::of_conversion))
        .note("the retry had the same ID as the first request".to_string())
        .help_if(has_restored, SNAPSHOT_CONTENTS_HELP)
        .help(DETECT_DUPLICATES_HELP)
        .help_if(has_restarted, REBUILD_DUPLICATE_TABLE_HELP);
    Some(diagnosis.blame_service(analysis, Layer::Server))
}
