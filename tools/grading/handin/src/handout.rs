//! The pristine copy of the handout's source files, including the starter code.
//!
//! For the files that students do not submit, the grader uses these originals, regardless of any
//! changes that a student made. `make lab3.tar` stores them in an archive inside the handout. A
//! clone of the repository has no such archive, because git tracks the changes there.

use crate::solution::Solution;
use anyhow::{Context, Result};
use flate2::read::GzDecoder;
use lab::{PRISTINE_ARCHIVE_PATH, STUDENT_FILES, StudentFile};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use tar::Archive;

/// Opens the workspace's archive of pristine files, or returns `None` if it has none.
fn open_archive(workspace: &Path) -> Result<Option<Archive<GzDecoder<File>>>> {
    let path = workspace.join(PRISTINE_ARCHIVE_PATH);
    if !path.exists() {
        return Ok(None);
    }
    let file = File::open(&path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(Some(Archive::new(GzDecoder::new(file))))
}

/// Unpacks the pristine handout files into `destination`. Returns false if the workspace has no
/// archive of them.
pub fn unpack_pristine_files(workspace: &Path, destination: &Path) -> Result<bool> {
    let Some(mut archive) = open_archive(workspace)? else {
        return Ok(false);
    };
    // Every release gives its files the same date, so cargo would reuse an earlier release's build.
    archive.set_preserve_mtime(false);
    archive
        .unpack(destination)
        .with_context(|| format!("cannot unpack {PRISTINE_ARCHIVE_PATH}"))?;
    Ok(true)
}

/// Returns the path and the contents of each pristine file. The list is empty if the workspace has
/// no archive of them.
fn read_pristine_files(workspace: &Path) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut files = Vec::new();
    if let Some(mut archive) = open_archive(workspace)? {
        for entry in archive.entries()? {
            let mut entry = entry.with_context(|| format!("{PRISTINE_ARCHIVE_PATH} is damaged"))?;
            let mut contents = Vec::new();
            entry.read_to_end(&mut contents)?;
            files.push((entry.path()?.into_owned(), contents));
        }
    }
    Ok(files)
}

/// Returns the paths of the handout files that were modified or deleted in `workspace`, other than
/// those that students write. The list is empty if the workspace has no archive to compare with.
pub fn modified_files(workspace: &Path) -> Result<Vec<String>> {
    let mut modified = Vec::new();
    for (path, pristine) in read_pristine_files(workspace)? {
        // Cargo may update the lock file without the student's knowledge.
        let may_change = path == Path::new("Cargo.lock")
            || STUDENT_FILES.iter().any(|own| path == Path::new(own.path));
        let is_unchanged = fs::read(workspace.join(&path))
            .is_ok_and(|current| eq_ignoring_line_endings(&current, &pristine));
        if !may_change && !is_unchanged {
            modified.push(path.display().to_string());
        }
    }
    Ok(modified)
}

/// Returns the files of `solution` that still have the starter code, apart from comments and
/// formatting. The list is empty if the workspace has no archive to compare with.
pub fn starter_files(workspace: &Path, solution: &Solution) -> Result<Vec<&'static StudentFile>> {
    let mut unchanged = Vec::new();
    for (path, starter) in read_pristine_files(workspace)? {
        for (file, text) in &solution.files {
            if path == Path::new(file.path) && rules::is_same_code(text, str::from_utf8(&starter)?)
            {
                unchanged.push(*file);
            }
        }
    }
    Ok(unchanged)
}

/// Compares two files, ignoring carriage returns, because git adds them on some systems.
fn eq_ignoring_line_endings(a: &[u8], b: &[u8]) -> bool {
    let is_significant = |byte: &&u8| **byte != b'\r';
    let a = a.iter().filter(is_significant);
    let b = b.iter().filter(is_significant);
    a.eq(b)
}
