//! Finds out where a simulated server's threads are when the test fails.

use record::{ServiceEvent, ThreadActivity};
use sim::Frame;

/// Returns the line at which the handler of the RPC with this ID waits, if that is known.
pub(super) fn locate_handler(rpc_id: u64) -> Option<String> {
    locate(&backtrace(ThreadActivity::Handler(rpc_id)))
}

/// Says where the thread of `latest`, which is its last call of labgob, is now. Returns `None` if
/// that is unknown.
pub(super) fn describe_apply_thread(latest: &ServiceEvent) -> Option<String> {
    // Without debug information, no thread seems to be in the service.
    let addresses = record::conversion_call_site(latest.at)?
        .backtraces
        .first()?;
    locate(&sim::symbolize(addresses.iter().copied()))?;
    let place = locate(&backtrace(ThreadActivity::Conversion(latest.at)));
    Some(place.map_or("has ended".to_string(), |place| format!("is at {place}")))
}

/// Returns the frames of the thread whose latest activity is `activity`, if there still is one.
fn backtrace(activity: ThreadActivity) -> Vec<Frame> {
    let threads = Vec::from_iter(record::thread_of(activity));
    if threads.is_empty() {
        return Vec::new();
    }
    sim::thread_backtraces(&threads).concat()
}

/// Formats the innermost of `frames` that is in the key/value server, as in "server.rs:9 in get".
fn locate(frames: &[Frame]) -> Option<String> {
    frames.iter().find_map(|frame| {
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
