//! Shortens the names of tasks for messages.

use labrpc::TaskName;

/// Returns a task's name without its server: "ticker" for "server 1: ticker".
pub fn task_name_without_server(task: &TaskName) -> String {
    match task {
        TaskName::Handler { svc_meth, .. } => format!("{svc_meth} handler"),
        TaskName::OfServer { purpose, .. } => purpose.clone(),
        TaskName::Other(name) => name.clone(),
    }
}
