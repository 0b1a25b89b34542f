//! Takes a backup of a running store, and restores it as a new cluster.
//!
//! A backup is what one leader has persisted. A restore gives that same state to every server, so
//! their logs are equal, and it needs to know nothing about the student's format. The servers get
//! new data IDs, so no server of the old cluster can join them.

use crate::fingerprint::Fingerprint;
use crate::peers::Peers;
use crate::wal::{self, Contents};
use crate::{durable_file, link};
use anyhow::{Context, Result, anyhow, bail, ensure};
use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use raft::{Persister, Raft};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How long [`take`] looks for a leader, and how long each server may take to answer.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// How long [`take`] waits before it asks the servers again.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Raft's state, the snapshot and the code that wrote them, or `None` from a server that is not a
/// leader with a majority.
type TakeReply = Option<(Bytes, Bytes, Fingerprint)>;

/// The RPC handlers with which a server provides backups.
pub struct BackupService {
    raft: Arc<Raft>,
    persister: Arc<Persister>,
    /// The endpoints of all servers, including this one.
    ends: Vec<ClientEnd>,
}

impl BackupService {
    /// Creates the handlers for a server that has started.
    pub fn new(raft: Arc<Raft>, persister: Arc<Persister>, ends: Vec<ClientEnd>) -> Arc<Self> {
        Arc::new(BackupService {
            raft,
            persister,
            ends,
        })
    }

    fn term(&self, _: &(), term: &mut u64) {
        (*term, _) = self.raft.get_state();
    }

    /// Replies with the persisted state if it has every write that was acknowledged before the
    /// request. That holds for a leader if a majority has not moved on to a later term, because no
    /// later leader can have been elected then.
    fn take(&self, _: &(), reply: &mut TakeReply) {
        let (term, is_leader) = self.raft.get_state();
        if !is_leader {
            return;
        }
        let is_in_same_term = |end: &&ClientEnd| {
            let mut their_term = 0u64;
            end.call("Backup.Term", &(), &mut their_term) && their_term == term
        };
        let mut supporters = self.ends.iter().filter(is_in_same_term);
        let has_majority = supporters.nth(self.ends.len() / 2).is_some();
        let copy = self.persister.copy();
        if has_majority && self.raft.get_state() == (term, true) {
            let state = copy.read_raft_state().into();
            *reply = Some((state, copy.read_snapshot(), Fingerprint::current()));
        }
    }
}

impl labrpc::Receiver for BackupService {
    fn service(self: Arc<BackupService>) -> Service {
        Service::new("Backup")
            .method("Term", &self, BackupService::term)
            .method("Take", &self, BackupService::take)
    }
}

/// Writes a backup of the store that `peers` describes to a new file.
pub fn take(peers: &Peers, file: &Path) -> Result<()> {
    ensure!(
        !file.exists(),
        "{} already exists.\nChoose a new name with BACKUP.",
        file.display()
    );
    let deadline = Instant::now() + BACKUP_TIMEOUT;
    loop {
        let mut evidence = String::new();
        let mut has_answer = false;
        let mut has_timed_out = false;
        for (server, address) in peers.addresses.iter().enumerate() {
            match request_backup(peers, server) {
                // A leader has voted for itself, so its state cannot be empty.
                Ok(Some((state, ..))) if state.is_empty() => bail!(
                    "cannot take a backup, because the leader has persisted nothing.\n\
                     A backup holds what your Raft saves in its persister, so finish Lab 2C first."
                ),
                Ok(Some((state, snapshot, code))) => {
                    let backup = wal::encode_backup(peers.addresses.len(), code, &state, &snapshot);
                    return durable_file::write_new(file, &backup).map_err(|error| {
                        anyhow!("{error:#}\nNo backup was taken. Choose another place with BACKUP.")
                    });
                }
                Ok(None) => {
                    has_answer = true;
                    evidence += &format!("{address} is not a leader with a majority.\n");
                }
                Err(error) => {
                    has_timed_out |= error.kind() == ErrorKind::TimedOut;
                    evidence += &format!("{address}: {error}\n");
                }
            }
        }
        // After a timeout, the answer of a slow name server may still arrive.
        let is_late = Instant::now() >= deadline;
        if !has_answer && (is_late || !has_timed_out) {
            bail!(
                "cannot take a backup, because no server answers.\n{evidence}\
                 Start make serve, and give make backup the same DATA, PORT, SERVERS and PEERS."
            );
        }
        ensure!(
            !is_late,
            "cannot take a backup, because the store has no leader.\n{evidence}\
             Start a majority of the servers, and check that they reach each other."
        );
        sleep(RETRY_DELAY);
    }
}

fn request_backup(peers: &Peers, server: usize) -> io::Result<TakeReply> {
    let invalid = |error| io::Error::new(ErrorKind::InvalidData, error);
    let mut connection = peers.connect(server)?;
    link::set_timeout(&connection, BACKUP_TIMEOUT)?;
    let args = labgob::encode(&()).map_err(invalid)?;
    peers.write_request(&connection, "Backup.Take", &args)?;
    match peers.read_reply(&mut connection, server)? {
        Some(reply) => labgob::decode(&reply).map_err(invalid),
        // The server has not started its Raft yet.
        None => Ok(None),
    }
}

/// Reads a file that [`take`] wrote, or the write-ahead log of a server, for a cluster with this
/// many servers.
pub fn read(file: &Path, server_count: usize) -> Result<Contents> {
    let name = file.display();
    ensure!(
        !file.is_dir(),
        "{name} is a folder.\nSet BACKUP to a file that make backup wrote."
    );
    let contents = wal::read(file).with_context(|| format!("cannot restore {name}"))?;
    let stored_count = contents.server_count;
    ensure!(
        stored_count == server_count,
        "{name} comes from {stored_count} servers, but this cluster has {server_count}.\n\
         A cluster cannot change its size. Set SERVERS={stored_count}, or give PEERS \
         {stored_count} addresses."
    );
    Ok(contents)
}
