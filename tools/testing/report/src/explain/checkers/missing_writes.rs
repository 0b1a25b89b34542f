//! A checker for a write that a Get lacks. It asks how the write's entry reached the Get's server.

use super::applied_order::SNAPSHOT_COVERAGE_RULE;
use super::restores::diagnose_skipped_write;
use super::service_evidence::{REPLAYED_ENTRY_HELP, SNAPSHOT_CONTENTS_HELP, STATE_MACHINE_RULE};
use crate::analysis::citation::Citation;
use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::diagnosis::{Diagnosis, Layer};
use crate::explain::applied_logs::find_snapshot_source;
use crate::explain::handling::HandlerRun;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Delivery, OperationTrace, WriteFault, result_contains_write};
use record::{HistoryEntry, Scalar, ServiceEvent, excerpt};

const FRESH_READ_RULE: &str =
    "a Get reflects every write that completed before it was called (section 8)";

const OWN_VALUE_HELP: &str = "return the value that the Get's own entry read when it was applied, \
    not one from when the request arrived or from another request";

const EXECUTE_EVERY_WRITE_HELP: &str = "every server must execute each write that is not a \
    duplicate, even if no handler waits for it; check what counts as a duplicate";

/// A write that a Get lacks, and what the results of all Gets show about it.
struct MissedWrite<'t, 'a> {
    write: &'t OperationTrace<'a>,
    /// The handler that answered the Get.
    reader: HandlerRun,
    /// The last snapshot that its server had restored by then.
    restored: Option<&'a ServiceEvent>,
    /// Whether any Get returned the write's value.
    was_ever_read: bool,
    /// Whether that is so, and this Get returned an older value of the key and not just "".
    is_lost_here: bool,
    /// Whether the result has none of the writes to its key, and so may be that of another request.
    is_foreign_result: bool,
    /// Whether the result contains a write that began after this one returned. If so, the Get did
    /// not merely read too early.
    has_later_write: bool,
    /// Whether any server had received the write when the Get arrived. If not, the Get may be right
    /// and the write's reply too early.
    was_received_before_get: bool,
}

/// Finds a Get that lacks a committed write, and explains where its server lost that write.
pub(super) fn find_get_missing_write(analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
    let trace = analysis.trace()?;
    let write = trace.write_with(WriteFault::Missing)?;
    let (get, wrong) = trace.witness.as_ref()?;
    let attempt = get.final_attempt()?;
    let reader = HandlerRun::from_request(attempt.request)?;
    if attempt.has_other_result {
        let summary =
            "missing write. A clerk did not return the value in its last successful reply.";
        let diagnosis = Diagnosis::new(summary.to_string(), FRESH_READ_RULE)
            .with_cause(Citation::of_operation(get.operation))
            .with_evidence(reader.reply);
        return Some(diagnosis.with_layer(Some(Layer::Clerk)));
    }
    let logs = analysis.applied_logs();
    // If several threads decode, the times of the decodings say little about the server's state.
    if !analysis.is_reported_success(attempt)
        || !logs.has_one_decoding_thread(analysis, reader.server, reader.answered)
    {
        return None;
    }
    let HandlerRun {
        server,
        arrived,
        answered,
        reply,
    } = reader;
    let started = analysis.incarnation_start_time(server, arrived)?;
    let key = get.operation.call.what.key();
    let same_key = || {
        analysis
            .operations
            .iter()
            .filter(|other| other.call.what.key() == key)
    };
    let was_ever_read = |write: &HistoryEntry| {
        same_key().any(|get| !get.ends_before(write.call.at) && result_contains_write(get, write))
    };
    let is_empty_result = get.operation.returned_value() == Some(&excerpt(""));
    let is_foreign_result = !is_empty_result
        && !wrong.is_exact
        && !same_key().any(|write| result_contains_write(get.operation, write));
    let has_later_write = same_key().any(|other| {
        write.operation.ends_before(other.call.at) && result_contains_write(get.operation, other)
    });
    let digests = write.digests();
    let was_received_before_get = (0..analysis.servers.count)
        .flat_map(|server| logs.commands_applied_by(server))
        .any(|command| command.at <= arrived && digests.contains(&command.digest));
    let is_replaying = analysis.is_replaying(&reader);
    let missed = MissedWrite {
        write,
        reader,
        restored: logs.snapshots_restored_by(server, started, answered).last(),
        was_ever_read: was_ever_read(write.operation),
        is_foreign_result,
        is_lost_here: was_ever_read(write.operation) && !is_foreign_result && !is_empty_result,
        has_later_write,
        was_received_before_get,
    };

    let entry = write.committed_entry(analysis.command_log())?;
    let delivery = match (analysis.delivery(entry, server, answered), missed.restored) {
        (Delivery::Applied(applied), Some(restored)) if applied.at < restored.at => {
            Delivery::Snapshot(restored)
        }
        (delivery, _) => delivery,
    };
    // A recent snapshot may have made the write look like a duplicate.
    let may_be_dropped = !missed.was_ever_read
        && missed
            .restored
            .is_some_and(|r| r.at >= write.operation.call.at);
    let diagnosis = match delivery {
        Delivery::Unknown => return None,
        Delivery::NotYet => return missed.diagnose_stale_read(analysis),
        Delivery::Skipped(next) => {
            return Some(diagnose_skipped_write(analysis, entry, next).with_cause(reply));
        }
        Delivery::Applied(applied) if applied.at < arrived || may_be_dropped || has_later_write => {
            missed.diagnose_ignored_write(applied, may_be_dropped)
        }
        Delivery::Applied(applied) => {
            missed.diagnose_early_read(applied, "a write that it decoded meanwhile")?
        }
        Delivery::Snapshot(restored) if restored.at >= arrived && !has_later_write => missed
            .diagnose_early_read(restored, "a write, and read a snapshot meanwhile")?
            .help_if(
                !logs
                    .commands_applied_by(server)
                    .any(|c| (restored.at..=answered).contains(&c.at)),
                "if a snapshot covers a waiting handler's index, make the clerk retry, because the \
                 snapshot has no result for the handler",
            )
            .help_if(!is_replaying, SNAPSHOT_CONTENTS_HELP),
        Delivery::Snapshot(restored) => missed.diagnose_incomplete_snapshot(analysis, restored)?,
    };
    let diagnosis = diagnosis.help_if(is_replaying, REPLAYED_ENTRY_HELP);
    // A write without any effect may be due to the ID that the clerk gave it.
    let layer = match delivery {
        Delivery::Applied(event) if event.at < arrived && !missed.was_ever_read => Layer::Service,
        _ => Layer::Server,
    };
    Some(diagnosis.blame_service(analysis, layer))
}

impl MissedWrite<'_, '_> {
    /// Explains that the server had not reached the write's entry yet.
    fn diagnose_stale_read(&self, analysis: &ServiceAnalysis<'_, '_>) -> Option<Diagnosis> {
        if !self.was_received_before_get {
            return None;
        }
        let HandlerRun {
            server,
            arrived,
            answered,
            reply,
        } = self.reader;
        let role = analysis.role_at(server, arrived);
        let mut roles = role
            .iter()
            .chain(analysis.role_changes_of(server, arrived, answered));
        let term = analysis.role_at(server, answered).map(|role| role.term);
        let mut earlier = analysis
            .role_changes()
            .iter()
            .filter(|change| change.at <= answered);
        let has_led = roles.any(|role| role.is_leader());
        // A leader may have asked Raft for a lease or a read index, which the recording lacks.
        let (situation, layer) = if !has_led && analysis.covers(Source::States, TEST_START) {
            ("although it was not the leader", Layer::Server)
        } else if has_led && earlier.any(|other| other.is_leader() && Some(other.term) > term) {
            ("after it had been replaced as leader", Layer::ReadPath)
        } else {
            ("before it had caught up with the log", Layer::ReadPath)
        };
        let summary = format!("stale read. Server {server} answered a Get {situation}.");
        let diagnosis = Diagnosis::new(summary, FRESH_READ_RULE)
            .with_offender(server)
            .with_cause(reply)
            .help("send Gets through the log, and reply only when the Get's own entry is applied");
        Some(diagnosis.blame_service(analysis, layer))
    }

    /// Explains that the Get may have read its value before `event`, which happened after the Get
    /// had arrived. `missing` completes "answered a Get without".
    fn diagnose_early_read(&self, event: &ServiceEvent, missing: &str) -> Option<Diagnosis> {
        if !self.was_received_before_get {
            return None;
        }
        let server = event.server;
        let summary = format!("early read. Server {server} answered a Get without {missing}.");
        let diagnosis = Diagnosis::new(summary, FRESH_READ_RULE)
            .with_offender(server)
            .with_evidence(Citation::of_conversion(event))
            .with_cause(self.reader.reply)
            .help(OWN_VALUE_HELP);
        Some(diagnosis)
    }

    /// Explains that the server had received the write's entry, but the Get lacked it.
    /// `may_be_dropped` is whether a snapshot may have made the write look like a duplicate.
    fn diagnose_ignored_write(&self, applied: &ServiceEvent, may_be_dropped: bool) -> Diagnosis {
        let server = applied.server;
        let summary = format!(
            "missing write. Server {server} decoded a write, but then answered a Get without it."
        );
        let last = self.write.final_attempt().map(|last| last.request);
        let mut id = last.iter().flat_map(|last| last.id_fields.iter().flatten());
        let has_number_zero = id.any(|(_, value)| *value == Scalar::Number(0));
        let may_be_early = applied.at >= self.reader.arrived && !self.has_later_write;
        let is_server_at_odds =
            self.is_lost_here && last.is_some_and(|last| last.server != Some(server));
        Diagnosis::new(summary, STATE_MACHINE_RULE)
            .with_offender(server)
            .with_cause(Citation::of_conversion(applied))
            .with_evidence(self.reader.reply)
            .help_if(
                has_number_zero && !self.was_ever_read && !may_be_dropped,
                "a request with sequence number 0 looks like a duplicate if the duplicate table \
                 starts each client at 0",
            )
            .help_if(self.is_foreign_result || may_be_early, OWN_VALUE_HELP)
            .help_if(may_be_dropped, SNAPSHOT_CONTENTS_HELP)
            .help_if(is_server_at_odds, EXECUTE_EVERY_WRITE_HELP)
    }

    /// Explains that the server got the write's entry only as part of a snapshot.
    fn diagnose_incomplete_snapshot(
        &self,
        analysis: &ServiceAnalysis<'_, '_>,
        restored: &ServiceEvent,
    ) -> Option<Diagnosis> {
        let server = restored.server;
        let diagnosis = if self.is_lost_here {
            let summary = format!(
                "incomplete snapshot. Server {server} read a snapshot, and then its Get lacked \
                 a write."
            );
            Diagnosis::new(summary, SNAPSHOT_COVERAGE_RULE)
                .help(SNAPSHOT_CONTENTS_HELP)
                .help("read the snapshot's index under the same lock as its contents")
        } else if analysis.is_raft_verified() {
            let summary =
                format!("missing write. Server {server} answered a Get without a completed write.");
            Diagnosis::new(summary, STATE_MACHINE_RULE)
                .help_if(self.is_foreign_result, OWN_VALUE_HELP)
        } else {
            // Nothing points to the snapshot, or even to the service.
            return None;
        };
        let diagnosis = diagnosis
            .with_offender(server)
            .with_cause(self.reader.reply)
            .with_evidence(Citation::of_conversion(restored))
            .with_context(find_snapshot_source(analysis, restored).map(Citation::of_conversion));
        Some(diagnosis)
    }
}
