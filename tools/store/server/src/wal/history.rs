//! The history of a server's data, which shows whether the data has gone back in time.
//!
//! A position in the log is not enough for that, because an old copy reaches the same position
//! again once a server runs on it. So each *incarnation* of a server, which lasts from one start to
//! the next, gets a random ID. An old copy either lacks an incarnation, or ends it too early.

use super::record::{decode_numbers, encode_numbers};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// How far a write-ahead log has been written. Later positions are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Position {
    pub(crate) generation: u64,
    pub(crate) bytes: u64,
}

/// One start of a server.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Incarnation {
    pub(super) id: u64,
    /// Where the log ended at that start.
    pub(super) start: Position,
}

/// A server's statement that its log is on the disk up to a position.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) data_id: u64,
    pub(crate) incarnation: u64,
    pub(crate) position: Position,
}

impl Progress {
    pub(crate) const ENCODED_BYTES: usize = 36;

    pub(crate) fn encode(self) -> Vec<u8> {
        let Position { generation, bytes } = self.position;
        encode_numbers(&[self.data_id, self.incarnation, generation, bytes])
    }

    pub(crate) fn decode(encoded: &[u8]) -> Option<Progress> {
        let [data_id, incarnation, generation, bytes] = decode_numbers(encoded)?;
        let position = Position { generation, bytes };
        Some(Progress {
            data_id,
            incarnation,
            position,
        })
    }
}

/// Everything that an open log has been through.
pub(crate) struct History {
    /// The random number that identifies this server's data.
    pub(crate) data_id: u64,
    /// All incarnations. The last one is that of this process.
    pub(super) incarnations: Vec<Incarnation>,
    pub(super) synced: Mutex<Position>,
}

impl History {
    /// Returns how far the log is on the disk now.
    pub(crate) fn progress(&self) -> Progress {
        Progress {
            data_id: self.data_id,
            incarnation: self.incarnations.last().expect("the log is open").id,
            position: *self.synced.lock(),
        }
    }

    /// Whether `reported` is about this data, and the log no longer reaches that far.
    pub(crate) fn has_lost(&self, reported: Progress) -> bool {
        if reported.data_id != self.data_id {
            return false;
        }
        let is_reporter = |incarnation: &Incarnation| incarnation.id == reported.incarnation;
        let Some(index) = self.incarnations.iter().rposition(is_reporter) else {
            return true;
        };
        let end = match self.incarnations.get(index + 1) {
            Some(next) => next.start,
            None => *self.synced.lock(),
        };
        end < reported.position
    }
}
