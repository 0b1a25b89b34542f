//! Slows down clients that are searching for a leader while there is none.
//!
//! During an election, clerks ask one server after another, many times over. Those requests reveal
//! no bugs, but would take a large share of a trial's CPU time.

use cluster::{Endpoint, Route};
use labrpc::Message;

/// The number of requests that clients may send to each server, on average, before they have to
/// wait for a sign of a leader.
const FREE_REQUESTS_PER_SERVER: usize = 2;

pub(super) struct ClientThrottle {
    max_requests: usize,
    /// The number of clients' requests since the last sign of a leader or an election.
    request_count: usize,
    waiting: Vec<Message>,
}

impl ClientThrottle {
    pub(super) fn new(server_count: usize) -> ClientThrottle {
        ClientThrottle {
            max_requests: FREE_REQUESTS_PER_SERVER * server_count,
            request_count: 0,
            waiting: Vec::new(),
        }
    }

    /// Keeps `message` if it is a client's request that has to wait, and returns it otherwise.
    pub(super) fn admit(&mut self, message: Message, route: Route) -> Option<Message> {
        if route.from == Endpoint::Client {
            self.request_count += 1;
            if self.request_count > self.max_requests {
                self.waiting.push(message);
                return None;
            }
        }
        Some(message)
    }

    /// Starts counting again, and returns the waiting requests for the caller to deliver.
    pub(super) fn reset(&mut self) -> Vec<Message> {
        self.request_count = 0;
        std::mem::take(&mut self.waiting)
    }
}
