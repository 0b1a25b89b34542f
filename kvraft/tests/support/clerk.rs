//! Runs a clerk's operations and adds them to the test's recording.

use harness::record::{self, OpKind};
use harness::run_as_solution;
use kvraft::Clerk;
use linearizability::{KvInput, KvOp};

/// Runs an operation on `clerk` and records it under `client_name`. Returns the operation's output
/// and its ID in the test's recording. The output is the value for a get, and is empty for a put or
/// an append.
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
            let output = run_as_solution(|| clerk.get(key));
            operation.returned(&output);
            return (output, id);
        }
        KvOp::Put => run_as_solution(|| clerk.put(key, value)),
        KvOp::Append => run_as_solution(|| clerk.append(key, value)),
    }
    (String::new(), id)
}
