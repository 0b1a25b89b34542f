//! The scratch directory in which one submission is built and tested.

use anyhow::{Context, Result, ensure};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tempfile::TempDir;

/// The file that marks a `--work` directory as the grader's own. The grader never deletes anything
/// in a directory that lacks this file.
const WORK_DIR_MARKER_FILE_NAME: &str = ".grade-work-dir";

const WORK_DIR_MARKER_FILE_TEXT: &str =
    "`grade --work` created this folder and deletes everything in it on each run.\n";

/// If the grader fails while less disk space than this is free, its error message mentions the
/// disk. The threshold is above zero because a compiler that runs out of space deletes its partial
/// output.
const LOW_DISK_SPACE_MIB: u64 = 100;

const MAX_REMOVE_ATTEMPTS: usize = 400;

const REMOVE_RETRY_DELAY: Duration = Duration::from_millis(5);

/// The permission bit that lets other users enter a directory.
const OTHERS_EXECUTE_MODE: u32 = 0o001;

/// The permission bits that let other users enter and list a directory.
const OTHERS_READ_EXECUTE_MODE: u32 = 0o005;

/// The scratch directory of one grading job. If it is temporary, dropping this value removes it.
pub struct WorkDir {
    root: PathBuf,
    temp_dir: Option<TempDir>,
    _lock: Option<DirLock>,
}

/// A lock on the `--work` directory, which keeps other graders out.
struct DirLock(File);

impl Drop for DirLock {
    fn drop(&mut self) {
        // Closing the file would not release the lock while a newly forked child still has it open.
        let _ = flock(&self.0, FlockOperation::Unlock);
    }
}

impl WorkDir {
    /// Sets up the work directory at `path`, or in a new temporary directory if `path` is `None`.
    ///
    /// # Errors
    /// Fails, without deleting anything, if `path` contains files and was not created by the
    /// grader, or if another grader is using it.
    pub fn create(path: Option<&Path>) -> Result<WorkDir> {
        let mut temp_dir = None;
        let mut lock = None;
        let root = match path {
            Some(path) => {
                lock = Some(create_and_lock_dir(path)?);
                claim_and_empty_dir(path)?;
                path
            }
            None => temp_dir.insert(create_temp_dir()?).path(),
        };
        // Landlock needs real paths, and /tmp is a symlink on some systems.
        let root = root
            .canonicalize()
            .with_context(|| format!("cannot find {}", root.display()))?;
        ensure!(
            allows_execution(&root),
            "{} is on a file system that is mounted noexec. Choose another work folder with TMPDIR \
             or --work.",
            root.display()
        );
        let work_dir = WorkDir {
            root,
            temp_dir,
            _lock: lock,
        };
        for dir in [work_dir.home_dir(), work_dir.target_dir()] {
            fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        }
        Ok(work_dir)
    }

    /// Lets other users enter and list the work directory, so that tests can run as another user.
    ///
    /// # Errors
    /// Fails if a parent directory keeps other users out. Parent directories are never changed.
    pub fn open_to_other_users(&self) -> Result<()> {
        if let Ok(metadata) = fs::metadata(&self.root) {
            let mode = metadata.permissions().mode() | OTHERS_READ_EXECUTE_MODE;
            // If this fails, the loop below reports the directory.
            let _ = fs::set_permissions(&self.root, Permissions::from_mode(mode));
        }
        for dir in self.root.ancestors() {
            let required = if dir == self.root {
                OTHERS_READ_EXECUTE_MODE
            } else {
                OTHERS_EXECUTE_MODE
            };
            let mode = fs::metadata(dir).map_or(0, |metadata| metadata.permissions().mode());
            ensure!(
                mode & required == required,
                "other users cannot enter {}. When the grader runs as root, tests run as another \
                 user. Run `chmod o+rx` on that folder, or choose another work folder with TMPDIR \
                 or --work.",
                dir.display()
            );
        }
        Ok(())
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Returns the directory that holds the copy of the lab's workspace.
    pub fn workspace_dir(&self) -> PathBuf {
        self.root.join("workspace")
    }

    /// Returns cargo's target directory.
    pub fn target_dir(&self) -> PathBuf {
        self.root.join("target")
    }

    /// Returns the directory that serves as `HOME` and `TMPDIR` during builds.
    pub fn home_dir(&self) -> PathBuf {
        self.root.join("home")
    }

    /// Returns a sentence that states the free space on this directory's disk, if it is low.
    pub fn describe_low_disk_space(&self) -> Option<String> {
        let disk = rustix::fs::statvfs(&self.root).ok()?;
        let free_mib = disk.f_bavail.saturating_mul(disk.f_frsize) >> 20;
        (free_mib < LOW_DISK_SPACE_MIB)
            .then(|| format!("The work folder's disk has only {free_mib} MiB free."))
    }

    /// Removes the directory now if it is temporary. Call this before `std::process::exit`, which
    /// does not run destructors.
    pub fn remove_if_temporary(&self) {
        if self.temp_dir.is_some() {
            force_remove_dir(&self.root);
        }
    }
}

fn create_temp_dir() -> Result<TempDir> {
    tempfile::Builder::new()
        .prefix("grade-")
        // Tests that run as another user must be able to enter it.
        .permissions(Permissions::from_mode(0o755))
        .tempdir()
        .context("cannot create a temporary work folder (set TMPDIR or use --work)")
}

/// Creates `dir` if necessary, and locks it.
fn create_and_lock_dir(dir: &Path) -> Result<DirLock> {
    let context = || format!("cannot use {} as the work folder (--work)", dir.display());
    fs::create_dir_all(dir).with_context(context)?;
    let file = File::open(dir).with_context(context)?;
    // Some network file systems cannot lock a directory, so other errors are ignored.
    ensure!(
        flock(&file, FlockOperation::NonBlockingLockExclusive) != Err(Errno::WOULDBLOCK),
        "--work {}: another grader is using this folder. Give each grader its own.",
        dir.display()
    );
    Ok(DirLock(file))
}

/// Empties the directory `dir`, and leaves in it only the file that marks it as the
/// grader's work directory.
///
/// Fails without deleting anything if `dir` has other files but no marker.
fn claim_and_empty_dir(dir: &Path) -> Result<()> {
    let context = || format!("cannot use {} as the work folder (--work)", dir.display());
    let marker = dir.join(WORK_DIR_MARKER_FILE_NAME);
    if marker.is_file() {
        return remove_all_but_marker(dir).with_context(context);
    }
    let is_empty = fs::read_dir(dir).with_context(context)?.next().is_none();
    ensure!(
        is_empty,
        "--work {}: this folder is not empty and is not marked as a work folder, so nothing was \
         deleted. Name a new or empty folder.",
        dir.display()
    );
    fs::write(marker, WORK_DIR_MARKER_FILE_TEXT).with_context(context)
}

/// Deletes everything in `dir` except the file that marks it as a work directory. Symlinks are not
/// followed. The marker stays so that, if this run is interrupted, the next run is still allowed to
/// empty the directory.
fn remove_all_but_marker(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name() == WORK_DIR_MARKER_FILE_NAME {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Returns false if `dir` does not exist or is on a file system that is mounted `noexec`.
fn allows_execution(dir: &Path) -> bool {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    if let Ok(file_system) = rustix::fs::statvfs(dir) {
        let noexec = rustix::fs::StatVfsMountFlags::NOEXEC;
        return !file_system.f_flag.contains(noexec);
    }
    dir.exists()
}

/// Removes a temporary directory, even while another thread is writing files into it.
///
/// The directory is first renamed to have the extension `removed`. That makes the other thread's
/// next write fail, so no new file can block the removal. Errors are ignored, because a leftover
/// directory does no harm.
pub fn force_remove_dir(dir: &Path) {
    let renamed = dir.with_extension("removed");
    for _ in 0..MAX_REMOVE_ATTEMPTS {
        if fs::rename(dir, &renamed).is_err() {
            // Renaming fails if the parent directory belongs to another user.
            let _ = fs::remove_dir_all(dir);
        }
        let _ = fs::remove_dir_all(&renamed);
        // The other thread may have created the directory again.
        if !dir.exists() && !renamed.exists() {
            return;
        }
        std::thread::sleep(REMOVE_RETRY_DELAY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace;

    fn sorted_file_names(dir: &Path) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn a_temporary_dir_is_removed_explicitly_or_on_drop() {
        for finish in [|work_dir: WorkDir| work_dir.remove_if_temporary(), drop] {
            let work_dir = WorkDir::create(None).unwrap();
            let root = work_dir.root().to_path_buf();
            assert!(work_dir.home_dir().is_dir());
            finish(work_dir);
            assert!(!root.exists());
        }
    }

    #[test]
    fn an_absent_or_empty_dir_is_used_kept_and_emptied_on_the_next_run() {
        let empty = tempfile::tempdir().unwrap();
        let parent = tempfile::tempdir().unwrap();
        for dir in [empty.path(), &parent.path().join("absent/work")] {
            WorkDir::create(Some(dir)).unwrap().remove_if_temporary();
            fs::write(dir.join("old"), "").unwrap();
            fs::write(dir.join("target/old"), "").unwrap();

            WorkDir::create(Some(dir)).unwrap();
            assert_eq!(
                sorted_file_names(dir),
                [WORK_DIR_MARKER_FILE_NAME, "home", "target"]
            );
            assert!(!dir.join("target/old").exists());
        }
    }

    #[test]
    fn a_dir_with_the_users_files_is_refused_and_left_unchanged() {
        for name in ["thesis.tex", ".hidden", "target"] {
            let dir = tempfile::tempdir().unwrap();
            fs::write(dir.path().join(name), "precious").unwrap();
            let error = WorkDir::create(Some(dir.path())).err().unwrap();
            assert!(error.to_string().contains("is not empty"), "{error}");
            assert_eq!(sorted_file_names(dir.path()), [name]);
        }
    }

    #[test]
    fn a_dir_that_another_grader_is_using_is_refused_and_left_unchanged() {
        let dir = tempfile::tempdir().unwrap();
        let first = WorkDir::create(Some(dir.path())).unwrap();
        let artifact = first.target_dir().join("artifact");
        fs::write(&artifact, "").unwrap();
        let error = WorkDir::create(Some(dir.path())).err().unwrap();
        assert!(error.to_string().contains("another grader"), "{error}");
        assert!(artifact.exists());
    }

    #[test]
    fn emptying_does_not_follow_symlinks() {
        let outside = tempfile::tempdir().unwrap();
        fs::write(outside.path().join("precious"), "").unwrap();
        let dir = tempfile::tempdir().unwrap();
        WorkDir::create(Some(dir.path())).unwrap();
        std::os::unix::fs::symlink(outside.path(), dir.path().join("link")).unwrap();

        WorkDir::create(Some(dir.path())).unwrap();
        assert!(!dir.path().join("link").exists());
        assert!(outside.path().join("precious").exists());
    }

    #[test]
    fn removal_succeeds_while_another_thread_writes() {
        let source = tempfile::tempdir().unwrap();
        for i in 0..3000 {
            handin::write_atomically(&source.path().join(format!("{}/{i}", i / 10)), "text")
                .unwrap();
        }
        let work_dir = WorkDir::create(None).unwrap();
        let destination = work_dir.workspace_dir();
        std::thread::scope(|scope| {
            let copier = scope.spawn(|| workspace::copy_dir(source.path(), &destination, None));
            while !destination.exists() {}
            work_dir.remove_if_temporary();
            // The copy fails unless it finished first.
            let _ = copier.join().unwrap();
        });
        assert!(!work_dir.root().exists());
    }

    #[test]
    fn opening_to_other_users_changes_the_work_dir_but_not_its_parents() {
        let set_mode = |dir: &Path, mode| fs::set_permissions(dir, Permissions::from_mode(mode));
        let parent = tempfile::tempdir().unwrap();
        let work_dir = WorkDir::create(Some(&parent.path().join("work"))).unwrap();
        set_mode(parent.path(), 0o755).unwrap();
        set_mode(work_dir.root(), 0o700).unwrap();
        work_dir.open_to_other_users().unwrap();

        set_mode(parent.path(), 0o700).unwrap();
        let error = work_dir.open_to_other_users().unwrap_err().to_string();
        let blocked = parent.path().canonicalize().unwrap();
        let expected_start = format!("other users cannot enter {}. ", blocked.display());
        assert!(error.starts_with(&expected_start), "{error}");
    }
}
