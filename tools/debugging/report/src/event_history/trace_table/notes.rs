//! The notes of a trace, which say what became of the entries and how far the servers had come.

use super::{name_operation, threads};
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
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of writes that are listed between two copies of a write.
const MAX_LISTED_WRITES: usize = 2;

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
    let main_server = main_attempt.and_then(|attempt| attempt.request.server);
    let at_end = main_server
        .filter(|_| trace.pending().is_some())
        .map(|server| Reader {
            server,
            time: analysis.end,
            occasion: "by the end",
        });
    let answerer = Reader::of_reply(subject, "when it replied").or(at_end);
    let get = trace.witness.as_ref().map(|(get, _)| get);
    let get_answerer = get.and_then(|get| Reader::of_reply(get, "when it answered the Get"));
    let readers = Vec::from_iter(answerer.into_iter().chain(get_answerer));

    let mut entries = Vec::from_iter(subject.entries());
    entries.sort_by_key(|entry| entry.call.at);
    let unlisted = entries.split_off(entries.len().min(entry_count.max(1)));
    let describe = |entry: &&LogEntry<'_>| describe_entry(analysis, subject, entry, &readers);
    let mut notes = Vec::from_iter(trace.pending().and_then(describe_last_request));
    notes.extend(entries.iter().map(describe));
    if !unlisted.is_empty() {
        notes.push(summarize_entries(analysis, subject, &unlisted));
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
    } else if entries.is_empty() {
        notes.push(format!("no log entry holds {name}"));
    } else if entry_count > 0 && analysis.applied_logs().sent.has_no_ops() {
        notes.push("these indexes count Raft's no-op entries".to_string());
    }

    if let Some(reader) = at_end {
        notes.push(describe_apply_loop(analysis, reader));
        let leaders = analysis.leaders_at(analysis.end);
        if !leaders.is_empty() && leaders != [reader.server] {
            let list = format_server_list(&leaders);
            notes.push(match leaders[..] {
                [_] => format!("now: the leader is server {list}"),
                _ => format!("now: servers {list} each act as the leader"),
            });
        }
    } else if let Some(reader) = get_answerer.or(answerer)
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

/// If `write` was committed more than once, lists the other writes to its key that were committed
/// between the first and the last copy. Those of the same client come first.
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
    let listed = others.iter().take(MAX_LISTED_WRITES);
    let mut clauses = Vec::from_iter(
        listed.map(|((_, index, _), other)| format!("{} at index {index}", name_operation(other))),
    );
    if others.len() > clauses.len() {
        clauses.push(format!("{} more to this key", others.len() - clauses.len()));
    }
    (!others.is_empty()).then(|| format!("writes between its copies: {}", clauses.join(", ")))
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
            Delivery::Snapshot(event) => format!("decoded a snapshot instead at {}", at(event)),
            Delivery::Skipped(_) => format!("decoded later entries, but not {pronoun}"),
            Delivery::NotYet => format!("had not decoded {pronoun} {}", reader.occasion),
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

/// Says how far the reader's service had come, as in "decoded up to index 7 (at 1.2500)". It may
/// have taken more from the apply channel, which the lab cannot see.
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
        _ if restored.is_some() => format!("decoded no command since a snapshot at {at}"),
        Some(Some(index)) => format!("decoded up to index {index} (at {at})"),
        Some(None) if applies.len() == 1 => format!("decoded {count} command (at {at})"),
        Some(None) => format!("decoded {count} commands (the last at {at})"),
        None if count.is_zero() => "not been seen to decode a command".to_string(),
        None => "decoded no command that is still in the recording".to_string(),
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
        text += &format!("; server {other} has decoded index {index}");
    }
    let mut events = analysis.servers.service_events.iter();
    let latest =
        last.and_then(|last| events.rfind(|e| e.server == server && e.thread == last.event.thread));
    if let Some(state) = latest.and_then(threads::describe_apply_thread) {
        text += &format!("; {state}");
    }
    text
}
