//! Describes where the student's code sent an RPC, persisted its state or applied an entry.

use super::backtraces::SourceLine;
use super::source_files;
use super::thread_status::ThreadStatus;
use record::CallSite;

/// The length to which the list of a call site's callers is limited.
const MAX_CALLERS_CHARS: usize = 84;

/// Formats a call site with up to `max_callers` of its callers, as in "raft/src/raft.rs:365 in
/// persist, called from request_vote (raft.rs:508)".
///
/// Returns `None` if no backtrace has a frame in the code under test, or if the backtraces differ.
pub(super) fn describe_call_site(site: &CallSite, max_callers: usize) -> Option<String> {
    let mut descriptions = site
        .backtraces
        .iter()
        .filter_map(|addresses| describe_backtrace(addresses, max_callers));
    let first = descriptions.next()?;
    descriptions.all(|other| other == first).then_some(first)
}

fn describe_backtrace(addresses: &[usize], max_callers: usize) -> Option<String> {
    let frames = sim::symbolize(addresses.iter().copied());
    let status = ThreadStatus::from_frames(&frames, None)?;
    let mut lines = status
        .lines()
        .filter(|line| source_files::is_server_or_clerk_file(&line.file));
    let location = lines.next()?.describe();
    // The compiler merges identical closures, so the line of a calling closure may be wrong.
    let mut callers: Vec<String> = lines
        .filter(|line| !line.function.is_empty())
        .take(max_callers)
        .map(describe_caller)
        .collect();
    if callers.is_empty() {
        return Some(location);
    }
    let format_callers = |callers: &[String]| format!("called from {}", callers.join(", from "));
    while callers.len() > 1 && format_callers(&callers).len() > MAX_CALLERS_CHARS {
        callers.pop();
    }
    Some(format!("{location}, {}", format_callers(&callers)))
}

/// Formats a frame briefly, as in "request_vote (raft.rs:508)".
fn describe_caller(caller: &SourceLine) -> String {
    let function = caller.enclosing_function().unwrap_or_default();
    let file_name = caller.file.rsplit('/').next().unwrap_or_default();
    format!("{function} ({file_name}:{})", caller.line)
}
