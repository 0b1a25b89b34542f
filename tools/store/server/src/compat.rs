//! Deprecated aliases for renamed items, so that code written against earlier releases compiles.

#[doc(hidden)]
#[deprecated(note = "renamed to `exit_with`")]
pub fn end(result: anyhow::Result<()>) -> ! {
    crate::exit_with(result)
}

#[doc(hidden)]
#[deprecated(note = "split into `data_dir` and `wal`")]
pub mod disk {
    pub use crate::data_dir::{
        load_or_create_secret as secret, lock, warn_if_code_changed as compare_code,
    };

    pub fn open(path: &std::path::Path, owner: &str) -> anyhow::Result<raft::Persister> {
        crate::wal::open(path, owner, |_| {})
    }
}

#[doc(hidden)]
#[deprecated(note = "split into `link` and `peers`")]
pub mod net {
    pub use crate::link::{CUT, Link};
    pub use crate::peers::Peers;
    pub use crate::resp::read_array as read;
}

#[doc(hidden)]
#[deprecated(note = "renamed to `listener`")]
pub mod redis {
    use crate::clerk_pool::ClerkPool;
    use crate::peers::Peers;
    use labrpc::ClientEnd;
    use std::net::TcpListener;
    use std::sync::Arc;

    pub fn listen(listener: &TcpListener, peers: &Arc<Peers>, ends: &[ClientEnd]) -> ! {
        let clerks = ClerkPool::new(ends.to_vec(), || true);
        crate::listener::accept_connections(listener, peers.clone(), clerks)
    }
}
