//! Words the trace of an operation as a table of its requests, followed by a few notes.

mod attempts;
mod notes;
mod threads;
mod verification;

use super::event::{Anchor, Event};
use super::holds::hold_events;
use super::wording::{describe, shorten};
use crate::analysis::citation::{CitableRpc, Citation, Entry};
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::text::{format_seconds, wrap_line};
use crate::explain::client_requests::return_time;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::{Attempt, OperationTrace, Trace, WriteFault, result_contains_write};
use record::HistoryEntry;
use std::fmt;

/// The number of lines that a trace should fit in. It is longer only if its requests had that many
/// different outcomes, or if the diagnosis cites other events.
const MAX_TRACE_LINES: usize = 15;

/// The largest number of an operation's entries that get a row and a note of their own.
const MAX_LISTED_ENTRIES: usize = 3;

/// A long operation or result is cut to this many characters at each end.
const TEXT_END_CHARS: usize = 26;

const COLUMN_NAMES: [&str; 4] = ["time", "server", "role", "start()"];

/// The trace of an operation, as the terminal and the failure report show it.
pub(crate) struct TraceTable {
    pub(crate) heading: String,
    rows: Vec<Row>,
    /// What became of the entries, and how far the servers had come.
    pub(crate) notes: Vec<String>,
    /// The request that says most about the failure, or the operation if it sent none.
    pub(super) main_citation: Citation,
    /// Whether the table has all evidence of the failure, so that no list of events follows it.
    pub(crate) replaces_events: bool,
}

/// A row of the table. The description of its event is the outcome.
struct Row {
    event: Event,
    /// The servers, or "clerk". If it is empty, the event's description fills the row.
    place: String,
    role: &'static str,
    start: String,
    /// For the call of an operation, the number of its requests that have no row.
    omitted_count: usize,
}

impl TraceTable {
    /// Returns the trace of the failure's operation. A pending operation always has one. One that
    /// returned has none if the events on a server show the failure better, as for a bug in Raft.
    pub(crate) fn of_failure(
        analysis: &ServiceAnalysis<'_, '_>,
        diagnosis: Option<&Diagnosis>,
    ) -> Option<TraceTable> {
        let trace = analysis.shown_trace()?;
        let replaces_events = match diagnosis {
            Some(diagnosis) => rests_on_requests(analysis, diagnosis),
            None => trace.wrong_get().is_some(),
        };
        if !replaces_events && trace.pending().is_none() {
            return None;
        }
        // Otherwise, the evidence is among the events that follow the table.
        let diagnosis = diagnosis.filter(|_| replaces_events);
        let mut citations = Vec::from_iter(diagnosis.into_iter().flat_map(Diagnosis::citations));
        let cited_rpcs =
            Vec::from_iter(
                citations
                    .iter()
                    .filter_map(|citation| match citation.entry() {
                        Entry::Rpc(number, _) => Some(number),
                        _ => None,
                    }),
            );
        let follows_get = is_witness_suspect(trace, diagnosis);
        let followed = match &trace.witness {
            Some((get, _)) if follows_get => get,
            _ => &trace.subject,
        };
        let main_attempt = select_main_attempt(analysis, followed);
        citations.retain(|event| !notes::reports_receipt(analysis, trace, main_attempt, *event));
        let mut entry_count = MAX_LISTED_ENTRIES;
        loop {
            let mut table = TraceTable::new(analysis, trace, follows_get, &cited_rpcs, entry_count);
            if entry_count == 0 || table.to_string().lines().count() <= MAX_TRACE_LINES {
                table.replaces_events = replaces_events;
                table.add_cited_events(analysis, &citations);
                table.add_holds(analysis, trace);
                if let Some(row) = cited_rpcs.first().and_then(|number| table.row_of(*number)) {
                    row.event.is_cause = true;
                }
                return Some(table);
            }
            entry_count -= 1;
        }
    }

    /// Words `trace`, and lists up to `entry_count` entries individually. The table has all
    /// requests of the subject, or of the witness if `follows_get` is set.
    fn new(
        analysis: &ServiceAnalysis<'_, '_>,
        trace: &Trace<'_>,
        follows_get: bool,
        cited_rpcs: &[usize],
        entry_count: usize,
    ) -> TraceTable {
        let subject = &trace.subject;
        let in_full = |traced, called| {
            attempts::describe_operation(analysis, traced, called, cited_rpcs, entry_count)
        };
        let briefly =
            |traced, called| attempts::describe_briefly(analysis, traced, called, cited_rpcs);
        let (followed, row_groups) = match &trace.witness {
            Some((get, _)) if follows_get => {
                let mut called = "write called".to_string();
                if let Some(at) = return_time(subject.operation) {
                    called += &format!("; returned at {}", format_seconds(at));
                }
                (get, [briefly(subject, called), in_full(get, "Get called")])
            }
            Some((get, _)) => {
                let called = format!("{} was called", name_operation(get.operation));
                (subject, [in_full(subject, "called"), briefly(get, called)])
            }
            None => (subject, [in_full(subject, "called"), Vec::new()]),
        };
        let name = if follows_get {
            "the write"
        } else {
            "this operation"
        };
        let main_attempt = select_main_attempt(analysis, followed);
        TraceTable {
            heading: format!(
                "Trace of {}, {}",
                name_operation(followed.operation),
                describe_fault(trace, follows_get)
            ),
            rows: row_groups.into_iter().flatten().collect(),
            notes: notes::describe_log(analysis, trace, name, main_attempt, entry_count),
            main_citation: main_attempt
                .map_or(Citation::of_operation(followed.operation), |main| {
                    main.request.cite_reply()
                }),
            replaces_events: false,
        }
    }

    fn row_of(&mut self, rpc: usize) -> Option<&mut Row> {
        let mut rows = self.rows.iter_mut();
        rows.find(|row| matches!(row.event.anchor, Anchor::Rpc { number, .. } if number == rpc))
    }

    /// Adds a row for each of `citations` that has none yet.
    fn add_cited_events(&mut self, analysis: &ServiceAnalysis<'_, '_>, citations: &[Citation]) {
        for &citation in citations {
            let has_row = match citation.entry() {
                Entry::Rpc(number, _) => self.row_of(number).is_some(),
                Entry::Call(_) | Entry::Return(_) => true,
                _ => false,
            };
            if !has_row && let Some(event) = describe(analysis, citation) {
                self.insert_event(event);
            }
        }
    }

    /// Adds the pauses and holds of the server that handled the main request.
    fn add_holds(&mut self, analysis: &ServiceAnalysis<'_, '_>, trace: &Trace<'_>) {
        let Some(server) = self.main_citation.server() else {
            return;
        };
        let operations = || trace.operations().map(|traced| traced.operation);
        let begin = operations().map(|operation| operation.call.at).min();
        let end = operations().map(|one| return_time(one).unwrap_or(analysis.end));
        let period = begin.unwrap_or_default()..=end.max().unwrap_or_default();
        for event in hold_events(analysis, server, period) {
            self.insert_event(event);
        }
    }

    /// Adds a row that has only the event's description, before the first later row.
    fn insert_event(&mut self, event: Event) {
        let later = self.rows.iter().position(|row| row.event.at > event.at);
        let row = Row {
            event,
            place: String::new(),
            role: "",
            start: String::new(),
            omitted_count: 0,
        };
        self.rows.insert(later.unwrap_or(self.rows.len()), row);
    }

    /// Returns the cells of each row after its time. An event that is no request has only one.
    pub(crate) fn cells(&self) -> Vec<Vec<&str>> {
        let cells = self.rows.iter().map(|row| match row.place.as_str() {
            "" => vec![row.event.description.as_str()],
            place => vec![place, row.role, &row.start, &row.event.description],
        });
        cells.collect()
    }

    /// Returns an event for each row, with a description that makes sense outside the table.
    pub(crate) fn to_events(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for row in &self.rows {
            if row.place.is_empty() {
                events.push(row.event.clone());
                continue;
            }
            let mut text = match row.event.server {
                Some(_) if row.place == "all" => "all servers".to_string(),
                Some(_) => format!("server {}", row.place),
                None => row.place.clone(),
            };
            if !row.role.is_empty() {
                text += &format!(" ({})", row.role);
            }
            if !row.start.is_empty() {
                text += &format!(", start() {}", row.start.replace("index", "gave index"));
            }
            events.push(Event {
                description: format!("{text}: {}", row.event.description),
                ..row.event.clone()
            });
        }
        events
    }
}

impl fmt::Display for TraceTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut lines = vec![(COLUMN_NAMES.map(str::to_string), "outcome")];
        for row in &self.rows {
            let time = format_seconds(row.event.at);
            let cells = [
                time,
                row.place.clone(),
                row.role.to_string(),
                row.start.clone(),
            ];
            lines.push((cells, &row.event.description));
        }
        let widths = [0, 1, 2, 3].map(|column| {
            let lengths = lines.iter().map(|(cells, _)| cells[column].len());
            lengths.max().unwrap_or(0)
        });
        write!(f, "{}:", self.heading)?;
        for (cells, outcome) in &lines {
            let mut prefix = format!("  {:>1$}  ", cells[0], widths[0]);
            if !cells[1].is_empty() {
                for (cell, width) in cells.iter().zip(widths).skip(1) {
                    prefix += &format!("{cell:width$}  ");
                }
            }
            write!(f, "\n{}", wrap_line(&prefix, outcome))?;
        }
        for note in &self.notes {
            let line = wrap_line("    ", note);
            write!(f, "\n{}", line.replacen("  ", "", 1))?;
        }
        Ok(())
    }
}

/// Whether the Get that showed a write to be wrong is the suspect, rather than that write.
fn is_witness_suspect(trace: &Trace<'_>, diagnosis: Option<&Diagnosis>) -> bool {
    let Some((get, _)) = &trace.witness else {
        return false;
    };
    match diagnosis
        .and_then(|one| one.proof.first())
        .map(|cause| cause.entry())
    {
        Some(Entry::Rpc(number, _)) => get.attempts.iter().any(|a| a.request.number == number),
        Some(Entry::Call(id) | Entry::Return(id)) => id == get.operation.id,
        Some(_) => false,
        None => get.successful_handler().is_none(),
    }
}

/// Returns the clause of the heading that says what is wrong about the followed operation.
fn describe_fault(trace: &Trace<'_>, follows_get: bool) -> String {
    let Some((get, wrong)) = &trace.witness else {
        return match trace.pending() {
            Some(_) => "which has not returned".to_string(),
            None => "after which the test failed".to_string(),
        };
    };
    let is_out_of_order =
        !wrong.is_exact && result_contains_write(get.operation, trace.subject.operation);
    if follows_get {
        let write = name_operation(trace.subject.operation);
        return match wrong.fault {
            WriteFault::Missing if is_out_of_order => format!("which had {write} out of order"),
            WriteFault::Missing => format!("which missed {write}"),
            WriteFault::Repeated => format!("which showed {write} more than once"),
        };
    }
    let clause = match wrong.fault {
        WriteFault::Missing if is_out_of_order => "which a Get had out of order",
        WriteFault::Missing => "which a later Get missed",
        WriteFault::Repeated if wrong.is_exact => "which took effect more than once",
        WriteFault::Repeated => "whose value a Get returned more than once",
    };
    clause.to_string()
}

/// Whether `diagnosis` cites a client's request, and needs no RPC between servers for its proof.
fn rests_on_requests(analysis: &ServiceAnalysis<'_, '_>, diagnosis: &Diagnosis) -> bool {
    let is_between_servers = |citation: &Citation| match citation.entry() {
        Entry::Rpc(number, _) => Some(analysis.rpc(number).is_some()),
        _ => None,
    };
    let mut citations = diagnosis.citations();
    let mut proof = diagnosis.proof.iter();
    citations.any(|citation| is_between_servers(&citation) == Some(false))
        && proof.all(|citation| is_between_servers(citation) != Some(true))
}

/// Returns the attempt that completed the operation, or else the one that still waits, or else the
/// last one that reached a leader or any server.
fn select_main_attempt<'t, 'a>(
    analysis: &ServiceAnalysis<'_, '_>,
    traced: &'t OperationTrace<'a>,
) -> Option<&'t Attempt<'a>> {
    let attempts = || traced.attempts.iter();
    traced
        .final_attempt()
        .or(traced.waiting_attempt(analysis))
        .or_else(|| attempts().rfind(|attempt| attempts::is_on_leader(analysis, attempt)))
        .or_else(|| attempts().rfind(|attempt| attempt.request.arrived.is_some()))
        .or(traced.attempts.last())
}

/// Names an operation, as in `client 3's put("k", "v")`.
fn name_operation(operation: &HistoryEntry) -> String {
    let call = &operation.call;
    let what = shorten(&call.what.to_string(), TEXT_END_CHARS);
    format!("{}'s {what}", call.who)
}
