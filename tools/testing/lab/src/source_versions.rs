//! Detects that a student has saved a source file.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The folders that students edit, relative to the workspace root.
const SOURCE_FOLDERS: [&str; 2] = ["raft/src", "kvraft/src"];

/// The names and modification times of the student's source files at one moment. Two values differ
/// if a file was saved, added or removed in between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceVersions {
    /// Sorted by path.
    files: Vec<(PathBuf, SystemTime)>,
}

impl SourceVersions {
    /// Reads the modification times of the student's `.rs` files. It skips hidden files, such as an
    /// editor's temporary files, and files that cannot be read.
    pub fn read(workspace: &Path) -> SourceVersions {
        let mut versions = SourceVersions { files: Vec::new() };
        for folder in SOURCE_FOLDERS {
            versions.add_folder(&workspace.join(folder));
        }
        versions
    }

    pub(crate) fn paths(&self) -> impl Iterator<Item = &PathBuf> {
        self.files.iter().map(|(path, _)| path)
    }

    fn add_folder(&mut self, folder: &Path) {
        let Ok(entries) = fs::read_dir(folder) else {
            return;
        };
        for entry in entries.flatten() {
            let path = entry.path();
            if entry.file_name().to_string_lossy().starts_with('.') {
                continue;
            }
            if entry.file_type().is_ok_and(|file_type| file_type.is_dir()) {
                self.add_folder(&path);
            } else if path.extension().is_some_and(|extension| extension == "rs")
                && let Ok(modified) = path.metadata().and_then(|metadata| metadata.modified())
            {
                let position = self.files.partition_point(|(other, _)| *other < path);
                self.files.insert(position, (path, modified));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_change_of_a_module_is_seen_but_not_an_editor_file() {
        let workspace = tempfile::tempdir().unwrap();
        let folder = workspace.path().join("raft/src/raft");
        fs::create_dir_all(&folder).unwrap();
        let mut previous = SourceVersions::read(workspace.path());
        let mut has_changed = || {
            let current = SourceVersions::read(workspace.path());
            std::mem::replace(&mut previous, current.clone()) != current
        };

        for name in [".log.rs.swp", ".#log.rs", "log.rs~"] {
            fs::write(folder.join(name), "").unwrap();
        }
        assert!(!has_changed());
        let module = fs::File::create(folder.join("log.rs")).unwrap();
        assert!(has_changed());
        module.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        assert!(has_changed());
        fs::remove_file(folder.join("log.rs")).unwrap();
        assert!(has_changed());
    }
}
