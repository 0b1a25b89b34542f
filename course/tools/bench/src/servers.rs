//! The servers and clients that the benchmarks measure. The tests' harness is not part of them.

#[path = "../../../../kvraft/tests/servers.rs"]
mod kv_servers;
#[path = "../../../../raft/tests/servers.rs"]
mod raft_servers;

use cluster::{Cluster, Host};
use crossbeam_channel::{Receiver, unbounded};
use kv_servers::KvServers;
use kvraft::{Clerk, make_clerk};
use labrpc::{ClientEnd, Latency, Network, Server, Service, make_service};
use std::sync::Arc;

/// The Go lab's JunkServer, with the one handler that the Go lab's benchmark calls.
struct JunkServer;

impl labrpc::Receiver for JunkServer {
    fn service(self: Arc<Self>) -> Service {
        Service::new("JunkServer").method("Handler2", &self, |_, args: &i32, reply: &mut String| {
            *reply = format!("handler2-{args}")
        })
    }
}

/// A reliable network with one server, and so many clients of it.
pub fn start_rpcs(clients: usize) -> (Network, Vec<ClientEnd>) {
    let net = Network::new();
    let mut server = Server::new();
    server.add_service(make_service(Arc::new(JunkServer)));
    net.add_server("server", server);
    let client = |i| {
        let end = net.make_end(i);
        net.connect(i, "server");
        net.enable(i, true);
        end
    };
    let clients = (0..clients).map(client).collect();
    (net, clients)
}

/// Sends an RPC, and waits for its reply.
pub fn call(end: &ClientEnd) {
    let mut reply = String::new();
    assert!(
        end.call("JunkServer.Handler2", &111, &mut reply) && reply == "handler2-111",
        "wrong reply"
    );
}

/// Starts `n` servers, which reach each other.
fn start<H: Host>(n: usize, host: H) -> Arc<Cluster<H>> {
    let cluster = Cluster::new(n, Latency::default(), host);
    (0..n).for_each(|i| cluster.start(i));
    cluster.heal();
    cluster
}

/// Raft servers whose services do nothing.
pub struct Rafts {
    cluster: Arc<Cluster<raft_servers::Rafts>>,
    /// For each server, the indexes that it applies.
    applied: Vec<Receiver<usize>>,
}

impl Rafts {
    /// Starts `n` servers.
    pub fn start(n: usize) -> Rafts {
        let (senders, applied): (Vec<_>, Vec<_>) = (0..n).map(|_| unbounded()).unzip();
        let host = raft_servers::Rafts::new(move |i, _| {
            let applies = senders[i].clone();
            Box::new(move |msg| _ = applies.send(msg.command_index))
        });
        Rafts {
            cluster: start(n, host),
            applied,
        }
    }

    /// Starts agreement on a command, and waits until the leader applies it.
    pub fn agree(&self, command: &str) {
        let started = || {
            (0..self.cluster.n).find_map(|i| {
                let (index, _, is_leader) = self.cluster.server(i)?.raft.start(&command);
                is_leader.then_some((index, &self.applied[i]))
            })
        };
        // Until there is a leader.
        let (index, applied) = std::iter::repeat_with(started)
            .flatten()
            .next()
            .expect("it asks for ever");
        applied.iter().find(|applied| *applied >= index);
    }
}

/// Starts `n` key/value servers, and waits until they have a leader.
pub fn start_service(n: usize) -> Arc<Cluster<KvServers>> {
    let cluster = start(n, KvServers { maxraftstate: None });
    clerk(&cluster).put("ready", "");
    cluster
}

pub fn clerk(cluster: &Cluster<KvServers>) -> Clerk {
    let (client, ends) = cluster.make_client();
    cluster.link_client(client, 0..cluster.n, true);
    make_clerk(ends)
}
