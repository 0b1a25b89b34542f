//! Asks the servers for their terms and roles.

use crate::{lock, moment, with_servers};
use lines::State;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

type Probe = dyn Fn(usize) -> Option<(u64, bool)> + Send + Sync;

/// The function that asks a server.
static PROBE: Mutex<Option<Arc<Probe>>> = Mutex::new(None);

/// Sets `probe` as the function that returns a server's term, and whether the server leads; None if it is crashed.
/// `probe` runs on a thread of the harness, and may panic or hang. It must not hold a lock that the test needs.
pub fn observe(probe: impl Fn(usize) -> Option<(u64, bool)> + Send + Sync + 'static) {
    if crate::is_on() {
        let probe: Arc<Probe> = Arc::new(probe);
        let old = sim::outside(|| lock(&PROBE).replace(probe));
        // Drop the old probe inside the simulation: dropping what the test has put into it may wake other threads.
        drop(old);
    }
}

/// Asks each server for its state, and notes what it answers. If the probe panics, the server has not answered.
pub fn ask() {
    let Some(probe) = sim::outside(|| lock(&PROBE).clone()) else {
        return;
    };
    let mut said = None;
    while let Some(server) = next(said) {
        said = catch_unwind(AssertUnwindSafe(|| probe(server)))
            .ok()
            .flatten();
    }
}

/// Notes the answer of the server that was asked, if one was. Returns the server that is asked now. None: all have answered.
fn next(said: Option<(u64, bool)>) -> Option<usize> {
    with_servers(|servers| {
        let (now, last) = (moment(), servers.asked.take());
        if let Some(((server, asked), (term, is_leader))) = last.zip(said) {
            servers.see(asked, now, server, State { term, is_leader });
        }
        let next =
            Some(last.map_or(0, |(server, _)| server + 1)).filter(|next| *next < servers.count);
        servers.asked = next.map(|next| (next, now));
        next
    })
}
