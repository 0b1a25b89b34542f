//! The notes of a trace, which say what became of the entries and how far the servers had come.

use super::{name_operation, threads};
use crate::analysis::citation::{Citation, Entry};
use crate::analysis::coverage::Source;
use crate::analysis::text::format_seconds;
use crate::event_history::wording::shorten;
use crate::explain::client_requests::format_id_fields;
use crate::explain::command_log::{Fate, LogEntry};
use crate::explain::handling::HandlerRun;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, Delivery, OperationTrace, Trace, WriteFault};
use crate::partitions::format_server_list;
use record::ServiceEvent;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A long request is cut to this many characters at each end.
const REQUEST_END_CHARS: usize = 70;

/// A server whose state matters at some time.
#[derive(Clone, Copy)]
struct Reader {
    server: usize,
    time: Duration,
    /// Completes a sentence about that time, as in "when it replied".
    occasion: &'static str,
}

impl Reader {
    fn of_reply(traced: &OperationTrace<'_>, occasion: &'static str) -> Option<Reader> {
        let handler = HandlerRun::from_request(traced.final_attempt()?.request)?;
        Some(Reader {
            server: handler.server,
            time: handler.answered,
            occasion,
        })
    }

    /// Returns the server of the main attempt, if the subject never returned.
    fn at_end(
        analysis: &ServiceAnalysis<'_, '_>,
        trace: &Trace<'_>,
        main_attempt: Option<&Attempt<'_>>,
    ) -> Option<Reader> {
        trace.pending()?;
        Some(Reader {
            server: main_attempt?.request.server?,
            time: analysis.end,
            occasion: "by the end",
        })
    }
}

/// Returns the server that answered or still handles the subject, and the one that answered the
/// Get, as far as there are any.
fn find_readers(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    main_attempt: Option<&Attempt<'_>>,
) -> Vec<Reader> {
    let answerer = Reader::of_reply(&trace.subject, "when it replied").or(Reader::at_end(
        analysis,
        trace,
        main_attempt,
    ));
    let get = trace.witness.as_ref().map(|(get, _)| get);
    let get_answerer = get.and_then(|get| Reader::of_reply(get, "when it answered the Get"));
    answerer.into_iter().chain(get_answerer).collect()
}

/// Whether `event` is a server's receipt of the subject's first entry, which a note always reports.
pub(super) fn reports_receipt(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    main_attempt: Option<&Attempt<'_>>,
    event: Citation,
) -> bool {
    let entries = trace.subject.entries();
    let likely = entries.filter(|entry| is_likely_entry(analysis, entry));
    let Some(first) = likely.min_by_key(|entry| entry.call.at) else {
        return false;
    };
    let is_receipt = |reader: &Reader| match analysis.delivery(first, reader.server, reader.time) {
        Delivery::Applied(applied) => Citation::of_conversion(applied).has_same_entry(event),
        _ => false,
    };
    event.entry() == Entry::Conversion
        && analysis.command_log().fate(first) == Fate::Committed
        && find_readers(analysis, trace, main_attempt)
            .iter()
            .any(is_receipt)
}

/// Returns the notes for `trace`. At least one entry gets a note of its own, and at most
/// `entry_count` do. `name` is what the notes call the subject.
pub(super) fn describe_log(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    name: &str,
    main_attempt: Option<&Attempt<'_>>,
    entry_count: usize,
) -> Vec<String> {
    let subject = &trace.subject;
    let readers = find_readers(analysis, trace, main_attempt);

    let (mut entries, mut calls): (Vec<&LogEntry<'_>>, Vec<_>) = subject
        .entries()
        .partition(|entry| is_likely_entry(analysis, entry));
    entries.sort_by_key(|entry| entry.call.at);
    let mut unlisted = entries.split_off(entries.len().min(entry_count.max(1)));
    calls.extend(unlisted.extract_if(.., |entry| entry.index.is_none()));
    let describe = |entry: &&LogEntry<'_>| describe_entry(analysis, subject, entry, &readers);
    let mut notes = Vec::from_iter(trace.pending().and_then(describe_last_request));
    notes.extend(entries.iter().map(describe));
    if !unlisted.is_empty() {
        notes.push(summarize_entries(analysis, subject, &unlisted));
    }
    if !calls.is_empty() {
        notes.push(summarize_calls(subject, &calls, !entries.is_empty()));
    }
    if trace.witness.is_some() {
        notes.extend(describe_writes_between_copies(analysis, subject));
    }
    if !analysis.covers(Source::Requests, subject.operation.call.at) {
        notes.push(format!(
            "the first requests of {name} may no longer be in the recording"
        ));
    } else if subject.attempts.is_empty() {
        // The row of the call says that there was no request.
    } else if !subject.has_all_entries && subject.omitted_count > 0 {
        notes.push("the requests that were left out may have added entries".to_string());
    } else if !subject.has_all_entries {
        notes.push(format!(
            "{name} may have entries that the lab could not tie to a request"
        ));
    } else if subject.entries().next().is_none() {
        notes.push(format!("no log entry holds {name}"));
    } else if entry_count > 0 && analysis.applied_logs().sent.has_no_ops() {
        notes.push("these indexes count Raft's no-op entries".to_string());
    }

    if let Some(reader) = Reader::at_end(analysis, trace, main_attempt) {
        notes.push(describe_apply_loop(analysis, reader));
        let leaders = analysis.leaders_at(analysis.end);
        if !leaders.is_empty() && leaders != [reader.server] {
            let list = format_server_list(&leaders);
            notes.push(match leaders[..] {
                [_] => format!("now: server {list} was last seen as the leader"),
                _ => format!("now: servers {list} were each last seen as the leader"),
            });
        }
    } else if let Some(&reader) = readers.last()
        && trace.write_with(WriteFault::Repeated).is_none()
    {
        let progress = describe_progress(analysis, reader);
        let server = reader.server;
        notes.push(format!(
            "{}, server {server} had {progress}",
            reader.occasion
        ));
    }
    notes
}

/// Whether the call of `start` probably added `entry`. If no RPC carried it and the server's role
/// is unknown, as it is once `get_state` hangs, then `start` may as well have refused the command.
pub(super) fn is_likely_entry(analysis: &ServiceAnalysis<'_, '_>, entry: &LogEntry<'_>) -> bool {
    entry.term.is_some() || analysis.command_log().fate(entry) == Fate::Committed
}

/// Counts the `calls` of `start` whose results are unknown.
fn summarize_calls(
    subject: &OperationTrace<'_>,
    calls: &[&LogEntry<'_>],
    are_further: bool,
) -> String {
    let count = subject.count(calls.len());
    let other = if are_further { " other" } else { "" };
    let noun = if calls.len() == 1 { "call" } else { "calls" };
    format!("{count}{other} {noun} of start() added no entry that a recorded RPC shows")
}

/// If the clerk retried, shows the last request as it was sent.
fn describe_last_request(pending: &OperationTrace<'_>) -> Option<String> {
    let [_, .., last] = &pending.attempts[..] else {
        return None;
    };
    record::with_rpcs(|rpcs, _| {
        let rpc = rpcs.get(last.request.rpc_id)?;
        let method = &rpcs.methods[usize::from(rpc.method)].name;
        let args = shorten(&rpcs.describe_args(rpc)?, REQUEST_END_CHARS);
        Some(format!("last request: {method} {args}"))
    })
}

/// Says what became of `entry`, and how the entry that was committed at its index reached the
/// `readers`.
fn describe_entry(
    analysis: &ServiceAnalysis<'_, '_>,
    subject: &OperationTrace<'_>,
    entry: &LogEntry<'_>,
    readers: &[Reader],
) -> String {
    let log = analysis.command_log();
    let called_at = format_seconds(entry.call.at);
    let label = match entry.index {
        Some(index) => format!("index {index}"),
        None => format!("the call of start() at {called_at} (index unknown)"),
    };
    let replacement = entry.index.and_then(|index| log.committed_call(index));
    match (log.fate(entry), replacement) {
        (Fate::Open, _) => format!("{label}: not seen to be committed"),
        (Fate::Committed, _) => {
            let deliveries = describe_deliveries(analysis, entry, "it", readers);
            // Without an index, the committed entry may be that of another attempt.
            let subject = if entry.index.is_some() {
                ""
            } else {
                "its command was "
            };
            format!("{label}: {subject}committed{deliveries}")
        }
        (Fate::Replaced, None) => format!("{label}: never committed; a newer leader's log won"),
        (Fate::Replaced, Some((number, _))) if subject.has_start_call(number) => {
            let server = entry.call.server;
            format!("{label} on server {server}: replaced by the entry of another attempt")
        }
        (Fate::Replaced, Some((number, other))) => {
            let own_reader = readers.iter().find(|r| r.server == entry.call.server);
            let deliveries =
                describe_deliveries(analysis, &other, "that", own_reader.copied().as_slice());
            let name = name_call(analysis, number);
            format!("{label}: replaced by {name}{deliveries}")
        }
    }
}

/// If `write` was committed more than once, names another write to its key that was committed
/// between the first and the last copy, and counts the rest. It prefers one of the same client.
fn describe_writes_between_copies(
    analysis: &ServiceAnalysis<'_, '_>,
    write: &OperationTrace<'_>,
) -> Option<String> {
    let log = analysis.command_log();
    let committed_index = |e: &LogEntry<'_>| e.index.filter(|_| log.fate(e) == Fate::Committed);
    let first = write.entries().filter_map(committed_index).min()?;
    let last = write.entries().filter_map(committed_index).max()?;
    let own = write.operation;
    let mut others = BTreeMap::new();
    for request in analysis.requests.iter().filter(|one| !one.is_auxiliary) {
        let other = &analysis.operations[request.operation];
        let what = &other.call.what;
        if other.id == own.id || what.written_value().is_none() || what.key() != own.call.what.key()
        {
            continue;
        }
        let entries = request.start_calls.iter().flat_map(|n| &log.entries[*n]);
        for index in entries.filter_map(committed_index) {
            if first < index && index < last {
                others.insert((other.call.who != own.call.who, index, other.id), other);
            }
        }
    }
    let ((_, index, _), first) = others.first_key_value()?;
    let name = name_operation(first);
    // A retried write has several entries.
    let writes = BTreeSet::from_iter(others.values().map(|other| other.id));
    let rest = match writes.len() - 1 {
        0 => String::new(),
        count => format!(", {count} more to this key"),
    };
    Some(format!(
        "writes between its copies: {name} at index {index}{rest}"
    ))
}

/// Names the operation for which the call of `start` with this number was made.
fn name_call(analysis: &ServiceAnalysis<'_, '_>, number: usize) -> String {
    let mut requests = analysis
        .requests
        .iter()
        .filter(|r| r.start_calls.contains(&number));
    let request = match (requests.next(), requests.next()) {
        (Some(request), None) if !request.is_auxiliary => request,
        _ => return "another command".to_string(),
    };
    let name = name_operation(&analysis.operations[request.operation]);
    match request.id_fields.as_deref() {
        None | Some([]) => name,
        Some(fields) => format!("{name} ({})", format_id_fields(fields)),
    }
}

/// Returns a clause for each reader that says how `entry`, which is called `pronoun`, reached it.
fn describe_deliveries(
    analysis: &ServiceAnalysis<'_, '_>,
    entry: &LogEntry<'_>,
    pronoun: &str,
    readers: &[Reader],
) -> String {
    let mut clauses = Vec::new();
    for reader in readers.iter().filter(|r| r.time >= entry.call.at) {
        let at = |event: &ServiceEvent| format_seconds(event.at);
        let server = reader.server;
        let clause = match analysis.delivery(entry, server, reader.time) {
            Delivery::Applied(event) => format!("received {pronoun} at {}", at(event)),
            Delivery::Snapshot(event) => format!("received a snapshot instead at {}", at(event)),
            Delivery::Skipped(_) => {
                format!("received later entries, but was not seen to receive {pronoun}")
            }
            Delivery::NotYet => {
                format!("had not been seen to receive {pronoun} {}", reader.occasion)
            }
            Delivery::Unknown => format!("was not seen to receive {pronoun}"),
        };
        clauses.push(format!("; server {server} {clause}"));
    }
    clauses.dedup();
    clauses.concat()
}

/// Lists the indexes of `entries` by their fates, or their number if there are many.
fn summarize_entries(
    analysis: &ServiceAnalysis<'_, '_>,
    subject: &OperationTrace<'_>,
    entries: &[&LogEntry<'_>],
) -> String {
    let mut clauses = Vec::new();
    for (fate, word) in [
        (Fate::Committed, "committed"),
        (Fate::Replaced, "never committed"),
        (Fate::Open, "not seen to be committed"),
    ] {
        let alike = entries
            .iter()
            .filter(|entry| analysis.command_log().fate(entry) == fate);
        match Vec::from_iter(alike.map(|entry| entry.index))[..] {
            [] => {}
            [Some(index)] => clauses.push(format!("index {index} {word}")),
            [Some(one), Some(other)] => clauses.push(format!("indexes {one} and {other} {word}")),
            ref many => clauses.push(format!("{} {word}", subject.count(many.len()))),
        }
    }
    format!("its other entries: {}", clauses.join("; "))
}

/// Says how far the reader's service had come, as in "been seen to receive 3 commands". The
/// lab sees only what a service decodes, and it may have taken more from the apply channel.
fn describe_progress(analysis: &ServiceAnalysis<'_, '_>, reader: Reader) -> String {
    let Reader { server, time, .. } = reader;
    let log = analysis.command_log();
    let Some(started) = analysis.incarnation_start_time(server, time) else {
        return "crashed".to_string();
    };
    let applies = log.applies_until(analysis, server, time);
    let last = applies.last();
    let since = last.map_or(started, |last| last.event.at);
    let logs = analysis.applied_logs();
    let restored = logs.snapshots_restored_by(server, since, time).last();
    let at = format_seconds(restored.map_or(since, |restored| restored.at));
    let count = analysis
        .coverage
        .count(Source::Conversions, started, applies.len());
    let mut progress = match last.map(|last| last.certain_index()) {
        _ if restored.is_some() => {
            format!("been seen to receive no command since a snapshot at {at}")
        }
        Some(Some(index)) => format!("been seen to receive up to index {index} (at {at})"),
        Some(None) if applies.len() == 1 => {
            format!("been seen to receive {count} command (at {at})")
        }
        Some(None) => format!("been seen to receive {count} commands (the last at {at})"),
        None if count.is_zero() => "not been seen to receive a command".to_string(),
        None => "received no command that is still in the recording".to_string(),
    };
    if let Some(restart) = analysis.last_restart(server, Duration::ZERO, time) {
        progress += &format!(" after its restart at {}", format_seconds(restart.time()));
    }
    progress
}

/// Says how far the apply loop of the reader has come at the end of the test, and where it is.
fn describe_apply_loop(analysis: &ServiceAnalysis<'_, '_>, reader: Reader) -> String {
    let server = reader.server;
    let log = analysis.command_log();
    let progress = describe_progress(analysis, reader);
    let mut text = format!("now: server {server} has {progress}");
    let last = log.applies_until(analysis, server, reader.time).pop();
    let others = log.applies.iter().filter(|one| one.event.server != server);
    let furthest = others.filter_map(|one| Some((one.certain_index()?, one.event.server)));
    if let Some((index, other)) = furthest.max()
        && Some(index) > last.and_then(|last| last.index)
    {
        text += &format!("; server {other} has received index {index}");
    }
    let mut events = analysis.servers.service_events.iter();
    let latest =
        last.and_then(|last| events.rfind(|e| e.server == server && e.thread == last.event.thread));
    if let Some(state) = latest.and_then(threads::describe_apply_thread) {
        text += &format!("; {state}");
    }
    text
}
