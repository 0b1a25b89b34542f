//! Lists the files in a folder or in an archive, whatever its form.
//!
//! Nothing is unpacked to disk: no name in an archive ever becomes a path there. Only what may be a source file or another archive is kept in
//! memory.

use anyhow::{Context, Result, anyhow, bail, ensure};
use flate2::read::MultiGzDecoder;
use handin::LARGEST_FILE;
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use std::path::{Component, Path, PathBuf};
use std::time::UNIX_EPOCH;
use tar::{Archive, EntryType};
use zip::ZipArchive;
use zip::result::ZipError;

/// How many bytes an archive may have, how many a compressed tar may hold, and how many are kept of an archive. Some students pack what cargo
/// has built, too.
const LARGEST_ARCHIVE: u64 = 256 << 20;
const LARGEST_TAR: u64 = 2 << 30;
const LARGEST_KEPT: u64 = 64 << 20;

const HOLDS_TOO_MUCH: &str = "The archive holds too much; hand in your source files only.";

/// Formats that are often taken for tar, by their first bytes.
const OTHER_FORMATS: [(&[u8], &str); 7] = [
    (b"7z\xbc\xaf\x27\x1c", "7z"),
    (b"\xfd7zXZ\0", "xz"),
    (b"BZh", "bzip2"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"Rar!", "rar"),
    (b"\x1f\x9d", "compress (.Z)"),
    (b"\x04\x22\x4d\x18", "lz4"),
];

/// The ends of the names of archives. Those of the second list are refused, with the cause.
const ARCHIVES: [&str; 4] = [".tar", ".tar.gz", ".tgz", ".zip"];
const OTHER_ARCHIVES: [&str; 9] = [
    ".7z", ".rar", ".xz", ".txz", ".bz2", ".tbz2", ".zst", ".z", ".lz4",
];

/// Whether a file with this name can be a hand-in as a whole.
pub fn is_archive(name: &str) -> bool {
    let name = name.to_lowercase();
    ARCHIVES
        .iter()
        .chain(&OTHER_ARCHIVES)
        .any(|end| name.ends_with(end))
}

pub(super) fn is_source(name: &str) -> bool {
    let name = name.to_lowercase();
    name.strip_suffix(".txt").unwrap_or(&name).ends_with(".rs")
}

/// A file in a folder or in an archive.
pub(super) struct Member {
    /// Its name there, for messages.
    pub name: String,
    /// The same as [`plain`] makes it.
    pub path: PathBuf,
    /// When it was changed last: a larger number is later.
    pub time: u64,
    content: Content,
}

enum Content {
    OnDisk(PathBuf),
    InMemory(Vec<u8>),
    /// The grader has no use for it, or it is too large for a source file. With its size.
    Skipped(u64),
    /// It is a link, a device or a sparse file.
    NotPlain,
}

impl Member {
    fn new(name: String, time: u64, content: Content) -> Member {
        Member {
            path: plain(&name),
            name,
            time,
            content,
        }
    }

    /// The file or the folder at `path` on the disk.
    pub fn on_disk(name: String, time: u64, path: &Path) -> Member {
        Member::new(name, time, Content::OnDisk(path.to_path_buf()))
    }

    /// The content of a source file.
    pub fn source(&self) -> Result<Vec<u8>> {
        let name = &self.name;
        let (bytes, size) = match &self.content {
            Content::InMemory(bytes) => return Ok(bytes.clone()),
            Content::OnDisk(path) => {
                let read = || {
                    let (mut bytes, file) = (Vec::new(), File::open(path)?);
                    let size = file.metadata()?.len();
                    file.take(LARGEST_FILE).read_to_end(&mut bytes)?;
                    io::Result::Ok((bytes, size))
                };
                read().with_context(|| format!("{name:?} cannot be read."))?
            }
            Content::Skipped(size) => (Vec::new(), *size),
            Content::NotPlain => {
                bail!(
                    "The archive has {name:?}, which is a link, a device or a sparse file, not a plain file."
                )
            }
        };
        let most = LARGEST_FILE >> 20;
        ensure!(
            size <= LARGEST_FILE,
            "{name:?} has {size} bytes; a source file may have at most {most} MiB."
        );
        Ok(bytes)
    }

    /// The members of the archive that this file is.
    pub fn unpacked(&self) -> Result<Vec<Member>> {
        match &self.content {
            Content::OnDisk(path) => in_archive(
                File::open(path).with_context(|| format!("{:?} cannot be read.", self.name))?,
            ),
            Content::InMemory(bytes) => in_archive(Cursor::new(bytes)),
            _ => self.source().map(|_| Vec::new()),
        }
    }
}

/// A name as a path without `..`, which leads nowhere on the disk.
pub(super) fn plain(name: &str) -> PathBuf {
    let mut path = PathBuf::new();
    // Some programs put the separators of Windows into a zip.
    for part in Path::new(&name.replace('\\', "/")).components() {
        match part {
            Component::Normal(part) => path.push(part),
            Component::ParentDir => _ = path.pop(),
            _ => {}
        }
    }
    path
}

/// Adds the files below a folder. Links are not followed.
pub(super) fn in_folder(folder: &Path, prefix: &str, members: &mut Vec<Member>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (name, data) = (
            format!("{prefix}{}", entry.file_name().to_string_lossy()),
            entry.metadata()?,
        );
        if data.is_dir() {
            in_folder(&entry.path(), &format!("{name}/"), members)?;
        } else if data.is_file() {
            let changed = data
                .modified()?
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default();
            members.push(Member::on_disk(name, changed.as_secs(), &entry.path()));
        } else {
            members.push(Member::new(name, 0, Content::NotPlain));
        }
    }
    Ok(())
}

fn in_archive(mut archive: impl Read + Seek) -> Result<Vec<Member>> {
    let mut begin = Vec::new();
    let size = archive.seek(SeekFrom::End(0))?;
    archive.rewind()?;
    archive.by_ref().take(8).read_to_end(&mut begin)?;
    archive.rewind()?;
    ensure!(size > 0, "The archive is empty: it has no bytes.");
    ensure!(
        size <= LARGEST_ARCHIVE,
        "The archive is larger than {} MiB; hand in your source files only.",
        LARGEST_ARCHIVE >> 20
    );
    if let Some((_, format)) = OTHER_FORMATS
        .iter()
        .find(|(magic, _)| begin.starts_with(magic))
    {
        bail!("The archive is a {format} file, not a plain tar.");
    }
    if begin.starts_with(b"PK") {
        return in_zip(archive);
    }
    if !begin.starts_with(b"\x1f\x8b") {
        return in_tar(archive);
    }
    let mut tar = MultiGzDecoder::new(io::BufReader::new(archive)).take(LARGEST_TAR);
    let members = in_tar(&mut tar);
    // What stands behind the tar's end, or behind its first fault.
    let rest = io::copy(&mut tar, &mut io::sink());
    ensure!(tar.limit() > 0, HOLDS_TOO_MUCH);
    rest.map_err(|_| anyhow!("The archive is damaged or cut off; upload it again."))?;
    members
}

/// The content of a member of an archive. `kept` counts the bytes in memory.
fn packed(name: &str, size: u64, content: &mut dyn Read, kept: &mut u64) -> Result<Content> {
    if !(is_source(name) && size <= LARGEST_FILE || is_archive(name)) {
        return Ok(Content::Skipped(size));
    }
    let mut bytes = Vec::new();
    content
        .take(LARGEST_KEPT + 1)
        .read_to_end(&mut bytes)
        .map_err(|_| damaged(Some(name)))?;
    *kept += bytes.len() as u64;
    ensure!(*kept <= LARGEST_KEPT, HOLDS_TOO_MUCH);
    Ok(Content::InMemory(bytes))
}

fn in_zip(archive: impl Read + Seek) -> Result<Vec<Member>> {
    let damaged = |why| match why {
        ZipError::UnsupportedArchive(why) => {
            anyhow!("The archive is a zip that cannot be read: {why}.")
        }
        _ => anyhow!("The archive is a damaged zip; upload it again."),
    };
    let mut archive = ZipArchive::new(archive).map_err(damaged)?;
    let (mut members, mut kept) = (Vec::new(), 0);
    for i in 0..archive.len() {
        // Without looking into the file, which may be packed in a way that nobody can read here.
        let file = archive.by_index_raw(i).map_err(damaged)?;
        let (name, size) = (file.name().to_string(), file.size());
        let time = file.last_modified().map_or(0, |at| {
            u64::from(at.datepart()) << 16 | u64::from(at.timepart())
        });
        let (is_folder, is_link) = (file.is_dir() || name.ends_with('\\'), file.is_symlink());
        drop(file);
        if is_folder {
            continue;
        }
        let content = if is_link {
            Content::NotPlain
        } else if is_source(&name) || is_archive(&name) {
            packed(
                &name,
                size,
                &mut archive.by_index(i).map_err(damaged)?,
                &mut kept,
            )?
        } else {
            Content::Skipped(size)
        };
        members.push(Member::new(name, time, content));
    }
    Ok(members)
}

/// The tar crate's own messages are left out: they quote the archive.
fn damaged(name: Option<&str>) -> anyhow::Error {
    match name {
        Some(name) => {
            anyhow!("The archive is damaged or cut off at or after {name:?}; upload it again.")
        }
        None => anyhow!("The file is not a tar archive."),
    }
}

fn in_tar(archive: impl Read) -> Result<Vec<Member>> {
    let (mut members, mut kept): (Vec<Member>, u64) = (Vec::new(), 0);
    for entry in Archive::new(archive).entries().map_err(|_| damaged(None))? {
        let mut entry = entry.map_err(|_| damaged(members.last().map(|member| &*member.name)))?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        // What stands in a sparse file's place is not its text.
        let extensions = entry.pax_extensions().map_err(|_| damaged(Some(&name)))?;
        let is_sparse = |key: &[u8]| key.starts_with(b"GNU.sparse.");
        let is_sparse = extensions
            .into_iter()
            .flatten()
            .flatten()
            .any(|pair| is_sparse(pair.key_bytes()));
        let content = match entry.header().entry_type() {
            EntryType::XGlobalHeader | EntryType::Directory => continue,
            EntryType::Regular if !is_sparse => packed(&name, entry.size(), &mut entry, &mut kept)?,
            _ => Content::NotPlain,
        };
        let time = entry.header().mtime().unwrap_or_default();
        members.push(Member::new(name, time, content));
    }
    Ok(members)
}
