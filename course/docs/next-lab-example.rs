//! Tests for a lab of your own. This example runs two key/value groups on one network.

#[macro_use(test)]
extern crate test_attribute;

use kvraft::{Clerk, KVServer, make_clerk, start_kv_server};
use labrpc::{ClientEnd, Network, Server, make_service};
use raft::Persister;
use std::process::ExitCode;
use std::sync::Arc;

const GROUP_SIZE: usize = 3;

fn main() -> ExitCode {
    harness::run(&[])
}

#[test]
fn test_two_groups() {
    harness::begin_test("Test: each group has its own keys");
    let net = Network::new();
    net.latency(harness::latency());
    let mut groups = ["east", "west"].map(|name| Group::start(&net, name));

    for group in &mut groups {
        // A failure lists the operations that have not ended.
        let _put = harness::begin_operation(group.name, "a put".to_string());
        group.clerk.put("name", group.name);
    }
    for group in &mut groups {
        let _get = harness::begin_operation(group.name, "a get".to_string());
        assert_eq!(group.clerk.get("name"), group.name);
    }

    for server in groups.iter().flat_map(|group| &group.servers) {
        server.kill();
    }
    net.cleanup();
}

/// One Raft group of key/value servers, with a clerk.
struct Group {
    name: &'static str,
    servers: Vec<Arc<KVServer>>,
    clerk: Clerk,
}

impl Group {
    fn start(net: &Network, name: &'static str) -> Group {
        let addresses: Vec<String> = (0..GROUP_SIZE).map(|i| format!("{name}-{i}")).collect();
        let mut servers = Vec::new();
        for (me, address) in addresses.iter().enumerate() {
            let peers = connect(net, address, &addresses);
            let kv = start_kv_server(peers, me, Arc::new(Persister::default()), None);
            let mut services = Server::new();
            services.add_service(make_service(kv.raft()));
            services.add_service(make_service(kv.clone()));
            net.add_server(address, services);
            servers.push(kv);
        }
        Group {
            name,
            servers,
            clerk: make_clerk(connect(net, "clerk", &addresses)),
        }
    }
}

/// Returns an enabled endpoint from `caller` to each of `addresses`.
fn connect(net: &Network, caller: &str, addresses: &[String]) -> Vec<ClientEnd> {
    let mut ends = Vec::new();
    for address in addresses {
        let name = format!("{caller} to {address}");
        ends.push(net.make_end(&name));
        net.connect(&name, address);
        net.enable(&name, true);
    }
    ends
}
