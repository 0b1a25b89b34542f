//! Decides when a simulation breaks into the debugger, for `make debug`.

use super::{current_thread, ipc, lock_ignoring_poison, output};
use backtrace::Backtrace;
use std::sync::Mutex;
use std::time::Duration;

/// How long before the requested time the debugger may stop.
///
/// The user copies the time of an RPC's reply from the event history. That time is rounded, and the
/// handler that the user wants to see runs slightly before it.
const EARLY_BREAK_MARGIN: Duration = Duration::from_micros(100);

/// The name of the thread in which the debugger most recently stopped.
static LAST_STOPPED_THREAD: Mutex<Option<String>> = Mutex::new(None);

/// Returns whether the debugger should stop now, and if so, prints the time and the thread's name.
/// The simulator calls this at each preemption point.
///
/// The debugger stops once the requested time has come and a thread of the requested server is in
/// the student's code. It does not stop in the same thread twice in a row.
pub(super) fn announce_break_if_due() -> bool {
    let Some(stop) = ipc::simulation_settings().and_then(|run| run.stop) else {
        return false;
    };
    let now = record::elapsed();
    if now + EARLY_BREAK_MARGIN < stop.at {
        return false;
    }
    if stop.server.is_some() && current_thread::server() != stop.server {
        return false;
    }
    let name = current_thread::display_name();
    let mut last_stopped = lock_ignoring_poison(&LAST_STOPPED_THREAD);
    if *last_stopped == name || !is_in_student_function() {
        return false;
    }
    let seconds = now.as_secs_f64();
    output::write_stderr(&format!(
        "\n{seconds:.6} s: {}\n",
        name.as_deref().unwrap_or_default()
    ));
    *last_stopped = name;
    true
}

/// Returns whether the function that reached the current preemption point was written in `raft` or
/// `kvraft`. Generic library functions and derived trait implementations are compiled into those
/// crates too, but do not count.
fn is_in_student_function() -> bool {
    let backtrace = Backtrace::new();
    let caller = backtrace
        .frames()
        .iter()
        .flat_map(|frame| frame.symbols())
        .map(|symbol| symbol.name().map_or(String::new(), |name| name.to_string()))
        .skip_while(|name| !name.contains("__sanitizer_cov_trace_pc_guard"))
        .nth(1)
        .unwrap_or_default();
    let is_trait_impl = caller.contains(" as ") || caller.contains("<impl ");
    // The name starts with "raft::", or with "raft[e3a1]::" if it includes the crate's hash.
    let crate_name = caller
        .trim_start_matches('<')
        .split(|c: char| c != '_' && !c.is_alphanumeric())
        .next();
    !is_trait_impl && matches!(crate_name, Some("raft" | "kvraft"))
}
