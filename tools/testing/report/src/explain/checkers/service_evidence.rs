//! The evidence, rules and advice that the checkers of the key/value service share.

use super::request_ids::is_for_write;
use crate::analysis::citation::{CitableRpc, Citation};
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::analysis::raft_rpc::RpcKind;
use crate::explain::client_requests::ClientRequest;
use crate::explain::command_log::Fate;
use crate::explain::handling::HandlerRun;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::Attempt;
use record::excerpt;
use std::ops::RangeInclusive;
use std::time::Duration;

pub(super) const SNAPSHOT_CONTENTS_HELP: &str = "a snapshot must hold the values and the duplicate \
    table exactly as of its last index, and restoring it must replace both";

pub(super) const STATE_MACHINE_RULE: &str =
    "a server's state is the result of applying each committed entry once, in order (section 5.3)";

pub(super) const REPLAYED_ENTRY_HELP: &str =
    "an entry that is applied again after a restart must not answer a new request";

pub(super) const CONSECUTIVE_ENTRIES_HELP: &str = "check that a long AppendEntries has consecutive \
    entries from prevLogIndex + 1 on, and that the follower stores each at its own index";

pub(super) const RETRY_RULE: &str =
    "a clerk retries until a server confirms that very request (section 8)";

pub(super) const REQUEST_ID_RULE: &str =
    "a clerk gives each operation a unique ID, and keeps it in every retry (section 8)";

pub(super) const EITHER_LAYER_NOTE: &str = "either Raft or the key/value service may be at fault";

/// A service may take an entry from the apply channel without decoding it.
pub(super) const UNDECODED_ENTRY_NOTE: &str =
    "either Raft did not deliver the missing entries, or the service did not decode them";

pub(super) const EVERY_ENTRY_HELP: &str = "Raft must send each entry on the apply channel once and \
    in order, and the service must apply each one, even if no handler waits for it";

impl Diagnosis {
    /// Blames `layer`, which is a part of the service, if the run rules out a bug in Raft.
    /// Otherwise, adds a note that either Raft or the service may be at fault.
    pub(super) fn blame_service(
        self,
        analysis: &ServiceAnalysis<'_, '_>,
        layer: Layer,
    ) -> Diagnosis {
        if analysis.is_raft_verified() {
            return self.with_layer(Some(layer));
        }
        self.note(EITHER_LAYER_NOTE.to_string())
    }
}

impl ServiceAnalysis<'_, '_> {
    /// Whether the run rules out a bug in Raft: all RPCs between servers could be checked, and all
    /// servers applied the same log. This assumes that the safety checkers found nothing that
    /// concerns the failure, which is true whenever the service's checkers run.
    pub(super) fn is_raft_verified(&self) -> bool {
        self.covers(Source::Rpcs, TEST_START) && self.applied_logs().are_known_identical
    }

    /// Whether the reply that completed `attempt` is known to report success. That a clerk returned
    /// does not show this, because it may have misread the reply. So the reply must have a result,
    /// its handler must have added an entry, or others must have given it for committed entries.
    pub(super) fn is_reported_success(&self, attempt: &Attempt<'_>) -> bool {
        let log = self.command_log();
        let is_usual = |r: &ClientRequest| r.is_success == Some(true) && !r.has_unusual_reply;
        let is_committed = |request: &ClientRequest| {
            let mut entries = request.start_calls.iter().flat_map(|n| &log.entries[*n]);
            entries.any(|entry| log.fate(entry) == Fate::Committed)
        };
        // A Get's reply may count as a success only because of its value.
        let is_write = |request| is_for_write(request, &self.operations);
        let is_alike = |r| is_usual(r) && (is_write(r) || !is_write(attempt.request));
        let result = self.operations[attempt.request.operation].returned_value();
        is_usual(attempt.request)
            && (result.is_some_and(|result| result != excerpt(""))
                || !attempt.entries.is_empty()
                || self.requests.iter().any(|r| is_alike(r) && is_committed(r)))
    }

    /// Cites an AppendEntries that `server` accepted during `period`, and that was too long for all
    /// of its entries to be recorded. If `index` is known, that entry must be among the unrecorded.
    ///
    /// The server's log may then differ from the one that the other RPCs show.
    pub(super) fn cite_unrecorded_entries(
        &self,
        server: usize,
        index: Option<u64>,
        period: RangeInclusive<Duration>,
    ) -> Option<Citation> {
        let mut appends = self.rpcs.iter().filter(|rpc| {
            rpc.kind == RpcKind::Append
                && rpc.to == server
                && rpc.is_accepted()
                && rpc.arrived.is_some_and(|arrived| period.contains(&arrived))
        });
        appends.find_map(|rpc| {
            let first = rpc.index? + rpc.entries.len() as u64 + 1;
            let last = rpc.last_index()?;
            let is_unrecorded = (first..=last).contains(&index.unwrap_or(first));
            is_unrecorded.then(|| rpc.cite_request())
        })
    }

    /// Whether the server was still reapplying commands from before a restart while `handler` ran.
    pub(super) fn is_replaying(&self, handler: &HandlerRun) -> bool {
        let started = self.incarnation_start_time(handler.server, handler.arrived);
        let logs = self.applied_logs();
        logs.commands_applied_by(handler.server).any(|command| {
            let first_sent = logs.sent.first_sent(command.digest);
            (handler.arrived..=handler.answered).contains(&command.at)
                && first_sent.is_some_and(|at| Some(at) < started)
        })
    }
}
