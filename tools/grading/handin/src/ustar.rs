//! Writes tar archives in the plain ustar format, without the name of an owner. Autolab imports no other format.

use std::fs;
use std::io;
use std::path::Path;
use tar::{Builder, EntryType, Header};

/// The time of files whose own times must not matter: the first of January 2026.
pub const TIME: u64 = 1_767_225_600;

/// An archive that is being written. Times are seconds since 1970.
pub struct Archive(Builder<Vec<u8>>);

impl Archive {
    /// An archive without members.
    pub fn begin() -> Archive {
        Archive(Builder::new(Vec::new()))
    }

    /// Adds a folder.
    pub fn folder(&mut self, name: &str, changed: u64) -> io::Result<()> {
        self.member(
            Path::new(&format!("{name}/")),
            EntryType::Directory,
            0o755,
            &[],
            changed,
        )
    }

    /// Adds a file.
    pub fn file(&mut self, name: &Path, content: &[u8], changed: u64) -> io::Result<()> {
        self.member(name, EntryType::Regular, 0o644, content, changed)
    }

    /// Adds all files below `folder`, in the order of their names, with the time [`TIME`].
    pub fn files_below(&mut self, folder: &Path) -> io::Result<()> {
        self.files_of(folder, Path::new(""))
    }

    fn files_of(&mut self, folder: &Path, below: &Path) -> io::Result<()> {
        let mut entries = fs::read_dir(folder.join(below))?.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let name = below.join(entry.file_name());
            if entry.file_type()?.is_dir() {
                self.files_of(folder, &name)?;
            } else {
                self.file(&name, &fs::read(entry.path())?, TIME)?;
            }
        }
        Ok(())
    }

    fn member(
        &mut self,
        name: &Path,
        kind: EntryType,
        mode: u32,
        content: &[u8],
        changed: u64,
    ) -> io::Result<()> {
        // `Builder::append_data` would, for a long name, add a member that is not in the ustar format.
        let mut header = Header::new_ustar();
        header.set_path(name)?;
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_size(content.len() as u64);
        header.set_mtime(changed);
        header.set_cksum();
        self.0.append(&header, content)
    }

    /// The whole archive.
    pub fn finish(self) -> io::Result<Vec<u8>> {
        self.0.into_inner()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn archives_are_ustar_and_the_files_of_a_folder_are_sorted_and_have_one_time() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("b")).unwrap();
        for name in ["c", "a", "b/x"] {
            fs::write(folder.path().join(name), name).unwrap();
        }
        let long = format!("lab3/{}/file", "long".repeat(30));
        let mut tar = Archive::begin();
        tar.folder("lab3", 7).unwrap();
        tar.file(Path::new(&long), b"text", 7).unwrap();
        tar.files_below(folder.path()).unwrap();
        let bytes = tar.finish().unwrap();
        assert_eq!(&bytes[257..263], b"ustar\0");
        let mut read = tar::Archive::new(&bytes[..]);
        let members = read.entries().unwrap().map(|entry| {
            let entry = entry.unwrap();
            (
                entry.path().unwrap().display().to_string(),
                entry.header().mtime().unwrap(),
            )
        });
        let expected = [
            ("lab3/", 7),
            (&long, 7),
            ("a", TIME),
            ("b/x", TIME),
            ("c", TIME),
        ];
        assert_eq!(
            members.collect::<Vec<_>>(),
            expected.map(|(name, time)| (name.to_string(), time))
        );
    }
}
