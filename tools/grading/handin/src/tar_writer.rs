//! Writes tar archives in the plain ustar format, without owner names. It is the only format that
//! Autolab can import.

use std::fs;
use std::io;
use std::path::Path;
use tar::{Builder, EntryType, Header};
use walkdir::WalkDir;

/// The modification time for archives that must be reproducible: January 1, 2026.
pub const FIXED_MTIME: u64 = 1_767_225_600;

/// Builds a tar archive in memory. Modification times are in seconds since the Unix epoch.
pub struct TarWriter(Builder<Vec<u8>>);

impl Default for TarWriter {
    fn default() -> TarWriter {
        TarWriter::new()
    }
}

impl TarWriter {
    /// Creates an empty archive.
    pub fn new() -> TarWriter {
        TarWriter(Builder::new(Vec::new()))
    }

    /// Adds an entry for a directory, without any contents.
    pub fn add_directory(&mut self, name: &str, mtime: u64) -> io::Result<()> {
        let name = format!("{name}/");
        self.add_entry(Path::new(&name), EntryType::Directory, 0o755, &[], mtime)
    }

    /// Adds a regular file.
    pub fn add_file(&mut self, name: &Path, content: &[u8], mtime: u64) -> io::Result<()> {
        self.add_entry(name, EntryType::Regular, 0o644, content, mtime)
    }

    /// Recursively adds all files under `root`, with paths relative to it. The result is
    /// reproducible, because the files are sorted by name and all get [`FIXED_MTIME`].
    pub fn add_tree(&mut self, root: &Path) -> io::Result<()> {
        for entry in WalkDir::new(root).min_depth(1).sort_by_file_name() {
            let entry = entry?;
            if !entry.file_type().is_dir() {
                let name = entry.path().strip_prefix(root).map_err(io::Error::other)?;
                self.add_file(name, &fs::read(entry.path())?, FIXED_MTIME)?;
            }
        }
        Ok(())
    }

    fn add_entry(
        &mut self,
        name: &Path,
        entry_type: EntryType,
        mode: u32,
        content: &[u8],
        mtime: u64,
    ) -> io::Result<()> {
        // Avoid `Builder::append_data`, which stores a long name in an entry that is not ustar.
        let mut header = Header::new_ustar();
        header.set_path(name)?;
        header.set_entry_type(entry_type);
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(content.len() as u64);
        header.set_mtime(mtime);
        header.set_cksum();
        self.0.append(&header, content)
    }

    /// Completes the archive and returns its bytes.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        self.0.into_inner()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archive_is_ustar_and_trees_are_reproducible() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("b")).unwrap();
        for name in ["c", "a", "b/x"] {
            fs::write(folder.path().join(name), name).unwrap();
        }
        let long_name = format!("lab3/{}/file", "long".repeat(30));
        let mut writer = TarWriter::new();
        writer.add_directory("lab3", 7).unwrap();
        writer.add_file(Path::new(&long_name), b"text", 7).unwrap();
        writer.add_tree(folder.path()).unwrap();
        let bytes = writer.finish().unwrap();
        assert_eq!(&bytes[257..263], b"ustar\0");

        let mut entries = Vec::new();
        for entry in tar::Archive::new(&bytes[..]).entries().unwrap() {
            let entry = entry.unwrap();
            let name = entry.path().unwrap().display().to_string();
            entries.push((name, entry.header().mtime().unwrap()));
        }
        let expected = [
            ("lab3/", 7),
            (&long_name, 7),
            ("a", FIXED_MTIME),
            ("b/x", FIXED_MTIME),
            ("c", FIXED_MTIME),
        ];
        assert_eq!(
            entries,
            expected.map(|(name, mtime)| (name.to_string(), mtime))
        );
    }
}
