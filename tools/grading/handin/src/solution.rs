//! What a student has written for a lab, wherever it comes from: a workspace, an archive or loose files.

use crate::modules::unfold;
use anyhow::Result;
use lab::{Lab, StudentFile};
use std::path::Path;

/// A solution.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Solution {
    /// The lab that it is for.
    pub lab: Lab,
    /// The lab's files as they are handed in: each with its modules in it.
    pub files: Vec<(&'static StudentFile, String)>,
}

impl Solution {
    /// All source files as the student knows them, with their paths in the workspace. Each module has one.
    pub fn sources(&self) -> impl Iterator<Item = (String, String)> {
        self.files
            .iter()
            .flat_map(|(file, text)| unfold(file.path, text))
    }

    /// What breaks a rule for hand-ins.
    pub fn violations(&self) -> impl Iterator<Item = rules::Violation> {
        self.sources().flat_map(|(path, text)| {
            let name = path.split_once("/src/").map_or(&*path, |(_, name)| name);
            rules::check(name, &text)
        })
    }

    /// Writes the source files into a workspace.
    pub fn lay(&self, workspace: &Path) -> Result<()> {
        self.sources()
            .try_for_each(|(path, text)| crate::write(&workspace.join(path), text))
    }
}
