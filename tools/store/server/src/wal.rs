//! The write-ahead log, which makes a server's `Persister` durable.
//!
//! The file starts with a title line. One record follows for each batch of saves, and zeros follow
//! the last record.
//!
//! A crash can tear only the last record, and only before it is synced, so no message depends on a
//! torn record. Any other damage is an error. A second file, the marker, records how much of the
//! log was synced, which distinguishes a torn record from a damaged one.

mod history;
mod location;
mod marker;
mod record;
mod title;

use crate::control;
use crate::durable_file::FolderEntry;
use crate::fingerprint::Fingerprint;
use crate::rate_limit::RateLimit;
use anyhow::{Context, Result, anyhow, ensure};
pub(crate) use history::{History, Progress};
use history::{Incarnation, Position};
use location::LogLocation;
pub(crate) use marker::MARKER_EXTENSION;
use parking_lot::Mutex;
use raft::{Change, Persister};
pub(crate) use record::RecordKind;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::thread;
pub(crate) use title::TitleLine;

/// How many zero bytes are appended whenever the file has to grow. Later records overwrite them,
/// which is faster than extending the file, because the file system need not sync a new length.
///
/// This number is part of the file format, because [`replay`] uses it to detect a truncated file.
const PREALLOCATED_BYTES: usize = 256 << 10;

/// The start of the owner's name in a backup, which is a log that belongs to no server.
const BACKUP_OWNER_PREFIX: &str = "a backup of ";

/// What to do about a server that has lost some or all of its data.
pub(crate) const LOST_DATA_ADVICE: &str = "\
    A server that has forgotten votes or entries could lose acknowledged writes by rejoining.\n\
    Leave it down. The other servers keep the store available if they are a majority.\n\
    To get all servers back, run make backup, quit, and run make restore with a new DATA.\n\
    To start over with an empty store, stop all servers and delete the data of all of them.";

/// Returns the name with which a write-ahead log identifies its server, such as "server 1 of 3".
pub(crate) fn owner_name(server: usize, server_count: usize) -> String {
    format!("server {server} of {server_count}")
}

/// Returns the first line of the write-ahead log at `path`, unless it is missing or invalid.
pub(crate) fn read_title(path: &Path) -> Option<TitleLine> {
    let mut line = Vec::new();
    let mut file = BufReader::new(File::open(path).ok()?);
    file.read_until(b'\n', &mut line).ok()?;
    Some(TitleLine::parse(&line)?.0)
}

/// What a write-ahead log or a backup holds.
pub struct Contents {
    pub(crate) persister: Persister,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) server_count: usize,
    /// False for a server's own log, which may lack acknowledged writes.
    pub is_backup: bool,
}

impl Contents {
    /// Whether nothing was ever persisted.
    pub(crate) fn is_empty(&self) -> bool {
        is_empty(&self.persister)
    }

    pub(crate) fn checksum(&self) -> u32 {
        let state = self.persister.read_raft_state();
        record::body_checksum(&state, &self.persister.read_snapshot())
    }
}

fn is_empty(persister: &Persister) -> bool {
    persister.raft_state_size() + persister.snapshot_size() == 0
}

/// Reads a write-ahead log or a backup, without changing anything or looking at the marker.
pub(crate) fn read(path: &Path) -> Result<Contents> {
    let bytes = fs::read(path)?;
    let not_ours = "it is neither a backup nor a server's file";
    let (title, first_record) = TitleLine::parse(&bytes).context(not_ours)?;
    let (persister, _) =
        replay(&bytes, first_record).map_err(|evidence| anyhow!("it is damaged.\n{evidence}"))?;
    Ok(Contents {
        persister,
        server_count: title.server_count().context(not_ours)?,
        is_backup: title.owner.starts_with(BACKUP_OWNER_PREFIX),
        fingerprint: title.fingerprint,
    })
}

/// Returns the bytes of a backup file.
pub(crate) fn encode_backup(
    server_count: usize,
    fingerprint: Fingerprint,
    state: &[u8],
    snapshot: &[u8],
) -> Vec<u8> {
    let owner = format!("{BACKUP_OWNER_PREFIX}{server_count}");
    let mut file = TitleLine::new(&owner, fingerprint).encode();
    file.extend(record::encode(
        RecordKind::StateAndSnapshot,
        state,
        snapshot,
    ));
    file.resize(file.len() + PREALLOCATED_BYTES, 0);
    file
}

/// Atomically creates a write-ahead log with the contents of `persister`.
pub(crate) fn create(path: &Path, title: &TitleLine, persister: &Persister) -> Result<()> {
    let describe_error = || format!("cannot write {}", path.display());
    let entry = FolderEntry::from_path(path).with_context(describe_error)?;
    LogFile::from_persister(&entry, title, persister).with_context(describe_error)?;
    Ok(())
}

/// Opens or creates the write-ahead log `entry` for the server `owner`, such as "server 1 of 3".
/// Returns a persister with the recovered state and snapshot, and the open log.
///
/// Fails without changing the file if it is damaged. Otherwise the log gets the fingerprint of this
/// process, so the caller must have checked the old one.
pub(crate) fn open(entry: &FolderEntry, owner: &str) -> Result<(Persister, Wal)> {
    let path = entry.path();
    let (mut title, persister, bytes) = match entry.read() {
        Ok(bytes) => recover(entry, owner, &bytes)?,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let title = TitleLine::new(owner, Fingerprint::current());
            (title, Persister::new(), 0)
        }
        Err(error) => return Err(error).context(format!("cannot read {}", path.display())),
    };
    title.fingerprint = Fingerprint::current();
    let generation = title.generation;
    title.incarnations.push(Incarnation {
        id: rand::random(),
        start: Position { generation, bytes },
    });
    let describe_error = || describe_save_error(path);
    let log = LogFile::from_persister(entry, &title, &persister).with_context(describe_error)?;
    let location =
        LogLocation::new(owner, entry.clone(), &log.file).with_context(describe_error)?;
    let marker = entry.with_extension(MARKER_EXTENSION);
    let marker_file = marker.write(&marker::encode(title.data_id, log.position()))?;
    let wal = Wal {
        location: Arc::new(location),
        history: Arc::new(History {
            data_id: title.data_id,
            incarnations: title.incarnations,
            synced: Mutex::new(log.position()),
        }),
        was_empty: is_empty(&persister),
        log,
        marker_file,
        marker_rate_limit: RateLimit::new(),
    };
    Ok((persister, wal))
}

/// Parses the `bytes` of an existing write-ahead log, and returns its title line, a persister with
/// its contents, and the offset at which its valid records end.
///
/// If a crash left the last record incomplete, this drops that record, prints a note and keeps a
/// copy of the file.
fn recover(entry: &FolderEntry, owner: &str, bytes: &[u8]) -> Result<(TitleLine, Persister, u64)> {
    let name = entry.path().display();
    let damaged = |evidence| anyhow!("{name} is damaged.\n{evidence}\n{LOST_DATA_ADVICE}");
    let (title, first_record) = TitleLine::parse(bytes)
        .context("Its first line is not that of a server's file in formats 1 to 4.")
        .map_err(damaged)?;
    ensure!(
        title.owner == owner,
        "{name} is the file of {}, not of {owner}.\nMove the right file back.",
        title.owner.escape_debug()
    );
    let (persister, intact_bytes) = replay(bytes, first_record).map_err(damaged)?;
    marker::check(entry, &title, intact_bytes as u64).map_err(damaged)?;
    if bytes[intact_bytes..].iter().any(|byte| *byte != 0) {
        let copy = entry.with_extension(&format!("torn-{}", title.generation));
        copy.write(bytes)?;
        control::print_message(&format!(
            "Note: dropped an incomplete record at byte {intact_bytes} of {name}.\n\
             A crash or a full disk leaves such a record if it interrupts a save.\n\
             A copy of the file is in {}.",
            copy.path().display()
        ));
    }
    Ok((title, persister, intact_bytes as u64))
}

/// Applies the log's valid records to a new persister. Returns the persister and the offset at
/// which those records end.
///
/// Fails if the file has damage that a crash during the last write cannot explain.
fn replay(file: &[u8], first_record: usize) -> Result<(Persister, usize)> {
    let persister = Persister::new();
    let mut rest = &file[first_record..];
    let mut end = first_record;
    let mut allocated_bytes = 0;
    let mut min_file_bytes = 0;
    while let Some(change) = record::decode_next(&mut rest) {
        match change {
            Change::Append(state) => persister.append_raft_state(state),
            Change::State(state) => persister.save_raft_state(state),
            Change::StateAndSnapshot(state, snapshot) => {
                persister.save_state_and_snapshot(state, snapshot);
            }
        }
        let is_first = end == first_record;
        end = file.len() - rest.len();
        // A crash can cut off the zeros that were written with this record, but no earlier ones.
        min_file_bytes = allocated_bytes;
        if end > allocated_bytes {
            allocated_bytes = end + PREALLOCATED_BYTES;
        }
        // The first write is always complete, because the file is renamed only after its sync.
        if is_first {
            min_file_bytes = allocated_bytes;
        }
    }
    ensure!(
        end > first_record,
        "Its first record is missing or invalid."
    );
    ensure!(
        file.len() >= min_file_bytes,
        "It has {} bytes, but it had at least {min_file_bytes}.",
        file.len()
    );
    ensure!(
        !record::has_later_record(rest),
        "The record at byte {end} is invalid, and it is not the last one."
    );
    Ok((persister, end))
}

fn describe_save_error(path: &Path) -> String {
    format!(
        "cannot save to {} (acknowledged writes are safe)",
        path.display()
    )
}

/// An open write-ahead log.
pub struct Wal {
    pub(crate) location: Arc<LogLocation>,
    log: LogFile,
    marker_file: File,
    marker_rate_limit: RateLimit,
    /// The log's history, which follows its later writes.
    pub(crate) history: Arc<History>,
    /// Whether nothing had ever been persisted when the log was opened.
    pub(crate) was_empty: bool,
}

impl Wal {
    /// Starts a thread that ends this process if the log or its folder is deleted or moved.
    pub fn start_watching(&self) {
        let location = self.location.clone();
        thread::spawn(move || location.watch_forever());
    }

    /// Returns the log's entry in the folder in which it was opened.
    pub(crate) fn entry(&self) -> &FolderEntry {
        &self.location.entry
    }

    /// Returns the size of the log's contents, without the preallocated zeros at the end of the
    /// file.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.log.used_bytes
    }

    /// Compacts the log, by replacing the file with one that holds only `state` and `snapshot`.
    pub(crate) fn compact(&mut self, state: &[u8], snapshot: &[u8]) -> Result<()> {
        let entry = self.entry();
        let rename = |temporary: &_, file: &_| self.location.replace_file(temporary, file);
        self.log = LogFile::create(entry, &self.log.title, state, snapshot, rename)
            .with_context(|| describe_save_error(entry.path()))?;
        self.note_sync()
    }

    /// Appends a record, and waits until it is on the disk.
    pub(crate) fn append(&mut self, kind: RecordKind, state: &[u8], snapshot: &[u8]) -> Result<()> {
        self.log
            .write_record(kind, state, snapshot)
            .with_context(|| describe_save_error(self.entry().path()))?;
        self.note_sync()
    }

    fn note_sync(&mut self) -> Result<()> {
        let position = self.log.position();
        *self.history.synced.lock() = position;
        if !self.marker_rate_limit.try_acquire() {
            return Ok(());
        }
        let marker_path = || self.entry().path().with_extension(MARKER_EXTENSION);
        self.marker_file
            .write_all_at(&marker::encode(self.history.data_id, position), 0)
            .with_context(|| describe_save_error(&marker_path()))
    }
}

/// The open file of a write-ahead log. Each compaction and each restart replaces it with a new
/// file, which has the next generation number.
struct LogFile {
    title: TitleLine,
    file: File,
    /// The offset at which the last record ends.
    used_bytes: u64,
    /// The length of the file, including the zeros at its end.
    allocated_bytes: u64,
}

impl LogFile {
    /// Creates a log with the contents of `persister`, in place of any file that `entry` names.
    fn from_persister(
        entry: &FolderEntry,
        previous: &TitleLine,
        persister: &Persister,
    ) -> Result<LogFile> {
        let state = persister.read_raft_state();
        let rename = |temporary: &FolderEntry, _: &File| Ok(temporary.rename_to(entry)?);
        LogFile::create(entry, previous, &state, &persister.read_snapshot(), rename)
    }

    /// Atomically replaces the log `entry` with a new file, whose only record holds `state` and
    /// `snapshot`. The new file has the `previous` title with the next generation number. It is
    /// written under a temporary name, which `rename` has to change to that of `entry`.
    fn create(
        entry: &FolderEntry,
        previous: &TitleLine,
        state: &[u8],
        snapshot: &[u8],
        rename: impl FnOnce(&FolderEntry, &File) -> Result<()>,
    ) -> Result<LogFile> {
        let temporary = entry.with_extension("new");
        let mut log = LogFile {
            title: TitleLine {
                generation: previous.generation + 1,
                ..previous.clone()
            },
            file: temporary.create()?,
            used_bytes: 0,
            allocated_bytes: 0,
        };
        let install = || {
            log.write_initial_contents(state, snapshot)?;
            rename(&temporary, &log.file)
        };
        if let Err(error) = install() {
            // If the disk is full, other servers may need the space.
            temporary.remove();
            return Err(error);
        }
        entry.sync_folder()?;
        Ok(log)
    }

    fn write_initial_contents(&mut self, state: &[u8], snapshot: &[u8]) -> io::Result<()> {
        let title = self.title.encode();
        self.file.write_all(&title)?;
        self.used_bytes = title.len() as u64;
        self.write_record(RecordKind::StateAndSnapshot, state, snapshot)
    }

    fn write_record(&mut self, kind: RecordKind, state: &[u8], snapshot: &[u8]) -> io::Result<()> {
        let mut record = record::encode(kind, state, snapshot);
        let offset = self.used_bytes;
        self.used_bytes += record.len() as u64;
        if self.used_bytes > self.allocated_bytes {
            record.resize(record.len() + PREALLOCATED_BYTES, 0);
            self.allocated_bytes = offset + record.len() as u64;
        }
        self.file.write_all_at(&record, offset)?;
        self.file.sync_data()
    }

    fn position(&self) -> Position {
        Position {
            generation: self.title.generation,
            bytes: self.used_bytes,
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::record::HEADER_BYTES;
    use super::*;
    use std::path::PathBuf;
    use tempfile::TempDir;

    const TEST_OWNER: &str = "server 0 of 3";

    pub(crate) fn open(path: &Path) -> Result<(Persister, Wal)> {
        super::open(&FolderEntry::from_path(path)?, TEST_OWNER)
    }

    /// The contents of the log and of its marker file just after one record was synced.
    struct SyncedFiles {
        file: Vec<u8>,
        marker: Vec<u8>,
        /// The offset at which the record ends.
        end: usize,
        state: &'static [u8],
    }

    /// A write-ahead log for tests, with records of each kind. The last two records make the file
    /// grow.
    struct SampleLog {
        folder: TempDir,
        path: PathBuf,
        stages: Vec<SyncedFiles>,
    }

    impl SampleLog {
        fn new() -> SampleLog {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("server-0");
            let (_, mut wal) = open(&path).unwrap();
            let capture = |wal: &Wal, state| SyncedFiles {
                file: fs::read(&path).unwrap(),
                marker: fs::read(path.with_extension(MARKER_EXTENSION)).unwrap(),
                end: wal.used_bytes() as usize,
                state,
            };
            let mut stages = vec![capture(&wal, b"")];
            let large = vec![7; PREALLOCATED_BYTES];
            for (kind, saved, snapshot, state) in [
                (RecordKind::Append, "1", &[][..], "1"),
                (RecordKind::State, "two", &[], "two"),
                (RecordKind::StateAndSnapshot, "3", &[3; 4], "3"),
                (RecordKind::Append, "4", &[], "34"),
                (RecordKind::StateAndSnapshot, "5", &large, "5"),
                (RecordKind::StateAndSnapshot, "6", &large, "6"),
            ] {
                wal.append(kind, saved.as_bytes(), snapshot).unwrap();
                stages.push(capture(&wal, state.as_bytes()));
            }
            SampleLog {
                folder,
                path,
                stages,
            }
        }

        /// Returns Raft's state in `file`, without rewriting anything.
        fn recover(&self, file: &[u8]) -> Result<Vec<u8>> {
            let entry = FolderEntry::from_path(&self.path)?;
            let (_, persister, _) = recover(&entry, TEST_OWNER, file)?;
            Ok(persister.read_raft_state())
        }

        fn set_marker(&self, marker: &[u8]) {
            fs::write(self.path.with_extension(MARKER_EXTENSION), marker).unwrap();
        }

        fn is_refused(&self, file: &[u8]) -> bool {
            self.recover(file)
                .is_err_and(|error| error.to_string().contains("is damaged"))
        }
    }

    #[test]
    fn a_crash_during_any_write_keeps_the_earlier_saves() {
        let sample = SampleLog::new();
        for pair in sample.stages.windows(2) {
            let [before, after] = pair else { panic!() };
            sample.set_marker(&before.marker);
            for cut in [0, 1, HEADER_BYTES].map(|bytes| before.end + bytes) {
                // The disk received only the start of the record, or only its end.
                let mut start = after.file[..cut].to_vec();
                start.resize(before.file.len().max(cut), 0);
                let mut end = after.file.clone();
                end[before.end..after.end.min(cut + 2)].fill(0);
                assert_eq!(sample.recover(&start).unwrap(), before.state, "{cut}");
                assert_eq!(sample.recover(&end).unwrap(), before.state, "{cut}");
            }
            // The record arrived, but its zeros and the marker did not.
            let whole = &after.file[..after.end.max(before.file.len())];
            assert_eq!(sample.recover(whole).unwrap(), after.state);
        }
    }

    #[test]
    fn a_torn_record_is_dropped_and_a_copy_is_kept() {
        let sample = SampleLog::new();
        let mut torn = sample.stages[4].file.clone();
        torn[sample.stages[4].end - 1] = 0;
        fs::write(&sample.path, &torn).unwrap();
        sample.set_marker(&sample.stages[3].marker);
        for _ in 0..2 {
            let (persister, _) = open(&sample.path).unwrap();
            assert_eq!(persister.read_raft_state(), b"3");
            assert_eq!(persister.read_snapshot()[..], [3; 4]);
        }
        assert!(fs::read(sample.path.with_extension("torn-1")).unwrap() == torn);
        assert_eq!(fs::read_dir(&sample.folder).unwrap().count(), 3);
    }

    #[test]
    fn damage_to_any_synced_byte_is_refused() {
        let sample = SampleLog::new();
        let stage = &sample.stages[4];
        sample.set_marker(&stage.marker);
        assert_eq!(sample.recover(&stage.file).unwrap(), stage.state);
        for offset in 0..stage.end {
            let mut flipped = stage.file.clone();
            flipped[offset] ^= 0x80;
            assert!(sample.is_refused(&flipped), "flipped {offset}");
            let mut zeroed = stage.file.clone();
            zeroed[offset..].fill(0);
            assert!(sample.is_refused(&zeroed), "zeroed from {offset}");
            assert!(sample.is_refused(&stage.file[..offset]), "cut at {offset}");
        }
    }

    #[test]
    fn most_damage_is_refused_even_without_a_marker() {
        let sample = SampleLog::new();
        sample.set_marker(b"");
        let stage = &sample.stages[4];
        for offset in 0..sample.stages[3].end {
            let mut flipped = stage.file.clone();
            flipped[offset] ^= 0x80;
            assert!(sample.is_refused(&flipped), "flipped {offset}");
        }
        for length in (0..=stage.end).chain([stage.file.len() - 1]) {
            assert!(sample.is_refused(&stage.file[..length]), "cut at {length}");
        }
    }

    #[test]
    fn an_older_copy_is_refused_and_left_unchanged() {
        let sample = SampleLog::new();
        assert!(sample.is_refused(&sample.stages[5].file));
        open(&sample.path).unwrap();
        let older = &sample.stages[6].file;
        fs::write(&sample.path, older).unwrap();
        for _ in 0..2 {
            let error = open(&sample.path).map(drop).unwrap_err();
            assert!(error.to_string().contains("older copy"), "{error}");
        }
        assert!(fs::read(&sample.path).unwrap() == *older);
    }

    #[test]
    fn a_file_in_format_1_gets_a_lasting_data_id() {
        let sample = SampleLog::new();
        let stage = &sample.stages[4];
        let (_, first_record) = TitleLine::parse(&stage.file).unwrap();
        let title = b"key/value server, format 1, server 0 of 3\n";
        fs::write(&sample.path, [title, &stage.file[first_record..]].concat()).unwrap();
        sample.set_marker(b"");
        let (_, converted) = open(&sample.path).unwrap();
        let (persister, reopened) = open(&sample.path).unwrap();
        assert_eq!(persister.read_raft_state(), stage.state);
        assert_eq!(reopened.history.data_id, converted.history.data_id);
    }

    #[test]
    fn a_copy_has_lost_exactly_the_later_progress_even_after_it_has_run() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let mut stages = Vec::new();
        for _ in 0..2 {
            let (_, mut wal) = open(&path).unwrap();
            for step in 0..4 {
                stages.push((wal.history.progress(), fs::read(&path).unwrap()));
                match step {
                    1 => wal.compact(b"state", b"").unwrap(),
                    _ => wal.append(RecordKind::Append, b"entry", b"").unwrap(),
                }
            }
        }
        for (copied, (_, file)) in stages.iter().enumerate() {
            let path = folder.path().join(format!("copy-{copied}"));
            fs::write(&path, file).unwrap();
            for _ in 0..6 {
                let (_, mut wal) = open(&path).unwrap();
                wal.append(RecordKind::Append, &[0; 1000], b"").unwrap();
                for (reported, (progress, _)) in stages.iter().enumerate() {
                    assert_eq!(wal.history.has_lost(*progress), reported > copied);
                }
            }
        }
    }

    #[test]
    fn a_compaction_does_not_overwrite_a_file_that_took_the_place_of_the_log() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let (_, mut wal) = open(&path).unwrap();
        wal.compact(b"first", b"").unwrap();
        wal.location.check().unwrap();

        fs::remove_file(&path).unwrap();
        assert!(wal.compact(b"second", b"").is_err());
        assert!(!path.exists());
        fs::write(&path, "another file").unwrap();
        assert!(wal.compact(b"third", b"").is_err());
        assert_eq!(fs::read(&path).unwrap(), b"another file");
        assert!(!path.with_extension("new").exists());
        let error = wal.location.check().unwrap_err().to_string();
        assert!(error.contains("server-0 was deleted or moved"), "{error}");
    }

    #[test]
    fn the_file_of_another_server_is_rejected() {
        let sample = SampleLog::new();
        assert_eq!(read_title(&sample.path).unwrap().server_count(), Some(3));
        let entry = FolderEntry::from_path(&sample.path).unwrap();
        let error = super::open(&entry, "server 0 of 5").map(drop).unwrap_err();
        assert!(error.to_string().contains(TEST_OWNER), "{error}");
    }
}
