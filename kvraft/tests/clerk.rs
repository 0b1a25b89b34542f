//! Runs a clerk's operations, and records them.

use harness::record::{self, OpKind};
use kvraft::Clerk;
use linearizability::{KvInput, KvOp};

/// Runs an operation of client `who`. Returns a get's value, and the operation's id in the record.
pub fn run(clerk: &mut Clerk, who: String, KvInput { op, key, value }: &KvInput) -> (String, u64) {
    let deed = match op {
        KvOp::Get => OpKind::Get(key.clone()),
        KvOp::Put => OpKind::Put(key.clone(), value.clone()),
        KvOp::Append => OpKind::Append(key.clone(), value.clone()),
    };
    let operation = record::operation(who, deed);
    let id = operation.id();
    match op {
        KvOp::Get => {
            let got = clerk.get(key);
            operation.returned(&got);
            return (got, id);
        }
        KvOp::Put => clerk.put(key, value),
        KvOp::Append => clerk.append(key, value),
    }
    (String::new(), id)
}
