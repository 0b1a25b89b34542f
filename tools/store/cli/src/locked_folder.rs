//! The data folder, while this process has it to itself.

use anyhow::{Context, Result, anyhow};
use std::path::Path;
use store_server::data_dir;
use store_server::pinned::PinnedPath;

/// A data folder that is locked until this process and all its children have exited.
pub struct LockedFolder {
    folder: PinnedPath,
    lock: PinnedPath,
}

impl LockedFolder {
    /// Creates the folder if it is missing, and locks it.
    pub fn new(path: &Path) -> Result<LockedFolder> {
        let lock = data_dir::lock(path)?;
        let describe_error = || format!("cannot open {}", path.display());
        Ok(LockedFolder {
            folder: PinnedPath::open(path).with_context(describe_error)?,
            lock: PinnedPath::new(&data_dir::lock_path(path), lock).with_context(describe_error)?,
        })
    }

    pub fn id(&self) -> &str {
        self.folder.id()
    }

    /// Fails if the folder or its lock was deleted or moved. The data at its path may then belong
    /// to another store.
    pub fn check(&self) -> Result<()> {
        // The folder is checked last, so that the lock is never blamed for a move of the folder.
        let lock_check = self.lock.check();
        self.folder.check().and(lock_check).map_err(|cause| {
            anyhow!(
                "the store stopped, because {cause:#}.\n\
                 If the data still exists, run make serve with DATA set to its folder.\n\
                 Otherwise use make restore, or run make serve for a new, empty store."
            )
        })
    }
}
