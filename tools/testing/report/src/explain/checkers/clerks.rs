//! Checkers for bugs in the key/value clerks.

use super::request_ids::{RequestIds, is_for_write};
use super::service_evidence::{REQUEST_ID_RULE, RETRY_RULE};
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::Source;
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::text::format_time;
use crate::explain::client_requests::{ClientRequest, IdFields, return_time};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, StartUse, WriteFault};
use record::{Invocation, OpKind};
use std::collections::HashSet;

/// Finds an operation that went wrong because it had the same request ID as an earlier one.
pub(super) fn find_reused_request_id(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    // Both findings need a wrong result.
    analysis.trace().filter(|trace| trace.pending().is_none())?;
    let ids = RequestIds::new(&analysis.requests, &analysis.operations);
    let (original, reuse) =
        find_write_with_old_id(analysis, &ids).or_else(|| find_get_with_old_id(analysis, &ids))?;
    let is_same_client = original.client == reuse.client;
    let summary = match analysis.operations[reuse.operation].call.what {
        OpKind::Get(_) => {
            "reused request ID. A Get had the ID of an earlier one, and got its old result."
        }
        _ if is_same_client => {
            "reused request ID. A Get missed a write that had the ID of an earlier one."
        }
        _ => "reused request ID. A Get missed a write whose ID another clerk had used.",
    };
    let later_write = find_write_after_rival_get(analysis, original, reuse);
    let cited = later_write.unwrap_or(original);
    let Invocation { who, what, at } = &analysis.operations[cited.operation].call;
    let at = format_time(*at);
    let note = match later_write {
        Some(_) => format!("{who} had used that ID, and went on to {what} at {at}"),
        None => format!("{who}'s {what} had that ID at {at}"),
    };
    let diagnosis = Diagnosis::new(summary.to_string(), REQUEST_ID_RULE)
        .with_cause(reuse.cite_request())
        .with_context(Some(cited.cite_request()))
        .note(note)
        // A test gives a client a new clerk in each round, so one name can stand for two clerks.
        .help_if(
            is_same_client,
            "give each new operation a new sequence number, and each clerk a random 64-bit ID",
        )
        .help_if(!is_same_client, "give each clerk a random 64-bit ID")
        .with_layer(Some(Layer::Clerk));
    Some(diagnosis)
}

/// If `original` is another clerk's Get, returns that clerk's next write before `reuse` returned.
/// Most servers remember only the IDs of writes, and take any lower one for a duplicate.
fn find_write_after_rival_get<'a>(
    analysis: &'a ServiceAnalysis<'_, '_>,
    original: &ClientRequest,
    reuse: &ClientRequest,
) -> Option<&'a ClientRequest> {
    if original.client == reuse.client || is_for_write(original, &analysis.operations) {
        return None;
    }
    let returned_at = return_time(&analysis.operations[reuse.operation]);
    analysis.requests.iter().find(|request| {
        request.client == original.client
            && request.is_matched_by_value
            && request.operation > original.operation
            && Some(request.sent) < returned_at
    })
}

/// Returns a request whose ID a lost write reused, and the first request of that write.
fn find_write_with_old_id<'a>(
    analysis: &'a ServiceAnalysis<'_, '_>,
    ids: &RequestIds,
) -> Option<(&'a ClientRequest, &'a ClientRequest)> {
    let reuse = analysis
        .trace()?
        .write_with(WriteFault::Missing)?
        .attempts
        .first()?
        .request;
    // A solution without sequence numbers may detect duplicates in some other way.
    let id = ids
        .by_write
        .get(&reuse.operation)
        .filter(|id| ids.has_sequence_field(id))?;
    let returned_at = return_time(&analysis.operations[reuse.operation]);
    let original = analysis.requests.iter().find(|other| {
        // A clerk may give its own Gets the ID of one of its writes.
        let is_rival = other.client != reuse.client || is_for_write(other, &analysis.operations);
        let has_id = |fields: &IdFields| id.iter().all(|field| fields.contains(field));
        other.operation != reuse.operation
            && is_rival
            && Some(other.sent) < returned_at
            && other.id_fields.as_ref().is_some_and(has_id)
    })?;
    Some((original, reuse))
}

/// Returns the requests of two Gets of one client that had the same ID and the same result, which
/// was wrong the second time.
fn find_get_with_old_id<'a>(
    analysis: &'a ServiceAnalysis<'_, '_>,
    ids: &RequestIds,
) -> Option<(&'a ClientRequest, &'a ClientRequest)> {
    let operation = |request: &ClientRequest| &analysis.operations[request.operation];
    let is_get = |request: &ClientRequest| matches!(operation(request).call.what, OpKind::Get(_));
    let id_values = |request: &ClientRequest| {
        let values = request.id_fields.iter().flatten().map(|(_, value)| value);
        format!("{:?}", Vec::from_iter(values))
    };
    // Gets need no IDs of their own, so the clerks must usually give them new ones.
    let (gets, writes): (Vec<_>, Vec<_>) = analysis
        .requests
        .iter()
        .partition(|request| is_get(request));
    let get_ids: HashSet<String> = gets.iter().map(|get| id_values(get)).collect();
    let readers: HashSet<&String> = gets.iter().map(|get| &get.client).collect();
    if get_ids.len() <= readers.len()
        || writes
            .iter()
            .any(|write| get_ids.contains(&id_values(write)))
    {
        return None;
    }
    let get = analysis.trace()?.wrong_get()?;
    let reuse = get.final_attempt()?.request;
    let original = gets.iter().find(|request| {
        request.operation < reuse.operation
            && request.id_fields == reuse.id_fields
            && operation(request).returned_value() == get.operation.returned_value()
    })?;
    ids.has_sequence_field(reuse.id_fields.as_ref()?)
        .then_some((*original, reuse))
}

/// Finds a clerk that returned from an operation before any server had reported success.
pub(super) fn find_return_without_success(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let trace = analysis.trace()?;
    let mut operations = std::iter::once(&trace.subject).chain(trace.wrong_get());
    // A clerk may follow a success with another call, for example to acknowledge it.
    let may_have_succeeded = |attempt: &Attempt<'_>| {
        let request = attempt.request;
        request.has_reply
            && request.ended <= return_time(&analysis.operations[request.operation])
            && request.is_success.is_none()
            && !matches!(
                attempt.start,
                StartUse::Refused | StartUse::RefusedOrNotCalled
            )
    };
    let early = operations.find(|traced| {
        traced.operation.ret.is_some()
            && !traced.attempts.is_empty()
            && traced.final_attempt().is_none()
            && !traced.attempts.iter().any(may_have_succeeded)
            && analysis.covers(Source::Requests, traced.operation.call.at)
    })?;
    let returned_at = return_time(early.operation);
    let requests = || early.attempts.iter().map(|attempt| attempt.request);
    let has_ended =
        |request: &ClientRequest| request.ended.is_some() && request.ended <= returned_at;
    let last = requests().rfind(|request| Some(request.sent) <= returned_at);
    let (situation, help) = match last {
        Some(last) if has_ended(last) && last.has_reply => (
            "although its last request was rejected",
            "retry after a wrong-leader reply",
        ),
        Some(last) if has_ended(last) => (
            "although its last request got no reply",
            "retry after a timeout or a failed call, and ignore late replies to earlier operations",
        ),
        Some(_) => (
            "before its last request got a reply",
            "wait for the reply or retry, and ignore late replies to earlier operations",
        ),
        None => (
            "before it had sent its request",
            "wait for the server's reply, even if another thread sends the request",
        ),
    };
    let summary = format!("early return. A clerk returned {situation}.");
    let diagnosis = Diagnosis::new(summary, RETRY_RULE)
        .with_cause(Citation::of_operation(early.operation))
        .with_context(last.or(requests().next()).map(ClientRequest::cite_result))
        .help(help)
        .with_layer(Some(Layer::Clerk));
    Some(diagnosis)
}
