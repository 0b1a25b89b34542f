//! The pristine copy of the handout's source files, including the starter code.
//!
//! For the files that students do not submit, the grader uses these originals, regardless of any
//! changes that a student made. `make lab3.tar` stores them in an archive inside the handout. A
//! clone of the repository has no such archive, because git tracks the changes there.

use crate::atomic_write::write_atomically;
use crate::solution::Solution;
use anyhow::{Context, Result};
use flate2::read::GzDecoder;
use lab::{PRISTINE_ARCHIVE_PATH, STUDENT_FILES, StudentFile};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};
use tar::Archive;
use walkdir::WalkDir;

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

/// Makes `destination` a copy of the pristine handout with `solution` in it. Files that are already
/// right keep their dates, so that cargo can reuse its last build of the copy.
pub fn update_pristine_copy(
    workspace: &Path,
    solution: &Solution,
    destination: &Path,
) -> Result<()> {
    let mut files = BTreeMap::from_iter(read_pristine_files(workspace)?);
    for (path, text) in solution.sources() {
        files.insert(path.into(), text.into_bytes());
    }
    let entries = WalkDir::new(destination).contents_first(true);
    for entry in entries.into_iter().flatten() {
        let path = entry.path();
        if entry.file_type().is_dir() {
            // This removes only an empty folder, which cargo could take for a broken package.
            let _ = fs::remove_dir(path);
        } else if !files.contains_key(path.strip_prefix(destination)?) {
            fs::remove_file(path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    for (path, contents) in files {
        let path = destination.join(path);
        if !fs::read(&path).is_ok_and(|current| current == contents) {
            write_atomically(&path, contents)?;
        }
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tar_writer::TarWriter;
    use flate2::{Compression, write::GzEncoder};
    use lab::Lab;
    use std::io::Write;
    use std::time::UNIX_EPOCH;

    fn write_pristine_archive(workspace: &Path, files: &[(&str, &str)]) {
        let mut archive = TarWriter::new();
        for (path, text) in files {
            archive
                .add_file(Path::new(path), text.as_bytes(), 0)
                .unwrap();
        }
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&archive.finish().unwrap()).unwrap();
        let path = workspace.join(PRISTINE_ARCHIVE_PATH);
        write_atomically(&path, encoder.finish().unwrap()).unwrap();
    }

    #[test]
    fn updating_the_pristine_copy_writes_only_what_differs() {
        let folder = tempfile::tempdir().unwrap();
        let workspace = folder.path();
        let copy = workspace.join("copy");
        let raft = &Lab::Two.files()[0];
        let solution = Solution {
            lab: Lab::Two,
            files: vec![(raft, "// mine\n".to_string())],
        };
        let mut files = vec![(raft.path, "// starter\n"), ("same", ""), ("fixed", "old")];
        files.push(("tools/removed/Cargo.toml", ""));
        write_pristine_archive(workspace, &files);
        update_pristine_copy(workspace, &solution, &copy).unwrap();
        for (path, _) in &files {
            let file = File::options().write(true).open(copy.join(path)).unwrap();
            file.set_modified(UNIX_EPOCH).unwrap();
        }

        files.truncate(2);
        files.push(("fixed", "new"));
        write_pristine_archive(workspace, &files);
        update_pristine_copy(workspace, &solution, &copy).unwrap();
        let date = |path| copy.join(path).metadata().unwrap().modified().unwrap();
        assert_eq!(date(raft.path), UNIX_EPOCH);
        assert_eq!(date("same"), UNIX_EPOCH);
        assert_ne!(date("fixed"), UNIX_EPOCH);
        assert_eq!(fs::read(copy.join(raft.path)).unwrap(), b"// mine\n");
        assert!(!copy.join("tools/removed").exists());
    }
}
