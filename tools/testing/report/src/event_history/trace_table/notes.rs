//! The notes of a trace. Each is an observation that has no place in a row.

use super::threads::{locate, locate_thread};
use crate::analysis::client_request::ClientRequest;
use crate::analysis::coverage::Source;
use crate::analysis::text::format_seconds;
use crate::event_history::wording::message::format_request;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, Trace};
use record::ThreadActivity::Conversion;
use std::collections::HashSet;

pub(super) fn list_notes(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    main_attempt: Option<&Attempt<'_>>,
    cited_rpcs: &[usize],
) -> Vec<String> {
    let mut notes = quote_requests(trace, cited_rpcs);
    if !analysis.covers(Source::Requests, trace.subject.operation.call.at) {
        notes.push("the recording no longer has the requests from the start".to_string());
    }
    let waiting = trace.pending().and(main_attempt);
    let Some(server) = waiting.and_then(|attempt| attempt.request.server) else {
        return notes;
    };
    notes.extend(describe_ended_apply_loop(analysis, server));
    notes
}

/// Shows requests as they were sent, because a row has only the ID and the reply. These are the
/// last one of a pending operation, and the cited requests. Equal ones are shown once.
fn quote_requests(trace: &Trace<'_>, cited_rpcs: &[usize]) -> Vec<String> {
    let mut labeled = Vec::new();
    if let Some(last) = trace.pending().and_then(|pending| pending.attempts.last()) {
        labeled.push(("last request".to_string(), last.request));
    }
    let attempts = trace.operations().flat_map(|traced| &traced.attempts);
    for request in attempts.map(|attempt| attempt.request) {
        if cited_rpcs.contains(&request.number) {
            let time = format_seconds(request.arrived.unwrap_or(request.sent));
            labeled.push((format!("request at {time}"), request));
        }
    }
    let mut quoted = HashSet::new();
    let mut notes = Vec::new();
    for (label, request) in labeled {
        if let Some(text) = quote_request(request)
            && quoted.insert(text.clone())
        {
            notes.push(format!("{label}: {text}"));
        }
    }
    notes
}

fn quote_request(request: &ClientRequest) -> Option<String> {
    record::with_rpcs(|rpcs, _| {
        let rpc = rpcs.get(request.rpc_id)?;
        let method = &rpcs.methods[usize::from(rpc.method)].name;
        Some(format!("{method} {}", format_request(rpcs, rpc)?))
    })
}

/// Reports an apply loop that has ended, because the list of threads cannot show it.
fn describe_ended_apply_loop(analysis: &ServiceAnalysis<'_, '_>, server: usize) -> Option<String> {
    let log = analysis.command_log();
    let last = log.applies_until(analysis, server, analysis.end).pop()?;
    let mut events = analysis.servers.service_events.iter();
    let latest = events.rfind(|e| e.server == server && e.thread == last.event.thread)?;
    // Without debug information, no thread seems to be in the service.
    let addresses = record::conversion_call_site(latest.at)?.backtraces.concat();
    locate(&sim::symbolize(addresses.into_iter()))?;
    let note = format!("now: the thread that decoded server {server}'s last command has ended");
    let has_ended = locate_thread(Conversion(latest.at)).is_none();
    has_ended.then_some(note)
}
