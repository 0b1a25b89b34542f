//! An event of the story of a failure.

use super::raft_rpc::RaftRpc;
use record::{Focus, Servers};
use std::time::Duration;

/// Something that happened.
#[derive(Clone)]
pub(crate) struct Event {
    pub(crate) at: Duration,
    /// Until when it matters: a server leads until then, or is cut off.
    pub(crate) until: Duration,
    pub(crate) description: String,
    pub(crate) anchor: Anchor,
    /// The index in the logs that it is about: the page shows the entries there.
    pub(crate) index: Option<u64>,
    /// Whether it is the step that the failure comes from, which the test noticed later.
    pub(crate) is_cause: bool,
}

/// What shows an event on the page: the nearest item of a kind.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Anchor {
    /// What a failure can be about.
    Focus(Focus),
    /// The start of this server.
    Start(usize),
    /// The crash of this server.
    Crash(usize),
    /// The time from which on this server has another role or term.
    Role(usize),
    /// The time from which on this server does not answer.
    Unresponsive(usize),
    /// A message that left this server at the time.
    Message(usize),
    /// The request (false) or the reply (true) of the RPC with this number, which this server has sent.
    Rpc {
        server: usize,
        number: usize,
        is_reply: bool,
    },
    /// Who reaches whom.
    Partition,
    /// The network's faults.
    Network,
}

/// A time as the terminal and the page show it, in seconds: a microsecond's fraction does not count.
pub(crate) fn seconds(time: Duration) -> String {
    format!("{:.4}", time.as_micros() as f64 / 1e6)
}

/// The same with its unit.
pub(crate) fn s(time: Duration) -> String {
    seconds(time) + " s"
}

impl RaftRpc {
    /// What its sender does with the request.
    pub(crate) fn request(&self, what: impl Into<String>) -> Event {
        Event::new(
            self.sent,
            Anchor::Rpc {
                server: self.from,
                number: self.number,
                is_reply: false,
            },
            what,
        )
    }

    /// What its receiver does with the reply.
    pub(crate) fn reply(&self, what: impl Into<String>) -> Event {
        Event::new(
            self.answered.unwrap_or(self.sent),
            Anchor::Rpc {
                server: self.to,
                number: self.number,
                is_reply: true,
            },
            what,
        )
    }
}

impl Event {
    /// An event that matters until the end of the test.
    pub(crate) fn new(at: Duration, place: Anchor, what: impl Into<String>) -> Event {
        Event {
            at,
            until: Duration::MAX,
            description: what.into(),
            anchor: place,
            index: None,
            is_cause: false,
        }
    }

    /// The same event, about an index in the logs.
    pub(crate) fn about(self, index: u64) -> Event {
        Event {
            index: Some(index),
            ..self
        }
    }

    /// The server that does it, if one does.
    pub(crate) fn server(&self, servers: &Servers) -> Option<usize> {
        match self.anchor {
            Anchor::Focus(Focus::Server(server))
            | Anchor::Start(server)
            | Anchor::Role(server)
            | Anchor::Unresponsive(server)
            | Anchor::Message(server)
            | Anchor::Rpc { server, .. } => Some(server),
            Anchor::Focus(Focus::Mark(id)) => servers
                .marks
                .iter()
                .find(|mark| mark.id == id)
                .map(|mark| mark.server),
            Anchor::Focus(Focus::Operation(_))
            | Anchor::Crash(_)
            | Anchor::Partition
            | Anchor::Network => None,
        }
    }
}
