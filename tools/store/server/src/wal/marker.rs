//! The marker, a small file beside a write-ahead log that says how much of the log was synced.
//!
//! The log alone cannot show whether its last record was torn by a crash, or was damaged after a
//! message had depended on it. The marker is overwritten after a sync, but is not synced itself,
//! because that would double the cost of a save. It can lag after a power cut or under heavy load,
//! but it is never ahead of the log.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the path of a log's marker.
pub(crate) fn marker_path(wal_path: &Path) -> PathBuf {
    wal_path.with_extension("started")
}

/// The contents of a marker. They are stored as three little-endian numbers and their CRC-32.
#[derive(Clone, Copy)]
pub(super) struct Marker {
    pub(super) data_id: u64,
    pub(super) generation: u64,
    /// The offset at which the last synced record ends.
    pub(super) synced_bytes: u64,
}

impl Marker {
    /// Reads a log's marker. Returns `None` if it is missing or torn, or if it is empty, as the
    /// markers of logs in format 1 are.
    pub(super) fn read(wal_path: &Path) -> Option<Marker> {
        let bytes = fs::read(marker_path(wal_path)).ok()?;
        let (fields, checksum) = bytes.split_last_chunk()?;
        let ([data_id, generation, synced_bytes], []) = fields.as_chunks() else {
            return None;
        };
        let marker = Marker {
            data_id: u64::from_le_bytes(*data_id),
            generation: u64::from_le_bytes(*generation),
            synced_bytes: u64::from_le_bytes(*synced_bytes),
        };
        (crc32fast::hash(fields) == u32::from_le_bytes(*checksum)).then_some(marker)
    }

    pub(super) fn encode(self) -> Vec<u8> {
        let fields = [self.data_id, self.generation, self.synced_bytes];
        let mut bytes = fields.map(u64::to_le_bytes).concat();
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }
}
