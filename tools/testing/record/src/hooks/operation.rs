//! Records client operations, and the linearizability checker's results for them.

use crate::clock::unique_timestamp;
use crate::cluster_events::Counterexample;
use crate::excerpt::prefixed_excerpt;
use crate::failure_focus::{Focus, set_last_activity};
use crate::operations::{Invocation, OpKind, RESULT_PREFIX};
use crate::recording::{with_cluster_events, with_operations};

/// A guard for a client operation. The operation is pending until the guard is dropped.
pub struct Operation {
    id: u64,
    result: String,
}

/// Records the start of an operation. `client` is a name such as "client 3".
#[must_use = "the operation ends when this is dropped"]
pub fn begin_operation(client: impl Into<String>, kind: impl Into<OpKind>) -> Operation {
    let client = client.into();
    let kind = kind.into();
    sim::trace(format_args!("begins: {client}: {kind}"));
    let id = with_operations(|operations| {
        operations.begin(Invocation {
            who: client,
            what: kind,
            at: unique_timestamp(),
        })
    });
    set_last_activity(Focus::Operation(id));
    Operation {
        id,
        result: String::new(),
    }
}

impl Operation {
    /// Ends the operation with this result. Only the start and the end of a long result are kept.
    pub fn returned(mut self, result: &str) {
        self.result = sim::unsimulated(|| prefixed_excerpt(RESULT_PREFIX, result));
    }

    /// Returns the ID by which a [`Counterexample`] or a [`Focus`] refers to this operation.
    pub fn id(&self) -> u64 {
        self.id
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        sim::note_progress();
        let result = std::mem::take(&mut self.result);
        let trace_line = with_operations(|operations| {
            let call = operations.end(self.id, result, unique_timestamp())?;
            sim::is_tracing().then(|| format!("has done: {}: {}", call.who, call.what))
        });
        if let Some(line) = trace_line {
            sim::trace(format_args!("{line}"));
        }
    }
}

/// Records the evidence that the history of client operations is not linearizable.
pub fn set_counterexamples(counterexamples: Vec<Counterexample>) {
    with_cluster_events(|events| events.findings = counterexamples);
}
