//! The data folder, which holds these files:
//!
//! | File | Contents |
//! | --- | --- |
//! | `server-N` | The write-ahead log of server N |
//! | `server-N.started` | How much of `server-N` was synced. It shows that the log must exist. |
//! | `server-N.members` | The identity of the cluster, as far as server N knows it |
//! | `server-N.seen` | How far the other servers' logs were synced, as far as server N knows it |
//! | `server-N.torn-G` | A copy of generation G of `server-N`, whose last record was dropped |
//! | `secret` | The 32 bytes with which servers authenticate each other |
//! | `code` | Nothing. It shows that the data belongs to the user, and not to a storm. |
//! | `lock` | Nothing. It is locked while servers use the folder. |

use crate::durable_file::{self, FolderEntry};
use crate::fingerprint::Fingerprint;
use crate::membership::Members;
use crate::pinned::PinnedPath;
use crate::wal::{self, Contents, LOST_DATA_ADVICE, TitleLine, Wal};
use anyhow::{Context, Result, bail, ensure};
use raft::Persister;
use rustix::fs::{FlockOperation, flock};
use rustix::io::{FdFlags, fcntl_setfd};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Permissions};
use std::io;
use std::ops::Range;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Returns the path of a server's write-ahead log.
pub fn wal_path(folder: &Path, server: usize) -> PathBuf {
    folder.join(format!("server-{server}"))
}

/// Returns the path of a server's marker file, which records how much of its write-ahead log was
/// synced. The file's existence also shows that the server has run in this folder.
pub(crate) fn marker_path(folder: &Path, server: usize) -> PathBuf {
    wal_path(folder, server).with_extension(wal::MARKER_EXTENSION)
}

/// Returns the path of the file in which a server stores the IDs of its cluster's members (see
/// [`crate::membership`]).
pub fn members_path(folder: &Path, server: usize) -> PathBuf {
    wal_path(folder, server).with_extension("members")
}

fn seen_path(folder: &Path, server: usize) -> PathBuf {
    wal_path(folder, server).with_extension("seen")
}

/// Returns the path of the file that [`lock`] locks.
pub fn lock_path(folder: &Path) -> PathBuf {
    folder.join("lock")
}

/// Creates the folder, makes it private, and locks it until this process and all its children have
/// exited.
pub fn lock(folder: &Path) -> Result<File> {
    let name = folder.display();
    durable_file::create_folder(folder).with_context(|| format!("cannot create {name}"))?;
    let file =
        File::create(lock_path(folder)).with_context(|| format!("cannot write to {name}"))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Err(rustix::io::Errno::WOULDBLOCK) => bail!(
            "other servers are already using {name}.\n\
             Stop them, or choose another folder with DATA."
        ),
        result => result.with_context(|| format!("cannot lock {name}"))?,
    }
    // Without the close-on-exec flag, child processes inherit the lock.
    fcntl_setfd(&file, FdFlags::empty())?;
    make_private(folder)?;
    Ok(file)
}

/// Takes the store's files away from other users. An earlier release or a copy can have left them
/// readable. The folder itself stays as it is if it holds anything else, as with `DATA=.`.
fn make_private(folder: &Path) -> Result<()> {
    let mut has_other_files = false;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_ours = parse_server(&stem).is_some() || ["secret", "code", "lock"].contains(&&*stem);
        if is_ours && path.is_file() {
            restrict_to_owner(&path)
                .with_context(|| format!("cannot make {} private", path.display()))?;
        } else {
            has_other_files = true;
        }
    }
    if !has_other_files {
        // A mounted volume can belong to another user. The files in it are private in any case.
        let _ = restrict_to_owner(folder);
    }
    Ok(())
}

fn restrict_to_owner(path: &Path) -> io::Result<()> {
    let mode = fs::metadata(path)?.permissions().mode();
    if mode & 0o077 != 0 {
        fs::set_permissions(path, Permissions::from_mode(mode & !0o077))?;
    }
    Ok(())
}

/// Marks the folder as one whose data a storm must not delete.
pub fn mark_as_user_data(folder: &Path) -> Result<()> {
    durable_file::write(&folder.join("code"), &[])
}

/// Returns the fingerprint of the code that wrote a server's data. Returns `None` if the server has
/// no data yet, or if the first line of its log is missing or invalid.
pub fn read_fingerprint(folder: &Path, server: usize) -> Option<Fingerprint> {
    let fingerprint = wal::read_title(&wal_path(folder, server))?.fingerprint;
    (read_stage(folder, server) != Stage::Empty).then_some(fingerprint)
}

/// Reads the cluster's secret, after creating a random one if there is none.
pub fn load_or_create_secret(folder: &Path) -> Result<[u8; 32]> {
    let path = folder.join("secret");
    if !path.exists() {
        durable_file::write(&path, &rand::random::<[u8; 32]>())?;
    }
    load_secret(folder)
}

/// Reads the cluster's secret.
pub fn load_secret(folder: &Path) -> Result<[u8; 32]> {
    let path = folder.join("secret");
    let name = path.display();
    let secret = fs::read(&path).with_context(|| format!("cannot read {name}"))?;
    secret.try_into().ok().with_context(|| {
        format!(
            "{name} does not have exactly 32 bytes.\n\
             Copy it from another machine again, or delete it if this is the only machine."
        )
    })
}

/// How far a server with files in the folder has come. See [`crate::membership`].
#[derive(Clone, Copy, PartialEq)]
enum Stage {
    /// It has no data, and has never belonged to a cluster.
    Empty,
    /// It has the data of a backup, and has never belonged to a cluster.
    Restored,
    /// It has belonged to a cluster, or its files are too damaged to tell.
    Member,
}

/// Returns the number of the server that a file belongs to.
fn parse_server(file_name: &str) -> Option<usize> {
    let number = file_name.strip_prefix("server-")?.split('.').next()?;
    number.parse().ok()
}

/// Returns the numbers of the servers that have files in the folder.
fn stored_servers(folder: &Path) -> BTreeSet<usize> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let servers = entries.filter_map(|entry| parse_server(entry.file_name().to_str()?));
    servers
        .filter(|server| has_files(folder, *server))
        .collect()
}

fn read_stage(folder: &Path, server: usize) -> Stage {
    let has_empty_log = || wal::read(&wal_path(folder, server)).is_ok_and(|log| log.is_empty());
    match Members::read(&members_path(folder, server)) {
        Ok(Some(members)) if members.is_restored() => Stage::Restored,
        Ok(Some(members)) if members.is_complete() => Stage::Member,
        Ok(_) if has_empty_log() => Stage::Empty,
        _ => Stage::Member,
    }
}

fn read_stages(folder: &Path) -> BTreeMap<usize, Stage> {
    let servers = stored_servers(folder).into_iter();
    servers
        .map(|server| (server, read_stage(folder, server)))
        .collect()
}

/// Whether the folder holds no data, so that [`prepare`] creates a new store in it.
pub fn is_empty(folder: &Path) -> bool {
    let stages = read_stages(folder);
    stages.values().all(|stage| *stage == Stage::Empty)
}

/// Fails if `folder` holds data that is not that of the `local_servers`. Changes nothing.
pub fn check_owner(folder: &Path, local_servers: Range<usize>, server_count: usize) -> Result<()> {
    let name = folder.display();
    let mut stages = read_stages(folder);
    let file_count = stages.len();
    stages.retain(|_, stage| *stage != Stage::Empty);
    let Some(owner) = stages.keys().next() else {
        return Ok(());
    };
    check_cluster_size(folder, server_count)?;
    for (server, stage) in &stages {
        ensure!(
            *stage != Stage::Restored || wal_path(folder, *server).exists(),
            "{name} holds an incomplete restore.\nRun make restore again."
        );
    }
    // On several machines, an empty log of another server is left over from a wrong setting.
    let is_all_local = local_servers.len() == server_count;
    let stored_count = if is_all_local {
        file_count
    } else {
        stages.len()
    };
    check_same_machine_layout(folder, local_servers.len(), stored_count, server_count)?;
    ensure!(
        local_servers
            .clone()
            .any(|server| stages.contains_key(&server)),
        "{name} holds the data of server {owner}, but ME is {}.\n\
         If this machine is at position {owner} in PEERS, set ME={owner}.\n\
         Otherwise set DATA to this machine's own folder.",
        local_servers.start
    );
    Ok(())
}

/// Checks the folder with [`check_owner`]. If it holds no data yet, creates the empty write-ahead
/// logs of the `local_servers`. They become a cluster only when they have all met, so a crash in
/// between leaves a folder that still counts as empty.
pub fn prepare(folder: &Path, local_servers: Range<usize>, server_count: usize) -> Result<()> {
    check_owner(folder, local_servers.clone(), server_count)?;
    if !is_empty(folder) {
        return Ok(());
    }
    // The file exists only if the folder held other data before.
    let _ = fs::remove_file(folder.join("code"));
    for server in local_servers {
        // An existing log keeps its ID, which a cluster on other machines may already have listed.
        let path = wal_path(folder, server);
        if wal::read_title(&path).and_then(|title| title.server_count()) != Some(server_count) {
            let owner = wal::owner_name(server, server_count);
            let title = TitleLine::new(&owner, Fingerprint::current());
            wal::create(&path, &title, &Persister::new())?;
        }
    }
    Ok(())
}

/// Creates the `local_servers` of a new cluster, each with the contents of a backup. The caller
/// must have locked the folder. Fails if it holds a member's data.
pub fn restore(folder: &Path, local_servers: Range<usize>, backup: &Contents) -> Result<()> {
    let stages = read_stages(folder);
    ensure!(
        stages.values().all(|stage| *stage != Stage::Member),
        "{} already holds a store's data, which a restore does not overwrite.\n\
         Choose a new folder with DATA.",
        folder.display()
    );
    for server in stages.keys() {
        remove_server(folder, *server);
    }
    mark_as_user_data(folder)?;
    let server_count = backup.server_count;
    let mut logs = Vec::new();
    // The lists come first. They mark the folder as an incomplete restore until all logs exist.
    for server in local_servers {
        let owner = wal::owner_name(server, server_count);
        let title = TitleLine::new(&owner, backup.fingerprint.clone());
        Members::new(server, server_count, title.data_id, Some(backup.checksum()))
            .write(&members_path(folder, server))?;
        logs.push((wal_path(folder, server), title));
    }
    for (path, title) in logs {
        wal::create(&path, &title, &backup.persister)?;
    }
    Ok(())
}

/// Deletes a server's data, if it has any.
pub fn remove_server(folder: &Path, server: usize) {
    for path in [seen_path, marker_path, wal_path, members_path] {
        let _ = fs::remove_file(path(folder, server));
    }
}

fn has_files(folder: &Path, server: usize) -> bool {
    let mut paths = [wal_path, marker_path, members_path].into_iter();
    paths.any(|path| path(folder, server).exists())
}

/// Fails if the folder holds the data of a cluster with a different number of servers.
pub fn check_cluster_size(folder: &Path, server_count: usize) -> Result<()> {
    let stored_counts: Vec<usize> = stored_servers(folder)
        .into_iter()
        .filter_map(|server| wal::read_title(&wal_path(folder, server))?.server_count())
        .collect();
    // If only some files disagree, they are damaged or misplaced, and their servers report that.
    if let Some(stored_count) = stored_counts.first()
        && !stored_counts.contains(&server_count)
    {
        bail!(
            "{} holds the data of {stored_count} servers, but this cluster has {server_count}.\n\
             A cluster cannot change its size. Use {stored_count} servers, or choose another \
             folder with DATA.",
            folder.display()
        );
    }
    Ok(())
}

/// Fails if `folder` was used for a cluster on one machine and is now used for one on several
/// machines, or vice versa.
///
/// Servers normally detect this mistake when they connect to each other. They cannot detect it if
/// their logs are in format 1, which does not identify the cluster.
fn check_same_machine_layout(
    folder: &Path,
    local_count: usize,
    stored_count: usize,
    server_count: usize,
) -> Result<()> {
    let name = folder.display();
    if local_count < server_count {
        ensure!(
            stored_count < server_count,
            "{name} holds the data of another cluster, whose servers all ran on one machine.\n\
             To join the cluster in PEERS, choose a new folder with DATA, or delete this one.\n\
             Then give all machines the same file `secret`.\n\
             If it has already run with PEERS, move only the other servers' files out of it."
        );
    } else {
        ensure!(
            stored_count > server_count / 2,
            "{name} holds the data of only {stored_count} of {server_count} servers.\n\
             If the others run on other machines, set PEERS and ME as before.\n\
             Otherwise move their files back, or choose a new folder with DATA."
        );
    }
    Ok(())
}

/// Fails if a server's write-ahead log is missing. Call this only after [`prepare`], so that a
/// missing log means that the server has lost its data.
pub fn check_wal_exists(folder: &Path, server: usize) -> Result<()> {
    let path = wal_path(folder, server);
    ensure!(
        path.exists(),
        "server {server} cannot start, because it has run before and {} is missing.\n\
         If you moved the file, move it back.\n\
         {LOST_DATA_ADVICE}",
        path.display()
    );
    Ok(())
}

/// Opens a server's write-ahead log, and returns it with a persister that holds its contents.
pub fn open_wal(
    folder: PinnedPath,
    server: usize,
    server_count: usize,
) -> Result<(Persister, Wal)> {
    if has_files(folder.path(), server) {
        check_wal_exists(folder.path(), server)?;
    }
    check_log_is_listed(folder.path(), server)?;
    let path = wal_path(folder.path(), server);
    let owner = wal::owner_name(server, server_count);
    wal::open(&FolderEntry::new(folder, path), &owner)
}

/// Fails if a server's write-ahead log is not the one that its list of members names.
fn check_log_is_listed(folder: &Path, server: usize) -> Result<()> {
    let log_path = wal_path(folder, server);
    let list_path = members_path(folder, server);
    let listed_id = Members::read(&list_path)?.and_then(|members| members.data_id(server));
    if let (Some(listed_id), Some(title)) = (listed_id, wal::read_title(&log_path)) {
        ensure!(
            listed_id == title.data_id,
            "{} is not the file that {} lists for it.\n\
             One of them comes from another server or another cluster. Move the right file back.\n\
             {LOST_DATA_ADVICE}",
            log_path.display(),
            list_path.display()
        );
    }
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::wal::RecordKind;
    use tempfile::TempDir;

    pub(crate) fn open_wal(folder: &Path, server: usize, count: usize) -> Result<(Persister, Wal)> {
        super::open_wal(PinnedPath::open(folder)?, server, count)
    }

    /// Returns a folder in which these servers of a cluster of three have persisted something.
    fn used_folder(servers: Range<usize>) -> TempDir {
        let folder = tempfile::tempdir().unwrap();
        prepare(folder.path(), servers.clone(), 3).unwrap();
        for server in servers {
            let (_, mut wal) = open_wal(folder.path(), server, 3).unwrap();
            wal.append(RecordKind::State, b"vote", b"").unwrap();
        }
        folder
    }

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
    fn a_server_whose_files_were_all_deleted_is_not_created_again() {
        let folder = used_folder(0..3);
        remove_server(folder.path(), 1);
        prepare(folder.path(), 0..3, 3).unwrap();
        assert!(check_wal_exists(folder.path(), 0).is_ok());
        assert!(check_wal_exists(folder.path(), 1).is_err());
    }

    #[test]
    fn a_used_folder_serves_only_its_own_servers() {
        for (first, second, server_count, error) in [
            (0..3, 1..2, 3, "another cluster"),
            (1..2, 0..3, 3, "only 1 of 3"),
            (1..2, 2..3, 3, "of server 1, but ME is 2"),
            (2..3, 0..1, 1, "the data of 3 servers"),
        ] {
            let folder = used_folder(first.clone());
            let refusal = prepare(folder.path(), second, server_count).unwrap_err();
            assert!(refusal.to_string().contains(error), "{refusal}");
            assert!(stored_servers(folder.path()).into_iter().eq(first.clone()));
            prepare(folder.path(), first, 3).unwrap();
        }
    }

    #[test]
    fn a_folder_whose_servers_never_met_counts_as_empty() {
        for (second, server_count) in [(0..3, 3), (2..3, 3), (0..5, 5)] {
            let folder = tempfile::tempdir().unwrap();
            prepare(folder.path(), 1..2, 3).unwrap();
            open_wal(folder.path(), 1, 3).unwrap();
            prepare(folder.path(), second.clone(), server_count).unwrap();
            for server in second {
                check_wal_exists(folder.path(), server).unwrap();
                open_wal(folder.path(), server, server_count).unwrap();
            }
        }
    }

    #[test]
    fn an_incomplete_restore_is_not_served_and_can_be_repeated() {
        let source = used_folder(0..3);
        let backup = wal::read(&wal_path(source.path(), 0)).unwrap();
        assert!(restore(source.path(), 0..3, &backup).is_err());
        let folder = tempfile::tempdir().unwrap();
        restore(folder.path(), 0..3, &backup).unwrap();
        for server in (0..3).rev() {
            fs::remove_file(wal_path(folder.path(), server)).unwrap();
            let refusal = prepare(folder.path(), 0..3, 3).unwrap_err();
            assert!(refusal.to_string().contains("incomplete restore"));
        }
        restore(folder.path(), 0..3, &backup).unwrap();
        prepare(folder.path(), 0..3, 3).unwrap();
        let (persister, _) = open_wal(folder.path(), 2, 3).unwrap();
        assert_eq!(persister.read_raft_state(), b"vote");
    }

    #[test]
    fn a_folder_with_other_files_keeps_its_permissions_and_theirs() {
        let folder = used_folder(0..3);
        let paths = ["", "notes.txt", "server-0"].map(|name| folder.path().join(name));
        fs::write(&paths[1], "").unwrap();
        for path in &paths {
            fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
        }
        lock(folder.path()).unwrap();
        let modes = paths.map(|path| fs::metadata(path).unwrap().permissions().mode() & 0o777);
        assert_eq!(modes, [0o755, 0o755, 0o700]);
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
