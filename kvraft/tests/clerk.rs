//! Runs a clerk's operations and adds them to the test's recording.

use harness::record::{self, OpKind};
use kvraft::Clerk;
use linearizability::{KvInput, KvOp};

/// Runs an operation on `clerk` and records it under `client_name`. Returns its output, which is
/// empty except for a get, and its ID in the recording.
pub fn run(clerk: &mut Clerk, client_name: String, input: &KvInput) -> (String, u64) {
    let KvInput { op, key, value } = input;
    let kind = match op {
        KvOp::Get => OpKind::Get(key.clone()),
        KvOp::Put => OpKind::Put(key.clone(), value.clone()),
        KvOp::Append => OpKind::Append(key.clone(), value.clone()),
    };
    let operation = record::begin_operation(client_name, kind);
    let id = operation.id();
    match op {
        KvOp::Get => {
            let output = clerk.get(key);
            operation.returned(&output);
            return (output, id);
        }
        KvOp::Put => clerk.put(key, value),
        KvOp::Append => clerk.append(key, value),
    }
    (String::new(), id)
}
