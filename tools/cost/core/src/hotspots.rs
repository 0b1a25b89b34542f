//! Explains each measurement by naming the thread and source line that contributed most to it.
//!
//! Each function returns a sentence without its final period, or an empty string if the profiler
//! has no suitable samples.

use crate::profiler::{Hotspot, Resource, find_hotspot};
use harness::WaitReason;
use labrpc::TaskName;

/// Explains why operations are slow.
///
/// If the handlers of client requests spend most of their waiting time asleep or on a lock, names
/// that line. Otherwise they are waiting for Raft, so names the line that sends the log entries.
pub(crate) fn explain_latency() -> String {
    if let Some(hotspot) = find_hotspot(Resource::WaitNanos, is_client_request_handler)
        && matches!(
            hotspot.location.wait_reason,
            WaitReason::Sleep | WaitReason::Lock
        )
    {
        return format!(
            "{} {} at {}; these waits took {:.1} s in total",
            describe_task(&hotspot.task),
            hotspot.location.wait_reason,
            hotspot.location.source_line,
            hotspot.amount as f64 / 1e9
        );
    }
    explain_traffic(Resource::EntriesSent, "entries")
}

/// Names the line at which the servers send the most of `resource`. `unit` is its plural noun.
pub(crate) fn explain_traffic(resource: Resource, unit: &str) -> String {
    let hotspot = find_hotspot(resource, may_belong_to_server);
    describe_hotspot(hotspot, "sent", unit)
}

/// Names the line that causes the most scheduler steps, which is typically a polling loop.
pub(crate) fn explain_scheduler_steps() -> String {
    let hotspot = find_hotspot(Resource::SchedulerSteps, |_| true);
    describe_hotspot(hotspot, "checked for work", "times")
}

/// Names the line that allocated the most memory that has not been freed.
pub(crate) fn explain_retained_memory() -> String {
    let hotspot = find_hotspot(Resource::RetainedBytes, |_| true);
    describe_hotspot(hotspot, "allocated", "bytes that were not freed")
}

/// Names the most common task among the running threads.
pub(crate) fn explain_thread_count() -> String {
    let mut purposes: Vec<String> = labrpc::running()
        .iter()
        .map(|task| task_purpose(&task.name))
        .collect();
    purposes.sort();
    let largest_group = purposes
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
        hotspot.location.source_line,
        hotspot.amount
    )
}

fn is_client_request_handler(task: &TaskName) -> bool {
    matches!(task, TaskName::Handler { svc_meth, .. } if !svc_meth.starts_with("Raft."))
}

/// Whether the task belongs to a server, or is unnamed. Clients always have names.
fn may_belong_to_server(task: &TaskName) -> bool {
    match task {
        TaskName::Handler { .. } | TaskName::OfServer { .. } => true,
        TaskName::Other(name) => name.is_empty() || name.starts_with("server "),
    }
}

/// Returns a task's name without its server, such as "applier".
fn task_purpose(task: &TaskName) -> String {
    match task {
        TaskName::Handler { svc_meth, .. } => format!("{svc_meth} handler"),
        TaskName::OfServer { purpose, .. } => purpose.clone(),
        TaskName::Other(name) => name.clone(),
    }
}

/// Returns a task's name for use in a sentence, such as "server 2's applier".
fn describe_task(task: &TaskName) -> String {
    match task.server() {
        Some(server) => format!("server {server}'s {}", task_purpose(task)),
        None => task.to_string(),
    }
}
