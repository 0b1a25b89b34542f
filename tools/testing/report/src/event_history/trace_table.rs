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
use record::{HistoryEntry, OpKind};
use std::fmt;

/// A long operation or result is cut to this many characters at each end.
const TEXT_END_CHARS: usize = 26;

const COLUMN_NAMES: [&str; 4] = ["time", "server", "role", "start()"];

/// The trace of an operation, as the terminal and the failure report show it.
pub(crate) struct TraceTable {
    pub(crate) heading: String,
    rows: Vec<Row>,
    /// What else was observed, such as the last request of a pending operation.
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

impl Row {
    /// Creates a row with an empty role and `start()`.
    fn new(event: Event, place: String) -> Row {
        Row {
            event,
            place,
            role: "",
            start: String::new(),
            omitted_count: 0,
        }
    }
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
        let citations = Vec::from_iter(diagnosis.into_iter().flat_map(Diagnosis::citations));
        let cited_rpcs = Vec::from_iter(citations.iter().filter_map(|one| one.rpc_number()));
        let follows_get = is_witness_suspect(trace, diagnosis);
        let mut table = TraceTable::new(analysis, trace, follows_get, &cited_rpcs);
        table.replaces_events = replaces_events;
        table.add_cited_events(analysis, trace, &citations);
        table.add_holds(analysis, trace);
        Some(table)
    }

    /// Words `trace`. The table has all requests of the subject, or of the witness if `follows_get`
    /// is set.
    fn new(
        analysis: &ServiceAnalysis<'_, '_>,
        trace: &Trace<'_>,
        follows_get: bool,
        cited_rpcs: &[usize],
    ) -> TraceTable {
        let subject = &trace.subject;
        let in_full =
            |traced, called| attempts::describe_operation(analysis, traced, called, cited_rpcs);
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
        let main_attempt = select_main_attempt(analysis, followed);
        TraceTable {
            heading: format!(
                "Trace of {}, {}",
                name_operation(followed.operation),
                describe_fault(trace, follows_get)
            ),
            rows: row_groups.into_iter().flatten().collect(),
            notes: notes::list_notes(analysis, trace, main_attempt, cited_rpcs),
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

    /// Adds a row for each of `citations` that has none yet, here or in the table of commands.
    fn add_cited_events(
        &mut self,
        analysis: &ServiceAnalysis<'_, '_>,
        trace: &Trace<'_>,
        citations: &[Citation],
    ) {
        let digests = trace.subject.digests();
        let decoded = || analysis.servers.decoded_values.iter();
        for &citation in citations {
            let has_row = match citation.entry() {
                Entry::Rpc(number, _) => self.row_of(number).is_some(),
                Entry::Call(_) | Entry::Return(_) => true,
                Entry::Conversion => {
                    decoded().any(|v| v.at == citation.time() && digests.contains(&v.digest))
                }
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
        let row = Row::new(event, String::new());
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
    let cause = diagnosis.and_then(|one| one.proof.first());
    match cause.map(|cause| cause.entry()) {
        Some(Entry::Rpc(number, _)) => get.attempts.iter().any(|a| a.request.number == number),
        Some(Entry::Call(id) | Entry::Return(id)) => id == get.operation.id,
        Some(_) => false,
        None => get.final_attempt().and_then(|one| one.request.is_success) != Some(true),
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
    let write = trace.subject.operation;
    let is_shown = result_contains_write(get.operation, write);
    let is_put = matches!(write.call.what, OpKind::Put(..));
    let name = name_operation(write);
    match (wrong.fault, follows_get) {
        (WriteFault::Missing, true) if !is_shown => format!("which missed {name}"),
        (WriteFault::Missing, false) if !is_shown => "which a later Get missed".to_string(),
        (WriteFault::Repeated, false) if !is_put => {
            "whose value a Get returned more than once".to_string()
        }
        (_, true) => "whose result the test rejected".to_string(),
        (_, false) => "after which a Get had a wrong result".to_string(),
    }
}

/// Whether `diagnosis` cites a client's request, and needs no RPC between servers for its proof.
fn rests_on_requests(analysis: &ServiceAnalysis<'_, '_>, diagnosis: &Diagnosis) -> bool {
    let is_between_servers = |number| analysis.rpc(number).is_some();
    let mut cited = diagnosis.citations().filter_map(Citation::rpc_number);
    let mut proof = diagnosis.proof.iter().filter_map(|one| one.rpc_number());
    !cited.all(is_between_servers) && !proof.any(is_between_servers)
}

/// Returns the attempt that completed the operation, or else the one that still waits, or else the
/// last one that reached a leader or any server.
pub(super) fn select_main_attempt<'t, 'a>(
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
