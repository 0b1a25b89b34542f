//! References to the entries of a recording, which are the only evidence that a checker can give.
//!
//! A citation has no text. The event history looks its entry up in the recording and words it, so
//! a checker cannot say that something happened unless it was recorded.

use super::client_request::ClientRequest;
use super::facts::Fact;
use super::raft_rpc::RaftRpc;
use record::{
    CommandEvent, HistoryEntry, LifecycleEvent, ObservedState, Persist, ServiceEvent,
    SnapshotTransfer,
};
use std::time::Duration;

/// A reference to one entry of the recording.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Citation {
    entry: Entry,
    at: Duration,
    server: Option<usize>,
    index: Option<u64>,
}

/// The kinds of entries in a recording. One without a number is identified by its time and server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Entry {
    /// A stage of the RPC with this number.
    Rpc(usize, RpcStage),
    /// The result of `start`, or the command on the apply channel, with this ID.
    Command(u64),
    /// The call of the operation with this ID.
    Call(u64),
    /// The return of the operation with this ID.
    Return(u64),
    /// A result of `get_state`.
    State,
    /// A snapshot that passed between Raft and a service of part 2D.
    Snapshot,
    /// A call of labgob in the key/value service.
    Conversion,
    /// A save of the persister.
    Persist,
    /// A start of a server, at which it reads the persister.
    Start,
}

/// The moments in the life of an RPC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum RpcStage {
    RequestSent,
    RequestReceived,
    ReplySent,
    ReplyReceived,
}

impl Citation {
    fn new(entry: Entry, at: Duration, server: Option<usize>) -> Citation {
        Citation {
            entry,
            at,
            server,
            index: None,
        }
    }

    pub(crate) fn of_command(command: &CommandEvent) -> Citation {
        Citation::new(Entry::Command(command.id), command.at, Some(command.server))
            .with_index(command.index)
    }

    /// Cites the return of `operation`, or its call if it is pending.
    pub(crate) fn of_operation(operation: &HistoryEntry) -> Citation {
        match operation.ret {
            Some((_, at)) => Citation::new(Entry::Return(operation.id), at, None),
            None => Citation::new(Entry::Call(operation.id), operation.call.at, None),
        }
    }

    pub(crate) fn of_state(state: &ObservedState) -> Citation {
        Citation::new(Entry::State, state.at, Some(state.server))
    }

    pub(crate) fn of_snapshot(snapshot: &SnapshotTransfer) -> Citation {
        Citation::new(Entry::Snapshot, snapshot.at, Some(snapshot.server))
    }

    pub(crate) fn of_conversion(conversion: &ServiceEvent) -> Citation {
        Citation::new(Entry::Conversion, conversion.at, Some(conversion.server))
    }

    pub(crate) fn of_persist(server: usize, persist: Persist) -> Citation {
        Citation::new(Entry::Persist, persist.at, Some(server))
    }

    pub(crate) fn of_start(start: &LifecycleEvent) -> Citation {
        Citation::new(Entry::Start, start.at, Some(start.server))
    }

    /// Sets the log index that the citation concerns. The failure report highlights that index.
    pub(crate) fn with_index(self, index: u64) -> Citation {
        Citation {
            index: Some(index),
            ..self
        }
    }

    pub(crate) fn entry(self) -> Entry {
        self.entry
    }

    /// Returns the number of the cited RPC, or `None` if the entry is of another kind.
    pub(crate) fn rpc_number(self) -> Option<usize> {
        match self.entry {
            Entry::Rpc(number, _) => Some(number),
            _ => None,
        }
    }

    pub(crate) fn time(self) -> Duration {
        self.at
    }

    /// Returns the server whose code was running, if any.
    pub(crate) fn server(self) -> Option<usize> {
        self.server
    }

    pub(crate) fn index(self) -> Option<u64> {
        self.index
    }

    /// Whether both citations refer to the same entry.
    pub(crate) fn has_same_entry(self, other: Citation) -> bool {
        (self.entry, self.at, self.server) == (other.entry, other.at, other.server)
    }
}

/// An RPC whose stages can be cited. If it never got to a stage, an earlier one is cited.
pub(crate) trait CitableRpc {
    /// Cites `stage`, if the RPC got that far.
    fn cite_stage(&self, stage: RpcStage) -> Option<Citation>;

    fn cite_request(&self) -> Citation;

    /// Cites the start of the handler.
    fn cite_arrival(&self) -> Citation {
        self.cite_stage(RpcStage::RequestReceived)
            .unwrap_or_else(|| self.cite_request())
    }

    /// Cites the return of the handler.
    fn cite_reply(&self) -> Citation {
        self.cite_stage(RpcStage::ReplySent)
            .unwrap_or_else(|| self.cite_arrival())
    }

    /// Cites the return of the handler, or its start if it was still running at `time`.
    fn cite_handler_at(&self, time: Duration) -> Citation {
        match self.cite_reply() {
            reply if reply.time() <= time => reply,
            _ => self.cite_arrival(),
        }
    }

    /// Cites the moment at which the caller got the reply, or else the one at which it called.
    fn cite_result(&self) -> Citation {
        self.cite_stage(RpcStage::ReplyReceived)
            .unwrap_or_else(|| self.cite_request())
    }
}

impl CitableRpc for RaftRpc {
    fn cite_stage(&self, stage: RpcStage) -> Option<Citation> {
        let (at, server) = match stage {
            RpcStage::RequestSent => return Some(self.cite_request()),
            RpcStage::RequestReceived => (self.arrived?, self.to),
            RpcStage::ReplySent => (self.answered?, self.to),
            RpcStage::ReplyReceived => (self.ended.filter(|_| self.has_reply)?, self.from),
        };
        let entry = Entry::Rpc(self.number, stage);
        Some(Citation::new(entry, at, Some(server)))
    }

    fn cite_request(&self) -> Citation {
        let entry = Entry::Rpc(self.number, RpcStage::RequestSent);
        Citation::new(entry, self.sent, Some(self.from))
    }
}

impl RaftRpc {
    /// Cites the message that `server` sent, which is the request or else the reply.
    pub(crate) fn cite_message_of(&self, server: usize) -> Citation {
        if self.from == server {
            self.cite_request()
        } else {
            self.cite_reply()
        }
    }
}

impl CitableRpc for ClientRequest {
    fn cite_stage(&self, stage: RpcStage) -> Option<Citation> {
        let (at, server) = match stage {
            RpcStage::RequestSent => return Some(self.cite_request()),
            RpcStage::RequestReceived => (self.arrived?, self.server),
            RpcStage::ReplySent => (self.answered?, self.server),
            RpcStage::ReplyReceived => (self.ended.filter(|_| self.has_reply)?, None),
        };
        Some(Citation::new(Entry::Rpc(self.number, stage), at, server))
    }

    fn cite_request(&self) -> Citation {
        let entry = Entry::Rpc(self.number, RpcStage::RequestSent);
        Citation::new(entry, self.sent, None)
    }
}

impl Fact<'_> {
    /// Cites the message or the result of `get_state` that this fact came from.
    pub(crate) fn cite(&self) -> Citation {
        match self.source {
            Some(rpc) if rpc.answered == Some(self.latest) => rpc.cite_reply(),
            Some(rpc) => rpc.cite_request(),
            None => Citation::new(Entry::State, self.latest, Some(self.server)),
        }
    }
}
