//! Defines [`ServiceAnalysis`], the input of the checkers for Lab 3.

use super::applied_logs::AppliedLogs;
use super::command_log::CommandLog;
use super::trace::Trace;
use crate::analysis::inference::Analysis;
use crate::explain::fast_hash::FastHashMap;
use std::cell::OnceCell;
use std::ops::Deref;

/// The ID of the operation in each entry, by the entry's index and term. It is `None` unless
/// `start` is known to have been called for exactly one.
pub(crate) type EntryOperations = FastHashMap<(Option<u64>, Option<u64>), Option<u64>>;

/// An [`Analysis`] plus what is inferred about the clients and the key/value servers.
pub(crate) struct ServiceAnalysis<'r, 'a> {
    analysis: &'r Analysis<'a>,
    applied_logs: OnceCell<AppliedLogs<'a>>,
    command_log: OnceCell<CommandLog<'a>>,
    trace: OnceCell<Option<Trace<'a>>>,
    oldest_pending: OnceCell<Option<Trace<'a>>>,
}

impl<'a> Deref for ServiceAnalysis<'_, 'a> {
    type Target = Analysis<'a>;

    fn deref(&self) -> &Analysis<'a> {
        self.analysis
    }
}

impl<'r, 'a> ServiceAnalysis<'r, 'a> {
    pub(crate) fn new(analysis: &'r Analysis<'a>) -> ServiceAnalysis<'r, 'a> {
        ServiceAnalysis {
            analysis,
            applied_logs: OnceCell::new(),
            command_log: OnceCell::new(),
            trace: OnceCell::new(),
            oldest_pending: OnceCell::new(),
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

    /// Returns what became of the commands that the servers passed to `start`.
    pub(crate) fn command_log(&self) -> &CommandLog<'a> {
        self.command_log
            .get_or_init(|| CommandLog::new(self.analysis, self.applied_logs()))
    }

    pub(crate) fn entry_operations(&self) -> EntryOperations {
        let mut operations = EntryOperations::default();
        for request in &self.requests {
            let operation = (!request.is_auxiliary).then(|| self.operations[request.operation].id);
            let calls = request.start_calls.iter();
            for entry in calls.filter_map(|number| self.command_log().entries[*number]) {
                let known = operations
                    .entry((entry.index, entry.term))
                    .or_insert(operation);
                if *known != operation {
                    *known = None;
                }
            }
        }
        operations
    }

    /// Returns the trace of the operation that went wrong, if the failure concerns one.
    pub(crate) fn trace(&self) -> Option<&Trace<'a>> {
        self.trace.get_or_init(|| Trace::of_failure(self)).as_ref()
    }

    /// Like [`trace`](Self::trace), but falls back on the oldest pending operation. No checker may
    /// blame that one, because the test may have cut its client off.
    pub(crate) fn shown_trace(&self) -> Option<&Trace<'a>> {
        let oldest = self
            .oldest_pending
            .get_or_init(|| Trace::of_oldest_pending(self));
        self.trace().or(oldest.as_ref())
    }
}
