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
        let (persister, wal) = crate::wal::open(path, owner)?;
        let saves = crate::group_commit::GroupCommit::new(wal);
        Ok(persister.on_disk(move |before, change| {
            saves.queue(before, change);
            saves.sync();
        }))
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
        let clerks = ClerkPool::new(ends.to_vec(), || Some(0));
        crate::listener::accept_connections(listener, peers.clone(), clerks, None)
    }
}
