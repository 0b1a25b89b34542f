//! Notices when a path no longer leads to the file or folder that was opened there.
//!
//! An open file stays writable after it is deleted or moved, so a write cannot show that.

use anyhow::{Context, Result, bail};
use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{self, Path, PathBuf};

/// An open file or folder, and the path at which it belongs.
pub struct PinnedPath {
    path: PathBuf,
    /// A relative path would follow the working directory if that was moved.
    absolute_path: PathBuf,
    /// While this is open, no other file can get its ID.
    file: File,
    id: String,
}

impl PinnedPath {
    /// Opens the file or folder at `path` for reading.
    pub fn open(path: &Path) -> io::Result<PinnedPath> {
        PinnedPath::new(path, File::open(path)?)
    }

    /// Pins `path` to a file that is already open.
    pub fn new(path: &Path, file: File) -> io::Result<PinnedPath> {
        Ok(PinnedPath {
            path: path.to_path_buf(),
            absolute_path: path::absolute(path)?,
            id: format_id(&file.metadata()?),
            file,
        })
    }

    /// Returns the device and inode numbers, which are the same in every process.
    pub fn id(&self) -> &str {
        &self.id
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn file(&self) -> &File {
        &self.file
    }

    /// Fails unless the path still leads to the open file or folder.
    pub fn check(&self) -> Result<()> {
        let name = self.path.display();
        match fs::metadata(&self.absolute_path) {
            Ok(found) if format_id(&found) == self.id => Ok(()),
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(error).context(format!("{name} cannot be accessed"))
            }
            _ => bail!("{name} was deleted or moved"),
        }
    }
}

fn format_id(metadata: &Metadata) -> String {
    format!("{}:{}", metadata.dev(), metadata.ino())
}
