//! Fills the table of servers that a failure shows. It is small, so every test keeps it.

use crate::clock::elapsed;
use crate::recording::with_cluster_events;
use tables::{Observation, ServerTable, Status};

/// Calls `update` with the table, unless the cluster has stopped. Afterward, the hunt's audit
/// starts other servers with the same numbers.
pub(crate) fn update_table(update: impl FnOnce(&mut ServerTable)) {
    with_cluster_events(|events| {
        if events.stopped_at.is_none() {
            update(&mut events.table);
        }
    });
}

pub(crate) fn observe(server: usize, value: Observation) {
    update_table(|table| table.record(server, elapsed(), value));
}

/// Records what `get_state` on `server` returned to the test.
pub fn state_returned(server: usize, state: (u64, bool)) {
    observe(server, Observation::State(Some(state)));
}

/// Records the sizes of what `server` has persisted, in bytes.
pub fn set_persisted_sizes(server: usize, state: usize, snapshot: usize) {
    observe(server, Observation::StateSize(state));
    if with_cluster_events(|events| events.has_snapshots) {
        observe(server, Observation::SnapshotSize(snapshot));
    }
}

/// Records whether `server` is connected to no other server. This counts only once it has started.
pub fn set_isolated(server: usize, is_isolated: bool) {
    let status = match is_isolated {
        true => Status::Isolated,
        false => Status::Up,
    };
    update_table(|table| {
        if table.status(server) != Some(Status::Starting) {
            table.record(server, elapsed(), Observation::Status(status));
        }
    });
}
