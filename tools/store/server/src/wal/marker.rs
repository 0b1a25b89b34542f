//! The marker, a small file beside a write-ahead log that says how much of the log was synced.
//!
//! If the log's last record is invalid, the log alone cannot show why. Either a crash interrupted
//! the write, which is harmless, or the record was damaged after the server had acknowledged it.
//! The marker tells these cases apart.
//!
//! The marker is overwritten after a sync, but is not synced itself, because that would double the
//! cost of a save. It can lag after a power cut or under heavy load, but it is never ahead of the
//! log.

use crate::durable_file::FolderEntry;
use std::path::{Path, PathBuf};

pub(super) const MARKER_EXTENSION: &str = "started";

/// Returns the path of the marker file, which records how much of the log at `wal_path` was synced.
pub(crate) fn marker_path(wal_path: &Path) -> PathBuf {
    wal_path.with_extension(MARKER_EXTENSION)
}

/// A record of which log file was last synced, and up to which byte. It is stored as three
/// little-endian numbers and their CRC-32.
#[derive(Clone, Copy)]
pub(super) struct SyncMarker {
    pub(super) data_id: u64,
    pub(super) generation: u64,
    /// The offset at which the last synced record ends.
    pub(super) synced_bytes: u64,
}

impl SyncMarker {
    /// Reads the marker file of the log `wal`. Returns `None` if that file is missing or invalid.
    /// A log in format 1 has an empty marker file, which counts as invalid.
    pub(super) fn read(wal: &FolderEntry) -> Option<SyncMarker> {
        let bytes = wal.with_extension(MARKER_EXTENSION).read().ok()?;
        let (fields, checksum) = bytes.split_last_chunk()?;
        let ([data_id, generation, synced_bytes], []) = fields.as_chunks() else {
            return None;
        };
        let marker = SyncMarker {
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
