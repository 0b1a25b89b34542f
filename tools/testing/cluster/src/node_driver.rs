//! The interface between the cluster and one type of server.

use labgob::Bytes;
use labrpc::{ClientEnd, Server};
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Adapts one type of server to the cluster, which uses it to start, query and kill the servers.
pub trait NodeDriver: Send + Sync + 'static {
    /// The storage for a server's persistent state.
    type Disk: Default + Send + Sync + 'static;

    /// A handle to a running server.
    type Server: Clone + Send + Sync + 'static;

    /// Returns an independent copy of `disk`.
    fn copy(disk: &Self::Disk) -> Self::Disk;

    /// Returns the size of the contents of `disk`. The default implementation returns zero.
    fn persisted_size(_disk: &Self::Disk) -> PersistedSize {
        PersistedSize::default()
    }

    /// Returns the snapshot on `disk`. The default implementation returns no bytes, so that only a
    /// change of its size reveals a new snapshot.
    fn snapshot(_disk: &Self::Disk) -> Bytes {
        Bytes::default()
    }

    /// Returns Raft's state on `disk`, or `None` if the servers take no snapshots. The failure
    /// report uses it to find out which entries a snapshot replaced.
    fn raft_state(_disk: &Self::Disk) -> Option<Vec<u8>> {
        None
    }

    /// Installs hooks that run before and after every write to `disk`, on the writing thread.
    fn on_save(
        disk: &Self::Disk,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    );

    /// Starts server `i`. Once `incarnation` has ended, the server counts as crashed, and the
    /// driver must ignore anything that its remaining threads do.
    fn start(
        &self,
        i: usize,
        peers: Vec<ClientEnd>,
        disk: Arc<Self::Disk>,
        incarnation: Incarnation,
    ) -> Self::Server;

    /// Returns the RPC services to register with the network for `server`.
    fn services(server: &Self::Server) -> Server;

    /// Returns the server's term and whether it believes that it is the leader.
    fn state(server: &Self::Server) -> (u64, bool);

    /// Tells the threads of a crashed server to exit. This runs on a thread of its own, and may
    /// block.
    fn kill(&self, server: &Self::Server);

    /// Returns whether anything besides this handle keeps the server from being dropped. The
    /// default implementation returns false.
    fn is_shared(_server: &Self::Server) -> bool {
        false
    }
}

/// The number of bytes on a server's disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PersistedSize {
    /// The size of Raft's state.
    pub state: usize,
    /// The size of the snapshot.
    pub snapshot: usize,
}

/// A token for one incarnation of a server, which lasts from a start to the next crash.
///
/// Clones share their state. The default value is an incarnation that has already ended.
#[derive(Clone, Default)]
pub struct Incarnation(Arc<AtomicBool>);

impl Incarnation {
    pub(crate) fn begin() -> Incarnation {
        Incarnation(Arc::new(AtomicBool::new(true)))
    }

    pub(crate) fn end(&self) {
        self.0.store(false, Ordering::SeqCst);
    }

    /// Whether this incarnation has not crashed yet. A crashed server's threads may keep running
    /// for a while, and anything that they do must be ignored.
    pub fn is_alive(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

/// A type-erased [`NodeDriver::Disk`] or [`NodeDriver::Server`].
pub(crate) type ErasedHandle = Arc<dyn Any + Send + Sync>;

/// One incarnation of a server.
#[derive(Clone)]
pub(crate) struct ServerInstance {
    pub(crate) number: usize,
    pub(crate) handle: ErasedHandle,
    pub(crate) threads: harness::ServerThreads,
}

/// A callback that runs before or after a server persists its state.
pub(crate) type SaveHook = Box<dyn Fn() + Send + Sync>;

/// A version of [`NodeDriver`] without associated types, for use as a trait object.
pub(crate) trait AnyNodeDriver: Send + Sync {
    fn new_disk(&self) -> ErasedHandle;
    fn copy_disk(&self, disk: &ErasedHandle) -> ErasedHandle;
    fn persisted_size(&self, disk: &ErasedHandle) -> PersistedSize;
    fn snapshot(&self, disk: &ErasedHandle) -> Bytes;
    fn raft_state(&self, disk: &ErasedHandle) -> Option<Vec<u8>>;
    fn on_save(&self, disk: &ErasedHandle, before: SaveHook, after: SaveHook);
    fn start(
        &self,
        i: usize,
        peers: Vec<ClientEnd>,
        disk: ErasedHandle,
        incarnation: Incarnation,
    ) -> ErasedHandle;
    fn services(&self, server: &ErasedHandle) -> Server;
    fn state(&self, server: &ErasedHandle) -> (u64, bool);
    fn kill(&self, server: &ErasedHandle);
    fn is_shared(&self, server: &ErasedHandle) -> bool;
}

impl<D: NodeDriver> AnyNodeDriver for D {
    fn new_disk(&self) -> ErasedHandle {
        Arc::new(D::Disk::default())
    }

    fn copy_disk(&self, disk: &ErasedHandle) -> ErasedHandle {
        Arc::new(D::copy(downcast_ref(disk)))
    }

    fn persisted_size(&self, disk: &ErasedHandle) -> PersistedSize {
        D::persisted_size(downcast_ref(disk))
    }

    fn snapshot(&self, disk: &ErasedHandle) -> Bytes {
        D::snapshot(downcast_ref(disk))
    }

    fn raft_state(&self, disk: &ErasedHandle) -> Option<Vec<u8>> {
        D::raft_state(downcast_ref(disk))
    }

    fn on_save(&self, disk: &ErasedHandle, before: SaveHook, after: SaveHook) {
        D::on_save(downcast_ref(disk), before, after);
    }

    fn start(
        &self,
        i: usize,
        peers: Vec<ClientEnd>,
        disk: ErasedHandle,
        incarnation: Incarnation,
    ) -> ErasedHandle {
        let disk = downcast_arc(disk);
        Arc::new(NodeDriver::start(self, i, peers, disk, incarnation))
    }

    fn services(&self, server: &ErasedHandle) -> Server {
        D::services(downcast_ref(server))
    }

    fn state(&self, server: &ErasedHandle) -> (u64, bool) {
        harness::call_solution("get_state", || D::state(downcast_ref(server)))
    }

    fn kill(&self, server: &ErasedHandle) {
        NodeDriver::kill(self, downcast_ref(server));
    }

    fn is_shared(&self, server: &ErasedHandle) -> bool {
        D::is_shared(downcast_ref(server))
    }
}

const WRONG_DRIVER_MESSAGE: &str = "the cluster was created with a different type of driver";

fn downcast_ref<T: 'static>(handle: &ErasedHandle) -> &T {
    handle.downcast_ref().expect(WRONG_DRIVER_MESSAGE)
}

/// Restores the type of a handle. Panics if the handle is not a `T`.
pub(crate) fn downcast_arc<T: Send + Sync + 'static>(handle: ErasedHandle) -> Arc<T> {
    handle.downcast().expect(WRONG_DRIVER_MESSAGE)
}
