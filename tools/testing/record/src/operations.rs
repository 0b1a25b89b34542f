//! The history of client operations: those that are pending, and the latest ones that ended.

use crate::ring::Ring;
use std::fmt;
use std::time::Duration;

/// The arrow that precedes an operation's result in [`HistoryEntry::ret`].
pub(crate) const RESULT_PREFIX: &str = "\u{2192} ";

/// The number of ended operations that are listed when a test hangs.
const RECENT_OPERATION_COUNT: usize = 8;

/// The number of ended operations kept for a failure report. Most tests have fewer.
const HISTORY_CAPACITY: usize = 60_000;

/// The client name under which a test records its own waits. Their description is the event that
/// the test is waiting for.
pub const TEST_CLIENT_NAME: &str = "test";

/// The pending client operations, and the latest ones that ended.
#[derive(Clone)]
pub struct Operations {
    next_id: u64,
    /// The pending operations, oldest first. Each client has at most a few.
    pending: Vec<PendingOperation>,
    /// The number of puts and appends that did not overlap with any other operation.
    pub lone_writes: usize,
    ended: Ring<HistoryEntry>,
}

#[derive(Clone)]
struct PendingOperation {
    id: u64,
    call: Invocation,
    /// Whether no other operation was pending when this one began.
    began_alone: bool,
}

/// The kind of a client operation, with its arguments. Displays as a call: `put("x", "1")`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpKind {
    /// `get(key)`.
    Get(String),
    /// `put(key, value)`.
    Put(String, String),
    /// `append(key, value)`.
    Append(String, String),
    /// Any other operation, described in words.
    Other(String),
}

impl OpKind {
    /// Returns the key that the operation reads or writes.
    pub fn key(&self) -> Option<&str> {
        match self {
            OpKind::Get(key) | OpKind::Put(key, _) | OpKind::Append(key, _) => Some(key),
            OpKind::Other(_) => None,
        }
    }

    /// Returns the value of a put or an append.
    pub fn written_value(&self) -> Option<&str> {
        match self {
            OpKind::Put(_, value) | OpKind::Append(_, value) => Some(value),
            OpKind::Get(_) | OpKind::Other(_) => None,
        }
    }
}

impl fmt::Display for OpKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OpKind::Get(key) => write!(f, "get({key:?})"),
            OpKind::Put(key, value) => write!(f, "put({key:?}, {value:?})"),
            OpKind::Append(key, value) => write!(f, "append({key:?}, {value:?})"),
            OpKind::Other(description) => f.write_str(description),
        }
    }
}

impl<T: Into<String>> From<T> for OpKind {
    fn from(description: T) -> OpKind {
        OpKind::Other(description.into())
    }
}

/// The start of a client operation.
#[derive(Clone)]
pub struct Invocation {
    /// The name of the client, such as "client 3".
    pub who: String,
    /// The operation and its arguments.
    pub what: OpKind,
    /// When the operation was invoked, measured from the start of the test.
    pub at: Duration,
}

/// A client operation's invocation, and its result if it has ended.
#[derive(Clone)]
pub struct HistoryEntry {
    /// The operation's [`id`](crate::Operation::id).
    pub id: u64,
    /// The start of the operation.
    pub call: Invocation,
    /// The result and the time of the return, or `None` if the operation is pending. The result is
    /// formatted for display, as in `→ "x"`, and is empty if the operation returned no value.
    pub ret: Option<(String, Duration)>,
}

impl HistoryEntry {
    /// Returns the quoted value that the operation returned, if it ended with one.
    pub fn returned_value(&self) -> Option<&str> {
        let (result, _) = self.ret.as_ref()?;
        result.strip_prefix(RESULT_PREFIX)
    }

    /// Returns whether the operation ended at or before `time`.
    pub fn ends_before(&self, time: Duration) -> bool {
        self.ret.as_ref().is_some_and(|(_, end)| *end <= time)
    }
}

impl Operations {
    pub(crate) const fn new() -> Operations {
        Operations {
            next_id: 0,
            pending: Vec::new(),
            lone_writes: 0,
            ended: Ring::new(RECENT_OPERATION_COUNT),
        }
    }

    /// Raises the number of ended operations that are kept to [`HISTORY_CAPACITY`], for a failure
    /// report. Operations that ended before this call are discarded.
    pub(crate) fn keep_full_history(&mut self) {
        self.ended = Ring::new(HISTORY_CAPACITY);
    }

    /// Records the start of an operation, and returns its ID.
    pub(crate) fn begin(&mut self, call: Invocation) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        let began_alone = self.pending.is_empty();
        self.pending.push(PendingOperation {
            id,
            call,
            began_alone,
        });
        id
    }

    /// Records the end of an operation, and returns its invocation.
    pub(crate) fn end(&mut self, id: u64, result: String, at: Duration) -> Option<&Invocation> {
        let position = self.pending.iter().position(|pending| pending.id == id)?;
        let PendingOperation {
            id,
            call,
            began_alone,
        } = self.pending.remove(position);
        let is_newest = self.next_id == id + 1;
        if began_alone && is_newest && call.what.written_value().is_some() {
            self.lone_writes += 1;
        }
        self.ended.push(HistoryEntry {
            id,
            call,
            ret: Some((result, at)),
        });
        self.ended.iter().last().map(|entry| &entry.call)
    }

    pub(crate) fn is_pending(&self, id: u64) -> bool {
        self.pending.iter().any(|pending| pending.id == id)
    }

    /// Returns the ID of the client's newest pending operation or, if it has none, of its last
    /// ended one.
    pub(crate) fn latest_by_client(&self, client: &str) -> Option<u64> {
        for pending in self.pending.iter().rev() {
            if pending.call.who == client {
                return Some(pending.id);
            }
        }
        let entry = self.ended.iter().rfind(|entry| entry.call.who == client)?;
        Some(entry.id)
    }

    /// Returns when an operation ended, or `None` if it is pending or has been dropped.
    pub fn ended_at(&self, id: u64) -> Option<Duration> {
        let entry = self.ended.iter().rfind(|entry| entry.id == id)?;
        entry.ret.as_ref().map(|(_, at)| *at)
    }

    /// Returns the invocation of an operation, if it is pending.
    pub fn pending_call(&self, id: u64) -> Option<&Invocation> {
        let pending = self.pending.iter().find(|pending| pending.id == id)?;
        Some(&pending.call)
    }

    /// Returns the ID of the operation that has been pending the longest.
    pub fn oldest_pending(&self) -> Option<u64> {
        self.pending.first().map(|pending| pending.id)
    }

    /// Iterates over the pending operations, oldest first.
    pub fn pending(&self) -> impl Iterator<Item = &Invocation> {
        self.pending.iter().map(|pending| &pending.call)
    }

    /// Iterates over the last few operations that ended, oldest first.
    pub fn recently_ended(&self) -> impl Iterator<Item = &HistoryEntry> {
        let older = self
            .ended
            .iter()
            .len()
            .saturating_sub(RECENT_OPERATION_COUNT);
        self.ended.iter().skip(older)
    }

    /// Returns all pending operations and all ended ones that are still kept, in invocation order.
    pub fn history(&self) -> Vec<HistoryEntry> {
        let pending = self.pending.iter().map(|pending| HistoryEntry {
            id: pending.id,
            call: pending.call.clone(),
            ret: None,
        });
        let mut history: Vec<HistoryEntry> = self.ended.iter().cloned().chain(pending).collect();
        history.sort_by_key(|entry| entry.id);
        history
    }

    /// Returns the number of operations that have ended, including the dropped ones.
    pub fn ended_count(&self) -> u64 {
        self.next_id - self.pending.len() as u64
    }

    /// Returns the number of ended operations that were dropped to make room.
    pub fn dropped(&self) -> u64 {
        self.ended.dropped()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begin_at_time_zero(operations: &mut Operations, kind: OpKind) -> u64 {
        operations.begin(Invocation {
            who: "client 0".to_string(),
            what: kind,
            at: Duration::ZERO,
        })
    }

    fn end_at_time_zero(operations: &mut Operations, id: u64) {
        operations.end(id, String::new(), Duration::ZERO);
    }

    #[test]
    fn lone_writes_counts_only_writes_that_overlap_no_other_operation() {
        let mut operations = Operations::new();
        let put = || OpKind::Put("k".to_string(), "v".to_string());

        let first = begin_at_time_zero(&mut operations, put());
        let second = begin_at_time_zero(&mut operations, put());
        end_at_time_zero(&mut operations, first);
        end_at_time_zero(&mut operations, second);
        let read = begin_at_time_zero(&mut operations, OpKind::Get("k".to_string()));
        end_at_time_zero(&mut operations, read);
        assert_eq!(operations.lone_writes, 0);

        let alone = begin_at_time_zero(&mut operations, put());
        end_at_time_zero(&mut operations, alone);
        assert_eq!(operations.lone_writes, 1);
    }
}
