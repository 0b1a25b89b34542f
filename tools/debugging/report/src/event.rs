//! An event of the story of a failure.

use super::exchange::Exchange;
use record::{Focus, Servers};
use std::time::Duration;

/// Something that happened.
#[derive(Clone)]
pub(crate) struct Event {
    pub(crate) at: Duration,
    /// Until when it matters: a server leads until then, or is cut off.
    pub(super) until: Duration,
    pub(crate) what: String,
    pub(super) place: Place,
    /// The index in the logs that it is about: the page shows the entries there.
    pub(super) index: Option<u64>,
    /// Whether it is the step that the failure comes from, which the test noticed later.
    pub(crate) is_cause: bool,
}

/// What shows an event on the page: the nearest item of a kind.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    /// What a failure can be about.
    Of(Focus),
    /// The start of this server.
    Start(usize),
    /// The crash of this server.
    Crash(usize),
    /// The time from which on this server has another role or term.
    Role(usize),
    /// The time from which on this server does not answer.
    Silence(usize),
    /// A message that left this server at the time.
    Message(usize),
    /// The request (false) or the reply (true) of the RPC with this number, which this server has sent.
    Rpc(usize, usize, bool),
    /// Who reaches whom.
    Groups,
    /// The network's faults.
    Network,
}

/// A time as the terminal and the page show it, in seconds: a microsecond's fraction does not count.
pub(super) fn seconds(time: Duration) -> String {
    format!("{:.4}", time.as_micros() as f64 / 1e6)
}

/// The same with its unit.
pub(super) fn s(time: Duration) -> String {
    seconds(time) + " s"
}

impl Exchange {
    /// What its sender does with the request.
    pub(super) fn request(&self, what: impl Into<String>) -> Event {
        Event::new(self.sent, Place::Rpc(self.from, self.number, false), what)
    }

    /// What its receiver does with the reply.
    pub(super) fn reply(&self, what: impl Into<String>) -> Event {
        Event::new(
            self.answered.unwrap_or(self.sent),
            Place::Rpc(self.to, self.number, true),
            what,
        )
    }
}

impl Event {
    /// An event that matters until the end of the test.
    pub(super) fn new(at: Duration, place: Place, what: impl Into<String>) -> Event {
        Event {
            at,
            until: Duration::MAX,
            what: what.into(),
            place,
            index: None,
            is_cause: false,
        }
    }

    /// The same event, about an index in the logs.
    pub(super) fn about(self, index: u64) -> Event {
        Event {
            index: Some(index),
            ..self
        }
    }

    /// The server that does it, if one does.
    pub(super) fn server(&self, servers: &Servers) -> Option<usize> {
        match self.place {
            Place::Of(Focus::Server(server))
            | Place::Start(server)
            | Place::Role(server)
            | Place::Silence(server)
            | Place::Message(server)
            | Place::Rpc(server, ..) => Some(server),
            Place::Of(Focus::Mark(id)) => servers
                .marks
                .iter()
                .find(|mark| mark.id == id)
                .map(|mark| mark.server),
            Place::Of(Focus::Operation(_)) | Place::Crash(_) | Place::Groups | Place::Network => {
                None
            }
        }
    }
}
