//! Polls the servers for their terms and roles.

use crate::clock::{elapsed, unique_timestamp};
use crate::cluster_events::ClusterEvents;
use crate::recording::{lock, with_cluster_events};
use line_formats::ServerState;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tables::{Observation, ServerTable};

/// A server counts as unresponsive once a call of its `get_state()` has been blocked for this long.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A function that calls `get_state()` on the server with the given number.
type StateProbe = dyn Fn(usize) -> Option<(u64, bool)> + Send + Sync;

static STATE_PROBE: Mutex<Option<Arc<StateProbe>>> = Mutex::new(None);

/// Installs the function with which the harness polls the servers. Given a server's number, `probe`
/// returns its term and whether it is the leader, or `None` if the server is down.
///
/// `probe` runs on a harness thread and is allowed to panic or hang. It must not hold a lock that
/// the test needs.
pub fn set_state_probe(probe: impl Fn(usize) -> Option<(u64, bool)> + Send + Sync + 'static) {
    let probe: Arc<StateProbe> = Arc::new(probe);
    let previous = sim::unsimulated(|| lock(&STATE_PROBE).replace(probe));
    // Drop the previous probe inside the simulation, because dropping the values that it captured
    // may wake other threads.
    drop(previous);
}

/// Asks each server for its term and role, and records the answers. If the probe panics, nothing is
/// recorded for that server.
pub fn probe_servers() {
    let Some(probe) = sim::unsimulated(|| lock(&STATE_PROBE).clone()) else {
        return;
    };
    let mut answer = None;
    while let Some(server) = with_cluster_events(|events| advance_to_next_server(events, answer)) {
        let result = catch_unwind(AssertUnwindSafe(|| probe(server)));
        answer = result
            .ok()
            .flatten()
            .map(|(term, is_leader)| ServerState { term, is_leader });
    }
}

/// Records the answer to the probe in progress, if there is one, and returns the next server to
/// probe. Returns `None` after the last server.
fn advance_to_next_server(
    events: &mut ClusterEvents,
    answer: Option<ServerState>,
) -> Option<usize> {
    let mut next = 0;
    if let Some((server, asked_at)) = events.pending_probe.take() {
        if let Some(state) = answer {
            let now = unique_timestamp();
            events.record_state(asked_at, now, server, state);
            let state = Observation::State(Some((state.term, state.is_leader)));
            events.table.record(server, now, state);
        }
        next = server + 1;
    }
    if next >= events.count {
        return None;
    }
    // The call gets a later timestamp than the answer above. If the call hangs, the analysis
    // assumes that nothing was polled from that time on.
    events.pending_probe = Some((next, unique_timestamp()));
    Some(next)
}

/// Returns the term and role that `server` last reported since it was started.
pub fn latest_state(server: usize) -> Option<ServerState> {
    with_cluster_events(|events| events.latest_states.get(server).copied().flatten())
}

/// If a call of `get_state()` has been blocked for more than a second, returns the server and the
/// time at which the call began.
pub fn unresponsive_server() -> Option<(usize, Duration)> {
    let pending_probe = with_cluster_events(|events| events.pending_probe);
    pending_probe.filter(|(_, asked_at)| elapsed().saturating_sub(*asked_at) > PROBE_TIMEOUT)
}

/// Returns the table of servers for a test that has failed.
///
/// Pass `asks_servers` if nothing has polled them. That has no effect in a simulation, which stands
/// still while its failure is reported.
pub fn server_table(asks_servers: bool) -> ServerTable {
    let mut table = with_cluster_events(|events| events.table.clone());
    let probe = sim::unsimulated(|| lock(&STATE_PROBE).clone());
    if let Some((server, since)) = unresponsive_server() {
        // The other servers have not been polled since then either.
        table.forget_states();
        table.record(server, since, Observation::State(None));
    } else if let Some(probe) = probe.filter(|_| asks_servers && !sim::is_simulated()) {
        table.ask_for_states(probe);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answer_of_one_server_precedes_the_call_of_the_next() {
        let mut events = ClusterEvents::default();
        events.count = 2;
        let answer = ServerState {
            term: 1,
            is_leader: true,
        };
        assert_eq!(advance_to_next_server(&mut events, None), Some(0));
        assert_eq!(advance_to_next_server(&mut events, Some(answer)), Some(1));

        let answered_at = events.states.iter().next().unwrap().at;
        let (_, next_asked_at) = events.pending_probe.unwrap();
        assert!(answered_at < next_asked_at);
    }
}
