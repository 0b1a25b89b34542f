//! Keeps a server from joining a cluster that its data does not belong to.
//!
//! Each server's data gets a random *data ID* when it is created, and a cluster is identified by
//! the list of its servers' data IDs. Servers compare their lists in the handshake. Two lists that
//! disagree about a server belong to different clusters. A server that has lost its data has a new
//! ID, so it disagrees with every other member.
//!
//! A server is *new* until it belongs to a cluster, and it does not run Raft until then. It becomes
//! a member in one of two ways, each of which is one atomic write of the list:
//!
//! - It finds that all other servers are new too, and creates the cluster.
//! - It meets a member whose list has its ID.
//!
//! A majority is not enough to create a cluster, because it could consist of servers that have lost
//! their data.
//!
//! A new server talks only to servers with the same code, because their logs will be mixed. From
//! then on, each server checks a change of the code against its own data.
//!
//! A member from an earlier release can have gaps in its list. It fills them only with the IDs of
//! other members.

use crate::durable_file::{self, FolderEntry};
use crate::fingerprint::Fingerprint;
use crate::wal::{History, LOST_DATA_ADVICE, Progress, Wal};
use crate::witness::Witness;
use anyhow::{Context, Error, Result, anyhow};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

const OTHER_CLUSTER_ADVICE: &str = "\
    All servers need data from the same cluster, so check DATA on each machine.\n\
    To start over with an empty store, stop all servers and delete the data of all of them.";

/// One server's list of its cluster's members. Each member is identified by the random ID that its
/// data got when it was created.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Members {
    /// The number of the server that this list belongs to.
    server: usize,
    /// The ID of each server's data, or `None` if this server has not learned it yet.
    data_ids: Vec<Option<u64>>,
    /// The checksum of the backup that a new server was restored from. A member has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    backup_checksum: Option<u32>,
}

impl Members {
    /// Creates the list of a server that knows no other one.
    pub(crate) fn new(
        server: usize,
        server_count: usize,
        data_id: u64,
        backup_checksum: Option<u32>,
    ) -> Members {
        let mut data_ids = vec![None; server_count];
        data_ids[server] = Some(data_id);
        Members {
            server,
            data_ids,
            backup_checksum,
        }
    }

    /// Reads a stored list. Returns `None` if there is no such file.
    pub(crate) fn read(path: &Path) -> Result<Option<Members>> {
        Members::decode(path, fs::read(path))
    }

    /// Interprets the result of reading the file at `path`.
    fn decode(path: &Path, contents: io::Result<Vec<u8>>) -> Result<Option<Members>> {
        let name = path.display();
        match contents {
            Ok(bytes) => serde_json::from_slice(&bytes).ok().with_context(|| {
                format!("{name} is damaged.\nDelete it, and the server asks the others again.")
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).context(format!("cannot read {name}")),
        }
    }

    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        durable_file::write(path, &self.encode())
    }

    fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("numbers can be encoded")
    }

    pub(crate) fn data_id(&self, server: usize) -> Option<u64> {
        *self.data_ids.get(server)?
    }

    /// Whether the server was restored from a backup, and has not become a member since.
    pub(crate) fn is_restored(&self) -> bool {
        self.backup_checksum.is_some()
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.data_ids.iter().all(Option::is_some)
    }

    /// Whether this list has the ID of the server that `other` belongs to.
    fn includes(&self, other: &Members) -> bool {
        self.agrees_with(other) && self.data_id(other.server).is_some()
    }

    /// Whether the server has never completed a handshake with another one.
    fn knows_only_itself(&self) -> bool {
        self.data_ids.iter().flatten().count() == 1
    }

    fn agrees_with(&self, other: &Members) -> bool {
        let mut pairs = self.data_ids.iter().zip(&other.data_ids);
        self.data_ids.len() == other.data_ids.len()
            && pairs.all(|(ours, theirs)| ours.is_none() || theirs.is_none() || ours == theirs)
    }
}

/// What a server says about itself in the handshake.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Introduction {
    members: Members,
    is_new: bool,
    #[serde(default = "Fingerprint::unknown")]
    fingerprint: Fingerprint,
    /// The latest progress that each server has reported to this one.
    seen: Vec<Option<Progress>>,
}

impl Introduction {
    pub(crate) fn server(&self) -> usize {
        self.members.server
    }
}

/// What to do after comparing this server's list of cluster members with another server's list.
#[derive(Debug)]
pub(crate) enum MembershipCheck {
    SameCluster,
    /// Refuse the connection, because the other server's data does not belong to this cluster. This
    /// holds a message for the user, unless the same one was already printed.
    RefusePeer(Option<String>),
    /// Exit, because this server's own data does not belong to the cluster, or because the updated
    /// list could not be saved.
    ExitThisServer(Error),
}

/// Why this server refuses connections with another server.
#[derive(Clone, Copy, PartialEq)]
enum RefusalReason {
    LostData,
    OtherCluster,
    /// Both servers are new, but they were not restored from the same backup.
    OtherBackup,
    /// One of the servers is new, and they run different code.
    OtherCode,
}

/// Tracks which cluster this server belongs to. It keeps the list of the members' data IDs in a
/// file.
pub struct Membership {
    entry: FolderEntry,
    history: Arc<History>,
    witness: Mutex<Witness>,
    state: Mutex<State>,
}

struct State {
    members: Members,
    is_new: bool,
    /// The data ID of each new server that this one has met while it was new itself.
    founders: HashMap<usize, u64>,
    refused: HashMap<usize, RefusalReason>,
}

impl Membership {
    /// Loads the server's list of cluster members from the file beside `wal`. If that file is
    /// missing, or was written for other data, the server starts with a list that has only itself.
    ///
    /// Fails if the server was told earlier that its data has gone back in time.
    pub fn load(wal: &Wal, server: usize, server_count: usize) -> Result<Self> {
        let history = wal.history.clone();
        let alone = Members::new(server, server_count, history.data_id, None);
        let entry = wal.entry().with_extension("members");
        let members = Members::decode(entry.path(), entry.read())?
            .filter(|stored| stored.server == server && stored.includes(&alone))
            .unwrap_or(alone);
        let witness = Witness::open(entry.with_extension("seen"), server_count)?;
        if witness.seen()[server].is_some_and(|reported| history.has_lost(reported)) {
            return Err(gone_back_error(server, "Another server"));
        }
        let state = State {
            is_new: members.is_restored() || (wal.was_empty && !members.is_complete()),
            members,
            founders: HashMap::new(),
            refused: HashMap::new(),
        };
        Ok(Membership {
            entry,
            history,
            witness: Mutex::new(witness),
            state: Mutex::new(state),
        })
    }

    /// Whether this server belongs to no cluster yet.
    pub(crate) fn is_new(&self) -> bool {
        self.state.lock().is_new
    }

    pub(crate) fn introduction(&self) -> Introduction {
        let state = self.state.lock();
        Introduction {
            members: state.members.clone(),
            is_new: state.is_new,
            fingerprint: Fingerprint::current(),
            seen: self.witness.lock().seen().to_vec(),
        }
    }

    /// Returns how far this server's log is on the disk.
    pub(crate) fn progress(&self) -> Progress {
        self.history.progress()
    }

    /// Notes how far another server's log is on its disk.
    pub(crate) fn observe(&self, server: usize, progress: Progress) {
        self.witness.lock().observe(server, progress);
    }

    /// Checks whether another server belongs to this cluster, and whether it has seen this server
    /// with newer data. Any IDs that this server did not know yet are added to its list and saved.
    pub(crate) fn check_and_merge(&self, theirs: &Introduction) -> MembershipCheck {
        let state = &mut *self.state.lock();
        let me = state.members.server;
        let other = theirs.server();
        if let Some(Some(reported)) = theirs.seen.get(me)
            && self.history.has_lost(*reported)
        {
            // The server exits in any case, and this error matters more than a full disk.
            let _ = self.witness.lock().keep_evidence(me, *reported);
            let error = gone_back_error(me, &format!("Server {other}"));
            return MembershipCheck::ExitThisServer(error);
        }
        match (state.is_new, theirs.is_new) {
            (true, false) if !theirs.members.includes(&state.members) => {
                return MembershipCheck::ExitThisServer(state.not_a_member_error(other));
            }
            (false, true) if !state.members.includes(&theirs.members) => {
                return state.refuse(other, RefusalReason::LostData);
            }
            (false, false) if !state.members.agrees_with(&theirs.members) => {
                return state.handle_mismatch(&theirs.members);
            }
            (true, _) | (_, true) if !Fingerprint::current().can_read(&theirs.fingerprint) => {
                state.founders.remove(&other);
                return state.refuse(other, RefusalReason::OtherCode);
            }
            (true, true) => return state.meet_founder(&theirs.members),
            _ => {}
        }
        state.refused.remove(&other);
        match self.add_members(state, |server| theirs.members.data_id(server)) {
            Ok(()) => MembershipCheck::SameCluster,
            Err(error) => MembershipCheck::ExitThisServer(error),
        }
    }

    /// Creates the cluster, if this server is still new and all others were new when it last met
    /// them. Call this only right after it has met them all.
    pub(crate) fn create_cluster(&self) -> Result<()> {
        let state = &mut *self.state.lock();
        let founders = state.founders.clone();
        let mut servers = 0..state.members.data_ids.len();
        let me = state.members.server;
        if state.is_new && servers.all(|server| server == me || founders.contains_key(&server)) {
            self.add_members(state, |server| founders.get(&server).copied())?;
        }
        Ok(())
    }

    /// Fills the gaps in the list and saves it. This makes a new server a member.
    fn add_members(&self, state: &mut State, data_id: impl Fn(usize) -> Option<u64>) -> Result<()> {
        let mut merged = state.members.clone();
        merged.backup_checksum = None;
        for (server, ours) in merged.data_ids.iter_mut().enumerate() {
            *ours = ours.or(data_id(server));
        }
        if merged != state.members {
            self.entry.write(&merged.encode())?;
            state.members = merged;
        }
        state.is_new = false;
        Ok(())
    }
}

fn gone_back_error(me: usize, witness: &str) -> Error {
    anyhow!(
        "server {me} cannot join, because its data has gone back in time.\n\
         {witness} has seen it with newer data, so these files are an older copy.\n\
         If it has already run with them, acknowledged writes may be lost.\n\
         If you still have its newest files, move them back.\n\
         {LOST_DATA_ADVICE}"
    )
}

impl State {
    fn meet_founder(&mut self, theirs: &Members) -> MembershipCheck {
        let other = theirs.server;
        self.founders.remove(&other);
        if theirs.backup_checksum != self.members.backup_checksum {
            return self.refuse(other, RefusalReason::OtherBackup);
        }
        self.founders
            .extend(theirs.data_id(other).map(|data_id| (other, data_id)));
        MembershipCheck::SameCluster
    }

    fn not_a_member_error(&self, other: usize) -> Error {
        let me = self.members.server;
        if self.members.is_restored() {
            return anyhow!(
                "server {me} cannot join, because server {other} belongs to another cluster.\n\
                 A restore creates a new cluster, so it cannot replace a single server.\n\
                 Stop all servers, and run make restore with the same file on every machine."
            );
        }
        anyhow!(
            "server {me} cannot join, because server {other} knew it with other data.\n\
             Its data was deleted or replaced, or server {other} has an older cluster's data.\n\
             If DATA names the wrong folder, correct it.\n\
             {LOST_DATA_ADVICE}"
        )
    }

    /// Handles a member whose list disagrees with that of this member.
    fn handle_mismatch(&mut self, theirs: &Members) -> MembershipCheck {
        let me = self.members.server;
        let other = theirs.server;
        if self.members.knows_only_itself() {
            return MembershipCheck::ExitThisServer(self.not_a_member_error(other));
        }
        if theirs.knows_only_itself() {
            return self.refuse(other, RefusalReason::LostData);
        }
        let check = self.refuse(other, RefusalReason::OtherCluster);
        let server_count = self.members.data_ids.len();
        let refusals = self.refused.values();
        let other_cluster_members =
            refusals.filter(|refusal| **refusal == RefusalReason::OtherCluster);
        if server_count.saturating_sub(other_cluster_members.count()) <= server_count / 2 {
            return MembershipCheck::ExitThisServer(anyhow!(
                "server {me} cannot join, because its data belongs to another cluster.\n\
                 {OTHER_CLUSTER_ADVICE}"
            ));
        }
        check
    }

    fn refuse(&mut self, other: usize, reason: RefusalReason) -> MembershipCheck {
        let me = self.members.server;
        let is_reported = self.refused.insert(other, reason) == Some(reason);
        let message = match reason {
            RefusalReason::LostData => format!(
                "server {me} ignores server {other}, which came back without its data.\n\
                 {LOST_DATA_ADVICE}"
            ),
            RefusalReason::OtherCluster => format!(
                "server {me} ignores server {other}, whose data belongs to another cluster.\n\
                 {OTHER_CLUSTER_ADVICE}"
            ),
            RefusalReason::OtherBackup => format!(
                "server {me} ignores server {other}, because they do not start from the same \
                 backup.\n\
                 Stop all servers, and run make restore with the same file on every machine."
            ),
            RefusalReason::OtherCode => format!(
                "server {me} ignores server {other}, because they run different code.\n\
                 Give every machine the same raft/src and kvraft/src, and run make serve again."
            ),
        };
        MembershipCheck::RefusePeer((!is_reported).then_some(message))
    }
}

#[cfg(test)]
mod tests {
    use super::MembershipCheck::{ExitThisServer, RefusePeer, SameCluster};
    use super::*;
    use crate::data_dir::{self, tests::open_wal};
    use crate::wal::RecordKind;
    use tempfile::TempDir;

    fn try_start(folder: &TempDir, server: usize) -> Result<Membership> {
        let (_, wal) = open_wal(folder.path(), server, 3)?;
        Membership::load(&wal, server, 3)
    }

    fn start(folder: &TempDir, server: usize) -> Membership {
        try_start(folder, server).unwrap()
    }

    /// Starts a server that has persisted something. If it has no list, it is like a member from an
    /// earlier release.
    fn start_with_data(folder: &TempDir, server: usize) -> Membership {
        let (_, mut wal) = open_wal(folder.path(), server, 3).unwrap();
        wal.append(RecordKind::State, b"vote", b"").unwrap();
        start(folder, server)
    }

    fn check(ours: &Membership, theirs: &Membership) -> MembershipCheck {
        ours.check_and_merge(&theirs.introduction())
    }

    fn connect(a: &Membership, b: &Membership) {
        assert!(matches!(check(a, b), SameCluster));
        assert!(matches!(check(b, a), SameCluster));
    }

    /// Returns a cluster that server 1 has created.
    fn start_cluster() -> (TempDir, [Membership; 3]) {
        let folder = tempfile::tempdir().unwrap();
        let servers = [0, 1, 2].map(|server| start(&folder, server));
        for other in [0, 2] {
            assert!(servers.iter().all(Membership::is_new));
            connect(&servers[1], &servers[other]);
            servers[1].create_cluster().unwrap();
        }
        connect(&servers[0], &servers[1]);
        connect(&servers[2], &servers[0]);
        assert!(!servers.iter().any(Membership::is_new));
        (folder, servers)
    }

    #[test]
    fn a_server_that_lost_its_data_leaves_and_is_reported_once() {
        let (folder, [original, ..]) = start_cluster();
        data_dir::remove_server(folder.path(), 0);
        let empty = start(&folder, 0);
        let witness = start(&folder, 2);
        assert!(matches!(check(&empty, &witness), ExitThisServer(_)));
        let RefusePeer(Some(message)) = check(&witness, &empty) else {
            panic!("the empty server was not reported");
        };
        assert!(message.contains("server 0, which came back without its data"));
        assert!(matches!(check(&witness, &empty), RefusePeer(None)));
        connect(&witness, &original);
    }

    #[test]
    fn a_server_writes_nothing_to_a_folder_that_took_the_place_of_its_own() {
        let folder = tempfile::tempdir().unwrap();
        let (_, mut wal) = open_wal(folder.path(), 0, 1).unwrap();
        let moved = tempfile::tempdir().unwrap();
        fs::rename(&folder, &moved).unwrap();
        fs::create_dir(&folder).unwrap();

        let membership = Membership::load(&wal, 0, 2).unwrap();
        let add = membership.add_members(&mut membership.state.lock(), |_| Some(7));
        add.unwrap();
        let mut witness = membership.witness.lock();
        witness.keep_evidence(0, membership.progress()).unwrap();
        assert!(wal.compact(b"state", b"").is_err());

        assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
        let stored = Members::read(&data_dir::members_path(moved.path(), 0)).unwrap();
        assert_eq!(stored.unwrap().data_id(1), Some(7));
    }

    #[test]
    fn an_empty_server_does_not_fill_a_gap_in_an_old_list() {
        let folder = tempfile::tempdir().unwrap();
        let old = start_with_data(&folder, 0);
        let empty = start(&folder, 1);
        assert!(matches!(check(&empty, &old), ExitThisServer(_)));
        assert!(matches!(check(&old, &empty), RefusePeer(Some(_))));
        connect(&old, &start_with_data(&folder, 2));
    }

    #[test]
    fn a_server_leaves_once_a_majority_belongs_to_another_cluster() {
        let (_folder, ours) = start_cluster();
        let (_other_folder, theirs) = start_cluster();
        let before = ours[0].introduction().members;
        assert!(matches!(check(&ours[0], &theirs[1]), RefusePeer(Some(_))));
        assert!(matches!(check(&ours[0], &theirs[1]), RefusePeer(None)));
        assert!(matches!(check(&ours[0], &theirs[2]), ExitThisServer(_)));
        assert_eq!(ours[0].introduction().members, before);
    }

    #[test]
    fn servers_with_different_code_create_no_cluster() {
        let folder = tempfile::tempdir().unwrap();
        let servers = [0, 1, 2].map(|server| start(&folder, server));
        connect(&servers[0], &servers[1]);
        connect(&servers[0], &servers[2]);
        let mut edited = servers[2].introduction();
        edited.fingerprint = Fingerprint("edited".to_string());
        let RefusePeer(Some(message)) = servers[0].check_and_merge(&edited) else {
            panic!("the other code was not reported");
        };
        assert!(message.contains("different code"), "{message}");
        servers[0].create_cluster().unwrap();
        assert!(servers[0].is_new());
    }

    #[test]
    fn a_server_that_lost_only_its_list_rejoins() {
        let (folder, servers) = start_cluster();
        fs::remove_file(data_dir::members_path(folder.path(), 0)).unwrap();
        let restarted = start_with_data(&folder, 0);
        connect(&restarted, &servers[2]);
        assert!(restarted.introduction().members.is_complete());
    }

    #[test]
    fn an_older_copy_is_refused_until_the_newest_files_are_back() {
        let (folder, servers) = start_cluster();
        let path = data_dir::wal_path(folder.path(), 0);
        let put_back = |file: &[u8]| {
            fs::write(&path, file).unwrap();
            fs::remove_file(data_dir::marker_path(folder.path(), 0)).unwrap();
        };
        let older = fs::read(&path).unwrap();
        servers[1].observe(0, start_with_data(&folder, 0).progress());
        let newest = fs::read(&path).unwrap();

        put_back(&older);
        let witness = start(&folder, 1);
        assert!(matches!(
            check(&start(&folder, 0), &witness),
            ExitThisServer(_)
        ));
        let error = try_start(&folder, 0).map(drop).unwrap_err();
        assert!(error.to_string().contains("back in time"), "{error}");

        put_back(&newest);
        connect(&start(&folder, 0), &witness);
    }
}
