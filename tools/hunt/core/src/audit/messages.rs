//! Keeps and describes the messages of throwaway servers, which the recording does not have.

use harness::{format_message, record};
use labrpc::Describers;
use std::sync::{Mutex, PoisonError};

/// Formats an encoded request, as in `RequestVote { term: 2 }`.
pub(super) fn describe_request(method: &str, args: &[u8]) -> String {
    let name = method.rsplit('.').next().unwrap_or(method);
    let fields = summarize(method, |types| format_message(types.args, args));
    format!("{name} {fields}")
}

/// Formats an encoded reply, as in `{ term: 2 }`.
pub(super) fn describe_reply(method: &str, reply: &[u8]) -> String {
    summarize(method, |types| format_message(types.reply, reply))
}

fn summarize(method: &str, format: impl FnOnce(Describers) -> String) -> String {
    let text = record::with_rpcs(|rpcs, _| {
        let method = rpcs.methods.iter().find(|known| known.name == method)?;
        method.describers.map(format)
    });
    text.unwrap_or_else(|| "(not recorded)".to_string())
}

/// The first request for each method that the servers of a throwaway cluster sent, and their last
/// replies to the audit. Keeping them does not affect the run.
#[derive(Default)]
pub(super) struct MessageLog(Mutex<Vec<SentMessages>>);

/// The messages of one kind that a server sent.
struct SentMessages {
    server: usize,
    method: String,
    is_reply: bool,
    /// The first request, or the last reply.
    bytes: Vec<u8>,
    count: usize,
}

impl MessageLog {
    pub(super) fn add_request(&self, server: usize, method: &str, args: &[u8]) {
        self.add(server, method, false, args);
    }

    pub(super) fn add_reply_to_audit(&self, server: usize, method: &str, reply: &[u8]) {
        self.add(server, method, true, reply);
    }

    fn add(&self, server: usize, method: &str, is_reply: bool, bytes: &[u8]) {
        self.with_kinds(|kinds| {
            let is_alike = |kind: &&mut SentMessages| {
                kind.server == server && kind.is_reply == is_reply && kind.method == method
            };
            let Some(kind) = kinds.iter_mut().find(is_alike) else {
                return kinds.push(SentMessages {
                    server,
                    method: method.to_string(),
                    is_reply,
                    bytes: bytes.to_vec(),
                    count: 1,
                });
            };
            kind.count += 1;
            if is_reply {
                kind.bytes = bytes.to_vec();
            }
        });
    }

    /// Returns a sentence for each kind of message that `server` sent.
    pub(super) fn describe(&self, server: usize) -> Vec<String> {
        let describe = |kind: &SentMessages| {
            let SentMessages {
                method,
                bytes,
                count,
                ..
            } = kind;
            if kind.is_reply {
                let reply = describe_reply(method, bytes);
                return format!("it replied {reply} to the audit's {method} (last of {count})");
            }
            let request = describe_request(method, bytes);
            format!("server {server} sent {request} (first of {count})")
        };
        self.with_kinds(|kinds| {
            let own = kinds.iter().filter(|kind| kind.server == server);
            own.map(describe).collect()
        })
    }

    fn with_kinds<T>(&self, f: impl FnOnce(&mut Vec<SentMessages>) -> T) -> T {
        harness::unsimulated(|| f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner)))
    }
}
