//! Lists the files in a directory, a tar, a gzipped tar or a zip.
//!
//! Archives are never unpacked to disk, so a malicious name in an archive cannot become a real
//! path. Only source files, lists of submodules and nested archives are kept in memory.

use super::file_names::{self, is_archive, is_source_file, is_submodule_list};
use anyhow::{Result, anyhow, bail, ensure};
use flate2::read::MultiGzDecoder;
use handin::MAX_FILE_BYTES;
use lab::StudentFile;
use std::cell::OnceCell;
use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use tar::{Archive, EntryType};
use walkdir::WalkDir;
use zip::ZipArchive;
use zip::result::ZipError;

/// The size limit for an archive file. It is generous because some students include `target`.
const MAX_ARCHIVE_BYTES: u64 = 256 << 20;

/// The size limit for a gzipped tar after decompression.
const MAX_DECOMPRESSED_TAR_BYTES: u64 = 2 << 30;

/// The limit on the total size of the files that are read into memory from one archive.
const MAX_EXTRACTED_BYTES_IN_MEMORY: u64 = 64 << 20;

const CONTENTS_TOO_LARGE_MESSAGE: &str =
    "The archive's contents are too large. Submit only your source files.";

const ZIP_MAGIC: &[u8] = b"PK";

const GZIP_MAGIC: &[u8] = b"\x1f\x8b";

/// The magic number and the name of each archive format that the grader rejects.
const UNSUPPORTED_FORMATS: [(&[u8], &str); 7] = [
    (b"7z\xbc\xaf\x27\x1c", "7z"),
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh", "bzip2"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"Rar!", "rar"),
    (b"\x1f\x9d", "compress (.Z)"),
    (b"\x04\x22\x4d\x18", "lz4"),
];

/// A file in a submitted directory or archive.
pub(super) struct Entry {
    /// The file's path exactly as the submission spells it, for use in messages.
    pub name: String,
    /// The file's path as a relative path without `.` or `..` components, for comparing it with
    /// other paths.
    pub path: PathBuf,
    /// The modification time. Its unit depends on the format, so it is useful only for sorting.
    pub mtime: u64,
    content: EntryContent,
    /// The first error with which the operating system failed to read this file from disk.
    disk_error: OnceCell<String>,
}

/// A wrapper around a file that records the first I/O error. The archive libraries report a disk
/// error and a damaged archive in the same way, but only the latter is the student's fault.
struct ErrorRecordingFile<'a> {
    file: File,
    first_error: &'a OnceCell<String>,
}

impl ErrorRecordingFile<'_> {
    fn remember_error<T>(&self, result: io::Result<T>) -> io::Result<T> {
        result.inspect_err(|error| {
            // A damaged zip can ask for an invalid offset.
            if !matches!(
                error.kind(),
                ErrorKind::InvalidInput | ErrorKind::Interrupted
            ) {
                self.first_error.get_or_init(|| error.to_string());
            }
        })
    }
}

impl Read for ErrorRecordingFile<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let result = self.file.read(buffer);
        self.remember_error(result)
    }
}

impl Seek for ErrorRecordingFile<'_> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        let result = self.file.seek(position);
        self.remember_error(result)
    }
}

/// Where the bytes of an [`Entry`] are, or why they are unavailable.
enum EntryContent {
    OnDisk(PathBuf),
    InMemory(Vec<u8>),
    /// The file was not read, because it is irrelevant or too large to be a source file.
    Skipped {
        size: u64,
    },
    /// The entry is a link, a device or a sparse file.
    NotRegularFile,
}

impl Entry {
    fn new(name: String, mtime: u64, content: EntryContent) -> Entry {
        Entry {
            path: file_names::normalize_path(&name),
            name,
            mtime,
            content,
            disk_error: OnceCell::new(),
        }
    }

    /// Returns an entry whose contents are in the file at `path`.
    pub fn on_disk(name: String, mtime: u64, path: &Path) -> Entry {
        Entry::new(name, mtime, EntryContent::OnDisk(path.to_path_buf()))
    }

    /// Returns the entry's file name without its directories.
    pub fn base_name(&self) -> String {
        file_names::base_name(&self.path)
    }

    /// Returns whether the entry's file name is that of `file`, or a recognizable variant of it.
    pub fn is_named_like(&self, file: &StudentFile) -> bool {
        file_names::is_variant_of_file_name(&self.base_name(), file.name)
    }

    /// Returns the entry's bytes. Fails if it is too large for a source file or not a regular file.
    pub fn read_source(&self) -> Result<Vec<u8>> {
        let name = &self.name;
        let mut bytes = Vec::new();
        let size = match &self.content {
            EntryContent::InMemory(bytes) => return Ok(bytes.clone()),
            EntryContent::OnDisk(path) => {
                let (file, size) = self.open(path)?;
                file.take(MAX_FILE_BYTES).read_to_end(&mut bytes)?;
                size
            }
            EntryContent::Skipped { size } => *size,
            EntryContent::NotRegularFile => {
                bail!("{name:?} must be a regular file, not a link, a device or a sparse file.")
            }
        };
        ensure!(
            size <= MAX_FILE_BYTES,
            "{name:?} has {size} bytes, but the limit for a source file is {} MiB.",
            MAX_FILE_BYTES >> 20
        );
        Ok(bytes)
    }

    /// Fails if the operating system could not read this entry, which is not the student's fault.
    pub fn ensure_no_disk_error(&self) -> Result<()> {
        match self.disk_error.get() {
            Some(error) => bail!("cannot read {:?}: {error}", self.name),
            None => Ok(()),
        }
    }

    /// Opens this entry's file, which is at `path`, and returns it with its size.
    fn open(&self, path: &Path) -> io::Result<(ErrorRecordingFile<'_>, u64)> {
        let first_error = &self.disk_error;
        let opened = File::open(path).and_then(|file| {
            let size = file.metadata()?.len();
            Ok((ErrorRecordingFile { file, first_error }, size))
        });
        opened.inspect_err(|error| {
            first_error.get_or_init(|| error.to_string());
        })
    }

    /// Treats this entry as an archive and returns the entries inside it.
    pub fn list_archive(&self) -> Result<Vec<Entry>> {
        match &self.content {
            EntryContent::OnDisk(path) => {
                let (file, size) = self.open(path)?;
                list_archive_of_any_format(file, size)
            }
            EntryContent::InMemory(bytes) => {
                list_archive_of_any_format(Cursor::new(bytes), bytes.len() as u64)
            }
            EntryContent::Skipped { .. } | EntryContent::NotRegularFile => {
                // Report the same error as for a source file.
                self.read_source()?;
                Ok(Vec::new())
            }
        }
    }
}

/// Appends all files under `dir` to `entries`, with `prefix` in front of their names. Symlinks are
/// not followed.
pub(super) fn list_dir(dir: &Path, prefix: &str, entries: &mut Vec<Entry>) -> io::Result<()> {
    for dir_entry in WalkDir::new(dir).min_depth(1) {
        let path = dir_entry?.into_path();
        let relative_path = path.strip_prefix(dir).map_err(io::Error::other)?;
        let name = format!("{prefix}{}", relative_path.display());
        let metadata = path.symlink_metadata()?;
        if metadata.is_file() {
            let mtime = metadata.modified()?.duration_since(UNIX_EPOCH);
            let mtime = mtime.unwrap_or_default().as_secs();
            entries.push(Entry::on_disk(name, mtime, &path));
        } else if !metadata.is_dir() {
            entries.push(Entry::new(name, 0, EntryContent::NotRegularFile));
        }
    }
    Ok(())
}

/// Detects an archive's format from its first bytes, and returns its entries.
fn list_archive_of_any_format(mut archive: impl Read + Seek, size: u64) -> Result<Vec<Entry>> {
    let mut header = Vec::new();
    archive.by_ref().take(8).read_to_end(&mut header)?;
    archive.rewind()?;

    ensure!(size > 0, "The archive is an empty file.");
    ensure!(
        size <= MAX_ARCHIVE_BYTES,
        "The archive is larger than {} MiB. Submit only your source files.",
        MAX_ARCHIVE_BYTES >> 20
    );
    for (magic, format) in UNSUPPORTED_FORMATS {
        ensure!(
            !header.starts_with(magic),
            "The archive is in {format} format, which is not supported."
        );
    }
    if header.starts_with(ZIP_MAGIC) {
        list_zip(archive)
    } else if header.starts_with(GZIP_MAGIC) {
        list_gzipped_tar(archive)
    } else {
        list_tar(archive)
    }
}

fn list_gzipped_tar(archive: impl Read) -> Result<Vec<Entry>> {
    let mut tar = MultiGzDecoder::new(io::BufReader::new(archive)).take(MAX_DECOMPRESSED_TAR_BYTES);
    let entries = list_tar(&mut tar);
    // Decompress the rest too. An oversized or corrupt gzip stream explains any error from the tar.
    let drained = io::copy(&mut tar, &mut io::sink());
    ensure!(tar.limit() > 0, CONTENTS_TOO_LARGE_MESSAGE);
    ensure!(
        drained.is_ok(),
        "The archive is damaged or truncated. Upload it again."
    );
    entries
}

fn list_tar(archive: impl Read) -> Result<Vec<Entry>> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut bytes_in_memory = 0;
    let mut archive = Archive::new(archive);
    for tar_entry in archive.entries().map_err(|_| not_a_tar_error())? {
        let mut tar_entry = tar_entry.map_err(|_| match entries.last() {
            Some(previous) => damaged_archive_error(&previous.name),
            None => not_a_tar_error(),
        })?;
        let name = String::from_utf8_lossy(&tar_entry.path_bytes()).into_owned();
        // The data of a sparse file is not its contents, although its type says "regular".
        let is_sparse = match tar_entry.pax_extensions() {
            Ok(Some(extensions)) => extensions
                .flatten()
                .any(|extension| extension.key_bytes().starts_with(b"GNU.sparse.")),
            Ok(None) => false,
            Err(_) => return Err(damaged_archive_error(&name)),
        };
        let content = match tar_entry.header().entry_type() {
            EntryType::XGlobalHeader | EntryType::Directory => continue,
            EntryType::Regular if !is_sparse => {
                let size = tar_entry.size();
                read_if_needed(&name, size, &mut tar_entry, &mut bytes_in_memory)?
            }
            _ => EntryContent::NotRegularFile,
        };
        let mtime = tar_entry.header().mtime().unwrap_or_default();
        entries.push(Entry::new(name, mtime, content));
    }
    Ok(entries)
}

fn list_zip(archive: impl Read + Seek) -> Result<Vec<Entry>> {
    let mut archive = ZipArchive::new(archive).map_err(describe_zip_error)?;
    let mut entries = Vec::new();
    let mut bytes_in_memory = 0;
    for index in 0..archive.len() {
        // Read only the metadata, because an irrelevant file may use an unsupported compression.
        let metadata = archive.by_index_raw(index).map_err(describe_zip_error)?;
        let name = metadata.name().to_string();
        let size = metadata.size();
        let mtime = metadata.last_modified().map_or(0, |time| {
            (u64::from(time.datepart()) << 16) | u64::from(time.timepart())
        });
        let is_symlink = metadata.is_symlink();
        if metadata.is_dir() || name.ends_with('\\') {
            continue;
        }
        drop(metadata);

        let content = if is_symlink {
            EntryContent::NotRegularFile
        } else if is_submodule_list(&name) {
            // The solution does not need this file, so an unreadable one is no reason to reject it.
            let reader = archive.by_index(index).ok();
            let read = |mut one| read_if_needed(&name, size, &mut one, &mut bytes_in_memory).ok();
            reader
                .and_then(read)
                .unwrap_or(EntryContent::Skipped { size })
        } else if is_source_file(&name) || is_archive(&name) {
            let mut reader = archive.by_index(index).map_err(describe_zip_error)?;
            read_if_needed(&name, size, &mut reader, &mut bytes_in_memory)?
        } else {
            EntryContent::Skipped { size }
        };
        entries.push(Entry::new(name, mtime, content));
    }
    Ok(entries)
}

/// Reads an archive entry into memory if it is a nested archive, or a source file or a list of
/// submodules within the size limit. Other entries are skipped. The size of an entry that is read
/// is added to `bytes_in_memory`.
fn read_if_needed(
    name: &str,
    size: u64,
    reader: &mut dyn Read,
    bytes_in_memory: &mut u64,
) -> Result<EntryContent> {
    let is_usable_text =
        (is_source_file(name) || is_submodule_list(name)) && size <= MAX_FILE_BYTES;
    if !is_usable_text && !is_archive(name) {
        return Ok(EntryContent::Skipped { size });
    }
    let mut bytes = Vec::new();
    reader
        .take(MAX_EXTRACTED_BYTES_IN_MEMORY + 1)
        .read_to_end(&mut bytes)
        .map_err(|_| damaged_archive_error(name))?;
    *bytes_in_memory += bytes.len() as u64;
    ensure!(
        *bytes_in_memory <= MAX_EXTRACTED_BYTES_IN_MEMORY,
        CONTENTS_TOO_LARGE_MESSAGE
    );
    Ok(EntryContent::InMemory(bytes))
}

fn describe_zip_error(error: ZipError) -> anyhow::Error {
    match error {
        ZipError::UnsupportedArchive(problem) => {
            anyhow!("The zip file uses an unsupported feature: {problem}.")
        }
        _ => anyhow!("The zip file is damaged. Upload it again."),
    }
}

/// Returns the error for an archive that cannot be read past `entry_name`. The tar crate's own
/// messages are never shown, because they quote untrusted bytes.
fn damaged_archive_error(entry_name: &str) -> anyhow::Error {
    anyhow!("The archive is damaged or truncated at or after {entry_name:?}. Upload it again.")
}

fn not_a_tar_error() -> anyhow::Error {
    anyhow!("The file is not a tar archive.")
}
