//! Makes a hand-in of a student's files, and files of a hand-in. `make handin` is `main.rs`; the grader uses this library too.
#![forbid(unsafe_code)]

pub mod given;
pub mod modules;
mod solution;
pub mod ustar;

use anyhow::{Context, Result};
pub use solution::Solution;
use std::fs;
use std::path::Path;

/// How many bytes a file of a hand-in may have.
pub const LARGEST_FILE: u64 = 1 << 20;

/// Writes a file, and makes the folders that it lies in. Whoever reads the file meanwhile, or stops this program, finds the old content or
/// the new one.
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    let new = path.with_extension(std::process::id().to_string());
    fs::create_dir_all(path.parent().unwrap_or(path))
        .and_then(|()| fs::write(&new, content))
        .and_then(|()| fs::rename(&new, path))
        .inspect_err(|_| _ = fs::remove_file(&new))
        .with_context(|| format!("cannot write {}", path.display()))
}
