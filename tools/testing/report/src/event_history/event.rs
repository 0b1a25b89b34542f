//! One line of the event history, and its link to the timeline in the failure report.

use super::summary::Summary;
use crate::analysis::citation::Citation;
use record::{CallSite, Focus};
use std::time::Duration;

/// A line of the event history. A diagnosis cannot contain one, so a checker cannot write one.
#[derive(Clone, Default)]
pub(crate) struct Event {
    pub(crate) at: Duration,
    /// When the event's effect ended, for example because a partition healed. An event whose
    /// effect ended before the failure began is omitted from the history.
    pub(super) until: Duration,
    pub(crate) description: String,
    /// The entries of the recording that the line stands for. A fault has none.
    pub(super) entries: Vec<Citation>,
    /// What those entries have in common, if there are several.
    pub(super) summary: Option<Summary>,
    pub(crate) anchor: Anchor,
    /// The server whose code was running, if any.
    pub(crate) server: Option<usize>,
    /// The log index that the event concerns. The failure report shows the entries at this index.
    pub(crate) index: Option<u64>,
    /// Whether the diagnosis rests on this event.
    pub(crate) is_evidence: bool,
    /// Whether the event is shown although it is not evidence, as the last snapshot is.
    pub(super) is_pinned: bool,
    /// Whether the event is usual traffic, such as an RPC that succeeded.
    pub(crate) is_healthy: bool,
    /// Whether the terminal has no room for the event.
    pub(crate) is_cut: bool,
    /// Whether this event is the root cause of the failure, which the test noticed only later.
    pub(crate) is_cause: bool,
    /// The number of the RPC whose handler the event is about, if any.
    pub(super) handled_rpc: Option<usize>,
    /// The path of the public function whose result the event reports, if any.
    pub(super) called_function: Option<&'static str>,
    /// The backtrace of the call that the event reports, if it was recorded.
    pub(super) call_site: Option<&'static CallSite>,
    /// The backtraces of the earlier calls, if the line stands for several.
    pub(super) other_call_sites: Vec<&'static CallSite>,
    /// The places in the student's code, such as "raft/src/raft.rs:412 in request_vote".
    pub(crate) source_locations: Vec<String>,
}

/// Links an event to an item on the timeline. The failure report selects the item of this kind that
/// is closest to the event's time.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Anchor {
    /// An operation, a command event or a server.
    Focus(Focus),
    /// A start of this server.
    Start(usize),
    /// A crash of this server.
    Crash(usize),
    /// A change of this server's term or role.
    Role(usize),
    /// The point at which this server stopped responding to `get_state()`.
    Unresponsive(usize),
    /// A message that this server sent.
    Message(usize),
    /// The request or the reply of RPC `number`.
    Rpc { number: usize, is_reply: bool },
    /// A partition, or another fault or a note that concerns several servers.
    #[default]
    Cluster,
    /// A change in the network's reliability.
    Network,
}

impl Event {
    /// Creates an event whose effect lasts until the end of the test.
    pub(super) fn new(at: Duration, anchor: Anchor, description: impl Into<String>) -> Event {
        Event {
            at,
            until: Duration::MAX,
            description: description.into(),
            anchor,
            ..Event::default()
        }
    }

    /// Creates an event in which the code of `server` ran.
    pub(super) fn on_server(at: Duration, server: usize, description: impl Into<String>) -> Event {
        Event {
            server: Some(server),
            ..Event::new(at, Anchor::Message(server), description)
        }
    }

    /// Whether the event is shown however little room there is.
    pub(crate) fn is_required(&self) -> bool {
        self.is_evidence || self.is_pinned
    }

    /// Returns the number of recorded events that the line stands for.
    pub(crate) fn recorded_count(&self) -> usize {
        self.entries.len().max(1)
    }

    /// Sets the time at which the event's effect ended.
    pub(super) fn lasting_until(self, until: Duration) -> Event {
        Event { until, ..self }
    }
}
