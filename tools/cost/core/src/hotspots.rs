//! Explains each measurement by naming the thread and source line that contributed most to it.
//!
//! Each function returns a sentence without its final period, or an empty string if the profiler
//! has no suitable samples.

use crate::profiler::{Hotspot, ProfiledResource, find_hotspot};
use harness::WaitReason;
use labrpc::TaskName;
use record::task_name_without_server;

/// Explains why operations are slow.
///
/// If the handlers of client requests spend most of their waiting time asleep or on a lock, the
/// explanation names the line at which they wait. Otherwise the handlers are waiting for Raft, and
/// the explanation names the line that sends the log entries.
pub(crate) fn explain_latency() -> String {
    if let Some(hotspot) = find_hotspot(ProfiledResource::WaitNanos, is_client_request_handler)
        && matches!(hotspot.wait_reason, WaitReason::Sleep | WaitReason::Lock)
    {
        return format!(
            "{} {} at {}; these waits took {:.1} s in total",
            describe_task(&hotspot.task),
            hotspot.wait_reason,
            hotspot.source_line,
            hotspot.amount as f64 / 1e9
        );
    }
    explain_traffic(ProfiledResource::EntriesSent, "entries")
}

/// Returns a sentence that names the source line at which the servers send the most of `resource`.
/// `unit` is the word for what is sent, such as "bytes" or "entries".
pub(crate) fn explain_traffic(resource: ProfiledResource, unit: &str) -> String {
    let hotspot = find_hotspot(resource, may_belong_to_server);
    describe_hotspot(hotspot, "sent", unit)
}

/// Names the line that causes the most scheduler steps, which is typically a polling loop.
pub(crate) fn explain_scheduler_steps() -> String {
    let hotspot = find_hotspot(ProfiledResource::SchedulerSteps, |_| true);
    describe_hotspot(hotspot, "checked for work", "times")
}

/// Names the line that allocated the most memory that has not been freed.
pub(crate) fn explain_retained_memory() -> String {
    let hotspot = find_hotspot(ProfiledResource::RetainedBytes, |_| true);
    describe_hotspot(hotspot, "allocated", "bytes that were not freed")
}

/// Returns a sentence that says which task name is the most common among the running threads, and
/// how many threads have it.
pub(crate) fn explain_thread_count() -> String {
    let mut task_names: Vec<String> = labrpc::running()
        .iter()
        .map(|task| task_name_without_server(&task.name))
        .collect();
    task_names.sort();
    let largest_group = task_names
        .chunk_by(|a, b| a == b)
        .max_by_key(|group| group.len());
    match largest_group {
        Some(group) => format!("{} of them are named \"{}\"", group.len(), group[0]),
        None => String::new(),
    }
}

fn describe_hotspot(hotspot: Option<Hotspot>, verb: &str, unit: &str) -> String {
    let Some(hotspot) = hotspot else {
        return String::new();
    };
    format!(
        "{} ({}) {verb} {} {unit}",
        describe_task(&hotspot.task),
        hotspot.source_line,
        hotspot.amount
    )
}

fn is_client_request_handler(task: &TaskName) -> bool {
    matches!(task, TaskName::Handler { svc_meth, .. } if !svc_meth.starts_with("Raft."))
}

/// Returns whether `task` may be running a server's code. An unnamed task counts as a server's,
/// because the workload names all of its client threads.
fn may_belong_to_server(task: &TaskName) -> bool {
    match task {
        TaskName::Handler { .. } | TaskName::OfServer { .. } => true,
        TaskName::Other(name) => name.is_empty() || name.starts_with("server "),
    }
}

/// Returns a task's name for use in a sentence, such as "server 2's applier".
fn describe_task(task: &TaskName) -> String {
    match task.server() {
        Some(server) => format!("server {server}'s {}", task_name_without_server(task)),
        None => task.to_string(),
    }
}
