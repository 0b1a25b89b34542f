//! Replaces files atomically.

use anyhow::{Context, Result};
use std::path::Path;
use std::{fs, io};

/// Writes a file, creating its parent directories if necessary.
///
/// The file is replaced atomically. A concurrent reader sees either the old or the new content, and
/// the same is true if this process is killed.
pub fn write_atomically(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let temporary = path.with_extension(std::process::id().to_string());
    let result = write_and_rename(&temporary, path, content.as_ref());
    if result.is_err() {
        // This fails if the temporary file was never created, which is fine.
        let _ = fs::remove_file(&temporary);
    }
    result.with_context(|| format!("cannot write {}", path.display()))
}

fn write_and_rename(temporary: &Path, path: &Path, content: &[u8]) -> io::Result<()> {
    fs::create_dir_all(path.parent().unwrap_or(path))?;
    fs::write(temporary, content)?;
    fs::rename(temporary, path)
}
