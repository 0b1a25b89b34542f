//! The client side of the key/value service (Go: client.go).
//!
//! [`make_clerk`] creates a [`Clerk`]. Its `get`, `put` and `append` methods find the leader and
//! retry until they succeed.
//!
//! This file is yours to write. Keep the signatures of these functions. So far, the clerk sends one
//! request to one server, accepts any reply, and panics if there is none. The assignment is in
//! docs/lab3.md.

use crate::common::{GetArgs, GetReply, PutAppendArgs, PutAppendReply, PutOrAppend};
use labrpc::ClientEnd;

/// A client of the service. It runs one operation at a time.
///
/// It must be `Send`, because the tests move it to other threads. If you implement `Drop`, do not
/// wait there for a reply, because the servers may be gone.
pub struct Clerk {
    servers: Vec<ClientEnd>,
    // Your data here.
}

/// Creates a clerk that reaches the servers through these endpoints, which may be in any order (Go:
/// `MakeClerk`).
///
/// This must return without waiting for a reply, because no majority may be reachable yet.
pub fn make_clerk(servers: Vec<ClientEnd>) -> Clerk {
    // Your code here.
    Clerk { servers }
}

impl Clerk {
    /// Returns a key's value, or an empty string if the key does not exist. Retries until it
    /// succeeds.
    pub fn get(&mut self, key: &str) -> String {
        let args = GetArgs {
            key: key.to_string(),
        };
        let mut reply = GetReply::default();
        // Your code here. Which server should you try? What should you do if it does not reply, or
        // is not the leader?
        let answered = self.servers[0].call("KVServer.Get", &args, &mut reply);
        assert!(
            answered,
            "get({key:?}): no reply arrived, and this clerk does not retry yet"
        );
        reply.value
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
            key: key.to_string(),
            value: value.to_string(),
            op,
        };
        let mut reply = PutAppendReply::default();
        // Your code here.
        let answered = self.servers[0].call("KVServer.PutAppend", &args, &mut reply);
        assert!(
            answered,
            "{op:?}({key:?}): no reply arrived, and this clerk does not retry yet"
        );
    }
}
