//! Finds the RPCs whose handlers have not returned.

use record::{Invocation, Rpc, Sender};
use std::fmt;
use std::time::Duration;

/// How many pending RPCs are listed individually.
const MAX_LISTED_RPCS: usize = 5;

/// An RPC whose handler has started but not yet returned.
pub(super) struct PendingRpc {
    pub(super) method: String,
    /// The server that is handling the RPC.
    pub(super) target: usize,
    pub(super) sent_at: Duration,
}

impl fmt::Display for PendingRpc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.sent_at.as_secs_f64();
        write!(
            f,
            "{} to server {}, sent at {seconds:.4} s",
            self.method, self.target
        )
    }
}

/// Returns the oldest RPC from `server` whose handler is still running.
pub(super) fn oldest_pending_rpc(server: usize) -> Option<PendingRpc> {
    pending_rpcs()
        .into_iter()
        .find_map(|(sender, rpc)| (sender == Sender::Server(server)).then_some(rpc))
}

/// Returns the server of the oldest request for `call` whose handler is still running.
pub(super) fn server_handling(call: &Invocation) -> Option<usize> {
    pending_rpcs().into_iter().find_map(|(sender, rpc)| {
        let is_for_call = sender.client_name() == Some(&call.who) && rpc.sent_at >= call.at;
        is_for_call.then_some(rpc.target)
    })
}

/// Returns a line for each of the oldest RPCs whose handlers are still running.
pub(super) fn format_pending_rpcs() -> String {
    let pending = pending_rpcs();
    let mut text = String::new();
    for (sender, rpc) in pending.iter().take(MAX_LISTED_RPCS) {
        let sender = match sender {
            Sender::Server(server) => format!("server {server}"),
            Sender::Crashed(server) => format!("server {server} before it crashed"),
            Sender::Client(_) => "a clerk".to_string(),
        };
        text += &format!("  still in its handler: {rpc} by {sender}\n");
    }
    if pending.len() > MAX_LISTED_RPCS {
        text += &format!("  and {} more\n", pending.len() - MAX_LISTED_RPCS);
    }
    text
}

/// Returns the recorded RPCs whose handlers are still running, oldest first.
fn pending_rpcs() -> Vec<(Sender, PendingRpc)> {
    record::with_rpcs(|rpcs, _| {
        let describe = |rpc: &Rpc| {
            let pending = PendingRpc {
                method: rpcs.methods.get(usize::from(rpc.method))?.name.clone(),
                target: rpc.server?.into(),
                sent_at: rpc.sent(),
            };
            Some((rpc.sender.clone(), pending))
        };
        let in_handlers = rpcs.iter().filter(|rpc| is_in_handler(rpc));
        let mut pending = Vec::from_iter(in_handlers.filter_map(describe));
        pending.sort_by_key(|(_, rpc)| rpc.sent_at);
        pending
    })
}

fn is_in_handler(rpc: &Rpc) -> bool {
    rpc.arrived().is_some() && rpc.answered().is_none() && rpc.ended().is_none()
}
