//! Finds the lab's workspace at run time.

use std::path::{Path, PathBuf};
use std::{env, fmt};

/// Files that every copy of the workspace has, including the handout and the grader's copy.
const WORKSPACE_MARKER_FILES: [&str; 3] = ["Cargo.toml", "labrpc/Cargo.toml", "raft/Cargo.toml"];

/// Returns the root folder of the workspace that the running program belongs to.
///
/// The search goes upwards from three places, in this order: the package that cargo is running,
/// the program's executable, and the current directory. No path is compiled in, because a copied
/// or renamed workspace reuses the programs that were built in the original.
pub fn workspace_root() -> Result<PathBuf, WorkspaceNotFound> {
    let starting_points = [
        env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from),
        env::current_exe().ok(),
        env::current_dir().ok(),
    ];
    find_workspace_above(starting_points.into_iter().flatten())
}

/// Returns the folder in which cargo builds `workspace`, as far as its environment variables tell.
pub fn build_dir(workspace: &Path) -> PathBuf {
    let configured = ["CARGO_TARGET_DIR", "CARGO_BUILD_TARGET_DIR"]
        .into_iter()
        .filter_map(env::var_os)
        .find(|dir| !dir.is_empty());
    workspace.join(configured.unwrap_or("target".into()))
}

fn find_workspace_above(
    starting_points: impl IntoIterator<Item = PathBuf>,
) -> Result<PathBuf, WorkspaceNotFound> {
    for start in starting_points {
        // A relative path would match the current directory through its empty ancestor.
        if !start.is_absolute() {
            continue;
        }
        if let Some(root) = start.ancestors().find(|folder| is_workspace(folder)) {
            return Ok(root.to_path_buf());
        }
    }
    Err(WorkspaceNotFound)
}

fn is_workspace(folder: &Path) -> bool {
    WORKSPACE_MARKER_FILES
        .iter()
        .all(|file| folder.join(file).is_file())
}

/// The error that [`workspace_root`] returns when the program runs outside any workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkspaceNotFound;

impl fmt::Display for WorkspaceNotFound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("cannot find the lab's workspace. Run this command from the lab's folder")
    }
}

impl std::error::Error for WorkspaceNotFound {}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn create_workspace(root: &Path) {
        for file in WORKSPACE_MARKER_FILES {
            let path = root.join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, "").unwrap();
        }
    }

    #[test]
    fn prefers_the_first_starting_point_inside_a_workspace() {
        let folder = tempfile::tempdir().unwrap();
        let original = folder.path().join("original");
        let copy = folder.path().join("copy");
        create_workspace(&original);
        create_workspace(&copy);

        let starting_points = [
            folder.path().join("renamed/tools/debugging/play"),
            copy.join("tools/debugging/play"),
            original.join("target/debug/play"),
        ];
        assert_eq!(find_workspace_above(starting_points), Ok(copy));
    }

    #[test]
    fn fails_outside_a_workspace() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("Cargo.toml"), "").unwrap();
        assert_eq!(
            find_workspace_above([folder.path().to_path_buf()]),
            Err(WorkspaceNotFound)
        );
    }
}
