//! Records when servers persist snapshots, so that the failure report can show them.

use crate::cluster::AnyCluster;
use crate::node_driver::{ErasedHandle, Incarnation, SaveHook};
use parking_lot::Mutex;
use std::sync::Arc;

impl AnyCluster {
    /// Returns a hook that records the save if it stored a new snapshot, and then calls
    /// `next_hook`.
    pub(crate) fn snapshot_hook(
        &self,
        server: usize,
        disk: &ErasedHandle,
        incarnation: &Incarnation,
        next_hook: SaveHook,
    ) -> SaveHook {
        // The disk owns the hook, so a strong reference would be a cycle.
        let weak_disk = Arc::downgrade(disk);
        let weak_driver = Arc::downgrade(&self.driver);
        let incarnation = incarnation.clone();
        let last_size = Mutex::new(self.driver.persisted_size(disk));
        let record_snapshot = move || {
            let Some((driver, disk)) = weak_driver.upgrade().zip(weak_disk.upgrade()) else {
                return;
            };
            let size = driver.persisted_size(&disk);
            let previous = std::mem::replace(&mut *last_size.lock(), size);
            // A snapshot of the same size shows itself by making the log shorter.
            let is_new = size.snapshot != previous.snapshot || size.state < previous.state;
            if size.snapshot > 0 && is_new && incarnation.is_alive() {
                record::snapshot_saved(server, driver.raft_state(&disk));
            }
        };
        Box::new(move || {
            harness::with_sim_clock_only(&record_snapshot);
            next_hook();
        })
    }
}
