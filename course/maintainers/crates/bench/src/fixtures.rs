//! Sets up the servers and clients that the benchmarks measure. They run without the test harness.

#[path = "../../../../../kvraft/tests/support/servers.rs"]
mod kv_servers;
#[allow(dead_code, reason = "the measurements take no snapshots")]
#[path = "../../../../../raft/tests/support/servers.rs"]
mod raft_servers;

use cluster::{Cluster, NodeDriver};
use crossbeam_channel::{Receiver, unbounded};
use kv_servers::KvServers;
use kvraft::{Clerk, make_clerk};
use labrpc::{ClientEnd, Latency, Network, Server, Service, make_service};
use std::sync::Arc;
use std::thread;

/// The number of servers in the key/value benchmarks.
pub const KV_SERVER_COUNT: usize = 5;

/// The number of calling threads in the concurrent RPC benchmarks.
pub const CONCURRENT_CALLER_COUNT: usize = 20;

/// A port of the `JunkServer` in the Go lab's labrpc tests, with only the handler that the Go
/// benchmark calls.
struct JunkServer;

impl labrpc::Receiver for JunkServer {
    fn service(self: Arc<Self>) -> Service {
        Service::new("JunkServer").method("Handler2", &self, |_, args: &i32, reply: &mut String| {
            *reply = format!("handler2-{args}")
        })
    }
}

/// Creates a reliable network with one [`JunkServer`]. Returns the network and `endpoint_count`
/// endpoints that are connected to that server.
pub fn start_junk_rpc_server(endpoint_count: usize) -> (Network, Vec<ClientEnd>) {
    let network = Network::new();
    let mut server = Server::new();
    server.add_service(make_service(Arc::new(JunkServer)));
    network.add_server("server", server);
    let mut endpoints = Vec::new();
    for i in 0..endpoint_count {
        endpoints.push(network.make_end(i));
        network.connect(i, "server");
        network.enable(i, true);
    }
    (network, endpoints)
}

/// Sends `call_count` RPCs through each endpoint, using one thread per endpoint.
pub fn call_concurrently(endpoints: &[ClientEnd], call_count: usize) {
    if let [endpoint] = endpoints {
        call_sequentially(endpoint, call_count);
        return;
    }
    thread::scope(|scope| {
        for endpoint in endpoints {
            scope.spawn(move || call_sequentially(endpoint, call_count));
        }
    });
}

fn call_sequentially(endpoint: &ClientEnd, call_count: usize) {
    for _ in 0..call_count {
        let mut reply = String::new();
        let succeeded = endpoint.call("JunkServer.Handler2", &111, &mut reply);
        assert!(succeeded && reply == "handler2-111", "wrong reply");
    }
}

/// Starts a fully connected cluster.
fn start_cluster<D: NodeDriver>(server_count: usize, driver: D) -> Arc<Cluster<D>> {
    let cluster = Cluster::new(server_count, Latency::default(), driver);
    for server in 0..server_count {
        cluster.start(server);
    }
    cluster.heal();
    cluster
}

/// A cluster of Raft servers without a state machine.
pub struct RaftCluster {
    cluster: Arc<Cluster<raft_servers::Rafts>>,
    /// For each server, a channel that receives the index of every entry that the server applies.
    applied_indexes: Vec<Receiver<usize>>,
}

impl RaftCluster {
    pub fn start(server_count: usize) -> RaftCluster {
        let (senders, applied_indexes): (Vec<_>, Vec<_>) =
            (0..server_count).map(|_| unbounded()).unzip();
        let driver = raft_servers::Rafts::new(move |server, _| {
            let sender = senders[server].clone();
            Box::new(move |message| {
                let _ = sender.send(message.command_index);
            })
        });
        RaftCluster {
            cluster: start_cluster(server_count, driver),
            applied_indexes,
        }
    }

    /// Submits `command` to the leader, and waits until the leader has applied it. If there is no
    /// leader yet, retries until there is one.
    pub fn replicate(&self, command: &str) {
        for server in (0..self.cluster.n).cycle() {
            let Some(node) = self.cluster.server(server) else {
                continue;
            };
            let (index, _, is_leader) = node.raft.start(&command);
            if is_leader {
                self.wait_until_applied(server, index);
                return;
            }
        }
    }

    fn wait_until_applied(&self, server: usize, index: usize) {
        for applied_index in &self.applied_indexes[server] {
            if applied_index >= index {
                return;
            }
        }
    }
}

/// Starts a key/value cluster, and waits until it has elected a leader.
pub fn start_kv_cluster() -> Arc<Cluster<KvServers>> {
    let cluster = start_cluster(KV_SERVER_COUNT, KvServers { maxraftstate: None });
    connect_clerk(&cluster).put("ready", "");
    cluster
}

/// Creates a clerk that can reach every server in the cluster.
pub fn connect_clerk(cluster: &Cluster<KvServers>) -> Clerk {
    let (client, endpoints) = cluster.make_client();
    cluster.set_client_links(client, 0..cluster.n, true);
    make_clerk(endpoints)
}
