//! The client side of the key/value service.

use crate::common::{ClientRequest, ClientResponse, InvocationId, Operation, StatusCode};
use labrpc::ClientEnd;
use std::time::Duration;

const RETRY_BACKOFF: Duration = Duration::from_millis(30);

pub struct Clerk {
    servers: Vec<ClientEnd>,
    leader_hint: usize,
    session_id: u64,
    call_counter: u64,
}

pub fn make_clerk(servers: Vec<ClientEnd>) -> Clerk {
    Clerk { servers, leader_hint: 0, session_id: rand::random(), call_counter: 0 }
}

impl Clerk {
    pub fn get(&mut self, key: &str) -> String {
        self.invoke(Operation::Get { key: key.into() })
    }

    pub fn put(&mut self, key: &str, value: &str) {
        self.invoke(Operation::Put { key: key.into(), value: value.into() });
    }

    pub fn append(&mut self, key: &str, value: &str) {
        self.invoke(Operation::Append { key: key.into(), value: value.into() });
    }

    fn next_invocation(&mut self) -> InvocationId {
        self.call_counter += 1;
        InvocationId { session_id: self.session_id, call_id: self.call_counter }
    }

    fn invoke(&mut self, operation: Operation) -> String {
        let request = ClientRequest { invocation: self.next_invocation(), operation };
        loop {
            for _ in 0..self.servers.len() {
                match self.send(&request) {
                    Some(response) if response.status == StatusCode::Success => return response.body,
                    _ => self.leader_hint = (self.leader_hint + 1) % self.servers.len(),
                }
            }
            std::thread::sleep(RETRY_BACKOFF);
        }
    }

    fn send(&self, request: &ClientRequest) -> Option<ClientResponse> {
        let mut response = ClientResponse::default();
        let delivered = self.servers[self.leader_hint].call("KVServer.Submit", request, &mut response);
        delivered.then_some(response)
    }
}
