//! Says when a simulation stops in a debugger (`make debug`).

use super::{session, threads};
use backtrace::Backtrace;
use report::Stop;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// A server handles a message, and answers it, within this time. The report of a failure shows the time of the answer, rounded.
const EARLIER: Duration = Duration::from_micros(100);

/// The thread that was stopped last.
static LAST: Mutex<Option<String>> = Mutex::new(None);

/// Whether the calling thread is one of the wanted server, the wanted time has come, and another thread was stopped last. Instrumented
/// code calls this.
pub(super) fn stops() -> bool {
    let stop = session::start().and_then(|start| start.simulation.as_ref()?.stop);
    let now = record::elapsed();
    let Some(Stop { server, .. }) = stop.filter(|stop| now + EARLIER >= stop.at) else {
        return false;
    };
    if server.is_some() && threads::server() != server {
        return false;
    }
    let name = threads::name();
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    if *last == name || !is_called_by_a_student() {
        return false;
    }
    session::say(&format!(
        "\n{:.6} s: {}\n",
        now.as_secs_f64(),
        name.as_deref().unwrap_or_default()
    ));
    *last = name;
    true
}

/// Whether the instrumented code is a function of raft or kvraft itself. Generic functions of libraries, and functions that the compiler has
/// derived, are compiled with these.
fn is_called_by_a_student() -> bool {
    let backtrace = Backtrace::new();
    let symbols = backtrace.frames().iter().flat_map(|frame| frame.symbols());
    let mut names =
        symbols.map(|symbol| symbol.name().map_or(String::new(), |name| name.to_string()));
    names.any(|name| name.contains("__sanitizer_cov_trace_pc_guard"));
    let name = names.next().unwrap_or_default();
    let is_derived = [" as ", "<impl "]
        .iter()
        .any(|trait_impl| name.contains(trait_impl));
    // "raft::", or "raft[e3a1]::" with the hash of the crate.
    let crate_name = name
        .trim_start_matches('<')
        .split(|c: char| c != '_' && !c.is_alphanumeric())
        .next();
    !is_derived && matches!(crate_name, Some("raft" | "kvraft"))
}
