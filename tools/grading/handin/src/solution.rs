//! A student's source code for one lab, whether it came from a workspace, an archive or loose
//! files.

use crate::atomic_write::write_atomically;
use crate::inline_modules::split_inlined_modules;
use anyhow::Result;
use lab::{Lab, StudentFile};
use std::path::Path;

/// The source code that a student wrote for one lab.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Solution {
    /// The lab that the code is for.
    pub lab: Lab,
    /// Each of the lab's student files and its text as submitted, with its modules inlined.
    pub files: Vec<(&'static StudentFile, String)>,
}

impl Solution {
    /// Returns the workspace path and the text of every source file, with each inlined module split
    /// back into its own file.
    pub fn sources(&self) -> impl Iterator<Item = (String, String)> {
        self.files
            .iter()
            .flat_map(|(file, text)| split_inlined_modules(file.path, text))
    }

    /// Returns every piece of forbidden code in the source files.
    pub fn violations(&self) -> impl Iterator<Item = rules::Violation> {
        self.sources().flat_map(|(path, text)| {
            let name = path.split_once("/src/").map_or(&*path, |(_, name)| name);
            rules::check_source(name, &text)
        })
    }

    /// Writes the source files to their paths in `workspace`.
    pub fn write_to(&self, workspace: &Path) -> Result<()> {
        for (path, text) in self.sources() {
            write_atomically(&workspace.join(path), text)?;
        }
        Ok(())
    }
}
