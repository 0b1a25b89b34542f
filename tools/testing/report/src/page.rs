//! Builds the failure report, which is a single self-contained HTML file.
//!
//! The report is an HTML template from `page/` with a script and two blocks of JSON inserted.
//! [`script`] lists the script's files. [`report_json`] defines the main block of JSON, and
//! [`rpc_table`] defines the other. All times in them are microseconds since the test began.

mod connectivity;
mod entry_operations;
mod lanes;
mod recent_part;
mod rpc_table;
mod script;

use crate::analysis::inference::Analysis;
use crate::analysis::text::format_time;
use crate::event_history::event::{Anchor, Event};
use crate::event_history::trace_table::TraceTable;
use crate::explain::client_requests;
use crate::failure::Failure;
use crate::log_replay::{EncodedCommands, LogChange, ProgressChange, replay_logs};
use crate::report_input::ReportInput;
use crate::simulated_run::SimulatedRun;
use lanes::{Lane, build_lanes, to_micros};
use record::{Counterexample, Focus, LogBuffer};
use rpc_table::RpcTable;
use script::{HTML_TEMPLATE, PAGE_SCRIPT};
use serde::Serialize;
use serde_json::{Value, json};
use std::ops::Range;
use std::time::Duration;

/// The maximum number of debug log lines in a report. Those closest to the failure are chosen.
const MAX_LOG_LINES: usize = 30_000;

/// Returns the HTML of the failure report.
pub(crate) fn render_html(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    failure: Option<&Failure>,
    log: &LogBuffer,
) -> String {
    let focus_time = focus_time(analysis).unwrap_or(analysis.end);
    let start = recent_part::find_start(analysis, input.story, focus_time);
    match start.filter(|_| input.has_failed && !input.is_for_play()) {
        Some(start) => {
            let recent = analysis.since(start);
            render_from(Some(start), &Analysis::new(&recent), input, failure, log)
        }
        None => render_from(None, analysis, input, failure, log),
    }
}

/// Like [`render_html`], for an analysis that may cover only the time from `start` on.
fn render_from(
    start: Option<Duration>,
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    failure: Option<&Failure>,
    log: &LogBuffer,
) -> String {
    let saved_run = input.run.map(with_saved_steps);
    let input = &ReportInput {
        run: saved_run.as_ref(),
        ..*input
    };
    let focus_time = focus_time(analysis).unwrap_or(analysis.end);
    let line_range = log_lines_around(log, focus_time);
    let mut remarks = collect_remarks(analysis, input, log, line_range.len());
    if let Some(start) = start {
        remarks.push(format!(
            "This run is long, so operations, logs and the contents of RPCs are shown only from \
             {}. The log file has the earlier operations.",
            format_time(start)
        ));
    }
    let lines = log.lines.range(line_range).map(|(line, _)| line);
    let lines = lines.filter(|line| input.has_failed || line.at <= analysis.end);
    let rpc_table = record::with_rpcs(|rpcs, _| {
        let no_rpcs = record::RecordedRpcs::default();
        let is_in_scope = analysis.out_of_scope.is_none();
        let rpcs = if is_in_scope { &*rpcs } else { &no_rpcs };
        let mut table = RpcTable::new(rpcs, analysis, focus_time, start.unwrap_or_default());
        if input.is_for_play() {
            table.add_request_names(rpcs);
        }
        table
    });
    let lanes = build_lanes(analysis, input, lines, &rpc_table.clients);

    // Escape "<", because a string that contains "</script>" would end the JSON's script element.
    let data =
        report_json(analysis, input, failure, &lanes, &rpc_table, &remarks).replace('<', "\\u003c");
    let title = match input.run {
        Some(run) => format!("{}, seed {}", analysis.test.title, run.seed),
        None => analysis.test.title.clone(),
    };
    HTML_TEMPLATE
        .replace("@TITLE@", &escape_html(&title))
        .replace("@SCRIPT@", PAGE_SCRIPT)
        .replace("@MESSAGES@", &rpc_table.rows_json)
        // This comes last, because the data may contain text that looks like a placeholder.
        .replace("@DATA@", &data)
}

/// Adds the leaders to a run's steps, so that a replay notices if a step hits another role. A run
/// of the hunt is left as it is, because its steps are part of its scenario.
fn with_saved_steps(run: &SimulatedRun) -> SimulatedRun {
    let mut run = run.clone();
    if let Some(steps) = record::saved_steps().filter(|_| run.scenario.is_none()) {
        run.steps = steps;
    }
    run
}

/// Escapes `text` as the content of an HTML element. The result is not suitable for an attribute.
pub fn escape_html(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// Returns the time of the operation or command event that is the failure's focus, if there is one.
fn focus_time(analysis: &Analysis<'_>) -> Option<Duration> {
    match analysis.focused_operation() {
        Some(operation) => Some(operation.call.at),
        None => Some(analysis.focused_command()?.at),
    }
}

/// If the failure is an applied entry that follows a snapshot which the server received but did not
/// deliver, returns the number of that InstallSnapshot RPC.
fn find_undelivered_snapshot(analysis: &Analysis<'_>) -> Option<usize> {
    let events = &analysis.servers;
    let applies = events.marks.iter().filter(|event| event.is_applied());
    let failure = analysis.focused_command().filter(|e| e.is_applied())?;
    let snapshots = events
        .snapshot_transfers
        .iter()
        .filter(|event| event.is_delivered);
    let (_, delivered_at, delivered_index) = applies
        .map(|event| (event.server, event.at, event.index))
        .chain(snapshots.map(|event| (event.server, event.at, event.index as u64)))
        .filter(|(server, at, _)| *server == failure.server && *at < failure.at)
        .max()
        .unwrap_or_default();
    let rpc = analysis.rpcs.iter().rfind(|rpc| {
        rpc.is_snapshot_for(failure.server)
            && rpc
                .arrived
                .is_some_and(|at| delivered_at < at && at < failure.at)
            && rpc
                .index
                .is_some_and(|index| delivered_index < index && index < failure.index)
    })?;
    Some(rpc.number)
}

/// Returns the indexes of up to [`MAX_LOG_LINES`] lines of the debug log, centered on `time`.
fn log_lines_around(log: &LogBuffer, time: Duration) -> Range<usize> {
    let line_count = log.lines.len();
    let middle = log.lines.partition_point(|(line, _)| line.at <= time);
    let start = middle
        .saturating_sub(MAX_LOG_LINES / 2)
        .min(line_count.saturating_sub(MAX_LOG_LINES));
    start..line_count.min(start + MAX_LOG_LINES)
}

/// The object that the report's script knows as `data`. Its large parts have fields of their own,
/// because building a [`Value`] first would triple their cost.
#[derive(Serialize)]
struct ReportData<'a> {
    #[serde(flatten)]
    rest: Value,
    lanes: &'a [Lane],
    messages: &'a RpcTable,
    /// The term and the command of all distinct log entries.
    entries: &'a [(Option<u64>, &'a str)],
    /// The changes to each server's log.
    logs: &'a [LogChange],
    /// The changes to the leaders' nextIndex and matchIndex.
    progress: &'a [ProgressChange],
}

/// Returns the JSON of the [`ReportData`].
fn report_json(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    failure: Option<&Failure>,
    lanes: &[Lane],
    rpc_table: &RpcTable,
    remarks: &[String],
) -> String {
    let simulation = input.run.map(|run| {
        json!({
            "replay": run.replay_command(input.test),
            // The script appends a time and a server, as in " AT=9.2006 SERVER=3".
            "debug": run.debug_command(input.test),
        })
    });
    // The IDs are strings, because JavaScript's numbers cannot hold 64 bits.
    let client_ids: Vec<_> = client_requests::client_ids(&analysis.requests)
        .into_iter()
        .map(|(id, client)| (id.to_string(), client))
        .collect();
    let trace = input.story.trace.as_ref();
    let (mut events, trace_cells) = match trace {
        Some(trace) => trace_rows(trace, &input.story.events),
        None => Default::default(),
    };
    events.extend_from_slice(input.story.listed_events());
    let all_events = Vec::from_iter(&input.story.events);
    let omitted_count = input.story.count_omitted(&all_events);
    let diagnosis = input.story.diagnosis.as_ref();
    let undiagnosed = failure.map(|failure| Failure {
        diagnosis: None,
        ..failure.clone()
    });
    let counterexamples = &analysis.servers.findings;
    let commands = record::with_rpcs(|rpcs, _| EncodedCommands::new(analysis, rpcs));
    let logs = replay_logs(analysis, &commands);
    // A failure can come before a step's turn, or before its message has arrived.
    let missed_steps = record::missed_steps(analysis.end).into_iter();
    let missed_steps: Vec<_> = missed_steps
        .filter(|_| !input.has_failed)
        .map(|miss| (miss.step, miss.reason))
        .collect();
    let rest = json!({
        "name": input.test,
        // The user's steps with the leaders that they expect, or null.
        "savedSteps": record::saved_steps(),
        // The user's steps that missed, each with the reason.
        "missedSteps": missed_steps,
        "description": analysis.test.title,
        "failed": input.has_failed,
        "message": input.message.trim(),
        // The two parts of a failure's message. The first has a summary and a body, or is null.
        "diagnosis": failure.and_then(|failure| failure.diagnosis.as_ref()),
        "restOfMessage": undiagnosed.map(|failure| failure.to_string()),
        // Null if the test ran in real time.
        "simulation": simulation,
        "end": to_micros(analysis.end),
        "remarks": remarks,
        "focus": analysis.focus.map(focus_json),
        // The event history, and the number of events that it omits.
        "story": events.iter().map(event_json).collect::<Vec<Value>>(),
        "storyLeftOut": omitted_count.lower_bound(),
        // If "story" starts with the trace of an operation, its table. Otherwise null.
        "trace": trace.map(|trace| json!({
            "heading": trace.heading,
            "rows": trace_cells,
            "notes": trace.notes,
        })),
        // The decoded commands that the terminal shows, and all of them. Or else null.
        "commands": input.story.commands.as_ref().map(|commands| json!({
            "heading": commands.heading,
            "main": commands.main_rows(),
            "all": commands.all_rows(),
        })),
        // The index in "story" of the event that the diagnosis points to, or null. The recording
        // shows that this event broke "rule", but not that the test would have passed without it.
        "cause": events.iter().position(|event| event.is_cause),
        // The number of the RPC at which the report opens if it has no "cause", or null.
        "undeliveredSnapshot": find_undelivered_snapshot(analysis),
        "rule": diagnosis.map(|diagnosis| diagnosis.rule),
        // The server that the diagnosis blames, or null.
        "offender": diagnosis.and_then(|diagnosis| diagnosis.offender),
        // The reasons why parts of the logs are unknown.
        "unclear": logs.warnings,
        // The ID of the client operation in each of "entries", or null. Null as a whole in Lab 2.
        "entryOperations": entry_operations::find_entry_operations(analysis, input.story, &logs),
        // Whether a snapshot may cover committed entries that "logs" still shows.
        "hasUnclearSnapshots": logs.has_unclear_snapshots,
        // The initial text of the search box.
        "sought": analysis.test.sought,
        // Pairs of the ID that a client uses in its requests and the name of its lane.
        "clientIds": client_ids,
        "findings": counterexamples.iter().map(counterexample_json).collect::<Vec<Value>>(),
    });
    let data = ReportData {
        lanes,
        messages: rpc_table,
        entries: &logs.entries,
        logs: &logs.changes,
        progress: &logs.progress,
        rest,
    };
    serde_json::to_string(&data).expect("every key is a string")
}

/// Returns the event and the cells of each row of a trace. If the trace replaces `events`, their
/// cause is marked in it. The cause gets a row of its own if it has none, as a wrong request does,
/// whose row would blame the server's reply.
fn trace_rows<'a>(trace: &'a TraceTable, events: &'a [Event]) -> (Vec<Event>, Vec<Vec<&'a str>>) {
    let mut rows = trace.to_events();
    let mut cells = trace.cells();
    let cause = events.iter().find(|event| event.is_cause);
    if let Some(cause) = cause.filter(|_| trace.replaces_events) {
        // The row of a reply has the time at which its request arrived.
        let is_reply = matches!(cause.anchor, Anchor::Rpc { is_reply: true, .. });
        let is_cause = |row: &Event| row.anchor == cause.anchor && (is_reply || row.at == cause.at);
        if let Some(position) = rows.iter().position(is_cause) {
            rows[position].is_cause = true;
        } else {
            let later = rows.iter().position(|row| row.at >= cause.at);
            let position = later.unwrap_or(rows.len());
            rows.insert(position, cause.clone());
            cells.insert(position, vec![&cause.description]);
        }
    }
    (rows, cells)
}

fn counterexample_json(counterexample: &Counterexample) -> Value {
    json!({
        "order": counterexample.order,
        "refused": counterexample.refused,
        "part": counterexample.part,
        "note": counterexample.note,
    })
}

fn focus_json(focus: Focus) -> Value {
    match focus {
        Focus::Operation(id) => json!({ "kind": "operation", "of": id }),
        Focus::Mark(id) => json!({ "kind": "mark", "of": id }),
        Focus::Server(server) => json!({ "kind": "server", "of": server }),
    }
}

/// Encodes a line of the event history. `place` identifies the timeline item that a click on the
/// line selects. If it names a server, that is the server's item of that kind closest to the event.
fn event_json(event: &Event) -> Value {
    let place = match event.anchor {
        Anchor::Focus(focus) => focus_json(focus),
        Anchor::Start(server) => json!({ "kind": "up", "of": server }),
        Anchor::Crash(server) => json!({ "kind": "down", "of": server }),
        Anchor::Role(server) => json!({ "kind": "state", "of": server }),
        Anchor::Unresponsive(server) => json!({ "kind": "silent", "of": server }),
        Anchor::Message(server) => json!({ "kind": "message", "of": server }),
        Anchor::Rpc { number, is_reply } => {
            let message_key = 2 * number + usize::from(is_reply);
            json!({ "kind": "rpc", "of": message_key })
        }
        Anchor::Cluster => json!({ "kind": "groups" }),
        Anchor::Network => json!({ "kind": "mode" }),
    };
    json!({
        "t": to_micros(event.at),
        "what": event.description,
        "place": place,
        "index": event.index,
    })
}

/// Returns the notes at the bottom of the details pane. They explain how to replay the run, and
/// which data is missing from the report.
fn collect_remarks(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    log: &LogBuffer,
    shown_log_lines: usize,
) -> Vec<String> {
    let mut remarks = Vec::new();
    if let Some(run) = input.run {
        let seed = run.seed;
        let replay = run.replay_command(input.test);
        remarks.push(format!(
            "This is a simulation, seed {seed}, so all times are virtual. To replay it, run:\n  \
             {replay}"
        ));
        if let Some(play) = run.play_command(input.test) {
            remarks.push(format!(
                "To add your own steps, such as a crash or a lost message, run:\n  {play}"
            ));
        }
    }

    let skipped_between_lines: u64 = log.lines.iter().map(|(_, skipped)| skipped).sum();
    let omissions = [
        (
            record::with_operations(|operations| operations.dropped()),
            "operations from the start of the test were dropped.",
        ),
        (
            record::with_rpcs(|rpcs, _| rpcs.dropped()),
            "RPCs from the start of the test were dropped.",
        ),
        (
            record::with_rpcs(|rpcs, _| rpcs.omitted_repeats()),
            "RPCs were left out, because each repeated one that was sent a moment earlier.",
        ),
        (
            analysis.omitted_request_counts.iter().sum::<usize>() as u64,
            "retries of clerks are drawn, but are not listed with their operations.",
        ),
        (
            analysis.servers.marks.dropped(),
            "started or applied commands from the start of the test were dropped.",
        ),
        (
            skipped_between_lines + log.dropped + log.passed_over,
            "debug log lines were not kept, because that would have slowed the servers down. \
             RUST_LOG=debug prints them all.",
        ),
        (
            (log.lines.len() - shown_log_lines) as u64,
            "debug log lines far from the failure are only in the log file next to this report.",
        ),
    ];
    for (count, text) in omissions {
        if count > 0 {
            remarks.push(format!("{count} {text}"));
        }
    }

    if let Some((server, since)) = analysis.unresponsive {
        let seconds = since.as_secs_f64();
        remarks.push(format!(
            "Server {server} has not answered get_state() since {seconds:.6} s, so no other server \
             was polled after that. A term with a question mark was inferred from RPCs."
        ));
    }
    remarks
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::analysis::test_fixtures::recording_from_script;

    #[test]
    fn snapshot_is_undelivered_only_if_the_failing_entry_skips_over_it() {
        let find = |events: &str| {
            let script = format!("10 apply 1 2 b; {events}; 50 apply 1 10 c");
            let mut recording = recording_from_script(&script);
            let failure = recording.servers.marks.iter().next_back().unwrap();
            recording.focus = Some(Focus::Mark(failure.id));
            find_undelivered_snapshot(&Analysis::new(&recording))
        };
        assert_eq!(find("20 0>1 snapshot 2 9/2 yes"), Some(0));
        assert_eq!(find("20 0>2 snapshot 2 9/2 yes"), None);
        assert_eq!(find("20 0>1 snapshot 2 2/2 yes"), None);
        assert_eq!(find("20 0>1 snapshot 2 7/2 yes; 30 apply 1 8 d"), None);
    }
}
