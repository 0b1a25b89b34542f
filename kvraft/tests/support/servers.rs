//! Tells a test cluster how to start and kill key/value servers.

use cluster::{Incarnation, NodeDriver, PersistedSize};
use kvraft::{KVServer, start_kv_server};
use labrpc::{ClientEnd, Server, make_service};
use raft::Persister;
use std::sync::Arc;

/// The [`NodeDriver`] for key/value servers.
pub struct KvServers {
    /// The size of Raft's state, in bytes, at which servers should take a snapshot.
    pub maxraftstate: Option<usize>,
}

impl NodeDriver for KvServers {
    type Disk = Persister;
    type Server = Arc<KVServer>;

    fn copy(disk: &Persister) -> Persister {
        disk.copy()
    }

    fn persisted_size(disk: &Persister) -> PersistedSize {
        PersistedSize {
            state: disk.raft_state_size(),
            snapshot: disk.snapshot_size(),
        }
    }

    fn snapshot(disk: &Persister) -> cluster::Bytes {
        disk.read_snapshot()
    }

    fn raft_state(disk: &Persister) -> Option<Vec<u8>> {
        Some(disk.read_raft_state())
    }

    fn on_save(
        disk: &Persister,
        before: impl Fn() + Send + Sync + 'static,
        after: impl Fn() + Send + Sync + 'static,
    ) {
        disk.before_save(before);
        disk.after_save(after);
    }

    fn start(
        &self,
        i: usize,
        ends: Vec<ClientEnd>,
        disk: Arc<Persister>,
        _incarnation: Incarnation,
    ) -> Arc<KVServer> {
        harness::call_solution("start_kv_server", || {
            start_kv_server(ends, i, disk, self.maxraftstate)
        })
    }

    fn services(server: &Arc<KVServer>) -> Server {
        let mut services = Server::new();
        services.add_service(make_service(server.raft()));
        services.add_service(make_service(server.clone()));
        services
    }

    fn state(server: &Arc<KVServer>) -> (u64, bool) {
        server.raft().get_state()
    }

    fn kill(&self, server: &Arc<KVServer>) {
        server.kill();
    }

    fn is_shared(server: &Arc<KVServer>) -> bool {
        Arc::strong_count(server) > 1
    }
}
