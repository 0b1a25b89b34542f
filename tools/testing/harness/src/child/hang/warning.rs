//! The evidence in the warning about a stuck call.

use super::live_threads::LiveThreads;
use super::pending_rpc::format_pending_rpcs;
use super::storm::Storm;
use super::thread_dump::ThreadDump;
use super::{MIN_STUCK_TIME, list_threads, oldest_clerk_call};
use crate::child::{ipc, thread_list};
use record::Focus;
use report::{Analysis, Recording};
use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

/// The threads that the warning has listed.
static SHOWN: OnceLock<Hang> = OnceLock::new();

/// The outline of the trace that the warning has shown.
static SHOWN_TRACE: OnceLock<String> = OnceLock::new();

/// What tells one hang from another.
#[derive(PartialEq, Eq)]
struct Hang {
    /// When the oldest pending calls of a clerk and of the test began.
    call_times: [Option<Duration>; 2],
    places: BTreeSet<String>,
}

impl Hang {
    fn new(dump: &ThreadDump) -> Hang {
        Hang {
            call_times: [
                oldest_clerk_call().map(|call| call.at),
                record::oldest_solution_call().map(|(_, began_at)| began_at),
            ],
            places: dump.places.clone(),
        }
    }
}

/// Passes the list of threads to `print`, which returns whether it has printed the list. If no
/// backtrace may be taken yet, the list has only the running handlers.
pub(in crate::child) fn print_threads(print: impl FnOnce(&str) -> bool) {
    if !thread_list::may_take_backtraces() {
        print(&format_pending_rpcs());
        return;
    }
    let dump = list_threads(&LiveThreads::capture());
    let text = dump.shown.clone() + &dump.maybe_idle;
    if print(&text) && !text.is_empty() {
        SHOWN.get_or_init(|| Hang::new(&dump));
    }
}

/// Whether the user has already seen this list in the warning, apart from its counts.
pub(super) fn has_shown(dump: &ThreadDump) -> bool {
    is_warning_visible() && SHOWN.get().is_some_and(|shown| *shown == Hang::new(dump))
}

/// Replaces the trace and the commands at the start of a failure's `events`, if the warning showed
/// the same steps.
pub(in crate::child) fn omit_shown_trace(events: &str) -> String {
    let end = events.find(report::EVENTS_HEADING);
    let (trace, rest) = events.split_at(end.unwrap_or(events.len()));
    let is_same_call = SHOWN
        .get()
        .is_some_and(|shown| shown.call_times[0] == oldest_clerk_call().map(|call| call.at));
    if is_warning_visible() && is_same_call && SHOWN_TRACE.get() == Some(&outline(trace)) {
        return format!("Trace: the same steps as in the warning above{rest}");
    }
    events.to_string()
}

/// Returns a trace without its layout and its numbers, because times and counts keep growing.
fn outline(trace: &str) -> String {
    trace.chars().filter(|c| c.is_alphabetic()).collect()
}

fn is_warning_visible() -> bool {
    ipc::request().is_some_and(|request| request.inherits_stderr())
}

/// Passes the lines about any storm, and the trace of a clerk's oldest pending operation, to
/// `print`, which returns whether it has printed them.
pub(in crate::child) fn print_requests(print: impl FnOnce(&str) -> bool) {
    let oldest = record::with_operations(|operations| operations.oldest_pending());
    let trace = oldest_clerk_call().and(oldest).and_then(format_trace);
    let since = record::elapsed().saturating_sub(MIN_STUCK_TIME);
    let storm = Storm::find(since);
    let storm = storm.filter(|storm| storm.is_of_server() || trace.is_none());
    let parts = storm.map(|storm| storm.format()).into_iter();
    let text: String = parts.chain(trace.clone()).map(|part| part + "\n").collect();
    if print(&text)
        && let Some(trace) = trace
    {
        SHOWN_TRACE.get_or_init(|| outline(&trace));
    }
}

/// Returns the trace of the operation with this ID, unless the recording cannot give one yet.
fn format_trace(operation: u64) -> Option<String> {
    record::with_copy_of_rpcs(|| {
        let recording = Recording::capture(record::elapsed(), Some(Focus::Operation(operation)));
        let analysis = Analysis::new(&recording);
        let mut history = report::event_history_of_diagnosed(&analysis, false);
        history.hide_events();
        let text = report::format_event_history(&analysis, &history, None);
        let text = text.trim_matches('\n');
        (!text.is_empty()).then(|| text.to_string())
    })
}
