//! The model answer's clerk, with the switches of `raft/src/raft/design.rs`.

use crate::common::{GetArgs, GetReply, PutAppendArgs, PutOrAppend, RequestId};
use crate::server::wire::{Arguments, WireEnd};
use crossbeam_channel::bounded;
use labrpc::ClientEnd;
use raft::Raft;
use rand::seq::SliceRandom;
use std::thread::sleep;
use std::time::Duration;

/// A client of the service. It runs one operation at a time.
pub struct Clerk {
    /// The servers in the order in which the clerk tries them. The first is probably the leader.
    servers: Vec<ClientEnd>,
    last_id: RequestId,
}

pub fn make_clerk(servers: Vec<ClientEnd>) -> Clerk {
    let client = rand::random();
    Clerk {
        servers,
        last_id: RequestId { client, seq: 0 },
    }
}

impl Clerk {
    pub fn get(&mut self, key: &str) -> String {
        let args = GetArgs {
            id: self.next_id(),
            key: key.to_string(),
        };
        let reply: GetReply = self.call_leader("KVServer.Get", &args, |reply| reply.wrong_leader);
        reply.value
    }

    pub fn put(&mut self, key: &str, value: &str) {
        self.put_append(PutOrAppend::Put, key, value);
    }

    pub fn append(&mut self, key: &str, value: &str) {
        self.put_append(PutOrAppend::Append, key, value);
    }

    fn put_append(&mut self, op: PutOrAppend, key: &str, value: &str) {
        let args = PutAppendArgs {
            id: self.next_id(),
            op,
            key: key.to_string(),
            value: value.to_string(),
        };
        self.call_leader("KVServer.PutAppend", &args, |reply| reply.wrong_leader);
    }

    fn next_id(&mut self) -> RequestId {
        self.last_id.seq += 1;
        self.last_id
    }

    /// Sends a request to each server in turn, until one does not refuse it.
    fn call_leader<A: Arguments<Reply: Default + Send> + Clone + Send + 'static>(
        &mut self,
        method: &'static str,
        args: &A,
        is_refusal: fn(&A::Reply) -> bool,
    ) -> A::Reply {
        let design = Raft::design();
        loop {
            for _ in 0..self.servers.len() {
                match call_with_timeout(&self.servers[0], method, args) {
                    Some(reply) if !is_refusal(&reply) => return reply,
                    _ => self.servers.rotate_left(1),
                }
            }
            if design.tries_random_servers {
                self.servers.shuffle(&mut rand::rng());
            }
            sleep(Duration::from_millis(design.retry_delay_ms));
        }
    }
}

fn call_with_timeout<A: Arguments<Reply: Default + Send> + Clone + Send + 'static>(
    server: &ClientEnd,
    method: &'static str,
    args: &A,
) -> Option<A::Reply> {
    let server = server.clone();
    let args = args.clone();
    let call = move || {
        let mut reply = A::Reply::default();
        server.wire_call(method, &args, &mut reply).then_some(reply)
    };
    let Some(timeout_ms) = Raft::design().clerk_timeout_ms else {
        return call();
    };
    let (sender, result) = bounded(1);
    // The send fails if the clerk has stopped waiting.
    labrpc::go("clerk's call", move || drop(sender.send(call())));
    let timeout = Duration::from_millis(timeout_ms);
    result.recv_timeout(timeout).ok().flatten()
}
