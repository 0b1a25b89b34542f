//! A checker for handlers that report success too early.
//!
//! An early reply alone is no bug. A server may answer a get from a lease, and a write as soon as
//! it is committed. So only a reply that led to a wrong result is reported.

use super::service_evidence::{REPLAYED_ENTRY_HELP, RETRY_RULE};
use crate::analysis::citation::Citation;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::explain::command_log::Fate;
use crate::explain::handling::HandlerRun;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Delivery, OperationTrace, StartUse};

const OWN_ENTRY_RULE: &str =
    "a server replies only after it has applied the request's own entry (section 5.3)";

/// Finds a handler that reported success although its server had applied no entry of the operation.
pub(super) fn find_reply_before_own_entry(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let trace = analysis.trace()?;
    let mut operations = std::iter::once(&trace.subject).chain(trace.wrong_get());
    operations.find_map(|traced| check_reply(analysis, traced))
}

fn check_reply(
    analysis: &ServiceAnalysis<'_, '_>,
    traced: &OperationTrace<'_>,
) -> Option<Diagnosis> {
    let attempt = traced.final_attempt()?;
    let request = attempt.request;
    let handler = HandlerRun::from_request(request).filter(|_| request.is_success == Some(true))?;
    let server = handler.server;
    let is_write = traced.operation.call.what.written_value().is_some();
    let is_outstanding = |entry| match analysis.delivery(entry, server, handler.answered) {
        Delivery::NotYet => true,
        // If Raft delivers an entry that is replaced elsewhere, the handler is not to blame.
        Delivery::Applied(_) => false,
        _ => {
            analysis.command_log().fate(entry) == Fate::Replaced
                && analysis.covers(Source::Conversions, entry.call.at)
        }
    };
    let needs_entry = is_write || attempt.start == StartUse::Called;
    if !needs_entry || !traced.has_all_entries || !traced.entries().all(is_outstanding) {
        return None;
    }
    let noun = if is_write { "write" } else { "Get" };
    if !analysis.is_reported_success(attempt) {
        // An earlier reply, which the recording lacks, may have shown what this one means.
        let covers = |source| analysis.covers(source, TEST_START);
        if !(request.has_unusual_reply || covers(Source::Requests) && covers(Source::Entries)) {
            return None;
        }
        let summary = format!(
            "early return. A clerk returned from a {noun} whose entry its server had not applied."
        );
        let diagnosis = Diagnosis::new(summary, RETRY_RULE)
            .with_cause(Citation::of_operation(traced.operation))
            .with_evidence(handler.reply)
            .help(
                "if the last reply reports an error, the clerk must retry; if it reports success, \
                 the server must first apply the request's entry",
            );
        return Some(diagnosis.blame_service(analysis, Layer::Service));
    }

    let is_uncommitted = traced.committed_entry(analysis.command_log()).is_none()
        && (traced.entries().next().is_none()
            || analysis.covers(Source::Entries, traced.operation.call.at));
    let summary = if is_write && is_uncommitted {
        format!(
            "early acknowledgment. Server {server} acknowledged a write that was not known to be \
             committed."
        )
    } else {
        format!("early reply. Server {server} answered a {noun} before it applied its entry.")
    };
    let logs = analysis.applied_logs();
    let period = handler.arrived..=handler.answered;
    let mut commands = logs.commands_applied_by(server);
    let has_decoded_other = commands.any(|command| period.contains(&command.at));
    let mut restores = logs.snapshots_restored_by(server, handler.arrived, handler.answered);
    let diagnosis = Diagnosis::new(summary, OWN_ENTRY_RULE)
        .with_offender(server)
        .with_cause(handler.reply)
        .help_if(
            attempt.entries.is_empty(),
            "check the result of `start`, and count a request as a duplicate only if it was \
             applied",
        )
        .help_if(analysis.is_replaying(&handler), REPLAYED_ENTRY_HELP)
        .help_if(
            !attempt.entries.is_empty() && restores.next().is_some(),
            "a snapshot that covers the handler's index does not show that its request succeeded",
        )
        .help_if(
            has_decoded_other,
            "before a handler accepts a result, check that the applied command has the client ID \
             and sequence number of its request",
        )
        .help_if(
            !has_decoded_other,
            "report success only once the entry has arrived on the apply channel, also for a retry \
             or after a timeout",
        );
    Some(diagnosis.blame_service(analysis, Layer::Server))
}
