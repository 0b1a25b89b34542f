//! Recognizes the zip file that an instructor downloaded from a course system and left next to its
//! unpacked contents. That file must not be graded as a submission.

use crate::model::lms::{EXPORT_FORMATS, ExportFormat};
use crate::model::submission::file_name;
use anyhow::{Result, ensure};
use grade::is_archive;
use std::fs::File;
use std::path::{Path, PathBuf};
use zip::ZipArchive;

/// Returns whether `path` is a zip file of the whole class's submissions that has been unpacked in
/// the same folder. `siblings` are the entries of that folder.
///
/// # Errors
///
/// Fails if it is such a zip file, but one of its files is missing from the folder or has a
/// different size.
pub fn is_zip_of_unpacked_export(path: &Path, siblings: &[PathBuf]) -> Result<bool> {
    let name = file_name(path);
    let is_upload = || EXPORT_FORMATS.iter().any(|f| f.pattern.is_match(&name));
    if !name.to_lowercase().ends_with(".zip") || is_upload() {
        return Ok(false);
    }
    let members = list_zip(path).unwrap_or_default();
    let is_unpacked = |member: &ZipEntry| {
        let metadata = path.with_file_name(&member.path).metadata();
        metadata.is_ok_and(|metadata| metadata.len() == member.size)
    };
    let is_export_of_siblings = |format: &ExportFormat| {
        let is_exported = |path: &Path| {
            let mut names = path.iter().map(|name| name.to_string_lossy());
            names.any(|name| format.pattern.is_match(&name))
        };
        let has_exported_name = |path: &PathBuf| format.pattern.is_match(&file_name(path));
        let mut exported = members.iter().filter(|member| is_exported(&member.path));
        exported.any(|member| is_unpacked(member) || siblings.iter().any(has_exported_name))
    };
    // A student's own zip file may hold one archive, and may have been unpacked too.
    let is_collected =
        |member: &&ZipEntry| is_archive(&file_name(&member.path)) && is_unpacked(member);
    let is_collection = members.iter().filter(is_collected).count() > 1;
    if !is_collection && !EXPORT_FORMATS.iter().any(is_export_of_siblings) {
        return Ok(false);
    }
    ensure!(
        members.iter().all(is_unpacked),
        "{} is in the way, because it is an export that differs from the files next to it. Unpack \
         it if it is newer, and move it out of the folder.",
        path.display()
    );
    Ok(true)
}

/// A file in a zip archive.
struct ZipEntry {
    path: PathBuf,
    size: u64,
}

fn list_zip(path: &Path) -> Option<Vec<ZipEntry>> {
    let mut archive = ZipArchive::new(File::open(path).ok()?).ok()?;
    let mut members = Vec::new();
    for index in 0..archive.len() {
        let file = archive.by_index_raw(index).ok()?;
        let path = file.enclosed_name()?;
        if file.is_file() && !path.starts_with("__MACOSX") {
            let size = file.size();
            members.push(ZipEntry { path, size });
        }
    }
    Some(members)
}
