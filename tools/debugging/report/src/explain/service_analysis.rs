//! Defines [`ServiceAnalysis`], the input of the checkers for Lab 3.

use super::applied_logs::AppliedLogs;
use crate::analysis::inference::Analysis;
use crate::analysis::recording::Recording;
use record::{Focus, HistoryEntry};
use std::cell::OnceCell;
use std::ops::Deref;

/// How many of the writes before a wrong get are examined as possible causes.
const MAX_RELATED_WRITES: usize = 20;

/// An [`Analysis`] plus what is inferred about the clients and the key/value servers.
pub(crate) struct ServiceAnalysis<'r, 'a> {
    analysis: &'r Analysis<'a>,
    /// The positions in `operations` of the operations that may be involved in the failure.
    pub(crate) related_operations: Vec<usize>,
    /// The IDs of the operations that returned a wrong result.
    pub(crate) wrong_operation_ids: Vec<u64>,
    applied_logs: OnceCell<AppliedLogs<'a>>,
}

impl<'a> Deref for ServiceAnalysis<'_, 'a> {
    type Target = Analysis<'a>;

    fn deref(&self) -> &Analysis<'a> {
        self.analysis
    }
}

impl<'r, 'a> ServiceAnalysis<'r, 'a> {
    pub(crate) fn new(analysis: &'r Analysis<'a>) -> ServiceAnalysis<'r, 'a> {
        let recording = analysis.recording;
        let focused_operation = recording
            .operations
            .iter()
            .find(|operation| recording.focus == Some(Focus::Operation(operation.id)));
        let mut wrong_operation_ids = Vec::new();
        for counterexample in &recording.servers.findings {
            wrong_operation_ids.extend(&counterexample.refused);
        }
        wrong_operation_ids.extend(focused_operation.map(|operation| operation.id));
        ServiceAnalysis {
            analysis,
            related_operations: find_related_operations(recording, focused_operation),
            wrong_operation_ids,
            applied_logs: OnceCell::new(),
        }
    }

    /// Whether the test has key/value clients, as in Lab 3.
    pub(crate) fn has_service(&self) -> bool {
        let mut operations = self.operations.iter();
        operations.any(|operation| operation.call.what.key().is_some())
    }

    /// Returns the logs that the key/value servers applied.
    pub(crate) fn applied_logs(&self) -> &AppliedLogs<'a> {
        self.applied_logs
            .get_or_init(|| AppliedLogs::new(self.recording))
    }
}

/// Returns the positions of the operations that may be involved in the failure.
///
/// These are the focused operation, the most recent writes to its key, any write of the value that
/// the test complained about, and the operations in a linearizability counterexample.
fn find_related_operations(recording: &Recording, focused: Option<&HistoryEntry>) -> Vec<usize> {
    let operations = &recording.operations;
    let mut ids = Vec::new();
    if let Some(focused) = focused {
        let is_earlier_write_to_key = |operation: &&HistoryEntry| {
            let call = &operation.call;
            call.at <= focused.call.at
                && call.what.key().is_some()
                && call.what.key() == focused.call.what.key()
                && call.what.written_value().is_some()
        };
        let writes = operations.iter().rev().filter(is_earlier_write_to_key);
        ids.extend(writes.take(MAX_RELATED_WRITES).map(|write| write.id));
        ids.push(focused.id);
    }
    let counterexamples = &recording.servers.findings;
    let is_related = |operation: &HistoryEntry| {
        ids.contains(&operation.id)
            || recording.writes_reported_value(operation)
            || counterexamples
                .iter()
                .any(|example| example.part.contains(&operation.id))
    };
    (0..operations.len())
        .filter(|position| is_related(&operations[*position]))
        .collect()
}
