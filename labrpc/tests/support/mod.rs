//! What several test files share.

use labrpc::{ClientEnd, Network, Server, Service};

/// Adds a server with one service, and returns an enabled endpoint that has the server's name.
pub fn add_server(net: &Network, name: &str, service: Service) -> ClientEnd {
    let mut server = Server::new();
    server.add_service(service);
    net.add_server(name, server);
    let end = net.make_end(name);
    net.connect(name, name);
    net.enable(name, true);
    end
}
