//! Makes the pristine copy of the lab's workspace in which a submission is built.

use crate::starter::STARTER_DIR;
use anyhow::{Context, Result};
use handin::handout;
use handin::tar_writer::{FIXED_MTIME, TarWriter};
use lab::STUDENT_FILES;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use walkdir::WalkDir;

/// The top-level entries of the workspace that a build needs. The first entry must be a directory,
/// because copying it also creates the destination.
const WORKSPACE_PATHS_NEEDED_FOR_BUILD: [&str; 8] = [
    "labgob",
    "labrpc",
    "linearizability",
    "raft",
    "kvraft",
    "tools",
    "Cargo.toml",
    "Cargo.lock",
];

/// Copies the workspace at `from` to `to`, leaving out the files that students submit.
///
/// From a student's workspace, this copies the original handout and ignores any local changes. The
/// copy has the starter code in `course/starter`, like an instructor's workspace.
///
/// Every copied file gets the same old modification time. Git updates modification times even if
/// the contents are the same, which would make cargo rebuild the cached crates.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    let result = copy_handout(from, to).and_then(|()| remove_student_files(to));
    result.with_context(|| {
        format!(
            "cannot copy the lab's workspace from {} (--workspace)",
            from.display()
        )
    })
}

fn copy_handout(workspace: &Path, destination: &Path) -> Result<()> {
    let unpacked_handout = tempfile::tempdir()?;
    let source = if handout::unpack_pristine_files(workspace, unpacked_handout.path())? {
        move_student_files_to_starter_dir(unpacked_handout.path())?;
        unpacked_handout.path()
    } else {
        workspace
    };
    let mut paths = WORKSPACE_PATHS_NEEDED_FOR_BUILD.to_vec();
    if source.join(STARTER_DIR).exists() {
        paths.push(STARTER_DIR);
    }
    let mtime = Some(UNIX_EPOCH + Duration::from_secs(FIXED_MTIME));
    for path in paths {
        let from = source.join(path);
        let to = destination.join(path);
        if from.is_dir() {
            copy_dir(&from, &to, mtime)?;
        } else {
            copy_file(&from, &to, mtime)?;
        }
    }
    Ok(())
}

/// Moves the starter files of an unpacked handout to `course/starter`, which is where an
/// instructor's workspace keeps them.
fn move_student_files_to_starter_dir(handout: &Path) -> io::Result<()> {
    let starter_dir = handout.join(STARTER_DIR);
    fs::create_dir_all(&starter_dir)?;
    for file in STUDENT_FILES {
        fs::rename(handout.join(file.path), starter_dir.join(file.name))?;
    }
    Ok(())
}

/// Removes the files that students submit, and their module directories, from a workspace copy.
fn remove_student_files(workspace: &Path) -> Result<()> {
    for file in STUDENT_FILES {
        let path = workspace.join(file.path);
        // The workspace inside autograde.tar already lacks these files.
        if path.exists() {
            fs::remove_file(&path)?;
        }
        let module_dir = path.with_extension("");
        if module_dir.exists() {
            fs::remove_dir_all(module_dir)?;
        }
    }
    Ok(())
}

/// Creates empty placeholders for the files that students submit, so that cargo finds the sources
/// of every workspace member.
pub(crate) fn write_empty_student_files(workspace: &Path) -> Result<()> {
    for file in STUDENT_FILES {
        handin::write_atomically(&workspace.join(file.path), "")?;
    }
    Ok(())
}

/// Configures cargo in `workspace` to take all dependencies from the directory `vendor`, which is
/// absolute or relative to the workspace.
pub fn use_vendored_sources(workspace: &Path, vendor: &Path) -> Result<()> {
    let config = format!(
        "[source.crates-io]\nreplace-with = \"vendored\"\n\n[source.vendored]\ndirectory = {:?}\n",
        vendor.display().to_string()
    );
    handin::write_atomically(&workspace.join(".cargo/config.toml"), config)
}

/// Returns a hash of the names and contents of all files under `workspace`.
///
/// The hash function may change between Rust releases, so use the result only as a cache key.
pub fn fingerprint(workspace: &Path) -> io::Result<u64> {
    let mut archive = TarWriter::new();
    archive.add_tree(workspace)?;
    let mut hasher = DefaultHasher::new();
    archive.finish()?.hash(&mut hasher);
    Ok(hasher.finish())
}

/// Copies a directory recursively, skipping symlinks and special files. The copies get the
/// modification time `mtime`, or keep the original one if it is `None`.
///
/// If another thread removes `to`, this fails instead of creating it again.
pub(crate) fn copy_dir(from: &Path, to: &Path, mtime: Option<SystemTime>) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in WalkDir::new(from).min_depth(1) {
        let entry = entry?;
        let destination = to.join(entry.path().strip_prefix(from).map_err(io::Error::other)?);
        if entry.file_type().is_dir() && !destination.is_dir() {
            fs::create_dir(&destination)?;
        } else if entry.file_type().is_file() {
            copy_file(entry.path(), &destination, mtime)?;
        }
    }
    Ok(())
}

/// Copies a file and sets its modification time, which cargo uses to decide whether to rebuild.
/// If `mtime` is `None`, the copy keeps the original's time.
fn copy_file(from: &Path, to: &Path, mtime: Option<SystemTime>) -> io::Result<()> {
    fs::copy(from, to)?;
    let mtime = match mtime {
        Some(mtime) => mtime,
        None => fs::metadata(from)?.modified()?,
    };
    // Open it for reading, because the copy of a read-only file is read-only too.
    fs::File::open(to)?.set_modified(mtime)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;
    use tempfile::TempDir;

    fn copy_this_workspace() -> TempDir {
        let destination = tempfile::tempdir().unwrap();
        copy(&lab::workspace_root().unwrap(), destination.path()).unwrap();
        destination
    }

    #[test]
    fn fingerprint_depends_on_contents_but_not_on_mtime() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("lib.rs");
        let hash = |text: &str, mtime| {
            fs::write(&file, text).unwrap();
            fs::File::open(&file).unwrap().set_modified(mtime).unwrap();
            fingerprint(dir.path()).unwrap()
        };
        assert_eq!(hash("a", UNIX_EPOCH), hash("a", SystemTime::now()));
        assert_ne!(hash("a", UNIX_EPOCH), hash("b", UNIX_EPOCH));
    }

    #[test]
    fn a_submission_supplies_only_the_student_files() {
        let copy = copy_this_workspace();
        let read = |path: &str| fs::read_to_string(copy.path().join(path)).unwrap();
        for file in STUDENT_FILES {
            assert!(!copy.path().join(file.path).exists(), "{}", file.path);
        }

        let texts = ["a", "b", "c", "d"].map(str::to_string);
        let solution = handin::Solution {
            lab: lab::Lab::Three,
            files: STUDENT_FILES.iter().zip(texts).collect(),
        };
        solution.write_to(copy.path()).unwrap();
        assert_eq!(read("kvraft/src/server.rs"), "b");
        for crate_root in ["raft/src/lib.rs", "kvraft/src/lib.rs"] {
            assert!(read(crate_root).contains("#![forbid(unsafe_code)]"));
            let metadata = fs::metadata(copy.path().join(crate_root)).unwrap();
            let fixed_mtime = UNIX_EPOCH + Duration::from_secs(FIXED_MTIME);
            assert_eq!(metadata.modified().unwrap(), fixed_mtime);
        }
    }

    /// A copy of the workspace contains every package that the grader builds. This matters because
    /// the copy goes into autograde.tar, from which an autograder job builds the grader.
    #[test]
    fn a_copy_has_every_package_that_the_grader_builds() {
        let copy = copy_this_workspace();
        write_empty_student_files(copy.path()).unwrap();
        let output = Command::new(env!("CARGO"))
            .args(["metadata", "--no-deps", "--offline", "--format-version=1"])
            .current_dir(copy.path())
            .output()
            .unwrap();
        let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let packages = metadata["packages"].as_array().unwrap();
        for name in [
            "grade",
            "hunt-raft",
            "hunt-kvraft",
            "cost-raft",
            "cost-kvraft",
        ] {
            let is_member = packages.iter().any(|package| package["name"] == name);
            assert!(is_member, "{name} is missing");
        }
    }

    #[test]
    fn a_copy_has_every_file_that_the_grader_includes() {
        let copy = copy_this_workspace();
        let dirs = ["tools/grading", "tools/testing/lab"].map(|dir| copy.path().join(dir));
        for entry in dirs.iter().flat_map(WalkDir::new) {
            let path = entry.unwrap().into_path();
            if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                for rest in text.split("include_str!(\"").skip(1) {
                    let included = path.with_file_name(rest.split('"').next().unwrap());
                    assert!(included.is_file(), "{} is missing", included.display());
                }
            }
        }
    }
}
