//! The write-ahead log, which makes a server's `Persister` durable.
//!
//! The file starts with a title line that names its format and its owner. One record follows for
//! each batch of saves. A record consists of this header, then Raft's state, and then the snapshot:
//!
//! | Bytes | Field |
//! | --- | --- |
//! | 1 | The kind of save |
//! | 8 | The length of the state |
//! | 8 | The length of the snapshot |
//! | 4 | The checksum of the state and the snapshot |
//! | 4 | The checksum of the fields above |
//!
//! Numbers are little-endian, and checksums are CRC-32. Zeros may follow the last record. A crash
//! can damage only the last record, which no message depends on yet.

use anyhow::{Context, Result, ensure};
use raft::{Change, Persister};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const TITLE_PREFIX: &str = "key/value server, format 1, ";
const MAX_TITLE_BYTES: u64 = 100;
const HEADER_BYTES: usize = 25;

/// A header with a greater length is invalid. This makes it far less likely that the bytes of a
/// torn record look like a header by chance.
const MAX_PART_BYTES: u64 = 1 << 40;

/// The file grows by this many zeros at a time. A save that extends the file is slower, because the
/// file system has to sync the new length too.
const PREALLOCATED_BYTES: usize = 256 << 10;

/// Returns the name of a file's owner, such as "server 1 of 3".
pub(crate) fn owner_title(server: usize, server_count: usize) -> String {
    format!("server {server} of {server_count}")
}

/// Returns the number of servers in a file's title, or `None` if there is no valid title.
pub(crate) fn read_cluster_size(path: &Path) -> Option<usize> {
    let mut start = Vec::new();
    let mut file = File::open(path).ok()?.take(MAX_TITLE_BYTES);
    file.read_to_end(&mut start).ok()?;
    let start = String::from_utf8_lossy(&start);
    let owner = start.lines().next()?.strip_prefix(TITLE_PREFIX)?;
    owner.rsplit_once(" of ")?.1.parse().ok()
}

/// Opens or creates the file of `owner`, such as "server 1 of 3". Returns a persister that holds
/// its contents in memory, and the open log.
pub fn open(path: &Path, owner: &str) -> Result<(Persister, Wal)> {
    let name = path.display();
    let title = format!("{TITLE_PREFIX}{owner}\n").into_bytes();
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => title.clone(),
        result => result.with_context(|| format!("cannot read {name}"))?,
    };
    ensure!(
        bytes.starts_with(&title),
        "{name} is not the file of {owner} in format 1. It starts with {:?}.",
        String::from_utf8_lossy(&bytes[..bytes.len().min(title.len())])
    );
    let persister = replay(&bytes[title.len()..])
        .with_context(|| format!("{name} is damaged, and some of its persisted state is lost"))?;
    let state = persister.read_raft_state();
    let wal = Wal::create(path, title, &state, &persister.read_snapshot())
        .with_context(|| describe_save_error(path))?;
    Ok((persister, wal))
}

fn describe_save_error(path: &Path) -> String {
    format!(
        "cannot save to {} (acknowledged writes are safe)",
        path.display()
    )
}

/// Renames a file, and waits until the new name is on the disk.
pub(crate) fn rename_durably(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    let folder = to.parent().filter(|folder| *folder != Path::new(""));
    File::open(folder.unwrap_or(Path::new(".")))?.sync_all()
}

/// Applies the records to a new persister. Returns `None` if a crash cannot explain their damage.
fn replay(records: &[u8]) -> Option<Persister> {
    let persister = Persister::new();
    let mut rest = records;
    while let Some(change) = take_record(&mut rest) {
        match change {
            Change::Append(state) => persister.append_raft_state(state),
            Change::State(state) => persister.save_raft_state(state),
            Change::StateAndSnapshot(state, snapshot) => {
                persister.save_state_and_snapshot(state, snapshot);
            }
        }
    }
    // A crash cannot tear the first record, because the file is renamed only after that is synced.
    let is_first_torn = !records.is_empty() && rest.len() == records.len();
    let mut later_headers = rest.windows(HEADER_BYTES).skip(1);
    let has_later_record = later_headers.any(|bytes| Header::decode(bytes).is_some());
    (!is_first_torn && !has_later_record).then_some(persister)
}

/// Removes the first record from `records` and decodes it, if it is intact.
fn take_record<'a>(records: &mut &'a [u8]) -> Option<Change<'a>> {
    let (header, rest) = records.split_at_checked(HEADER_BYTES)?;
    let header = Header::decode(header)?;
    let (state, rest) = rest.split_at_checked(header.state_bytes as usize)?;
    let (snapshot, rest) = rest.split_at_checked(header.snapshot_bytes as usize)?;
    if header.body_checksum != body_checksum(state, snapshot) {
        return None;
    }
    *records = rest;
    Some(match header.kind {
        RecordKind::Append => Change::Append(state),
        RecordKind::State => Change::State(state.to_vec()),
        RecordKind::StateAndSnapshot => Change::StateAndSnapshot(state.to_vec(), snapshot.into()),
    })
}

fn body_checksum(state: &[u8], snapshot: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(state);
    hasher.update(snapshot);
    hasher.finalize()
}

/// The kind of [`Change`] that a record holds.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum RecordKind {
    #[default]
    Append = 0,
    State = 1,
    StateAndSnapshot = 2,
}

struct Header {
    kind: RecordKind,
    state_bytes: u64,
    snapshot_bytes: u64,
    body_checksum: u32,
}

impl Header {
    fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![self.kind as u8];
        bytes.extend(self.state_bytes.to_le_bytes());
        bytes.extend(self.snapshot_bytes.to_le_bytes());
        bytes.extend(self.body_checksum.to_le_bytes());
        bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
        bytes
    }

    /// Returns `None` unless `bytes` is a valid header.
    fn decode(bytes: &[u8]) -> Option<Header> {
        let (fields, checksum) = bytes.split_last_chunk()?;
        let (kind, rest) = fields.split_first()?;
        let (state_bytes, rest) = rest.split_first_chunk()?;
        let (snapshot_bytes, rest) = rest.split_first_chunk()?;
        let header = Header {
            kind: match kind {
                0 => RecordKind::Append,
                1 => RecordKind::State,
                2 => RecordKind::StateAndSnapshot,
                _ => return None,
            },
            state_bytes: u64::from_le_bytes(*state_bytes),
            snapshot_bytes: u64::from_le_bytes(*snapshot_bytes),
            body_checksum: u32::from_le_bytes(*rest.first_chunk()?),
        };
        let is_valid = header.state_bytes.max(header.snapshot_bytes) < MAX_PART_BYTES
            && crc32fast::hash(fields) == u32::from_le_bytes(*checksum);
        is_valid.then_some(header)
    }
}

/// An open write-ahead log.
pub struct Wal {
    path: PathBuf,
    title: Vec<u8>,
    file: File,
    /// The offset at which the last record ends.
    used_bytes: u64,
    /// The length of the file, including the zeros at its end.
    allocated_bytes: u64,
}

impl Wal {
    /// Atomically replaces the file with one whose only record holds `state` and `snapshot`.
    fn create(path: &Path, title: Vec<u8>, state: &[u8], snapshot: &[u8]) -> io::Result<Wal> {
        let temporary = path.with_extension("new");
        let mut wal = Wal {
            path: path.to_path_buf(),
            file: File::create(&temporary)?,
            used_bytes: title.len() as u64,
            allocated_bytes: 0,
            title,
        };
        if let Err(error) = wal.write_initial_contents(state, snapshot) {
            // If the disk is full, other servers may need the space.
            let _ = fs::remove_file(&temporary);
            return Err(error);
        }
        rename_durably(&temporary, path)?;
        Ok(wal)
    }

    fn write_initial_contents(&mut self, state: &[u8], snapshot: &[u8]) -> io::Result<()> {
        self.file.write_all(&self.title)?;
        self.write_record(RecordKind::StateAndSnapshot, state, snapshot)
    }

    /// Returns the size of the title and the records.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.used_bytes
    }

    /// Compacts the log, by replacing the file with one that holds only `state` and `snapshot`.
    pub(crate) fn replace(&mut self, state: &[u8], snapshot: &[u8]) -> Result<()> {
        *self = Wal::create(&self.path, self.title.clone(), state, snapshot)
            .with_context(|| describe_save_error(&self.path))?;
        Ok(())
    }

    /// Appends a record, and waits until it is on the disk.
    pub(crate) fn append(&mut self, kind: RecordKind, state: &[u8], snapshot: &[u8]) -> Result<()> {
        self.write_record(kind, state, snapshot)
            .with_context(|| describe_save_error(&self.path))
    }

    fn write_record(&mut self, kind: RecordKind, state: &[u8], snapshot: &[u8]) -> io::Result<()> {
        let header = Header {
            kind,
            state_bytes: state.len() as u64,
            snapshot_bytes: snapshot.len() as u64,
            body_checksum: body_checksum(state, snapshot),
        };
        let mut record = [&header.encode(), state, snapshot].concat();
        let offset = self.used_bytes;
        self.used_bytes += record.len() as u64;
        if self.used_bytes > self.allocated_bytes {
            record.resize(record.len() + PREALLOCATED_BYTES, 0);
            self.allocated_bytes = offset + record.len() as u64;
        }
        self.file.write_all_at(&record, offset)?;
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEST_OWNER: &str = "server 0 of 3";

    /// Raft's state and the snapshot.
    type Contents = (Vec<u8>, Vec<u8>);

    fn contents(persister: &Persister) -> Contents {
        let snapshot = persister.read_snapshot().to_vec();
        (persister.read_raft_state(), snapshot)
    }

    /// Returns a persister that writes one record for each save.
    fn reopen(path: &Path) -> Result<Persister> {
        let (persister, mut wal) = open(path, TEST_OWNER)?;
        Ok(persister.on_disk(move |_, change| {
            let result = match change {
                Change::Append(state) => wal.append(RecordKind::Append, state, &[]),
                Change::State(state) => wal.append(RecordKind::State, state, &[]),
                Change::StateAndSnapshot(state, snapshot) => {
                    wal.append(RecordKind::StateAndSnapshot, state, snapshot)
                }
            };
            result.unwrap();
        }))
    }

    /// Makes saves of each kind. For each record, returns its end and the contents up to there.
    fn write_sample(path: &Path) -> Vec<(usize, Contents)> {
        let persister = reopen(path).unwrap();
        let mut end = TITLE_PREFIX.len() + TEST_OWNER.len() + 1;
        let mut records = Vec::new();
        let mut note_record = |body_bytes: usize| {
            end += HEADER_BYTES + body_bytes;
            records.push((end, contents(&persister)));
        };
        note_record(0);
        persister.append_raft_state(b"1");
        note_record(1);
        persister.save_raft_state(b"two".to_vec());
        note_record(3);
        persister.save_state_and_snapshot(b"three".to_vec(), vec![3; 40]);
        note_record(45);
        persister.append_raft_state(b"4");
        note_record(1);
        persister.append_raft_state(b"5");
        note_record(1);
        records
    }

    #[test]
    fn a_file_that_is_truncated_anywhere_keeps_the_earlier_saves() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let records = write_sample(&path);
        let file = fs::read(&path).unwrap();
        assert!(file[records[5].0..].iter().all(|byte| *byte == 0));
        for length in records[0].0..=records[5].0 {
            let (_, expected) = records.iter().rfind(|(end, _)| *end <= length).unwrap();
            for zeros in [0, 1, 100] {
                fs::write(&path, [&file[..length], &vec![0; zeros]].concat()).unwrap();
                let persister = reopen(&path).unwrap();
                assert_eq!(&contents(&persister), expected, "{length} + {zeros} bytes");
                persister.append_raft_state(b"!");
                assert_eq!(contents(&reopen(&path).unwrap()), contents(&persister));
            }
        }
        fs::write(&path, &file[..records[0].0 - 1]).unwrap();
        assert!(reopen(&path).is_err(), "the only record is torn");
    }

    #[test]
    fn damage_before_the_last_record_is_reported() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let records = write_sample(&path);
        let file = fs::read(&path).unwrap();
        for offset in records[0].0 - HEADER_BYTES..records[4].0 {
            let mut damaged = file.clone();
            damaged[offset] ^= 0x80;
            fs::write(&path, &damaged).unwrap();
            let error = reopen(&path).map(drop).unwrap_err();
            assert!(error.to_string().contains("damaged"), "byte {offset}");
        }
    }

    #[test]
    fn the_file_of_another_server_is_rejected() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        write_sample(&path);
        assert_eq!(read_cluster_size(&path), Some(3));
        let error = open(&path, "server 0 of 5").map(drop).unwrap_err();
        assert!(error.to_string().contains(TEST_OWNER), "{error}");
    }
}
