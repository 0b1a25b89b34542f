//! The files in the servers' folder.
//!
//! A server's file has, in format 1, a line that says whose it is, and then a record for each save. A record has a head, Raft's state and the snapshot. The
//! head has the kind of the save (1 byte), the lengths of the state and of the snapshot (8 each), the checksum of both (4), and the checksum of the
//! head up to there (4). Numbers are little-endian, and checksums are CRC-32. A crash can damage only the last record, whose save had not returned.
//! Zeros may follow it: they are room for more records.

use anyhow::{Context, Result, ensure};
use raft::{Change, Persister};
use std::fs::{File, read, rename};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The length of a record's head.
const HEAD: usize = 25;

/// No part of a record is that long. In a long part that a crash has cut off, some bytes could have the checksum of a head by chance, but not such
/// lengths too.
const LONGEST: u64 = 1 << 40;

/// By how many bytes a file may outgrow what it holds.
const SURPLUS: u64 = 16 << 20;

/// How many zeros follow a record for which there was no room. A save that makes the file longer takes more time: the file system must
/// also write the new length.
const ROOM: usize = 256 << 10;

/// Makes the folder, and keeps others from it until this process and all that it starts have ended.
pub fn lock(folder: &Path) -> Result<File> {
    std::fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let file = File::create(folder.join("lock"))
        .with_context(|| format!("cannot write to {}", folder.display()))?;
    rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive)
        .with_context(|| format!("servers with the data in {} run already", folder.display()))?;
    // Processes that this one starts get the file too.
    rustix::io::fcntl_setfd(&file, rustix::io::FdFlags::empty())?;
    Ok(file)
}

/// Says so if other code than this program's servers began the data.
pub fn compare_code(folder: &Path, servers: &Path) -> Result<()> {
    let (path, name) = (folder.join("code"), folder.display());
    let code = crc32fast::hash(
        &read(servers).with_context(|| format!("cannot read {}", servers.display()))?,
    );
    match read(&path) {
        Ok(first) if first == code.to_le_bytes() => {}
        Ok(_) => println!(
            "Other code began the data in {name}. If Op, or what Raft saves, has changed since, begin anew: rm -r {name}"
        ),
        Err(_) => std::fs::write(&path, code.to_le_bytes())
            .with_context(|| format!("cannot write {}", path.display()))?,
    }
    Ok(())
}

/// The secret of the servers. Makes one if there is none.
pub fn secret(folder: &Path) -> Result<[u8; 32]> {
    let path = folder.join("secret");
    if let Ok(mut file) = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&path)
    {
        file.write_all(&rand::random::<[u8; 32]>())?;
    }
    let secret = read(&path).with_context(|| format!("cannot read {}", path.display()))?;
    secret
        .try_into()
        .ok()
        .with_context(|| format!("{} does not have 32 bytes", path.display()))
}

/// A persister that holds what the file of `owner` ("server 1 of 3") holds, and saves to it. If a save fails, the process ends.
pub fn open(path: &Path, owner: &str) -> Result<Persister> {
    let (name, title) = (
        path.display().to_string(),
        format!("key/value server, format 1, {owner}\n").into_bytes(),
    );
    let bytes = match read(path) {
        Err(e) if e.kind() == ErrorKind::NotFound => title.clone(),
        bytes => bytes.with_context(|| format!("cannot read {name}"))?,
    };
    let begin = String::from_utf8_lossy(&bytes[..bytes.len().min(title.len())]);
    ensure!(
        bytes.starts_with(&title),
        "{name} is not the file of {owner} in format 1: it begins with {begin:?}"
    );
    let persister = replay(&bytes[title.len()..])
        .with_context(|| format!("{name} is damaged: it lacks some of what was saved"))?;
    let failed = format!("cannot save to {name}; what was saved before is safe");
    let mut disk = Disk::replace(path, title, &persister).context(failed.clone())?;
    Ok(persister.on_disk(move |before, change| {
        if let Err(e) = disk.save(before, change).context(failed.clone()) {
            crate::end(Err(e));
        }
    }))
}

/// What the records hold. None: some of it is damaged.
fn replay(records: &[u8]) -> Option<Persister> {
    let (persister, mut left) = (Persister::new(), records);
    while let Some((change, rest)) = first(left) {
        match change {
            Change::Append(state) => persister.append_raft_state(state),
            Change::State(state) => persister.save_raft_state(state),
            Change::StateAndSnapshot(state, snapshot) => {
                persister.save_state_and_snapshot(state, snapshot)
            }
        }
        left = rest;
    }
    // What a crash cuts off is the last record, but not the only one: the file gets its name when its first record is on the disk.
    let is_last = !left
        .windows(HEAD)
        .skip(1)
        .any(|head| lengths(head).is_some());
    (left.is_empty() || left.len() < records.len() && is_last).then_some(persister)
}

/// What the first record says, and what follows it. None: it is not whole.
fn first(records: &[u8]) -> Option<(Change<'_>, &[u8])> {
    let (head, parts) = records.split_at_checked(HEAD)?;
    let [length, others] = lengths(head)?;
    let (parts, rest) = parts.split_at_checked(length.checked_add(others)?)?;
    let (state, snapshot) = parts.split_at(length);
    let change = match head[0] {
        0 => Change::Append(state),
        1 => Change::State(state.to_vec()),
        _ => Change::StateAndSnapshot(state.to_vec(), snapshot.into()),
    };
    (head[17..21] == crc32fast::hash(parts).to_le_bytes()).then_some((change, rest))
}

/// The lengths of the state and of the snapshot. None: this is not the head of a record.
fn lengths(head: &[u8]) -> Option<[usize; 2]> {
    let (head, sum) = head.split_last_chunk()?;
    let (lengths, _) = head[1..].as_chunks();
    let lengths = [lengths[0], lengths[1]].map(u64::from_le_bytes);
    let is_head = head[0] <= 2 && lengths.iter().all(|length| *length < LONGEST);
    (is_head && crc32fast::hash(head) == u32::from_le_bytes(*sum))
        .then(|| lengths.map(|length| length as usize))
}

struct Disk {
    path: PathBuf,
    /// The first line.
    title: Vec<u8>,
    file: File,
    /// How long the file is without the zeros at its end, and with them.
    size: u64,
    length: u64,
}

impl Disk {
    /// Writes a new file, which takes the place of the old one in one step.
    fn replace(path: &Path, title: Vec<u8>, held: &Persister) -> std::io::Result<Disk> {
        let new = path.with_extension("new");
        let (file, size) = (File::create(&new)?, title.len() as u64);
        let mut disk = Disk {
            path: path.to_path_buf(),
            title,
            file,
            size,
            length: 0,
        };
        disk.file
            .write_all(&disk.title)
            .and_then(|()| disk.write(2, &held.read_raft_state(), &held.read_snapshot()))
            // On a full disk, other servers may need the space.
            .inspect_err(|_| drop(std::fs::remove_file(&new)))?;
        rename(&new, path)?;
        File::open(path.parent().unwrap_or(path))?.sync_all()?;
        Ok(disk)
    }

    fn save(&mut self, before: &Persister, change: &Change<'_>) -> std::io::Result<()> {
        let held = before.raft_state_size() + before.snapshot_size();
        if self.size > SURPLUS + 2 * held as u64 {
            *self = Disk::replace(&self.path, std::mem::take(&mut self.title), before)?;
        }
        match change {
            Change::Append(state) => self.write(0, state, &[]),
            Change::State(state) => self.write(1, state, &[]),
            Change::StateAndSnapshot(state, snapshot) => self.write(2, state, snapshot),
        }
    }

    /// Writes a record, and waits until it is on the disk.
    fn write(&mut self, kind: u8, state: &[u8], snapshot: &[u8]) -> std::io::Result<()> {
        let mut sum = crc32fast::Hasher::new();
        [state, snapshot].iter().for_each(|part| sum.update(part));
        let lengths = [state, snapshot]
            .map(|part| (part.len() as u64).to_le_bytes())
            .concat();
        let head = [&[kind], &lengths[..], &sum.finalize().to_le_bytes()].concat();
        let mut record = [
            &head,
            &crc32fast::hash(&head).to_le_bytes()[..],
            state,
            snapshot,
        ]
        .concat();
        let (begin, length) = (self.size, record.len());
        self.size += length as u64;
        if self.size > self.length {
            record.resize(length + ROOM, 0);
            self.length = self.size + ROOM as u64;
        }
        self.file.write_all_at(&record, begin)?;
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contents(persister: &Persister) -> (Vec<u8>, Vec<u8>) {
        (
            persister.read_raft_state(),
            persister.read_snapshot().to_vec(),
        )
    }

    #[test]
    fn a_file_that_is_cut_off_anywhere_holds_what_was_saved_before() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let persister = open(&path, "server 0 of 3").unwrap();
        let title = read(&path)
            .unwrap()
            .iter()
            .position(|byte| *byte == b'\n')
            .unwrap()
            + 1;
        let mut states = vec![(title + HEAD, contents(&persister))];
        for save in 1..6 {
            let length = match save {
                2 => (persister.save_raft_state(b"two".to_vec()), 3).1,
                3 => {
                    (
                        persister.save_state_and_snapshot(b"three".to_vec(), vec![3; 40]),
                        45,
                    )
                        .1
                }
                _ => (persister.append_raft_state(&[save]), 1).1,
            };
            states.push((
                states[states.len() - 1].0 + HEAD + length,
                contents(&persister),
            ));
        }
        let whole = read(&path).unwrap();
        let (records, zeros) = whole.split_at(states[5].0);
        assert!(zeros.iter().all(|byte| *byte == 0));
        for end in states[0].0..=records.len() {
            let expected = &states.iter().rfind(|(size, _)| *size <= end).unwrap().1;
            for zeros in [0, 1, 100] {
                std::fs::write(&path, [&records[..end], &vec![0; zeros]].concat()).unwrap();
                let opened = open(&path, "server 0 of 3").unwrap();
                assert_eq!(
                    &contents(&opened),
                    expected,
                    "{end} bytes and {zeros} zeros"
                );
                opened.append_raft_state(b"!");
                let reopened = contents(&open(&path, "server 0 of 3").unwrap());
                assert_eq!(
                    reopened,
                    ([&expected.0[..], b"!"].concat(), expected.1.clone())
                );
            }
        }
        std::fs::write(&path, &whole[..states[0].0 - 1]).unwrap();
        assert!(
            open(&path, "server 0 of 3").is_err(),
            "the only record is cut off"
        );
        // No wrong length may hide the records behind it.
        for at in title..states[4].0 {
            let mut damaged = whole.clone();
            damaged[at] ^= 0x80;
            std::fs::write(&path, &damaged).unwrap();
            let opened = open(&path, "server 0 of 3");
            assert!(
                opened.is_err_and(|e| e.to_string().contains("damaged")),
                "byte {at}"
            );
        }
        assert!(
            open(&path, "server 0 of 5").is_err_and(|e| e.to_string().contains("server 0 of 3"))
        );
    }

    #[test]
    fn a_file_does_not_grow_for_ever() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("server-0");
        let persister = open(&path, "server 0 of 3").unwrap();
        (0..30).for_each(|i| persister.save_state_and_snapshot(vec![i; 1 << 20], vec![i; 10]));
        assert!(std::fs::metadata(&path).unwrap().len() < 21 << 20);
        assert_eq!(
            contents(&open(&path, "server 0 of 3").unwrap()),
            (vec![29; 1 << 20], vec![29; 10])
        );
    }
}
