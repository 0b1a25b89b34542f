//! The client side of the key/value service (Go: client.go).
//!
//! A [`Clerk`] sends a request to one server after another until the leader answers. It cannot tell
//! a lost request from a lost reply, so a request may reach the log twice. The servers recognize
//! the duplicate by its ID.

use crate::common::{GetArgs, GetReply, PutAppendArgs, PutAppendReply, PutOrAppend, RequestId};
use labrpc::ClientEnd;
use std::thread::sleep;
use std::time::Duration;

/// How long to wait for an election after every server has been tried.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// A client of the service. It runs one operation at a time.
pub struct Clerk {
    servers: Vec<ClientEnd>,
    /// The server to try first. It answered the previous request, so it is probably the leader.
    leader: usize,
    last_id: RequestId,
}

/// Creates a clerk that reaches the servers through these endpoints, which may be in any order (Go:
/// `MakeClerk`).
pub fn make_clerk(servers: Vec<ClientEnd>) -> Clerk {
    Clerk {
        servers,
        leader: 0,
        last_id: RequestId {
            // With 64 random bits, two clerks practically never get the same ID.
            client_id: rand::random(),
            seq: 0,
        },
    }
}

impl Clerk {
    /// Returns a key's value, or an empty string if the key does not exist. Retries until it
    /// succeeds.
    pub fn get(&mut self, key: &str) -> String {
        let args = GetArgs {
            id: self.next_id(),
            key: key.to_string(),
        };
        self.try_servers(|server| {
            let mut reply = GetReply::default();
            let answered = server.call("KVServer.Get", &args, &mut reply);
            (answered && !reply.wrong_leader).then_some(reply.value)
        })
    }

    /// Replaces a key's value. Retries until it succeeds, but takes effect exactly once.
    pub fn put(&mut self, key: &str, value: &str) {
        self.put_append(key, value, PutOrAppend::Put);
    }

    /// Appends to a key's value, or acts like `put` if the key does not exist. Retries until it
    /// succeeds, but takes effect exactly once.
    pub fn append(&mut self, key: &str, value: &str) {
        self.put_append(key, value, PutOrAppend::Append);
    }

    fn put_append(&mut self, key: &str, value: &str, op: PutOrAppend) {
        let args = PutAppendArgs {
            id: self.next_id(),
            op,
            key: key.to_string(),
            value: value.to_string(),
        };
        self.try_servers(|server| {
            let mut reply = PutAppendReply::default();
            let answered = server.call("KVServer.PutAppend", &args, &mut reply);
            (answered && !reply.wrong_leader).then_some(())
        });
    }

    fn next_id(&mut self) -> RequestId {
        self.last_id.seq += 1;
        self.last_id
    }

    /// Calls `attempt` with each server in turn, until it returns a result.
    fn try_servers<T>(&mut self, attempt: impl Fn(&ClientEnd) -> Option<T>) -> T {
        loop {
            for _ in 0..self.servers.len() {
                if let Some(result) = attempt(&self.servers[self.leader]) {
                    return result;
                }
                self.leader = (self.leader + 1) % self.servers.len();
            }
            sleep(RETRY_DELAY);
        }
    }
}
