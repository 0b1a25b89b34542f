//! Failures of tests that do not have exactly one Raft group of declared servers.

use super::{VoteReply, call_voter, start_cluster_with_voter};
use harness::record::{self, OpKind};
use labrpc::{Network, Server, Service};
use std::sync::Arc;

/// Server 2 of each group votes once in term 5, for different candidates.
pub fn has_two_groups() {
    let groups = [start_cluster_with_voter(), start_cluster_with_voter()];
    for (candidate, net) in groups.iter().enumerate() {
        call_voter::<VoteReply>(net, candidate, "Sample.RequestVote");
    }
    panic!("a check of the service failed");
}

pub fn has_a_named_server() {
    record::set_server_count(1);
    record::server_started(0);
    give_up_on_server("master");
}

pub fn has_an_undeclared_server() {
    give_up_on_server("0");
}

/// Fails with a pending operation, whose request the server with this name has answered.
fn give_up_on_server(name: &str) {
    let net = Network::new();
    let mut server = Server::new();
    let refuse = |(): &(), _: &String, reply: &mut String| *reply = "busy".to_string();
    server.add_service(Service::new("Sample").method("Get", &Arc::new(()), refuse));
    net.add_server(name, server);
    let end = net.make_end("end");
    net.connect("end", name);
    net.enable("end", true);
    record::register_client_endpoint("end", "client 0");
    let _operation = harness::begin_operation("client 0", OpKind::Get("key".to_string()));
    assert!(end.call("Sample.Get", "key", &mut String::new()));
    panic!("the client gave up");
}
