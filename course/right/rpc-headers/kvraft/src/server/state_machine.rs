//! The replicated state: the data and the retry cache.

use crate::common::{ClientRequest, InvocationId, Operation};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Default, Serialize, Deserialize)]
struct RetryCache {
    last_call_ids: BTreeMap<u64, u64>,
}

impl RetryCache {
    fn is_duplicate(&self, invocation: InvocationId) -> bool {
        let last = self.last_call_ids.get(&invocation.session_id);
        last.is_some_and(|last| invocation.call_id <= *last)
    }

    fn record(&mut self, invocation: InvocationId) {
        self.last_call_ids.insert(invocation.session_id, invocation.call_id);
    }
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct KvStateMachine {
    store: BTreeMap<String, String>,
    retry_cache: RetryCache,
}

impl KvStateMachine {
    pub(super) fn query(&self, key: &str) -> String {
        self.store.get(key).cloned().unwrap_or_default()
    }

    pub(super) fn apply_transaction(&mut self, request: ClientRequest) -> String {
        match request.operation {
            Operation::Get { key } => return self.query(&key),
            _ if self.retry_cache.is_duplicate(request.invocation) => return String::new(),
            Operation::Put { key, value } => {
                self.store.insert(key, value);
            }
            Operation::Append { key, value } => self.store.entry(key).or_default().push_str(&value),
        }
        self.retry_cache.record(request.invocation);
        String::new()
    }

    pub(super) fn take_snapshot(&self) -> Vec<u8> {
        labgob::encode(self).expect("failed to encode snapshot")
    }

    pub(super) fn restore(&mut self, data: &[u8]) {
        *self = labgob::decode(data).expect("corrupt snapshot");
    }
}
