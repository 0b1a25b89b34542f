//! Deprecated aliases for the names that earlier releases exported.

use crate::atomic_write::write_atomically;
use crate::inline_modules::MAX_FILE_BYTES;
use crate::solution::Solution;
use crate::tar_writer::TarWriter;
use anyhow::Result;
use std::io;
use std::path::Path;

#[doc(hidden)]
#[deprecated(note = "renamed to `MAX_FILE_BYTES`")]
pub const LARGEST_FILE: u64 = MAX_FILE_BYTES;

#[doc(hidden)]
#[deprecated(note = "renamed to `write_atomically`")]
pub fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    write_atomically(path, content)
}

impl Solution {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `write_to`")]
    pub fn lay(&self, workspace: &Path) -> Result<()> {
        self.write_to(workspace)
    }
}

impl TarWriter {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `new`")]
    pub fn begin() -> TarWriter {
        TarWriter::new()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `add_directory`")]
    pub fn folder(&mut self, name: &str, mtime: u64) -> io::Result<()> {
        self.add_directory(name, mtime)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `add_file`")]
    pub fn file(&mut self, name: &Path, content: &[u8], mtime: u64) -> io::Result<()> {
        self.add_file(name, content, mtime)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `add_tree`")]
    pub fn files_below(&mut self, root: &Path) -> io::Result<()> {
        self.add_tree(root)
    }
}

#[doc(hidden)]
pub mod given {
    use crate::handout::{modified_files, unpack_pristine_files};
    use anyhow::Result;
    use std::path::Path;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `handout::unpack_pristine_files`")]
    pub fn unpack(workspace: &Path, to: &Path) -> Result<bool> {
        unpack_pristine_files(workspace, to)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `handout::modified_files`")]
    pub fn changed(workspace: &Path) -> Result<Vec<String>> {
        modified_files(workspace)
    }
}

#[doc(hidden)]
pub mod modules {
    use crate::inline_modules::{self, SourceLoader};
    use anyhow::Result;
    use std::path::Path;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `inline_modules::SourceLoader`")]
    pub type Find<'a> = SourceLoader<'a>;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `inline_modules::read_with_inlined_modules`")]
    pub fn fold(workspace: &Path, path: &str) -> Result<String> {
        inline_modules::read_with_inlined_modules(workspace, path)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `inline_modules::load_with_inlined_modules`")]
    pub fn fold_found(find: SourceLoader<'_>, file: &Path, path: &str) -> Result<String> {
        inline_modules::load_with_inlined_modules(find, file, path)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `inline_modules::split_inlined_modules`")]
    pub fn unfold(path: &str, text: &str) -> Vec<(String, String)> {
        inline_modules::split_inlined_modules(path, text)
    }
}

#[doc(hidden)]
pub mod ustar {
    use crate::tar_writer::{FIXED_MTIME, TarWriter};

    #[doc(hidden)]
    #[deprecated(note = "renamed to `tar_writer::FIXED_MTIME`")]
    pub const TIME: u64 = FIXED_MTIME;

    #[doc(hidden)]
    #[deprecated(note = "renamed to `tar_writer::TarWriter`")]
    pub type Archive = TarWriter;
}
