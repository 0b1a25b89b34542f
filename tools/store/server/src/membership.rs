//! The identity of a cluster, which keeps servers with different histories apart.
//!
//! Each server's data gets a random ID when it is created, and a cluster's identity is the list of
//! its servers' IDs. Machines therefore need not agree on anything before they start. Servers
//! exchange their lists in the handshake, and store the IDs that they learn before they exchange
//! any RPC. Two lists that disagree about a server belong to different clusters. A server that has
//! lost its data has a new ID, so it disagrees with every server that knew it.

use crate::durable_file;
use crate::wal::{LOST_DATA_ADVICE, Wal};
use anyhow::{Context, Result, anyhow};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;

const OTHER_CLUSTER_ADVICE: &str = "\
    All servers need data from the same cluster, so check DATA on each machine.\n\
    To start over with an empty store, stop all servers and delete the data of all of them.";

/// The data IDs of a cluster's servers, as far as one of them knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Members {
    /// The server that keeps this list.
    server: usize,
    /// The data ID of each server, as far as it is known.
    data_ids: Vec<Option<u64>>,
}

impl Members {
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

/// The result of comparing this server's cluster with that of another server.
#[derive(Debug)]
pub(crate) enum MembershipCheck {
    SameCluster,
    /// The other server must be ignored. Holds a message for the user, unless it was already
    /// printed.
    Refuse(Option<String>),
    /// This server must exit, because it is the one that does not belong, or it cannot store its
    /// list.
    Leave(anyhow::Error),
}

/// The reason why another server is ignored.
#[derive(Clone, Copy, PartialEq)]
enum Refusal {
    LostData,
    OtherCluster,
}

/// A server's list of members, and the file that stores it.
pub struct Membership {
    path: PathBuf,
    state: Mutex<State>,
}

struct State {
    members: Members,
    refused: HashMap<usize, Refusal>,
}

impl Membership {
    /// Loads the list of members from `path`. If the file is missing, or does not belong to the
    /// data in `wal`, the server starts with a list that has only itself.
    pub fn load(path: PathBuf, wal: &Wal, server: usize, server_count: usize) -> Result<Self> {
        let name = path.display();
        let mut members = Members {
            server,
            data_ids: vec![None; server_count],
        };
        members.data_ids[server] = Some(wal.data_id());
        match fs::read(&path) {
            Ok(bytes) => {
                let stored: Members = serde_json::from_slice(&bytes).ok().with_context(|| {
                    format!("{name} is damaged.\nDelete it, and the server asks the others again.")
                })?;
                if stored.agrees_with(&members) && stored.server == server {
                    members = stored;
                }
            }
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error).context(format!("cannot read {name}")),
        }
        let refused = HashMap::new();
        Ok(Membership {
            path,
            state: Mutex::new(State { members, refused }),
        })
    }

    pub(crate) fn members(&self) -> Members {
        self.state.lock().members.clone()
    }

    /// Compares the clusters. If they are the same, stores the IDs that only `theirs` has.
    pub(crate) fn check_and_merge(&self, theirs: &Members) -> MembershipCheck {
        let state = &mut *self.state.lock();
        if !state.members.agrees_with(theirs) {
            return state.refuse(theirs);
        }
        state.refused.remove(&theirs.server);
        let mut merged = state.members.clone();
        for (ours, theirs) in merged.data_ids.iter_mut().zip(&theirs.data_ids) {
            *ours = ours.or(*theirs);
        }
        if merged != state.members {
            let json = serde_json::to_vec(&merged).expect("numbers can be encoded");
            if let Err(error) = durable_file::write(&self.path, &json) {
                return MembershipCheck::Leave(error);
            }
            state.members = merged;
        }
        MembershipCheck::SameCluster
    }
}

impl State {
    fn refuse(&mut self, theirs: &Members) -> MembershipCheck {
        let me = self.members.server;
        let other = theirs.server;
        // If this server stayed, it could form an empty cluster with others that lost their data.
        if self.members.knows_only_itself() {
            return MembershipCheck::Leave(anyhow!(
                "server {me} cannot join, because server {other} knew it with other data.\n\
                 Its data was deleted or replaced, or server {other} has an older cluster's data.\n\
                 If DATA names the wrong folder, correct it.\n\
                 {LOST_DATA_ADVICE}"
            ));
        }
        let refusal = if theirs.knows_only_itself() {
            Refusal::LostData
        } else {
            Refusal::OtherCluster
        };
        let is_reported = self.refused.insert(other, refusal) == Some(refusal);
        let server_count = self.members.data_ids.len();
        let refusals = self.refused.values();
        let other_cluster_members = refusals.filter(|refusal| **refusal == Refusal::OtherCluster);
        if server_count.saturating_sub(other_cluster_members.count()) <= server_count / 2 {
            return MembershipCheck::Leave(anyhow!(
                "server {me} cannot join, because its data belongs to another cluster.\n\
                 {OTHER_CLUSTER_ADVICE}"
            ));
        }
        let message = match refusal {
            Refusal::LostData => format!(
                "server {me} ignores server {other}, which came back without its data.\n\
                 {LOST_DATA_ADVICE}"
            ),
            Refusal::OtherCluster => format!(
                "server {me} ignores server {other}, whose data belongs to another cluster.\n\
                 {OTHER_CLUSTER_ADVICE}"
            ),
        };
        MembershipCheck::Refuse((!is_reported).then_some(message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data_dir;
    use tempfile::TempDir;

    fn start(folder: &TempDir, server: usize) -> Membership {
        let (_, wal) = data_dir::open_wal(folder.path(), server, 3).unwrap();
        Membership::load(
            data_dir::members_path(folder.path(), server),
            &wal,
            server,
            3,
        )
        .unwrap()
    }

    fn connect(a: &Membership, b: &Membership) {
        let members_of_a = a.members();
        assert!(matches!(
            a.check_and_merge(&b.members()),
            MembershipCheck::SameCluster
        ));
        assert!(matches!(
            b.check_and_merge(&members_of_a),
            MembershipCheck::SameCluster
        ));
    }

    /// Returns a cluster in which server 2 has heard of server 0 only through server 1.
    fn start_cluster() -> (TempDir, [Membership; 3]) {
        let folder = tempfile::tempdir().unwrap();
        let servers = [0, 1, 2].map(|server| start(&folder, server));
        connect(&servers[0], &servers[1]);
        connect(&servers[1], &servers[2]);
        (folder, servers)
    }

    #[test]
    fn a_server_that_lost_its_data_leaves_and_is_reported_once() {
        let (folder, [original, ..]) = start_cluster();
        data_dir::remove_server(folder.path(), 0);
        let empty = start(&folder, 0);
        let witness = start(&folder, 2);
        assert!(matches!(
            empty.check_and_merge(&witness.members()),
            MembershipCheck::Leave(_)
        ));
        let MembershipCheck::Refuse(Some(message)) = witness.check_and_merge(&empty.members())
        else {
            panic!("the empty server was not reported");
        };
        assert!(message.contains("server 0, which came back without its data"));
        assert!(matches!(
            witness.check_and_merge(&empty.members()),
            MembershipCheck::Refuse(None)
        ));
        connect(&witness, &original);
    }

    #[test]
    fn a_server_leaves_once_a_majority_belongs_to_another_cluster() {
        let (_folder, ours) = start_cluster();
        let (_other_folder, theirs) = start_cluster();
        let before = ours[0].members();
        let check_and_merge = |server: usize| ours[0].check_and_merge(&theirs[server].members());
        assert!(matches!(
            check_and_merge(1),
            MembershipCheck::Refuse(Some(_))
        ));
        assert!(matches!(check_and_merge(1), MembershipCheck::Refuse(None)));
        assert!(matches!(check_and_merge(2), MembershipCheck::Leave(_)));
        assert_eq!(ours[0].members(), before);
    }

    #[test]
    fn a_server_that_lost_only_its_list_rejoins() {
        let (folder, servers) = start_cluster();
        fs::remove_file(data_dir::members_path(folder.path(), 0)).unwrap();
        let restarted = start(&folder, 0);
        connect(&restarted, &servers[2]);
        assert_eq!(restarted.members().data_ids, servers[2].members().data_ids);
    }
}
