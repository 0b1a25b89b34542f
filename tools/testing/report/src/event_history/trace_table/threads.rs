//! Finds out where a simulated server's threads are when the test fails.

use record::ThreadActivity;
use sim::Frame;

/// Returns the line of the thread whose latest activity is `activity`, if it is in the server.
pub(super) fn locate_thread(activity: ThreadActivity) -> Option<String> {
    locate(&sim::thread_backtraces(&[record::thread_of(activity)?]).concat())
}

/// Formats the innermost of `frames` that is in the key/value server, as in "server.rs:9 in get".
pub(super) fn locate(frames: &[Frame]) -> Option<String> {
    frames.iter().filter(|f| f.line > 0).find_map(|frame| {
        let (_, file) = frame.file.to_str()?.rsplit_once("kvraft/src/")?;
        let place = format!("{file}:{}", frame.line);
        let function = frame.function.rsplit("::").next().unwrap_or_default();
        let is_name = function.chars().all(|c| c.is_alphanumeric() || c == '_');
        // A thread of the pool may have gone on to run a clerk.
        (!file.starts_with("client")).then(|| match function {
            name if is_name && !name.is_empty() => format!("{place} in {name}"),
            _ => place,
        })
    })
}
