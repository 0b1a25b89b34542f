//! The notes of a trace. Each is an observation that has no place in a row.

use super::threads::{locate, locate_thread};
use crate::analysis::coverage::Source;
use crate::event_history::wording::{Detail, format_message};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, OperationTrace, Trace};
use crate::partitions::format_server_list;
use record::ThreadActivity::Conversion;

pub(super) fn list_notes(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    main_attempt: Option<&Attempt<'_>>,
) -> Vec<String> {
    let mut notes = Vec::from_iter(trace.pending().and_then(describe_last_request));
    if !analysis.covers(Source::Requests, trace.subject.operation.call.at) {
        notes.push("the recording no longer has the requests from the start".to_string());
    }
    let waiting = trace.pending().and(main_attempt);
    let Some(server) = waiting.and_then(|attempt| attempt.request.server) else {
        return notes;
    };
    notes.extend(describe_ended_apply_loop(analysis, server));
    let leaders = analysis.leaders_at(analysis.end);
    if !leaders.is_empty() && leaders != [server] {
        let list = format_server_list(&leaders);
        notes.push(match leaders[..] {
            [_] => format!("now: server {list} was last seen as the leader"),
            _ => format!("now: servers {list} were each last seen as the leader"),
        });
    }
    notes
}

/// If the clerk retried, shows the last request as it was sent.
fn describe_last_request(pending: &OperationTrace<'_>) -> Option<String> {
    let [_, .., last] = &pending.attempts[..] else {
        return None;
    };
    record::with_rpcs(|rpcs, _| {
        let rpc = rpcs.get(last.request.rpc_id)?;
        let method = &rpcs.methods[usize::from(rpc.method)].name;
        let args = format_message(rpcs.describe_args(rpc), rpc.raw_args(), Detail::Full)?;
        Some(format!("last request: {method} {args}"))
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
