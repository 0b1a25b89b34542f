//! Finds the RPC whose reply a stuck server is waiting for.

use record::{Rpc, Sender};
use std::fmt;
use std::time::Duration;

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
    record::with_rpcs(|rpcs, _| {
        let oldest = rpcs
            .iter()
            .filter(|rpc| rpc.sender == Sender::Server(server) && is_in_handler(rpc))
            .min_by_key(|rpc| rpc.sent())?;
        Some(PendingRpc {
            method: rpcs.methods.get(usize::from(oldest.method))?.name.clone(),
            target: oldest.server?.into(),
            sent_at: oldest.sent(),
        })
    })
}

fn is_in_handler(rpc: &Rpc) -> bool {
    rpc.arrived().is_some() && rpc.answered().is_none() && rpc.ended().is_none()
}
