//! What the test does: the operations that are pending, and the last ones that ended.

use super::ring::Ring;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// How many ended operations the report of a test that hangs lists.
const REPORTED: usize = 8;

/// How many ended operations are kept for a picture: more than most tests have.
const KEPT: usize = 60_000;

/// The operations that are pending, and the newest that have ended.
pub struct Operations {
    next: u64,
    /// With whether no other operation was pending when it began.
    pending: BTreeMap<u64, (Call, bool)>,
    /// How many puts and appends were lone: no other operation was under way while they were.
    pub lone_writes: usize,
    ended: Ring<Seen>,
}

/// What an operation does. Displays as the call: `put("x", "1")`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deed {
    /// Gets the value of this key.
    Get(String),
    /// Puts under this key this value.
    Put(String, String),
    /// Appends to the value of this key this value.
    Append(String, String),
    /// Anything else, in words.
    Other(String),
}

impl Deed {
    /// The key that it reads or writes.
    pub fn key(&self) -> Option<&str> {
        match self {
            Deed::Get(key) | Deed::Put(key, _) | Deed::Append(key, _) => Some(key),
            Deed::Other(_) => None,
        }
    }

    /// The value that it writes.
    pub fn written(&self) -> Option<&str> {
        match self {
            Deed::Put(_, value) | Deed::Append(_, value) => Some(value),
            Deed::Get(_) | Deed::Other(_) => None,
        }
    }
}

impl fmt::Display for Deed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Deed::Get(key) => write!(f, "get({key:?})"),
            Deed::Put(key, value) => write!(f, "put({key:?}, {value:?})"),
            Deed::Append(key, value) => write!(f, "append({key:?}, {value:?})"),
            Deed::Other(what) => f.write_str(what),
        }
    }
}

impl<T: Into<String>> From<T> for Deed {
    fn from(what: T) -> Deed {
        Deed::Other(what.into())
    }
}

/// The beginning of an operation.
#[derive(Clone)]
pub struct Call {
    /// The client: "client 3".
    pub who: String,
    /// What it does.
    pub what: Deed,
    /// The time of the call, since the test began.
    pub at: Duration,
}

/// An operation that has ended, or is pending.
#[derive(Clone)]
pub struct Seen {
    /// The operation's [`id`](crate::Operation::id).
    pub id: u64,
    /// The operation's beginning.
    pub call: Call,
    /// The result behind an arrow, and when it came. None: the operation is pending.
    pub ret: Option<(String, Duration)>,
}

impl Seen {
    /// Whether the operation has returned by then.
    pub fn ends_before(&self, time: Duration) -> bool {
        self.ret.as_ref().is_some_and(|(_, end)| *end <= time)
    }
}

impl Operations {
    pub(crate) const fn new() -> Operations {
        Operations {
            next: 0,
            pending: BTreeMap::new(),
            lone_writes: 0,
            ended: Ring::new(REPORTED),
        }
    }

    /// From now on, keeps as many ended operations as a picture needs.
    pub(crate) fn keep_many(&mut self) {
        self.ended = Ring::new(KEPT);
    }

    /// Notes that an operation begins, and returns its id.
    pub(crate) fn begin(&mut self, call: Call) -> u64 {
        let id = self.next;
        self.next += 1;
        self.pending.insert(id, (call, self.pending.is_empty()));
        id
    }

    /// Notes that an operation ends, and returns its beginning.
    pub(crate) fn end(&mut self, id: u64, result: String, at: Duration) -> Option<&Call> {
        let (call, began_alone) = self.pending.remove(&id)?;
        self.lone_writes +=
            usize::from(began_alone && self.next == id + 1 && call.what.written().is_some());
        self.ended.push(Seen {
            id,
            call,
            ret: Some((result, at)),
        });
        self.ended.iter().last().map(|ended| &ended.call)
    }

    pub(crate) fn is_pending(&self, id: u64) -> bool {
        self.pending.contains_key(&id)
    }

    /// The last operation of a client: one that is pending, or the last that ended.
    pub(crate) fn last_of(&self, who: &str) -> Option<u64> {
        let pending = self
            .pending
            .iter()
            .rev()
            .find(|(_, (call, _))| call.who == who)
            .map(|(id, _)| *id);
        pending.or_else(|| {
            self.ended
                .iter()
                .rev()
                .find(|ended| ended.call.who == who)
                .map(|ended| ended.id)
        })
    }

    /// When an operation ended. None: it has not, or is no longer kept.
    pub fn ended_at(&self, id: u64) -> Option<Duration> {
        self.ended
            .iter()
            .rev()
            .find(|ended| ended.id == id)?
            .ret
            .as_ref()
            .map(|(_, at)| *at)
    }

    /// The operation that has been pending for the longest time.
    pub fn oldest_pending(&self) -> Option<u64> {
        self.pending.keys().next().copied()
    }

    /// The pending operations, the oldest first.
    pub fn pending(&self) -> impl Iterator<Item = &Call> {
        self.pending.values().map(|(call, _)| call)
    }

    /// The last operations that ended, the oldest first: enough for a report.
    pub fn last_ended(&self) -> impl Iterator<Item = &Seen> {
        let surplus = self.ended.iter().len().saturating_sub(REPORTED);
        self.ended.iter().skip(surplus)
    }

    /// All operations that are kept or pending, in the order of their calls.
    pub fn seen(&self) -> Vec<Seen> {
        let pending = self.pending.iter().map(|(id, (call, _))| Seen {
            id: *id,
            call: call.clone(),
            ret: None,
        });
        let mut seen: Vec<Seen> = self.ended.iter().cloned().chain(pending).collect();
        seen.sort_by_key(|operation| operation.id);
        seen
    }

    /// How many operations have ended.
    pub fn ended(&self) -> u64 {
        self.next - self.pending.len() as u64
    }

    /// How many operations are no longer kept.
    pub fn dropped(&self) -> u64 {
        self.ended.dropped()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_lone_if_no_other_operation_overlaps_it() {
        let mut operations = Operations::new();
        let begin = |operations: &mut Operations, what: Deed| {
            operations.begin(Call {
                who: "client 0".to_string(),
                what,
                at: Duration::ZERO,
            })
        };
        let write = || Deed::Put("k".to_string(), "v".to_string());
        let end =
            |operations: &mut Operations, id| _ = operations.end(id, String::new(), Duration::ZERO);
        let (first, second) = (
            begin(&mut operations, write()),
            begin(&mut operations, write()),
        );
        [first, second]
            .into_iter()
            .for_each(|id| end(&mut operations, id));
        let read = begin(&mut operations, Deed::Get("k".to_string()));
        end(&mut operations, read);
        assert_eq!(operations.lone_writes, 0);
        let alone = begin(&mut operations, write());
        end(&mut operations, alone);
        assert_eq!(operations.lone_writes, 1);
    }
}
