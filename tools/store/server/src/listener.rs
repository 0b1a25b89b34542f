//! Accepts connections, limits their number, and tells Redis clients from other servers.
//!
//! Other servers prove that they know the secret. Redis clients prove nothing, so by default they
//! must be on this machine.

use crate::auth::PEER_GREETING;
use crate::clerk_pool::ClerkPool;
use crate::group_commit::GroupCommit;
use crate::info::{MAX_CLIENTS, Statistics};
use crate::peers::Peers;
use crate::resp::{self, Request};
use crate::session::{Session, SharedSessionState};
use anyhow::{Context, bail};
use std::io::{self, BufReader, ErrorKind, Write};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// How many connections are accepted that may not be Redis clients. Only other servers may use
/// them, so clients cannot lock out Raft's traffic. A connection stops counting once it has
/// authenticated as a server.
const RESERVED_PEER_SLOTS: usize = 500;

/// How long a connection that may not be a Redis client can take to send a server's
/// greeting. After that, it is rejected as a client.
const GREETING_TIMEOUT: Duration = Duration::from_secs(1);

/// How long to wait after `accept` fails, which it does if there are too many open files.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The size limit for a command if all servers run on one machine.
const MAX_LOCAL_COMMAND_BYTES: usize = 16 << 20;

/// The size limit for a command if the servers run on several machines.
///
/// Followers start an election unless an entry reaches them within their timeout, and sending this
/// much to two of them takes 0.17 s at 100 Mbit/s.
const MAX_NETWORK_COMMAND_BYTES: usize = 1 << 20;

const TOO_MANY_CLIENTS_ERROR: &[u8] = b"-ERR max number of clients reached\r\n";

const REMOTE_CLIENT_ERROR: &[u8] = b"-DENIED This server accepts only clients on its own machine, \
    because they need no password. To let anyone who can reach it read and write, quit make serve \
    on that machine, and run it again with REMOTE_CLIENTS=1 added.\r\n";

/// Opens the listening socket for a server's address.
pub fn bind(address: &str) -> anyhow::Result<TcpListener> {
    match TcpListener::bind(&bind_addresses(address)?[..]) {
        Err(error) if error.kind() == ErrorKind::AddrInUse => bail!(
            "cannot listen on {address}, because the port is already in use.\n\
             Stop the program that uses it, or choose other ports with PORT or PEERS."
        ),
        Err(error) if error.kind() == ErrorKind::AddrNotAvailable => bail!(
            "cannot listen on {address}, because this machine does not have that address.\n\
             Set ME to this machine's position in PEERS, starting at 0."
        ),
        result => result.with_context(|| format!("cannot listen on {address}")),
    }
}

/// Returns the addresses to try to bind, in order. An IP address or `localhost` is bound exactly.
/// Any other name binds all interfaces, because a machine often resolves its own name to a loopback
/// address.
fn bind_addresses(address: &str) -> anyhow::Result<Vec<SocketAddr>> {
    if let Ok(exact) = address.parse() {
        return Ok(vec![exact]);
    }
    let (host, port) = address
        .rsplit_once(':')
        .and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)))
        .with_context(|| format!("{address:?} is not an address. Write HOST:PORT."))?;
    // The name may not resolve yet. The server then waits until it can reach itself.
    let resolved: Vec<SocketAddr> = address.to_socket_addrs().into_iter().flatten().collect();
    let all_ipv4 = (Ipv4Addr::UNSPECIFIED, port).into();
    Ok(match resolved.first() {
        Some(loopback) if host == "localhost" => vec![*loopback],
        // An IPv6 socket accepts IPv4 too, but this machine may lack IPv6.
        _ if resolved.iter().any(SocketAddr::is_ipv6) => {
            vec![(Ipv6Addr::UNSPECIFIED, port).into(), all_ipv4]
        }
        _ => vec![all_ipv4],
    })
}

fn is_loopback(address: &str) -> bool {
    match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_loopback(),
        Err(_) => address.starts_with("localhost:"),
    }
}

/// Whether a connection comes from this machine. A connection to one of the machine's own addresses
/// also has that address as its source.
fn is_local(socket: &TcpStream) -> io::Result<bool> {
    let source = socket.peer_addr()?.ip().to_canonical();
    Ok(source.is_loopback() || source == socket.local_addr()?.ip().to_canonical())
}

/// Serves each connection on its own thread, for as long as the process runs.
pub fn accept_connections(
    listener: &TcpListener,
    peers: Arc<Peers>,
    clerks: ClerkPool,
    saves: Arc<GroupCommit>,
    allows_remote_clients: bool,
) -> ! {
    let max_command_bytes = if peers.addresses.iter().all(|address| is_loopback(address)) {
        MAX_LOCAL_COMMAND_BYTES
    } else {
        MAX_NETWORK_COMMAND_BYTES
    };
    let handler = Arc::new(ConnectionHandler {
        peers,
        saves,
        allows_remote_clients,
        reserved_slots_used: AtomicUsize::new(0),
        shared: SharedSessionState {
            clerks,
            statistics: Statistics::default(),
            max_command_bytes,
        },
    });
    loop {
        let Ok((socket, from)) = listener.accept() else {
            sleep(ACCEPT_RETRY_DELAY);
            continue;
        };
        let handler = handler.clone();
        labrpc::go(format!("the connection from {from}"), move || {
            if let Err(error) = handler.serve(socket)
                && error.kind() == ErrorKind::InvalidData
            {
                let message = format!("closed a connection from {}: {error}", from.ip());
                handler.peers.log(message);
            }
        });
    }
}

struct ConnectionHandler {
    peers: Arc<Peers>,
    saves: Arc<GroupCommit>,
    allows_remote_clients: bool,
    reserved_slots_used: AtomicUsize,
    shared: SharedSessionState,
}

impl ConnectionHandler {
    fn serve(&self, socket: TcpStream) -> io::Result<()> {
        socket.set_nodelay(true)?;
        let connected_clients = &self.shared.statistics.connected_clients;
        let client_slot = if self.allows_remote_clients || is_local(&socket)? {
            ConnectionSlot::take(connected_clients, MAX_CLIENTS).ok_or(TOO_MANY_CLIENTS_ERROR)
        } else {
            Err(REMOTE_CLIENT_ERROR)
        };
        let mut reserved_slot = None;
        if let Err(refusal) = client_slot {
            reserved_slot = ConnectionSlot::take(&self.reserved_slots_used, RESERVED_PEER_SLOTS);
            if reserved_slot.is_none() {
                return (&socket).write_all(refusal);
            }
            socket.set_read_timeout(Some(GREETING_TIMEOUT))?;
        }
        let mut stream = BufReader::new(socket);
        let request = resp::read_request(&mut stream, self.shared.max_command_bytes);
        match (request, &client_slot) {
            (Ok(Request::Words(words)), _) if words[0] == PEER_GREETING => {
                let caller = self.peers.authenticate(&words, &mut stream)?;
                drop(client_slot);
                drop(reserved_slot);
                self.peers.serve_requests(stream, caller, &self.saves)
            }
            (_, Err(refusal)) => stream.get_ref().write_all(refusal),
            (Err(error), _) if error.kind() != ErrorKind::InvalidData => Err(error),
            (request, _) => Session::new(&self.shared, &mut stream).run(request),
        }
    }
}

/// A permit for one connection, which counts toward a limit until it is dropped.
struct ConnectionSlot<'a>(&'a AtomicUsize);

impl ConnectionSlot<'_> {
    fn take(used: &AtomicUsize, limit: usize) -> Option<ConnectionSlot<'_>> {
        let is_free = used.fetch_add(1, Ordering::Relaxed) < limit;
        // If the slot is not free, dropping it undoes the increment.
        let slot = ConnectionSlot(used);
        is_free.then_some(slot)
    }
}

impl Drop for ConnectionSlot<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::group_commit::tests::TestDisk;
    use labrpc::Server;

    /// Starts a cluster of one server, and waits until that server has found itself. Without
    /// `saves`, it gets a disk to which nothing is saved.
    pub(crate) fn start_server(handlers: Server, saves: Option<Arc<GroupCommit>>) -> Arc<Peers> {
        let saves = saves.unwrap_or_else(|| TestDisk::new().saves);
        let listener = bind("127.0.0.1:0").unwrap();
        let server = Arc::new(Peers {
            addresses: vec![listener.local_addr().unwrap().to_string()],
            secret: [1; 32],
            me: Some(0),
            own: handlers.into(),
            ..Peers::default()
        });
        let clerks = ClerkPool::new(Vec::new(), || None);
        std::thread::spawn({
            let server = server.clone();
            move || accept_connections(&listener, server, clerks, saves, false)
        });
        server.find_itself(0).unwrap();
        server
    }

    /// Returns the settings with which another process connects to `server`.
    pub(crate) fn remote_peers(server: &Peers) -> Peers {
        Peers::new(server.addresses.clone(), server.secret)
    }

    #[test]
    fn a_server_does_not_take_the_place_of_another() {
        let server = start_server(Server::new(), None);
        let mut second = remote_peers(&server);
        second.me = Some(0);
        let error = second.find_itself(0).unwrap_err();
        let expected = format!("ME=0 refers to {}", server.addresses[0]);
        assert!(error.to_string().contains(&expected), "{error}");
    }

    #[test]
    fn a_port_in_use_is_named() {
        let server = start_server(Server::new(), None);
        let error = bind(&server.addresses[0]).unwrap_err();
        assert!(error.to_string().contains("already in use"), "{error}");
    }

    #[test]
    fn an_ip_address_is_bound_exactly() {
        for address in ["[::1]:7100", "127.0.0.1:7100"] {
            assert_eq!(bind_addresses(address).unwrap(), [address.parse().unwrap()]);
        }
    }
}
