//! The marker, a small file beside a write-ahead log that says how much of the log was synced.
//!
//! If the log's last record is invalid, the log alone cannot show why. Either a crash interrupted
//! the write, which is harmless, or the record was damaged after the server had acknowledged it.
//! The marker tells these cases apart.
//!
//! The marker is overwritten after a sync, but is not synced itself, because that would double the
//! cost of a save. It can lag after a power cut or under heavy load, but it is never ahead of the
//! log.

use super::history::Position;
use super::record::{decode_numbers, encode_numbers};
use super::title::TitleLine;
use crate::durable_file::FolderEntry;
use anyhow::{Result, ensure};

pub(crate) const MARKER_EXTENSION: &str = "started";

/// Returns the marker of the log with this data ID, which is synced up to `position`.
pub(super) fn encode(data_id: u64, position: Position) -> Vec<u8> {
    encode_numbers(&[data_id, position.generation, position.bytes])
}

/// Checks the log `wal` against its marker. Fails if synced data is missing, either because only
/// `intact_bytes` are valid or because the log was replaced by an older copy.
pub(super) fn check(wal: &FolderEntry, title: &TitleLine, intact_bytes: u64) -> Result<()> {
    let marker = wal.with_extension(MARKER_EXTENSION).read();
    // The marker can be missing or damaged, and that of a log in format 1 is empty.
    let Some([data_id, generation, synced_bytes]) = decode_numbers(&marker.unwrap_or_default())
    else {
        return Ok(());
    };
    // Ignore a marker with another data ID. If the log is the wrong one, the other servers reject
    // it.
    if data_id != title.data_id {
        return Ok(());
    }
    ensure!(
        generation <= title.generation,
        "It is an older copy of the file that the server last wrote."
    );
    ensure!(
        generation < title.generation || synced_bytes <= intact_bytes,
        "The server had synced {synced_bytes} bytes, but only {intact_bytes} are intact.\n\
         A copy of a running store's folder can look like this. Use make backup instead."
    );
    Ok(())
}
