//! One line of the event history, and its link to the timeline in the failure report.

use super::raft_rpc::RaftRpc;
use record::{CallSite, ClusterEvents, CommandEvent, Focus, ServiceEvent};
use std::time::Duration;

/// The maximum length of a line of a diagnosis or of the event history, in characters.
pub(crate) const MAX_LINE_WIDTH: usize = 100;

/// An entry in the event history.
#[derive(Clone)]
pub(crate) struct Event {
    pub(crate) at: Duration,
    /// When the event's effect ended, for example because a partition healed. An event whose
    /// effect ended before the failure began is omitted from the history.
    pub(crate) until: Duration,
    pub(crate) description: String,
    pub(crate) anchor: Anchor,
    /// The log index that the event concerns. The failure report shows the entries at this index.
    pub(crate) index: Option<u64>,
    /// Whether this event is the root cause of the failure, which the test noticed only later.
    pub(crate) is_cause: bool,
    /// The number of the RPC whose handler the event is about, if any.
    pub(crate) handled_rpc: Option<usize>,
    /// Whether the event is a reply whose receiver is suspect.
    pub(crate) is_about_caller: bool,
    /// The path of the public function whose result the event reports, if any.
    pub(crate) called_function: Option<&'static str>,
    /// The backtrace of the call that the event reports, if the event came with one.
    pub(crate) call_site: Option<&'static CallSite>,
    /// The places in the student's code, such as "raft/src/raft.rs:412 in request_vote".
    pub(crate) source_locations: Vec<String>,
}

/// Links an event to an item on the timeline. The failure report selects the item of this kind that
/// is closest to the event's time.
#[derive(Clone, Copy, PartialEq, Eq)]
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
    /// The request or the reply of RPC `number`. `server` is the server that sent this message.
    Rpc {
        server: usize,
        number: usize,
        is_reply: bool,
    },
    /// A change in which servers can reach each other.
    Partition,
    /// A fault or a note that concerns several servers.
    Cluster,
    /// A change in the network's reliability.
    Network,
}

/// Formats a time in seconds with four decimals and no unit. It is first truncated to microseconds,
/// so that the terminal shows the same digits as the failure report.
pub(crate) fn format_seconds(time: Duration) -> String {
    format!("{:.4}", time.as_micros() as f64 / 1e6)
}

/// Formats a time with its unit, as in "1.2500 s".
pub(crate) fn format_time(time: Duration) -> String {
    format_seconds(time) + " s"
}

/// Returns `prefix` followed by `text`, broken at spaces into lines that are indented past the
/// prefix.
pub(crate) fn wrap_line(prefix: &str, text: &str) -> String {
    let indent = prefix.len();
    let mut wrapped = prefix.to_string();
    let mut column = indent;
    for (position, word) in split_at_line_breaks(text).iter().enumerate() {
        let length = word.chars().count();
        if position > 0 && column + 1 + length > MAX_LINE_WIDTH {
            wrapped.push('\n');
            wrapped.push_str(&" ".repeat(indent));
            column = indent;
        } else if position > 0 {
            wrapped.push(' ');
            column += 1;
        }
        wrapped.push_str(word);
        column += length;
    }
    wrapped
}

/// Splits `text` at the spaces where a line may end. A function stays with its place, as in
/// "send (raft.rs:594)".
fn split_at_line_breaks(text: &str) -> Vec<String> {
    let words: Vec<&str> = text.split(' ').collect();
    let is_place = |word: &str| word.starts_with('(') && word.contains(".rs:");
    let groups = words.chunk_by(|_, next| is_place(next));
    groups.map(|group| group.join(" ")).collect()
}

impl RaftRpc {
    /// Creates an event for the sending of this RPC's request.
    pub(crate) fn request_event(&self, description: impl Into<String>) -> Event {
        let anchor = Anchor::Rpc {
            server: self.from,
            number: self.number,
            is_reply: false,
        };
        Event::new(self.sent, anchor, description)
    }

    /// Creates the event for the reply to this InstallSnapshot RPC.
    pub(crate) fn snapshot_event(&self) -> Event {
        let mut description = format!(
            "server {} handled InstallSnapshot from server {}",
            self.to, self.from
        );
        if let Some(index) = self.index {
            description += &format!(" (lastIncludedIndex {index})");
        }
        self.reply_event(description)
    }

    /// Creates the event for the reply that rejected this AppendEntries RPC.
    pub(crate) fn rejection_event(&self) -> Option<Event> {
        let index = self.index?;
        let description = format!(
            "server {} rejected AppendEntries from leader {} (prevLogIndex {index})",
            self.to, self.from
        );
        Some(self.reply_event(description).with_index(index))
    }

    /// Creates an event for the sending of this RPC's reply.
    pub(crate) fn reply_event(&self, description: impl Into<String>) -> Event {
        let anchor = Anchor::Rpc {
            server: self.to,
            number: self.number,
            is_reply: true,
        };
        let at = self.answered.or(self.arrived).unwrap_or(self.sent);
        Event::new(at, anchor, description).in_handler_of(self.number)
    }
}

impl Event {
    /// Creates an event whose effect lasts until the end of the test.
    pub(crate) fn new(at: Duration, anchor: Anchor, description: impl Into<String>) -> Event {
        Event {
            at,
            until: Duration::MAX,
            description: description.into(),
            anchor,
            index: None,
            is_cause: false,
            handled_rpc: None,
            is_about_caller: false,
            called_function: None,
            call_site: None,
            source_locations: Vec::new(),
        }
    }

    /// Creates an event for a server that started or applied a command.
    pub(crate) fn for_command(command: &CommandEvent, description: String) -> Event {
        let anchor = Anchor::Focus(Focus::Mark(command.id));
        Event {
            called_function: (!command.is_applied()).then_some("raft::raft::Raft::start"),
            ..Event::new(command.at, anchor, description)
        }
    }

    /// Creates an event for a result of `get_state()` on `server`.
    pub(crate) fn for_state(at: Duration, server: usize, description: String) -> Event {
        Event {
            called_function: Some("raft::raft::Raft::get_state"),
            ..Event::new(at, Anchor::Role(server), description)
        }
    }

    /// Creates an event in which a key/value server encoded or decoded a value. Its description is
    /// the server's name followed by `action`, and its source location is the call of labgob.
    pub(crate) fn for_service(event: &ServiceEvent, action: &str) -> Event {
        let description = format!("server {} {action}", event.server);
        Event {
            source_locations: vec![format!("{}:{}", event.file, event.line)],
            ..Event::new(event.at, Anchor::Message(event.server), description)
        }
    }

    /// Sets the log index that the event concerns.
    pub(crate) fn with_index(self, index: u64) -> Event {
        Event {
            index: Some(index),
            ..self
        }
    }

    /// Sets the number of the RPC whose handler the event is about.
    pub(crate) fn in_handler_of(self, rpc: usize) -> Event {
        Event {
            handled_rpc: Some(rpc),
            ..self
        }
    }

    /// Keeps the diagnosis from showing the RPC handler's source location for this event.
    pub(crate) fn without_handler_location(self) -> Event {
        Event {
            handled_rpc: None,
            ..self
        }
    }

    /// Makes the diagnosis show the call that got this reply, instead of the handler.
    pub(crate) fn with_caller_location(self) -> Event {
        Event {
            is_about_caller: true,
            ..self.without_handler_location()
        }
    }

    /// Makes the diagnosis show both the handler and the call that got this reply.
    pub(crate) fn with_both_locations(self) -> Event {
        Event {
            is_about_caller: true,
            ..self
        }
    }

    /// Sets the time at which the event's effect ended.
    pub(crate) fn lasting_until(self, until: Duration) -> Event {
        Event { until, ..self }
    }

    /// Formats each of the event's source locations, which may take several lines.
    pub(crate) fn format_source_locations(&self, indent: usize) -> impl Iterator<Item = String> {
        let indent = " ".repeat(indent);
        self.source_locations.iter().map(move |location| {
            let lines = location.lines().map(|line| wrap_line(&indent, line));
            lines.collect::<Vec<_>>().join("\n")
        })
    }

    /// Returns the server whose code was running in this event, if any.
    pub(crate) fn server(&self, servers: &ClusterEvents) -> Option<usize> {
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
                .find(|command| command.id == id)
                .map(|command| command.server),
            Anchor::Focus(Focus::Operation(_))
            | Anchor::Crash(_)
            | Anchor::Partition
            | Anchor::Cluster
            | Anchor::Network => None,
        }
    }
}
