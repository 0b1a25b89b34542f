//! Temporary folders. The `tempfile` crate would add several seconds to a student's first build,
//! because it depends on `rustix`.

use std::fs;
use std::io::Result;
use std::path::{Path, PathBuf};

/// A new folder that only this user can access. Dropping the value removes the folder.
pub(super) struct TempDir {
    path: PathBuf,
}

impl TempDir {
    /// Creates the folder in the system's folder for temporary files.
    pub(super) fn new() -> Result<TempDir> {
        TempDir::new_in(&std::env::temp_dir())
    }

    pub(super) fn new_in(parent: &Path) -> Result<TempDir> {
        let name = format!("lab-{:016x}", rand::random::<u64>());
        let path = std::path::absolute(parent.join(name))?;
        sim::os::create_temp_dir(&path)?;
        Ok(TempDir { path })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Leaves the folder in place.
    pub(super) fn keep(self) {
        std::mem::forget(self);
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}
