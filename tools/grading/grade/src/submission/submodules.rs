//! Finds the git submodules whose files a submission lacks. Neither a plain clone nor a download of
//! a repository includes those files.

use super::entries::Entry;
use super::file_names::{is_archive, is_hidden_or_backup, is_submodule_list, normalize_path};
use super::{MAX_ARCHIVE_NESTING_DEPTH, Submission, list_entries};
use anyhow::Result;
use std::path::PathBuf;

/// The most submodules that are checked in one folder or archive. Each costs a pass over its files.
const MAX_SUBMODULES: usize = 100;

impl Submission {
    /// Returns the path of a submodule that a `.gitmodules` file names, but that has no files. The
    /// `paths` are those of [`super::WorkspaceRule::read_submission`].
    ///
    /// # Errors
    /// Fails if a path cannot be read from disk.
    pub fn find_empty_submodule(paths: &[PathBuf]) -> Result<Option<PathBuf>> {
        Ok(search(&list_entries(paths)?, 0))
    }
}

/// Searches `entries`, which are inside `depth` archives.
fn search(entries: &[Entry], depth: usize) -> Option<PathBuf> {
    let lists = entries.iter().filter(|one| is_submodule_list(&one.name));
    for folder in lists.flat_map(read_folders).take(MAX_SUBMODULES) {
        let mut files = entries.iter().filter(|one| one.path.starts_with(&folder));
        if files.all(|file| is_hidden_or_backup(&file.path)) {
            return Some(folder);
        }
    }
    if depth == MAX_ARCHIVE_NESTING_DEPTH {
        return None;
    }
    let mut archives = entries.iter().filter(|one| is_archive(&one.name));
    archives.find_map(|archive| search(&archive.list_archive().ok()?, depth + 1))
}

/// Returns the folder of each submodule in a `.gitmodules` file.
fn read_folders(list: &Entry) -> Vec<PathBuf> {
    let bytes = list.read_source().unwrap_or_default();
    let mut folders = Vec::new();
    for line in String::from_utf8_lossy(&bytes).lines() {
        if let Some((key, value)) = line.split_once('=')
            && key.trim().eq_ignore_ascii_case("path")
        {
            let folder = normalize_path(value.trim().trim_matches('"'));
            folders.push(list.path.with_file_name(folder));
        }
    }
    folders
}
