//! The trace of the operation that went wrong, which checkers read and a failure prints.

use super::client_requests::{ClientRequest, IdFields, final_request, return_time};
use super::command_log::{CommandLog, Fate, LogEntry};
use crate::analysis::coverage::Count;
use crate::analysis::inference::Analysis;
use record::{HistoryEntry, OpKind, ServiceEvent};
use std::collections::HashSet;
use std::time::Duration;

/// How long an operation must have waited to count as stuck. The hunt allows it 5 s.
pub(crate) const MIN_STUCK_OPERATION_TIME: Duration = Duration::from_secs(4);

/// The trace of a failure that a client saw.
pub(crate) struct Trace<'a> {
    /// The write that a Get's result is wrong about, or else the operation that failed.
    pub(crate) subject: OperationTrace<'a>,
    /// If `subject` is such a write, the Get and what is wrong.
    pub(crate) witness: Option<(OperationTrace<'a>, WrongWrite)>,
}

/// A write whose effect a Get's result lacks, or has twice.
#[derive(Clone, Copy)]
pub(crate) struct WrongWrite {
    /// The write's position in the list of operations.
    pub(super) position: usize,
    pub(crate) fault: WriteFault,
    /// Whether the result is exactly what the log produces with this one fault.
    pub(crate) is_exact: bool,
}

/// What is wrong about a write in a Get's result.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteFault {
    /// The write is missing, or is not in its place.
    Missing,
    Repeated,
}

/// An operation with its requests.
pub(crate) struct OperationTrace<'a> {
    pub(crate) operation: &'a HistoryEntry,
    pub(crate) attempts: Vec<Attempt<'a>>,
    /// The number of further retries, which were too many to read.
    pub(crate) omitted_count: usize,
    /// Whether the operation has no entries other than those of `attempts`.
    pub(crate) has_all_entries: bool,
}

/// One request, and what its server did with it.
pub(crate) struct Attempt<'a> {
    pub(crate) request: &'a ClientRequest,
    pub(crate) start: StartUse,
    /// The entries that `start` added, or may have added.
    pub(crate) entries: Vec<LogEntry<'a>>,
    /// Whether the handler of a Get replied with another result than the clerk returned.
    pub(crate) has_other_result: bool,
}

/// Whether a server called `start` for a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StartUse {
    /// It did, and may have been the leader.
    Called,
    /// It did, but was not the leader.
    Refused,
    NotCalled,
    /// The server was not the leader, and this Raft may refuse a command before it encodes it.
    RefusedOrNotCalled,
    Unknown,
}

/// How a log entry had reached a server's service by some time.
#[derive(Clone, Copy)]
pub(crate) enum Delivery<'a> {
    Applied(&'a ServiceEvent),
    /// The server had not applied the entry, but had restored a snapshot that may include it.
    Snapshot(&'a ServiceEvent),
    /// The server had not applied the entry, but had applied this later one.
    Skipped(&'a ServiceEvent),
    NotYet,
    Unknown,
}

impl<'a> Trace<'a> {
    /// Iterates over the subject and the witness.
    pub(crate) fn operations(&self) -> impl Iterator<Item = &OperationTrace<'a>> {
        let witness = self.witness.as_ref().map(|(get, _)| get);
        std::iter::once(&self.subject).chain(witness)
    }

    /// Returns the Get whose result the test rejected.
    pub(crate) fn wrong_get(&self) -> Option<&OperationTrace<'a>> {
        let failed = self.witness.as_ref().map_or(&self.subject, |(get, _)| get);
        let operation = failed.operation;
        (matches!(operation.call.what, OpKind::Get(_)) && operation.ret.is_some()).then_some(failed)
    }

    /// Returns the subject if it is a write with this fault.
    pub(crate) fn write_with(&self, fault: WriteFault) -> Option<&OperationTrace<'a>> {
        let (_, wrong) = self.witness.as_ref()?;
        (wrong.fault == fault).then_some(&self.subject)
    }

    /// Returns the subject if it is the operation that never returned.
    pub(crate) fn pending(&self) -> Option<&OperationTrace<'a>> {
        (self.witness.is_none() && self.subject.operation.ret.is_none()).then_some(&self.subject)
    }
}

impl<'a> OperationTrace<'a> {
    /// Returns how often something happened, if `attempts` show it `seen` times.
    pub(crate) fn count(&self, seen: usize) -> Count {
        match self.omitted_count {
            0 => Count::Exactly(seen),
            _ => Count::AtLeast(seen),
        }
    }

    /// Iterates over the entries that hold the operation.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &LogEntry<'a>> {
        let attempts = self.attempts.iter().filter(|one| !one.request.is_auxiliary);
        attempts.flat_map(|attempt| &attempt.entries)
    }

    /// Returns the ID fields that all of the operation's requests have.
    pub(crate) fn common_id(&self) -> IdFields {
        let mut ids = self.attempts.iter().flat_map(|one| &one.request.id_fields);
        let mut common = ids.next().cloned().unwrap_or_default();
        for fields in ids {
            common.retain(|field| fields.contains(field));
        }
        common
    }

    /// Returns the digests of the commands in the operation's entries.
    pub(crate) fn digests(&self) -> HashSet<u64> {
        self.entries().map(|entry| entry.call.digest).collect()
    }

    /// Returns the first of the operation's entries that was committed.
    pub(crate) fn committed_entry(&self, log: &CommandLog<'_>) -> Option<&LogEntry<'a>> {
        let is_committed = |e: &&LogEntry<'_>| log.fate(e) == Fate::Committed;
        let committed = self.entries().filter(is_committed);
        committed.min_by_key(|entry| entry.index.unwrap_or(u64::MAX))
    }

    /// Returns the attempt whose reply completed the operation.
    pub(crate) fn final_attempt(&self) -> Option<&Attempt<'a>> {
        let requests = Vec::from_iter(self.attempts.iter().map(|attempt| attempt.request));
        let number = final_request(&requests, return_time(self.operation)?)?.number;
        let mut attempts = self.attempts.iter();
        attempts.find(|attempt| attempt.request.number == number)
    }

    /// Returns the last attempt, if its handler is still running at the end of the test.
    pub(crate) fn waiting_attempt(&self, analysis: &Analysis<'_>) -> Option<&Attempt<'a>> {
        let attempt = self.attempts.last()?;
        let request = attempt.request;
        let incarnation = |time| analysis.incarnations.running_at(request.server?, time);
        let is_running = incarnation(request.arrived?) == incarnation(analysis.end);
        (request.answered.is_none() && is_running).then_some(attempt)
    }
}

/// Whether the recorded result of `get` contains the non-empty value of `write`.
///
/// A value that begins with a digit could match the end of a longer number. Such a match is ignored
/// if it follows a digit, or the point at which the result was shortened.
pub(crate) fn result_contains_write(get: &HistoryEntry, write: &HistoryEntry) -> bool {
    let result = get.returned_value().unwrap_or_default();
    let value = write.call.what.written_value().unwrap_or_default();
    let is_digit = |c: char| c.is_ascii_digit();
    let may_continue_number = |before: &str| {
        value.starts_with(is_digit) && (before.ends_with(is_digit) || before.ends_with("... \""))
    };
    let mut matches = result.match_indices(value);
    !value.is_empty() && matches.any(|(start, _)| !may_continue_number(&result[..start]))
}
