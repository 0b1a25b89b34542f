//! The data folder, which holds these files:
//!
//! | File | Contents |
//! | --- | --- |
//! | `server-N` | The write-ahead log of server N |
//! | `server-N.started` | Nothing. It shows that `server-N` must exist. |
//! | `secret` | The 32 bytes with which servers authenticate each other |
//! | `code` | A checksum of the server binary that created the data |
//! | `lock` | Nothing. It is locked while servers use the folder. |

use crate::wal::{self, Wal};
use anyhow::{Context, Result, bail, ensure};
use raft::Persister;
use rustix::fs::{FlockOperation, flock};
use rustix::io::{FdFlags, fcntl_setfd};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// Returns the path of a server's write-ahead log.
pub fn wal_path(folder: &Path, server: usize) -> PathBuf {
    folder.join(format!("server-{server}"))
}

/// Returns the path of the file which shows that a server has run in this folder.
pub fn marker_path(folder: &Path, server: usize) -> PathBuf {
    wal_path(folder, server).with_extension("started")
}

/// Creates the folder, and locks it until this process and all its children have exited.
pub fn lock(folder: &Path) -> Result<File> {
    let name = folder.display();
    fs::create_dir_all(folder).with_context(|| format!("cannot create {name}"))?;
    let file =
        File::create(folder.join("lock")).with_context(|| format!("cannot write to {name}"))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Err(rustix::io::Errno::WOULDBLOCK) => bail!(
            "other servers are already using {name}.\n\
             Stop them, or choose another folder with DATA."
        ),
        result => result.with_context(|| format!("cannot lock {name}"))?,
    }
    // Without the close-on-exec flag, child processes inherit the lock.
    fcntl_setfd(&file, FdFlags::empty())?;
    Ok(file)
}

/// Prints a note if the data was created by a different build than `server_binary`.
pub fn warn_if_code_changed(folder: &Path, server_binary: &Path) -> Result<()> {
    let binary = fs::read(server_binary)
        .with_context(|| format!("cannot read {}", server_binary.display()))?;
    let checksum = crc32fast::hash(&binary).to_le_bytes();
    let path = folder.join("code");
    match fs::read(&path) {
        Ok(original) if original == checksum => {}
        Ok(_) => println!(
            "Note: a different build of your code created the data in {}.\n\
             If you have changed Op or Raft's persisted state since then, delete that folder.",
            folder.display()
        ),
        Err(_) => write_atomically(&path, &checksum)?,
    }
    Ok(())
}

/// Reads the cluster's secret, after creating a random one if there is none.
pub fn load_or_create_secret(folder: &Path) -> Result<[u8; 32]> {
    let path = folder.join("secret");
    let name = path.display();
    if !path.exists() {
        write_atomically(&path, &rand::random::<[u8; 32]>())?;
    }
    let secret = fs::read(&path).with_context(|| format!("cannot read {name}"))?;
    secret.try_into().ok().with_context(|| {
        format!(
            "{name} does not have exactly 32 bytes.\n\
             Copy it from another machine again, or delete it if this is the only machine."
        )
    })
}

/// Creates a private file. After a crash, it is either complete or missing.
fn write_atomically(path: &Path, contents: &[u8]) -> Result<()> {
    let write = || -> io::Result<()> {
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(".new");
        let mut options = File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        let mut file = options.open(&temporary)?;
        file.write_all(contents)?;
        file.sync_all()?;
        wal::rename_durably(temporary.as_ref(), path)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

/// Fails if the folder holds the data of a cluster with a different number of servers.
pub fn check_cluster_size(folder: &Path, server_count: usize) -> Result<()> {
    for server in 0..server_count {
        if let Some(stored_count) = wal::read_cluster_size(&wal_path(folder, server))
            && stored_count != server_count
        {
            bail!(
                "{} holds the data of {stored_count} servers, but this cluster has \
                 {server_count}.\n\
                 A cluster cannot change its size. Use {stored_count} servers, or choose another \
                 folder with DATA.",
                folder.display()
            );
        }
    }
    Ok(())
}

/// Adds the markers to a folder that has data but predates them. Call this only if all servers use
/// the folder, because then they have all run.
pub fn add_missing_markers(folder: &Path, server_count: usize) -> Result<()> {
    let has_data = (0..server_count).any(|server| wal_path(folder, server).exists());
    let has_markers = (0..server_count).any(|server| marker_path(folder, server).exists());
    if has_data && !has_markers {
        for server in 0..server_count {
            write_atomically(&marker_path(folder, server), &[])?;
        }
    }
    Ok(())
}

/// Fails if a server has run before but its write-ahead log is gone.
pub fn check_not_wiped(folder: &Path, server: usize) -> Result<()> {
    let path = wal_path(folder, server);
    ensure!(
        path.exists() || !marker_path(folder, server).exists(),
        "server {server} cannot start, because it has run before and {} is missing.\n\
         It has forgotten its votes and its log, so rejoining could lose acknowledged writes.\n\
         Move the file back, or delete the data of all servers to start with an empty store.",
        path.display()
    );
    Ok(())
}

/// Opens a server's write-ahead log, and returns it with a persister that holds its contents.
pub fn open_wal(folder: &Path, server: usize, server_count: usize) -> Result<(Persister, Wal)> {
    check_not_wiped(folder, server)?;
    let owner = wal::owner_title(server, server_count);
    let opened = wal::open(&wal_path(folder, server), &owner)?;
    let marker = marker_path(folder, server);
    if !marker.exists() {
        write_atomically(&marker, &[])?;
    }
    Ok(opened)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn a_server_whose_file_was_deleted_does_not_start() {
        let folder = tempfile::tempdir().unwrap();
        let open = |server| open_wal(folder.path(), server, 3).map(drop);
        open(0).unwrap();
        fs::remove_file(wal_path(folder.path(), 0)).unwrap();
        assert!(open(0).unwrap_err().to_string().contains("has run before"));
        open(1).unwrap();
    }

    #[test]
    fn a_deleted_file_is_noticed_in_a_folder_without_markers() {
        let folder = tempfile::tempdir().unwrap();
        wal::open(&wal_path(folder.path(), 0), "server 0 of 2").unwrap();
        add_missing_markers(folder.path(), 2).unwrap();
        assert!(check_not_wiped(folder.path(), 0).is_ok());
        assert!(check_not_wiped(folder.path(), 1).is_err());
    }

    #[test]
    fn the_secret_is_private_and_is_created_once() {
        let folder = tempfile::tempdir().unwrap();
        let secret = load_or_create_secret(folder.path()).unwrap();
        assert_eq!(load_or_create_secret(folder.path()).unwrap(), secret);
        let metadata = fs::metadata(folder.path().join("secret")).unwrap();
        assert_eq!(metadata.permissions().mode() & 0o777, 0o600);
    }
}
