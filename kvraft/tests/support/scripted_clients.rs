//! The clients that run the `put`, `append` and `get` steps of `make play`, with or without a test.

use cluster::{Action, Verb};
use crossbeam_channel::{Receiver, Sender, unbounded};
use linearizability::{KvInput, KvOp};

/// The clients that steps have named so far. Each runs its operations one at a time, in order, and
/// ends once this is dropped.
#[derive(Default)]
pub struct ScriptedClients(Vec<ScriptedClient>);

struct ScriptedClient {
    /// The cluster's number for this client. The cluster also counts a test's own clients.
    cluster_number: usize,
    queue: Sender<KvInput>,
}

impl ScriptedClients {
    /// Performs `action` and returns true if it is a client's. Otherwise returns false.
    ///
    /// `start_client` gets a new client's number and its queue. It must start a thread that runs
    /// the operations, and return the cluster's number for the client. `cut_client` gets that
    /// number, and the only servers that the client must not reach.
    pub fn perform(
        &mut self,
        action: &Action,
        start_client: impl Fn(usize, Receiver<KvInput>) -> usize,
        cut_client: impl Fn(usize, &[usize]),
    ) -> bool {
        let (Action::Operate(number, ..) | Action::CutClient(number, _)) = *action else {
            return false;
        };
        for missing in self.0.len()..=number {
            let (queue, inputs) = unbounded();
            self.0.push(ScriptedClient {
                cluster_number: start_client(missing, inputs),
                queue,
            });
        }
        let client = &self.0[number];
        if let Action::CutClient(_, servers) = action {
            cut_client(client.cluster_number, servers);
        }
        if let Action::Operate(_, verb, key, value) = action {
            let op = match verb {
                Verb::Put => KvOp::Put,
                Verb::Append => KvOp::Append,
                Verb::Get => KvOp::Get,
            };
            // An error only means that the run is over and the client has exited.
            let _ = client.queue.send(KvInput {
                op,
                key: key.clone(),
                value: value.clone(),
            });
        }
        true
    }
}
