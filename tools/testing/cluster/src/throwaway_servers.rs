//! Keeps a copy of a server's disk after each save, and starts throwaway servers from those copies.
//!
//! A crash at any moment would have left one of the copies behind, so a throwaway server shows what
//! the real server would have remembered.

use crate::cluster::AnyCluster;
use crate::disk_copies::DiskCopy;
use crate::node_driver::{ErasedHandle, Incarnation, SaveHook, ServerInstance};
use labrpc::{ClientEnd, Server};
use record::AuditStage;
use std::sync::Arc;

/// A server that was started from a [`DiskCopy`] and is not part of the network. Dropping it kills
/// it.
pub struct ThrowawayServer<'a> {
    cluster: &'a AnyCluster,
    server: ServerInstance,
}

impl ThrowawayServer<'_> {
    /// Returns the server's current term.
    pub fn term(&self) -> u64 {
        let (term, _) = self.cluster.driver.state(&self.server.handle);
        term
    }

    /// Whether the server believes that it is the leader.
    pub fn is_leader(&self) -> bool {
        let (_, is_leader) = self.cluster.driver.state(&self.server.handle);
        is_leader
    }

    /// Returns the server's RPC handlers.
    pub fn services(&self) -> Server {
        self.cluster.driver.services(&self.server.handle)
    }
}

impl Drop for ThrowawayServer<'_> {
    fn drop(&mut self) {
        self.cluster.kill_servers(vec![self.server.clone()]);
    }
}

impl AnyCluster {
    /// Keeps copies of the disks of all servers that start from now on. Use this only in a
    /// simulation.
    pub fn keep_disk_copies(&self) {
        self.disk_copies.with(|list| list.is_enabled = true);
    }

    /// Stops keeping copies, and returns those made so far in chronological order.
    pub fn take_disk_copies(&self) -> Vec<DiskCopy> {
        self.disk_copies.with(std::mem::take).copies
    }

    /// Starts a server from `copy`, with `peers` as its endpoints. Returns `None` if the copy's
    /// contents were discarded.
    pub fn start_throwaway(
        &self,
        copy: &DiskCopy,
        peers: Vec<ClientEnd>,
    ) -> Option<ThrowawayServer<'_>> {
        let disk = self.driver.copy_disk(copy.disk.as_ref()?);
        let set_stage = |stage| record::with_cluster_events(|events| events.audit = Some(stage));
        set_stage(AuditStage::Starting {
            server: copy.server,
            persisted_at: copy.at,
        });
        // The default incarnation has already ended, so the driver ignores what the server applies.
        let server = self.start_instance(copy.server, peers, disk, Incarnation::default());
        set_stage(AuditStage::Running);
        Some(ThrowawayServer {
            cluster: self,
            server,
        })
    }

    /// If copies are being kept, copies `disk` now, and returns a hook that copies it again before
    /// it calls `next_hook`. Otherwise, returns `next_hook`.
    pub(crate) fn disk_copy_hook(
        &self,
        server: usize,
        disk: &ErasedHandle,
        next_hook: SaveHook,
    ) -> SaveHook {
        if !self.disk_copies.with(|list| list.is_enabled) {
            return next_hook;
        }
        let copies = self.disk_copies.clone();
        // Copying continues until the disk is replaced, which is a moment after the incarnation
        // ends. In between, a handler can still persist its state and get its reply out.
        let generation = copies.with(|list| list.generation(server));
        // The disk owns the hook, so a strong reference would be a cycle.
        let weak_disk = Arc::downgrade(disk);
        let weak_driver = Arc::downgrade(&self.driver);
        let copy_disk = move || {
            let Some((driver, disk)) = weak_driver.upgrade().zip(weak_disk.upgrade()) else {
                return;
            };
            let (copy, size) = harness::with_sim_clock_only(|| {
                let copy = driver.copy_disk(&disk);
                let size = driver.persisted_size(&copy);
                (copy, size)
            });
            copies.push(server, generation, copy, size);
        };
        copy_disk();
        Box::new(move || {
            copy_disk();
            next_hook();
        })
    }
}
