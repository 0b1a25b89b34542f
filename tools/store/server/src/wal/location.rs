//! Stops a server whose write-ahead log is no longer where its next start would look for it.

use super::LOST_DATA_ADVICE;
use crate::control;
use crate::durable_file::FolderEntry;
use crate::pinned::PinnedPath;
use anyhow::{Result, anyhow, bail};
use parking_lot::Mutex;
use std::fs::File;
use std::io;
use std::thread::sleep;
use std::time::Duration;

/// How often a server looks for its log. The manual promises that it stops within a second.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Where an open log belongs.
pub(crate) struct LogLocation {
    /// The server that the log belongs to, such as "server 1 of 3".
    owner: String,
    pub(super) entry: FolderEntry,
    /// The log's current file. It is locked while a compaction renames the next one.
    file: Mutex<PinnedPath>,
}

impl LogLocation {
    pub(super) fn new(owner: &str, entry: FolderEntry, file: &File) -> io::Result<LogLocation> {
        Ok(LogLocation {
            owner: owner.to_string(),
            file: Mutex::new(PinnedPath::new(entry.path(), file.try_clone()?)?),
            entry,
        })
    }

    /// Makes `temporary`, which is open as `file`, the log. Fails if the current log is gone,
    /// because this would hide that, or overwrite a file that has taken the log's place.
    pub(super) fn replace_file(&self, temporary: &FolderEntry, file: &File) -> Result<()> {
        let next = PinnedPath::new(self.entry.path(), file.try_clone()?)?;
        let mut current = self.file.lock();
        current.check()?;
        temporary.rename_to(&self.entry)?;
        *current = next;
        Ok(())
    }

    /// Fails if the log or its folder was deleted or moved.
    pub(super) fn check(&self) -> Result<()> {
        let owner = &self.owner;
        let file_check = self.file.lock().check();
        // The folder is checked last, so that the log is never blamed for a move of the folder.
        if let Err(cause) = self.entry.folder().check() {
            bail!("{owner} stopped, because {cause:#}.");
        }
        file_check.map_err(|cause| {
            anyhow!(
                "{owner} stopped, because {cause:#}.\n\
                 If you moved the file, move it back, and restart the server.\n\
                 {LOST_DATA_ADVICE}"
            )
        })
    }

    pub(crate) fn exit_if_gone(&self) {
        if let Err(error) = self.check() {
            control::exit_for_unusable_data(&error);
        }
    }

    pub(super) fn watch_forever(&self) -> ! {
        loop {
            self.exit_if_gone();
            sleep(CHECK_INTERVAL);
        }
    }
}
