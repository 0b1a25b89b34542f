//! Shows the requests that are being repeated while a test is stuck.
//!
//! The test is still running, so this only counts and quotes the newest RPCs.

use record::{Invocation, RecordedRpcs, Rpc, Sender};
use std::collections::BTreeMap;
use std::time::Duration;

/// How many of the newest RPCs are read. No RPC can be sent meanwhile.
const MAX_READ_RPCS: usize = 10_000;

/// Only requests of this last period count. Earlier ones may be the ordinary search for a leader.
const RECENT_PERIOD: Duration = Duration::from_secs(5);

const MAX_QUOTED_CHARS: usize = 160;

/// Returns the operation of a clerk that has been pending the longest.
pub(super) fn oldest_clerk_call() -> Option<Invocation> {
    record::with_operations(|operations| {
        operations
            .pending()
            .find(|call| call.what.key().is_some())
            .cloned()
    })
}

/// Describes what the oldest pending clerk and the busiest server sent recently.
pub(in crate::child) fn format_recent_requests() -> String {
    let since = record::elapsed().saturating_sub(RECENT_PERIOD);
    let clerk = oldest_clerk_call().map(|call| call.who);
    record::with_rpcs(|rpcs, _| {
        let mut of_clerk = Vec::new();
        let mut by_server: BTreeMap<usize, Vec<&Rpc>> = BTreeMap::new();
        let newest = rpcs.iter().rev().take(MAX_READ_RPCS);
        for rpc in newest.take_while(|rpc| rpc.sent() >= since) {
            match &rpc.sender {
                Sender::Server(server) => by_server.entry(*server).or_default().push(rpc),
                Sender::Client(name) if clerk.as_deref() == Some(name) => of_clerk.push(rpc),
                _ => {}
            }
        }
        let mut text = describe_requests(rpcs, "the clerk", &of_clerk);
        if let Some((server, sent)) = by_server.iter().max_by_key(|(_, sent)| sent.len()) {
            text += &describe_requests(rpcs, &format!("server {server}"), sent);
        }
        text
    })
}

/// Quotes the newest request in `sent`, which starts with it, and each server's newest reply.
/// Returns nothing for fewer than two requests.
fn describe_requests(rpcs: &RecordedRpcs, sender: &str, sent: &[&Rpc]) -> String {
    let [newest, _, ..] = sent else {
        return String::new();
    };
    let mut text = format!(
        "  {sender} sent at least {} requests in the last {} s, most recently {} {}\n",
        sent.len(),
        RECENT_PERIOD.as_secs(),
        rpcs.methods[usize::from(newest.method)].name,
        shorten(&rpcs.describe_args(newest).unwrap_or_default())
    );
    let mut last_answered = BTreeMap::new();
    for rpc in sent {
        if let Some(server) = rpc.server
            && rpc.has_reply
            && rpc.method == newest.method
        {
            last_answered.entry(server).or_insert(*rpc);
        }
    }
    let mut servers_by_reply: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (server, rpc) in last_answered {
        if let Some(reply) = rpcs.describe_reply(rpc) {
            servers_by_reply
                .entry(reply)
                .or_default()
                .push(server.to_string());
        }
    }
    for (reply, servers) in servers_by_reply {
        let noun = if servers.len() == 1 {
            "server"
        } else {
            "servers"
        };
        text += &format!(
            "  {noun} {} last replied {}\n",
            servers.join(" "),
            shorten(&reply)
        );
    }
    text
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(MAX_QUOTED_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_string(),
    }
}
