//! Finds an IP address at which a server answers, without depending on a prompt name server.
//!
//! The system's resolver has no deadline and cannot be canceled, so each lookup has its own thread.

use parking_lot::{Condvar, Mutex};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

/// How long connections wait for a lookup. After that, the next connection starts another lookup,
/// because the name may have returned while the first one hangs.
const LOOKUP_TIMEOUT: Duration = Duration::from_millis(500);

/// How long an answer stands in for a lookup that has timed out. This is how the late answers of a
/// slow name server get used.
const ANSWER_LIFETIME: Duration = Duration::from_secs(5);

/// Every name that this process has connected to.
static HOSTS: Mutex<BTreeMap<String, Arc<Host>>> = Mutex::new(BTreeMap::new());

/// Calls `connect` with the IP addresses of `address`, which is `HOST:PORT`, until a call succeeds.
pub(crate) fn try_addresses<T>(
    address: &str,
    connect: impl Fn(SocketAddr) -> io::Result<T>,
) -> io::Result<T> {
    if let Ok(exact) = address.parse() {
        return connect(exact);
    }
    let host = HOSTS.lock().entry(address.into()).or_default().clone();
    let deadline = host.start_lookup(address)?;

    // While a server keeps its address, connections to it do not wait for the name server.
    let mut failures = BTreeMap::new();
    let last_working = host.state.lock().last_working;
    if let Some(candidate) = last_working {
        match connect(candidate) {
            Ok(connection) => return Ok(connection),
            Err(error) => failures.insert(candidate, error),
        };
    }

    let mut reported = io::Error::new(ErrorKind::NotFound, "the name has no address");
    for candidate in host.wait_for_addresses(deadline)? {
        let result = match failures.remove(&candidate) {
            Some(error) => Err(error),
            None => connect(candidate),
        };
        match result {
            Ok(connection) => {
                host.state.lock().last_working = Some(candidate);
                return Ok(connection);
            }
            // Keep an error that the user has to fix, such as a different secret.
            Err(_) if reported.kind() == ErrorKind::InvalidData => {}
            Err(error) => reported = error,
        }
    }
    Err(reported)
}

/// What this process knows about one name.
#[derive(Default)]
struct Host {
    state: Mutex<State>,
    lookup_finished: Condvar,
}

#[derive(Default)]
struct State {
    /// The address of the latest connection that succeeded.
    last_working: Option<SocketAddr>,
    /// The deadline of the newest lookup, if it is still running.
    running_lookup: Option<Instant>,
    /// The answer to the newest lookup that has finished.
    answer: Option<Answer>,
}

struct Answer {
    lookup_deadline: Instant,
    arrived: Instant,
    addresses: io::Result<Vec<SocketAddr>>,
}

impl Host {
    /// Starts a lookup, unless one is running and has time left. Returns that lookup's deadline.
    fn start_lookup(self: &Arc<Host>, address: &str) -> io::Result<Instant> {
        let mut state = self.state.lock();
        let now = Instant::now();
        if let Some(deadline) = state.running_lookup
            && now < deadline
        {
            return Ok(deadline);
        }
        let deadline = now + LOOKUP_TIMEOUT;
        let host = self.clone();
        let address = address.to_string();
        thread::Builder::new().spawn(move || host.look_up(&address, deadline))?;
        state.running_lookup = Some(deadline);
        Ok(deadline)
    }

    fn look_up(&self, address: &str, deadline: Instant) {
        let addresses = address.to_socket_addrs().map(Vec::from_iter);
        let mut state = self.state.lock();
        if state.running_lookup == Some(deadline) {
            state.running_lookup = None;
        }
        let previous = state.answer.as_ref();
        if previous.is_none_or(|answer| answer.lookup_deadline < deadline) {
            state.answer = Some(Answer {
                lookup_deadline: deadline,
                arrived: Instant::now(),
                addresses,
            });
        }
        self.lookup_finished.notify_all();
    }

    /// Waits for the lookup with this deadline, and returns the newest answer.
    fn wait_for_addresses(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        let mut state = self.state.lock();
        let is_running = |state: &mut State| state.running_lookup == Some(deadline);
        self.lookup_finished
            .wait_while_until(&mut state, is_running, deadline);
        match &state.answer {
            Some(answer) if answer.arrived.elapsed() < ANSWER_LIFETIME => match &answer.addresses {
                Ok(addresses) => Ok(addresses.clone()),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            },
            _ => Err(io::Error::new(
                ErrorKind::TimedOut,
                "the lookup of the name timed out",
            )),
        }
    }
}
