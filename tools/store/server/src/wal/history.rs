//! The history of a server's data, which shows whether the data has gone back in time.
//!
//! A position in the log is not enough for that, because an old copy reaches the same position
//! again once a server runs on it. So each *incarnation* of a server, which lasts from one start to
//! the next, gets a random ID. An old copy either lacks an incarnation, or ends it too early.

use serde::{Deserialize, Serialize};
use std::sync::{Mutex, MutexGuard, PoisonError};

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

    /// Returns four little-endian numbers and their CRC-32.
    pub(crate) fn encode(self) -> Vec<u8> {
        let Position { generation, bytes } = self.position;
        let fields = [self.data_id, self.incarnation, generation, bytes];
        let mut encoded = fields.map(u64::to_le_bytes).concat();
        encoded.extend(crc32fast::hash(&encoded).to_le_bytes());
        encoded
    }

    pub(crate) fn decode(encoded: &[u8]) -> Option<Progress> {
        let (fields, checksum) = encoded.split_last_chunk()?;
        let ([data_id, incarnation, generation, bytes], []) = fields.as_chunks() else {
            return None;
        };
        let progress = Progress {
            data_id: u64::from_le_bytes(*data_id),
            incarnation: u64::from_le_bytes(*incarnation),
            position: Position {
                generation: u64::from_le_bytes(*generation),
                bytes: u64::from_le_bytes(*bytes),
            },
        };
        (crc32fast::hash(fields) == u32::from_le_bytes(*checksum)).then_some(progress)
    }
}

/// Everything that an open log has been through.
pub(crate) struct History {
    pub(super) data_id: u64,
    /// All incarnations. The last one is that of this process.
    pub(super) incarnations: Vec<Incarnation>,
    /// With the mutex of `parking_lot`, the public types that hold this would not be `UnwindSafe`.
    pub(super) synced: Mutex<Position>,
}

impl History {
    pub(super) fn lock_synced(&self) -> MutexGuard<'_, Position> {
        self.synced.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how far the log is on the disk now.
    pub(crate) fn progress(&self) -> Progress {
        Progress {
            data_id: self.data_id,
            incarnation: self.incarnations.last().expect("the log is open").id,
            position: *self.lock_synced(),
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
            None => *self.lock_synced(),
        };
        end < reported.position
    }
}
