//! The names of the tasks that run on the thread pool.
//!
//! Use [`TaskName`] to take apart a name such as "server 2: ticker", instead of parsing it again.

use std::fmt;
use std::sync::Arc;

/// The name of a task on the thread pool, which is either an RPC handler or a closure passed to
/// [`go`](crate::go()).
///
/// Any string converts to a name, which displays as that same string. A string of the form
/// `"server N: purpose"` also associates the task with that server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TaskName {
    /// An RPC handler. It displays as `"server 2: Raft.AppendEntries handler"`.
    Handler {
        /// The server's name on the network.
        server: Arc<str>,
        /// The service and method that were called, such as `"Raft.AppendEntries"`.
        svc_meth: Arc<str>,
    },
    /// A task started by [`go`](crate::go()) with a name of the form `"server N: purpose"`.
    OfServer {
        /// The server's number.
        server: usize,
        /// The part of the name after the colon, such as `"ticker"`.
        purpose: String,
    },
    /// A task started by [`go`](crate::go()) with any other name.
    Other(String),
}

impl TaskName {
    /// Returns the number of the server that this task belongs to. Returns `None` if it belongs to
    /// no server, or if the server's name is not a number.
    pub fn server(&self) -> Option<usize> {
        match self {
            TaskName::Handler { server, .. } => parse_server_number(server),
            TaskName::OfServer { server, .. } => Some(*server),
            TaskName::Other(_) => None,
        }
    }
}

/// Parses a server number. Rejects forms such as "02" and "+2", because a task name must display
/// exactly as it was written, and the parsed number would display as "2".
fn parse_server_number(text: &str) -> Option<usize> {
    let is_canonical = text == "0" || text.starts_with(|first| matches!(first, '1'..='9'));
    if is_canonical {
        text.parse().ok()
    } else {
        None
    }
}

impl<T: AsRef<str>> From<T> for TaskName {
    fn from(name: T) -> TaskName {
        let name = name.as_ref();
        if let Some(rest) = name.strip_prefix("server ")
            && let Some((server, purpose)) = rest.split_once(": ")
            && let Some(server) = parse_server_number(server)
        {
            let purpose = purpose.to_string();
            return TaskName::OfServer { server, purpose };
        }
        TaskName::Other(name.to_string())
    }
}

impl From<TaskName> for String {
    fn from(name: TaskName) -> String {
        name.to_string()
    }
}

impl fmt::Display for TaskName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TaskName::Handler { server, svc_meth } => {
                write!(f, "server {server}: {svc_meth} handler")
            }
            TaskName::OfServer { server, purpose } => write!(f, "server {server}: {purpose}"),
            TaskName::Other(name) => f.write_str(name),
        }
    }
}
