//! Creates files and folders so that they survive a power cut.

use crate::pinned::PinnedPath;
use anyhow::{Context, Result, ensure};
use rustix::fs::{AtFlags, Mode, OFlags, openat, renameat, unlinkat};
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The permissions of a file that only its owner can use.
const PRIVATE_MODE: Mode = Mode::RUSR.union(Mode::WUSR);

/// A file's name in an open folder. Every operation stays in that folder, even if the folder is
/// moved and another one takes its path.
#[derive(Clone)]
pub(crate) struct FolderEntry {
    folder: Arc<PinnedPath>,
    /// The path that messages show. Operations use only its last component.
    path: PathBuf,
}

impl FolderEntry {
    /// Creates the entry for `path`, whose parent is the open `folder`.
    pub(crate) fn new(folder: PinnedPath, path: PathBuf) -> FolderEntry {
        let folder = Arc::new(folder);
        FolderEntry { folder, path }
    }

    /// Opens the folder that contains `path`. The file itself need not exist.
    pub(crate) fn from_path(path: &Path) -> io::Result<FolderEntry> {
        if path.as_os_str().as_bytes().ends_with(b"/") {
            return Err(ErrorKind::IsADirectory.into());
        }
        let folder = PinnedPath::open(parent(path))?;
        Ok(FolderEntry::new(folder, path.to_path_buf()))
    }

    pub(crate) fn with_extension(&self, extension: &str) -> FolderEntry {
        self.sibling(self.path.with_extension(extension))
    }

    fn with_suffix(&self, suffix: &str) -> FolderEntry {
        let mut path = self.path.clone().into_os_string();
        path.push(suffix);
        self.sibling(path.into())
    }

    fn sibling(&self, path: PathBuf) -> FolderEntry {
        let folder = self.folder.clone();
        FolderEntry { folder, path }
    }

    pub(crate) fn folder(&self) -> &PinnedPath {
        &self.folder
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }

    fn open(&self, flags: OFlags, mode: Mode) -> io::Result<File> {
        let flags = flags | OFlags::CLOEXEC;
        Ok(openat(self.folder.file(), self.name(), flags, mode)?.into())
    }

    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        let mut file = self.open(OFlags::RDONLY, Mode::empty())?;
        let mut contents = Vec::new();
        file.read_to_end(&mut contents)?;
        Ok(contents)
    }

    /// Creates or empties a file that only its owner can read.
    pub(crate) fn create(&self) -> io::Result<File> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::TRUNC;
        self.open(flags, PRIVATE_MODE)
    }

    /// Atomically creates or replaces a file that only its owner can read, and syncs it to the
    /// disk. A crash leaves either the old contents or the new ones. Returns the open file.
    pub(crate) fn write(&self, contents: &[u8]) -> Result<File> {
        let write = || -> io::Result<File> {
            let file = self.write_through(&self.with_suffix(".new"), contents)?;
            self.sync_folder()?;
            Ok(file)
        };
        write().with_context(|| describe_write_error(&self.path))
    }

    /// Writes and syncs `temporary`, and renames it to this entry. A failure removes `temporary`.
    fn write_through(&self, temporary: &FolderEntry, contents: &[u8]) -> io::Result<File> {
        let mut file = temporary.create()?;
        let mut write = || {
            file.write_all(contents)?;
            file.sync_all()?;
            temporary.rename_to(self)
        };
        if let Err(error) = write() {
            temporary.remove();
            return Err(error);
        }
        Ok(file)
    }

    /// Renames the file. The new name is on the disk only after [`FolderEntry::sync_folder`].
    pub(crate) fn rename_to(&self, target: &FolderEntry) -> io::Result<()> {
        let from = self.folder.file();
        let to = target.folder.file();
        Ok(renameat(from, self.name(), to, target.name())?)
    }

    pub(crate) fn sync_folder(&self) -> io::Result<()> {
        self.folder.file().sync_all()
    }

    /// Removes the file if possible. This cleans up after another error, which matters more.
    pub(crate) fn remove(&self) {
        let _ = unlinkat(self.folder.file(), self.name(), AtFlags::empty());
    }
}

/// Performs [`FolderEntry::write`] in the folder that `path` leads to now.
pub(crate) fn write(path: &Path, contents: &[u8]) -> Result<()> {
    let entry = FolderEntry::from_path(path).with_context(|| describe_write_error(path))?;
    entry.write(contents)?;
    Ok(())
}

/// Like [`write()`], but for a new file among the user's own. A failure leaves no file behind.
pub(crate) fn write_new(path: &Path, contents: &[u8]) -> Result<()> {
    ensure!(!path.exists(), "{} already exists", path.display());
    let write = || -> io::Result<()> {
        let entry = FolderEntry::from_path(path)?;
        // With a fixed suffix, this could be the name of one of the user's files.
        let temporary = entry.with_suffix(&format!(".{:016x}.new", rand::random::<u64>()));
        entry.write_through(&temporary, contents)?;
        if let Err(error) = entry.sync_folder() {
            entry.remove();
            return Err(error);
        }
        Ok(())
    };
    write().with_context(|| describe_write_error(path))
}

fn describe_write_error(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// Creates a folder and its missing ancestors, and waits until their names are on the disk.
pub(crate) fn create_folder(folder: &Path) -> io::Result<()> {
    let is_missing = |path: &&Path| *path != Path::new("") && !path.exists();
    let new_folders: Vec<&Path> = folder.ancestors().take_while(is_missing).collect();
    fs::create_dir_all(folder)?;
    for new_folder in new_folders {
        File::open(parent(new_folder))?.sync_all()?;
    }
    Ok(())
}

fn parent(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| *parent != Path::new(""));
    parent.unwrap_or(Path::new("."))
}
