//! Remembers how far each other server's log has been on its disk.
//!
//! Every request and reply between servers carries its sender's [`Progress`]. In the handshake, a
//! server is told what it had reported. If its log no longer reaches that far, its files were
//! replaced by an older copy, and it has forgotten votes or entries.
//!
//! The file `server-N.seen` holds one encoded [`Progress`] for each server, or zeros. Like the
//! marker of the log, it is not synced. It can lag, but it is never ahead of what was reported.

use crate::durable_file::FolderEntry;
use crate::rate_limit::RateLimit;
use crate::wal::Progress;
use anyhow::Result;
use std::fs::File;
use std::os::unix::fs::FileExt;

pub(crate) struct Witness {
    entry: FolderEntry,
    file: File,
    /// The latest progress of each server. This server's own place is used only by
    /// [`Witness::keep_evidence`].
    seen: Vec<Option<Progress>>,
    is_file_outdated: bool,
    rate_limit: RateLimit,
}

impl Witness {
    /// Opens or creates the file. A record that is missing or damaged counts as nothing seen.
    pub(crate) fn open(entry: FolderEntry, server_count: usize) -> Result<Witness> {
        let stored = entry.read().unwrap_or_default();
        let records = stored.chunks(Progress::ENCODED_BYTES);
        let mut seen: Vec<Option<Progress>> = records.map(Progress::decode).collect();
        seen.resize(server_count, None);
        Ok(Witness {
            file: entry.write(&encode(&seen))?,
            entry,
            seen,
            is_file_outdated: false,
            rate_limit: RateLimit::new(),
        })
    }

    pub(crate) fn seen(&self) -> &[Option<Progress>] {
        &self.seen
    }

    /// Notes the progress in a message from `server`. Messages can arrive out of order.
    pub(crate) fn observe(&mut self, server: usize, progress: Progress) {
        let Some(seen) = self.seen.get_mut(server) else {
            return;
        };
        if seen
            .is_none_or(|old| old.data_id != progress.data_id || old.position < progress.position)
        {
            *seen = Some(progress);
            self.is_file_outdated = true;
        }
        // If the update is skipped or fails, the next message repeats it. Servers probe each other
        // all the time.
        if self.is_file_outdated && self.rate_limit.try_acquire() {
            self.is_file_outdated = self.file.write_all_at(&encode(&self.seen), 0).is_err();
        }
    }

    /// Stores progress that this server (`me`) has lost, so that it still refuses to run after a
    /// restart, when the server that told it may be down.
    pub(crate) fn keep_evidence(&mut self, me: usize, lost: Progress) -> Result<()> {
        self.seen[me] = Some(lost);
        self.entry.write(&encode(&self.seen))?;
        Ok(())
    }
}

fn encode(seen: &[Option<Progress>]) -> Vec<u8> {
    let encode_record = |progress: &Option<Progress>| match progress {
        Some(progress) => progress.encode(),
        None => vec![0; Progress::ENCODED_BYTES],
    };
    seen.iter().flat_map(encode_record).collect()
}
