//! Holds messages and threads until their server changes, for the `adaptive` fault.
//!
//! To hold a message is to delay its delivery, and to hold a thread is to stall it.
//!
//! Most subtle bugs need stale data to arrive after a change, as when a reply from an earlier term
//! reaches a newly elected leader. Each hold therefore waits for a [`Change`]. It is recorded as a
//! `hold` or `stall` step, whose duration is filled in when it is released.

mod changes;
mod hold;
mod selection;
mod state;
mod target;
mod throttle;

pub(crate) use changes::Change;

use cluster::{AnyCluster, Endpoint, Route, Signal};
use harness::{PointVisit, StallDecision};
use hold::Hold;
use labrpc::Message;
use state::{HoldOrder, Holds};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// A process runs one trial, and the simulator's hook cannot capture anything, so this is global.
/// It is locked only while the simulation is off.
static HOLDS: Mutex<Option<Holds>> = Mutex::new(None);

/// Starts watching the cluster's messages. Nothing is held until [`begin_holding`] is called.
///
/// `deadline_moved` is raised when a hold's deadline changes. The caller must then call
/// [`release_due`] in time.
pub(crate) fn install(cluster: &AnyCluster, has_snapshots: bool, deadline_moved: Arc<Signal>) {
    let holds = Holds::new(cluster.n, has_snapshots);
    harness::unsimulated(|| *HOLDS.lock().unwrap_or_else(PoisonError::into_inner) = Some(holds));
    cluster.tap_messages(move |message, route, method| {
        on_message(message, route, method, &deadline_moved);
    });
}

/// Starts holding messages and threads.
pub(crate) fn begin_holding() {
    with_holds(|holds| holds.is_enabled = true);
    harness::set_stall_hook(Some(on_preemption_point));
}

/// Releases everything, and holds nothing more.
pub(crate) fn end_holding() {
    harness::set_stall_hook(None);
    with_holds(|holds| {
        holds.is_enabled = false;
        holds.orders.clear();
    });
    release_where(|_| true);
    for message in with_holds(|holds| holds.throttle.reset()) {
        message.deliver();
    }
}

/// Releases the holds whose time is up.
pub(crate) fn release_due() {
    let now = harness::elapsed();
    release_where(|hold| hold.deadline <= now);
}

/// Returns the time until [`release_due`] has something to do.
pub(crate) fn time_until_next_release() -> Option<Duration> {
    let deadline = with_holds(|holds| holds.active.iter().map(|hold| hold.deadline).min())?;
    Some(deadline.saturating_sub(harness::elapsed()))
}

/// Picks a random change that can happen in this trial.
pub(crate) fn choose_change() -> Change {
    with_holds(Holds::choose_change)
}

/// Starts holding many of the server's threads and messages until `change` happens. The caller
/// should provoke that change, and then call [`end_target`].
pub(crate) fn set_target(server: usize, change: Change) {
    with_holds(|holds| holds.set_target(server, change));
}

/// Releases the holds that wait for [`Change::Progresses`] on the targeted server, and goes back to
/// spreading the holds over all servers.
pub(crate) fn end_target() {
    with_holds(Holds::end_target);
}

/// Holds the next message from one server to another, whatever its kind, until the receiver sees
/// the `awaited` change. Without one, a random change or time is chosen.
pub(crate) fn hold_next_message(from: usize, to: usize, awaited: Option<Change>) {
    let route = Route {
        from: Endpoint::Server(from),
        to: Endpoint::Server(to),
    };
    let order = HoldOrder {
        route,
        awaited: awaited.map(|change| (to, change)),
    };
    with_holds(|holds| holds.orders.push(order));
}

/// Releases the threads of a server, because killing it may have to wait for them.
pub(crate) fn release_threads_of(server: usize) {
    release_where(|hold| hold.server == server && hold.is_thread());
}

/// Returns a server and a change that one of the holds is waiting for. Threads are preferred.
pub(crate) fn pick_awaited_change() -> Option<(usize, Change)> {
    with_holds(Holds::pick_awaited_change)
}

fn with_holds<T>(f: impl FnOnce(&mut Holds) -> T) -> T {
    harness::unsimulated(|| {
        let mut holds = HOLDS.lock().unwrap_or_else(PoisonError::into_inner);
        f(holds.as_mut().expect("`install` was called"))
    })
}

fn release_where(is_due: impl Fn(&Hold) -> bool) {
    let due: Vec<Hold> =
        with_holds(|holds| holds.active.extract_if(.., |hold| is_due(hold)).collect());
    for hold in due {
        hold.release();
    }
}

fn on_message(message: Message, route: Route, method: &str, deadline_moved: &Signal) {
    let reaction = with_holds(|holds| holds.react_to_message(message, route, method));
    if reaction.has_moved_deadline {
        release_due();
        deadline_moved.raise();
    }
    if let Some(selected) = reaction.selected {
        if selected.fails_call {
            selected.message.fail_call();
        }
        // The holding may have ended while this thread was preempted.
        if let Some(message) = with_holds(|holds| holds.hold_message(selected)) {
            message.deliver();
        }
        deadline_moved.raise();
    }
    if let Some(message) = reaction.to_drop {
        message.fail_call();
    }
    for message in reaction.to_deliver {
        message.deliver();
    }
}

fn on_preemption_point(visit: PointVisit) -> StallDecision {
    with_holds(|holds| holds.react_to_visit(visit))
}
