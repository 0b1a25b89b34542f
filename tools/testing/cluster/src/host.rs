//! What a cluster needs of a kind of server.

use labrpc::{ClientEnd, Server};
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// How a kind of server is started, asked and killed, and what it saves to.
pub trait Host: Send + Sync + 'static {
    /// Holds what a server saves.
    type Disk: Default + Send + Sync + 'static;

    /// A handle of a running server.
    type Server: Clone + Send + Sync + 'static;

    /// An independent disk with the same contents.
    fn copy(disk: &Self::Disk) -> Self::Disk;

    /// Calls `before` before each save to the disk, and `after` after it, on the thread that saves.
    fn on_save(
        disk: &Self::Disk,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    );

    /// Starts server `i`. What it does counts only until `life` ends.
    fn start(
        &self,
        i: usize,
        ends: Vec<ClientEnd>,
        disk: Arc<Self::Disk>,
        life: Life,
    ) -> Self::Server;

    /// What a server serves on the network.
    fn services(server: &Self::Server) -> Server;

    /// A server's term, and whether it leads.
    fn state(server: &Self::Server) -> (u64, bool);

    /// Ends a server that is cut off.
    fn kill(&self, server: &Self::Server);
}

/// The time from a server's start to its crash. The default is over.
#[derive(Clone, Default)]
pub struct Life(Arc<AtomicBool>);

impl Life {
    pub(crate) fn begin() -> Life {
        Life(Arc::new(AtomicBool::new(true)))
    }

    pub(crate) fn end(&self) {
        self.0.store(false, Ordering::SeqCst);
    }

    /// Whether the server has not crashed. What a crashed server still does counts for nothing.
    pub fn goes_on(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }
}

/// A [`Host::Disk`] or a [`Host::Server`].
pub(crate) type Handle = Arc<dyn Any + Send + Sync>;

/// What is called before or after a save.
pub(crate) type Hook = Box<dyn Fn() + Send + Sync>;

/// A [`Host`] without its types.
pub(crate) trait AnyHost: Send + Sync {
    fn new_disk(&self) -> Handle;
    fn copy(&self, disk: &Handle) -> Handle;
    fn on_save(&self, disk: &Handle, before: Hook, after: Hook);
    fn start(&self, i: usize, ends: Vec<ClientEnd>, disk: Handle, life: Life) -> Handle;
    fn services(&self, server: &Handle) -> Server;
    fn state(&self, server: &Handle) -> (u64, bool);
    fn kill(&self, server: &Handle);
}

impl<H: Host> AnyHost for H {
    fn new_disk(&self) -> Handle {
        Arc::new(H::Disk::default())
    }

    fn copy(&self, disk: &Handle) -> Handle {
        Arc::new(H::copy(borrowed(disk)))
    }

    fn on_save(&self, disk: &Handle, before: Hook, after: Hook) {
        H::on_save(borrowed(disk), before, after);
    }

    fn start(&self, i: usize, ends: Vec<ClientEnd>, disk: Handle, life: Life) -> Handle {
        Arc::new(Host::start(self, i, ends, owned(disk), life))
    }

    fn services(&self, server: &Handle) -> Server {
        H::services(borrowed(server))
    }

    fn state(&self, server: &Handle) -> (u64, bool) {
        H::state(borrowed(server))
    }

    fn kill(&self, server: &Handle) {
        Host::kill(self, borrowed(server));
    }
}

const OTHER_HOST: &str = "the cluster has another kind of servers";

fn borrowed<T: 'static>(handle: &Handle) -> &T {
    handle.downcast_ref().expect(OTHER_HOST)
}

/// What a handle stands for.
pub(crate) fn owned<T: Send + Sync + 'static>(handle: Handle) -> Arc<T> {
    handle.downcast().expect(OTHER_HOST)
}
