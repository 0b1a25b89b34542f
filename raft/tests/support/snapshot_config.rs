//! The part of the fixture that only 2D's tests use.

use super::applied_logs::AppliedLogs;
use super::servers::Rafts;
use super::servers::snapshot_service::{ServiceObserver, SnapshotServices, fail_with_wrong_result};
use crate::config::{Command, Config, start_servers};
use cluster::{Cluster, CrashPoint, Incarnation};
use harness::record;
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister};
use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

/// The average number of entries between two snapshots of a service in part 2D.
pub const SNAPSHOT_INTERVAL: usize = 10;

/// Keeps the [`AppliedLogs`] up to date in part 2D, whose services check the order themselves.
pub struct SnapshotLogs {
    logs: Arc<AppliedLogs>,
    /// Every command that the test has passed to `start`.
    pub started: Mutex<HashSet<Command>>,
    /// Whether a snapshot covers only entries that all servers have applied.
    stays_behind: AtomicBool,
    /// The server that crashes during its next call of `snapshot`, with its cluster.
    doomed: Mutex<Option<(usize, Weak<Cluster<Rafts>>)>>,
}

/// Like `make_config`, but each server's service takes snapshots (part 2D).
pub fn make_snapshot_config(n: usize, unreliable: bool) -> Arc<Config> {
    let logs = Arc::new(AppliedLogs::new(n, 0));
    let snapshots = Arc::new(SnapshotLogs {
        logs: logs.clone(),
        started: Mutex::default(),
        stays_behind: AtomicBool::new(false),
        doomed: Mutex::default(),
    });
    let services = SnapshotServices::new(snapshots.clone());
    let mut rafts = Rafts::new({
        let snapshots = snapshots.clone();
        move |server, _| {
            let snapshots = snapshots.clone();
            Box::new(move |msg| snapshots.record_command(server, msg))
        }
    });
    rafts.snapshots = Some(services);
    let cfg = Config {
        n,
        cluster: Cluster::new(n, harness::latency(), rafts),
        logs,
        snapshots: Some(snapshots),
    };
    start_servers(cfg, unreliable)
}

impl Config {
    /// Starts `cmd` on a connected leader, if there is one, and does not wait for it.
    pub fn start_on_leader(&self, cmd: Command) {
        self.start_on_next_leader(&mut 0, cmd);
    }

    /// Whether the service of server `i` has received the entry at `index`, or a snapshot with it.
    pub fn has_applied(&self, i: usize, index: usize) -> bool {
        self.logs.applied.lock()[i].contains_key(&index)
    }

    /// Makes each snapshot cover only entries that all servers have applied.
    pub fn keep_snapshots_behind_all_servers(&self) {
        let snapshots = self.snapshot_logs();
        snapshots.stays_behind.store(true, Ordering::SeqCst);
    }

    /// Makes server `i` crash after the first save that follows its service's next call of
    /// `snapshot`.
    pub fn crash_during_next_snapshot(&self, i: usize) {
        *self.snapshot_logs().doomed.lock() = Some((i, Arc::downgrade(&self.cluster)));
    }

    /// Cancels [`Config::crash_during_next_snapshot`], unless the service has made its call.
    pub fn cancel_crash_during_snapshot(&self) {
        *self.snapshot_logs().doomed.lock() = None;
    }

    fn snapshot_logs(&self) -> &SnapshotLogs {
        let snapshots = self.snapshots.as_ref();
        snapshots.expect("the test uses `make_snapshot_config`")
    }
}

impl SnapshotLogs {
    fn record_command(&self, server: usize, msg: &ApplyMsg) {
        let index = msg.command_index;
        let cmd: Command = labgob::decode(&msg.command).expect("the service has decoded it");
        record::command_applied(server, index, cmd);
        if !self.started.lock().contains(&cmd) {
            record::focus_on_index(server, index);
            fail_with_wrong_result(&format!(
                "Validity: server {server} applied an unknown command at index {index}\n  \
                 the test never passed command {cmd} to `start`"
            ));
        }
        self.logs.applied.lock()[server].insert(index, cmd);
        self.logs.max_index.fetch_max(index, Ordering::SeqCst);
    }
}

impl ServiceObserver for SnapshotLogs {
    fn on_restore(&self, server: usize, _: &Incarnation, index: usize) {
        let mut applied = self.logs.applied.lock();
        for covered in 1..=index {
            if let Some(&cmd) = applied.iter().find_map(|log| log.get(&covered)) {
                applied[server].insert(covered, cmd);
            }
        }
    }

    /// Each server takes its snapshots at other indexes, so that they expose each other's mistakes.
    fn choose_snapshot_index(&self, server: usize, index: usize, _: &Persister) -> Option<usize> {
        let interval = SNAPSHOT_INTERVAL - 1 + server;
        if !index.is_multiple_of(interval) {
            return None;
        }
        if self.stays_behind.load(Ordering::SeqCst) {
            let applied = self.logs.applied.lock();
            let last_indexes = applied.iter().map(|log| log.keys().max().copied());
            return last_indexes.min()?;
        }
        let mut doomed = self.doomed.lock();
        if let Some((_, cluster)) = doomed.take_if(|(victim, _)| *victim == server)
            && let Some(cluster) = cluster.upgrade()
        {
            cluster.arm_crash_point(server, CrashPoint::AfterSave, 0);
        }
        Some(index)
    }
}
