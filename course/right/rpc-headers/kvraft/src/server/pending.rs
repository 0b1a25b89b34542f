//! The handlers that are waiting for a log index. Dropping a request fails it.

use crate::common::InvocationId;
use crossbeam_channel::{Receiver, Sender, bounded};
use std::collections::BTreeMap;

struct PendingRequest {
    invocation: InvocationId,
    promise: Sender<String>,
}

#[derive(Default)]
pub(super) struct PendingRequests {
    by_index: BTreeMap<usize, PendingRequest>,
}

impl PendingRequests {
    pub(super) fn register(&mut self, index: usize, invocation: InvocationId) -> Receiver<String> {
        let (promise, future) = bounded(1);
        self.by_index.insert(index, PendingRequest { invocation, promise });
        future
    }

    pub(super) fn complete(&mut self, index: usize, invocation: InvocationId, result: String) {
        let Some(pending) = self.by_index.remove(&index) else {
            return;
        };
        if pending.invocation == invocation {
            let _ = pending.promise.send(result);
        }
    }

    pub(super) fn fail_up_to(&mut self, index: usize) {
        self.by_index.retain(|pending_index, _| *pending_index > index);
    }
}
