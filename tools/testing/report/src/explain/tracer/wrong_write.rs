//! Finds the write that a Get's result is wrong about.

use crate::analysis::coverage::Source;
use crate::explain::client_requests::return_time;
use crate::explain::command_log::Fate;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{OperationTrace, WriteFault, WrongWrite};
use record::{HistoryEntry, OpKind, excerpt};
use std::collections::{BTreeMap, HashSet};

/// How many of the last entries for a key are examined, besides those of its last put.
const MAX_CANDIDATE_ENTRIES: usize = 200;

/// A committed entry with a write.
struct LoggedWrite {
    /// The write's position in the list of operations.
    position: usize,
    /// Whether an earlier entry has the same write.
    is_copy: bool,
}

/// Returns the write that explains the result of `get` exactly, or else the one that the test
/// named, or else one that had completed but is not in the log before the Get.
pub(super) fn find(
    analysis: &ServiceAnalysis<'_, '_>,
    get: &OperationTrace<'_>,
) -> Option<WrongWrite> {
    let result = get.operation.returned_value()?;
    let returned_at = return_time(get.operation)?;
    let called_at = get.operation.call.at;
    let operations = &analysis.operations;
    let writes = (0..operations.len()).filter(|position| {
        let call = &operations[*position].call;
        call.what.written_value().is_some()
            && call.what.key() == get.operation.call.what.key()
            && call.at <= returned_at
    });
    let writes = Vec::from_iter(writes);
    let log = collect_logged_writes(analysis, get, &writes).unwrap_or_default();
    let is_logged_result = replay(operations, &log, None) == result;
    let inexact = |position: &usize, fault| WrongWrite {
        position: *position,
        fault,
        is_exact: false,
    };

    let last_put = log
        .iter()
        .rposition(|w| !w.is_copy && is_put(&operations[w.position]));
    let faults = log.iter().enumerate().filter(|(number, write)| {
        let is_recent = number + MAX_CANDIDATE_ENTRIES >= log.len() || Some(*number) == last_put;
        (is_recent && !is_logged_result)
            && (write.is_copy || operations[write.position].ends_before(called_at))
            && replay(operations, &log, Some(*number)) == result
    });
    let mut faults = Vec::from_iter(faults.map(|(_, write)| write));
    // If a put is applied again, the write between its two copies looks lost too.
    if faults.iter().any(|write| write.is_copy) {
        faults.retain(|write| write.is_copy);
    }
    if let [write, ref others @ ..] = faults[..]
        && others.iter().all(|other| other.position == write.position)
    {
        let fault = if write.is_copy {
            WriteFault::Repeated
        } else {
            WriteFault::Missing
        };
        return Some(WrongWrite {
            is_exact: true,
            ..inexact(&write.position, fault)
        });
    }

    let mut named = writes
        .iter()
        .filter(|write| analysis.writes_reported_value(&operations[**write]));
    if analysis.test.is_repeated {
        return Some(inexact(named.next_back()?, WriteFault::Repeated));
    }
    let is_complete = |write: &&usize| operations[**write].ends_before(called_at);
    let is_absent = |write: &&usize| {
        let is_overwritten = last_put.is_some_and(|put| {
            operations[**write].ends_before(operations[log[put].position].call.at)
        });
        let value = operations[**write].call.what.written_value();
        let sources = [Source::Requests, Source::StartCalls, Source::Entries];
        let since = operations[**write].call.at;
        is_logged_result
            && !is_overwritten
            && sources
                .into_iter()
                .all(|source| analysis.covers(source, since))
            && value.is_some_and(|value| excerpt(value) != result)
            && log.iter().all(|logged| logged.position != **write)
    };
    let absent = || writes.iter().filter(is_complete).rfind(is_absent);
    let missing = named
        .rfind(is_complete)
        .or_else(|| absent().filter(|_| get.has_all_entries))?;
    Some(inexact(missing, WriteFault::Missing))
}

/// Returns the committed entries of `writes` that precede `get`, in log order. If the Get has no
/// committed entry, these are the entries that its server had applied when it answered.
fn collect_logged_writes(
    analysis: &ServiceAnalysis<'_, '_>,
    get: &OperationTrace<'_>,
    writes: &[usize],
) -> Option<Vec<LoggedWrite>> {
    let log = analysis.command_log();
    let attempt = get.final_attempt()?;
    let own_entry = attempt
        .entries
        .iter()
        .find(|entry| log.fate(entry) == Fate::Committed);
    let last_index = match own_entry {
        Some(entry) => entry.index?,
        None => {
            let request = attempt.request;
            log.applies_until(analysis, request.server?, request.answered?)
                .last()?
                .index?
        }
    };
    let mut by_index = BTreeMap::new();
    for request in &analysis.requests {
        if request.is_auxiliary || writes.binary_search(&request.operation).is_err() {
            continue;
        }
        for entry in request
            .start_calls
            .iter()
            .filter_map(|number| log.entries[*number])
        {
            if log.fate(&entry) == Fate::Committed && entry.index? <= last_index {
                by_index.insert((entry.index, request.arrived), request.operation);
            }
        }
    }
    let mut seen = HashSet::new();
    let logged = by_index.into_values().map(|position| LoggedWrite {
        position,
        is_copy: !seen.insert(position),
    });
    Some(logged.collect())
}

fn is_put(write: &HistoryEntry) -> bool {
    matches!(write.call.what, OpKind::Put(..))
}

/// Returns the [`excerpt`] of the value that `log` produces. The entry with the number `mishandled`
/// is applied if it is a copy, and is skipped otherwise.
fn replay(operations: &[HistoryEntry], log: &[LoggedWrite], mishandled: Option<usize>) -> String {
    let mut parts = Vec::new();
    for (number, logged) in log.iter().enumerate().rev() {
        let write = &operations[logged.position];
        if logged.is_copy == (Some(number) == mishandled) {
            parts.extend(write.call.what.written_value());
            if is_put(write) {
                break;
            }
        }
    }
    parts.reverse();
    excerpt(&parts.concat())
}
