//! The folders of one grading: everything that it writes lies below one root.

use anyhow::{Context, Result, ensure};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// How often to try to remove a folder, with a pause of 5 ms after each try.
const TRIES: usize = 400;

/// Whether programs in this folder can be run, as far as the system tells.
fn runs_programs(folder: &Path) -> bool {
    #[cfg(target_os = "linux")]
    if let Ok(system) = rustix::fs::statvfs(folder) {
        return !system
            .f_flag
            .contains(rustix::fs::StatVfsMountFlags::NOEXEC);
    }
    folder.exists()
}

/// The work folders. A temporary root is removed when this is dropped.
pub struct Folders {
    root: PathBuf,
    temporary_root: Option<TempDir>,
}

impl Folders {
    /// Makes the folders below `root`, which is emptied first; without a root, below a new temporary folder.
    pub fn make(root: Option<&Path>) -> Result<Folders> {
        let (root, temporary_root) = match root {
            Some(root) => (empty(root)?, None),
            None => {
                // Tests that run as another user must reach it.
                let mode = Permissions::from_mode(0o755);
                let made = tempfile::Builder::new()
                    .prefix("grade-")
                    .permissions(mode)
                    .tempdir();
                let made = made.context("cannot make a work folder; set TMPDIR or --work")?;
                (made.path().to_path_buf(), Some(made))
            }
        };
        // Landlock works on real paths, and /tmp is a link on some systems.
        let root = root
            .canonicalize()
            .with_context(|| format!("cannot find {}", root.display()))?;
        ensure!(
            runs_programs(&root),
            "{} does not allow programs to be run (noexec): choose another work folder with TMPDIR or --work",
            root.display()
        );
        let folders = Folders {
            root,
            temporary_root,
        };
        for folder in [folders.home(), folders.target()] {
            fs::create_dir_all(&folder)
                .with_context(|| format!("cannot make {}", folder.display()))?;
        }
        Ok(folders)
    }

    /// The folder because of which another user cannot reach what lies in the folders; None if others can.
    pub fn closed(&self) -> Option<&Path> {
        let has_mode = |folder: &Path, bits: u32| {
            fs::metadata(folder).is_ok_and(|data| data.permissions().mode() & bits == bits)
        };
        let needed = |folder| if folder == self.root { 0o005 } else { 0o001 };
        self.root
            .ancestors()
            .find(|folder| !has_mode(folder, needed(*folder)))
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn workspace(&self) -> PathBuf {
        self.root.join("workspace")
    }

    pub fn target(&self) -> PathBuf {
        self.root.join("target")
    }

    /// The home of compilers, also for their temporary files.
    pub fn home(&self) -> PathBuf {
        self.root.join("home")
    }

    /// Removes a temporary root now: `std::process::exit` drops nothing.
    pub fn remove(&self) {
        if self.temporary_root.is_some() {
            remove(&self.root);
        }
    }
}

/// Removes a folder into which another thread may be writing. The folder gets another name first: the thread's next write then fails, and no
/// new file keeps the folder from being removed.
pub fn remove(folder: &Path) {
    let renamed = folder.with_extension("removed");
    for _ in 0..TRIES {
        // Ignore errors: a leftover folder does no harm.
        if fs::rename(folder, &renamed).is_err() {
            // Nobody may rename what lies in a folder of somebody else's.
            let _ = fs::remove_dir_all(folder);
        }
        let _ = fs::remove_dir_all(&renamed);
        // The thread may have made the folder again.
        if !folder.exists() && !renamed.exists() {
            return;
        }
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Makes the folder, or empties it.
fn empty(root: &Path) -> Result<PathBuf> {
    let emptied = || {
        let root = std::path::absolute(root)?;
        if root.exists() {
            fs::remove_dir_all(&root)?;
        }
        fs::create_dir_all(&root)?;
        Ok::<_, std::io::Error>(root)
    };
    emptied().with_context(|| format!("cannot empty the work folder {} (--work)", root.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace;

    #[test]
    fn a_temporary_root_vanishes_and_a_named_one_stays() {
        for end in [|folders: Folders| folders.remove(), drop] {
            let temporary = Folders::make(None).unwrap();
            let root = temporary.root().to_path_buf();
            assert!(root.join("home").is_dir());
            end(temporary);
            assert!(!root.exists());
        }

        let named = tempfile::tempdir().unwrap();
        fs::write(named.path().join("old"), "").unwrap();
        let folders = Folders::make(Some(named.path())).unwrap();
        drop(folders);
        assert!(named.path().join("home").is_dir() && !named.path().join("old").exists());
    }

    #[test]
    fn a_folder_that_is_being_filled_is_removed() {
        let from = tempfile::tempdir().unwrap();
        for path in (0..3000).map(|i| from.path().join(format!("{}/{i}", i / 10))) {
            handin::write(&path, "text").unwrap();
        }
        let folders = Folders::make(None).unwrap();
        let copy = || workspace::copy_folder(from.path(), &folders.workspace(), None);
        std::thread::scope(|scope| {
            let copying = scope.spawn(copy);
            while !folders.workspace().exists() {}
            folders.remove();
            // An error, unless all was copied before.
            let _ = copying.join().unwrap();
        });
        assert!(!folders.root().exists());
    }

    #[test]
    fn the_folder_that_others_cannot_enter_is_named() {
        let outer = tempfile::tempdir().unwrap();
        fs::set_permissions(outer.path(), Permissions::from_mode(0o755)).unwrap();
        let folders = Folders::make(Some(&outer.path().join("work"))).unwrap();
        assert_eq!(folders.closed(), None);
        fs::set_permissions(outer.path(), Permissions::from_mode(0o700)).unwrap();
        assert_eq!(
            folders.closed(),
            Some(&*outer.path().canonicalize().unwrap())
        );
    }
}
