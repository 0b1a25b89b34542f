//! Makes a second workspace, which has the model answer in place of the working tree's solution.
//!
//! It consists of symbolic links, so cargo sees each file's own modification time, and rebuilds
//! only what has changed since the last comparison.

use anyhow::{Context, Result, ensure};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folder that has the model answer's files, under their paths in the workspace.
const MODEL_ANSWER_DIR: &str = "course/right/model";

/// Creates or updates the workspace in the folder `work`, and returns its root.
pub fn link_workspace(root: &Path, work: &Path) -> Result<PathBuf> {
    let model_answer = root.join(MODEL_ANSWER_DIR);
    ensure!(
        model_answer.is_dir(),
        "only the instructors' repository has the model answer. Omit MODEL_ANSWER"
    );
    let workspace = work.join("model-answer");
    link_overlay(root, &model_answer, &workspace)
        .with_context(|| format!("cannot create the workspace {}", workspace.display()))?;
    Ok(workspace)
}

/// Fills `destination` with links to the contents of `base`, but prefers the files of `overlay`.
/// `destination` keeps its own build folder.
fn link_overlay(base: &Path, overlay: &Path, destination: &Path) -> io::Result<()> {
    fs::create_dir_all(destination)?;
    for entry in fs::read_dir(destination)? {
        let path = entry?.path();
        if path.is_symlink() {
            fs::remove_file(path)?;
        }
    }
    for entry in fs::read_dir(base)? {
        let name = entry?.file_name();
        let original = base.join(&name);
        let replacement = overlay.join(&name);
        let link = destination.join(&name);
        if replacement.is_dir() {
            link_overlay(&original, &replacement, &link)?;
        } else if replacement.is_file() {
            symlink(replacement, link)?;
        } else if name != "target" && name != ".git" {
            symlink(original, link)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_model_answer_replaces_the_solution_only_in_the_new_workspace() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let root = folder.path();
        let work = root.join("target/compare");
        let error = link_workspace(root, &work).unwrap_err();
        assert!(error.to_string().contains("Omit MODEL_ANSWER"));

        fs::create_dir_all(root.join("raft"))?;
        fs::create_dir_all(root.join("course/right/model/raft"))?;
        fs::write(root.join("raft/lib.rs"), "provided")?;
        fs::write(root.join("raft/raft.rs"), "reference")?;
        for text in ["model", "edited model"] {
            fs::write(root.join("course/right/model/raft/raft.rs"), text)?;
            let linked = link_workspace(root, &work)?;
            assert_eq!(fs::read_to_string(linked.join("raft/raft.rs"))?, text);
            assert_eq!(fs::read_to_string(linked.join("raft/lib.rs"))?, "provided");
            assert_eq!(fs::read_to_string(root.join("raft/raft.rs"))?, "reference");
            assert!(!linked.join("target").exists());
        }
        Ok(())
    }
}
