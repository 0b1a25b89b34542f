//! Determines the focus of a failure: the operation, command or server that its report highlights.
//!
//! A test can set the focus just before it fails. If it does not, the focus is guessed from the
//! failing thread's most recent activity.

use crate::clock::elapsed;
use crate::recording::{FAILURE_DETAILS, with_cluster_events, with_operations};
use crate::server_calls::current_server;
use std::cell::Cell;
use std::cmp::Reverse;
use std::time::Duration;

/// A failure report may highlight the failing thread's last operation or command. It does not do so
/// if that activity ended longer than this before the failure.
const MAX_ACTIVITY_AGE: Duration = Duration::from_millis(200);

thread_local! {
    /// The operation or command event that this thread recorded last.
    static LAST_ACTIVITY: Cell<Option<Focus>> = const { Cell::new(None) };
    /// The focus that this thread set with [`set_failure_focus`].
    static EXPLICIT_FOCUS: Cell<Option<Focus>> = const { Cell::new(None) };
}

/// The operation, command event or server that a failure report highlights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    /// The client operation with this [`id`](crate::Operation::id).
    Operation(u64),
    /// The [`CommandEvent`](crate::CommandEvent) with this ID.
    Mark(u64),
    /// The server with this number.
    Server(usize),
}

/// Chooses the operation, command or server that the failure report highlights. Call this on the
/// thread that is about to fail the test.
pub fn set_failure_focus(focus: Focus) {
    EXPLICIT_FOCUS.set(Some(focus));
}

/// Makes the failure report highlight `server`. Call this on the thread that is about to fail the
/// test.
pub fn focus_on_server(server: usize) {
    set_failure_focus(Focus::Server(server));
}

/// Makes the failure report highlight the event in which `server` applied the command at log index
/// `index`, or else a later one. If its last delivery was a snapshot, the report highlights the
/// server. Call this on the thread that is about to fail the test.
pub fn focus_on_index(server: usize, index: usize) {
    let event_id = with_cluster_events(|events| {
        let mut lives = events.lives.iter();
        let start = lives.rfind(|event| event.server == server && event.is_up);
        let mut transfers = events.snapshot_transfers.iter();
        let snapshot = transfers.rfind(|event| event.server == server && event.is_delivered);
        let since = start
            .map(|event| event.at)
            .max(snapshot.map(|event| event.at));
        // If the server skipped the index, its event at the next higher index shows the gap.
        events
            .marks
            .iter()
            .filter(|event| event.server == server && event.is_applied())
            .filter(|event| event.index >= index as u64 && Some(event.at) > since)
            .max_by_key(|event| (Reverse(event.index), event.id))
            .map(|event| event.id)
    });
    set_failure_focus(event_id.map_or(Focus::Server(server), Focus::Mark));
}

/// Makes the failure report highlight a client's latest operation. Call this on the thread that is
/// about to fail the test.
pub fn focus_on_client(name: &str) {
    if let Some(id) = with_operations(|operations| operations.latest_by_client(name)) {
        set_failure_focus(Focus::Operation(id));
    }
}

/// Makes the failure report search for `text`, such as an appended value that is missing. Call this
/// on the thread that is about to fail the test.
pub fn focus_on_text(text: &str) {
    FAILURE_DETAILS.with_borrow_mut(|details| details.sought = text.to_string());
}

/// Like [`focus_on_text`], for a value that was written once but appears more than once in a read.
pub fn focus_on_repeated_text(text: &str) {
    focus_on_text(text);
    FAILURE_DETAILS.with_borrow_mut(|details| details.is_repeated = true);
}

/// Records the property or rule that the upcoming failure violates, with its place in the paper.
/// An example is "State Machine Safety (Figure 3 of the Raft paper)". Call this on the thread that
/// is about to fail the test.
pub fn set_violated_property(name: &'static str) {
    FAILURE_DETAILS.with_borrow_mut(|details| details.violated = Some(name));
}

/// Remembers the operation or command event that the calling thread just recorded.
pub(crate) fn set_last_activity(activity: Focus) {
    LAST_ACTIVITY.set(Some(activity));
}

/// Returns whether the last event that the calling thread recorded is the start of a client
/// operation that has not returned yet.
pub(crate) fn is_in_pending_operation() -> bool {
    match LAST_ACTIVITY.get() {
        Some(Focus::Operation(id)) => with_operations(|operations| operations.is_pending(id)),
        _ => false,
    }
}

/// Returns the focus of a failure on the calling thread. `server` is the server that owns the
/// thread, if there is one. A test's thread belongs to a server while it calls that server.
///
/// If the history is not linearizable, the focus is the operation that the checker blames, and
/// there is none if it blames none. Otherwise, in order of preference, the focus is the one that
/// the thread set, the thread's recent activity, or the thread's server.
pub fn failure_focus(server: Option<usize>) -> Option<Focus> {
    let refused = with_cluster_events(|events| Some(events.findings.first()?.refused.clone()));
    if let Some(refused) = refused {
        return refused.first().copied().map(Focus::Operation);
    }
    let server = server.or(current_server());
    EXPLICIT_FOCUS
        .get()
        .or_else(|| recent_activity(server))
        .or(server.map(Focus::Server))
}

/// Returns the operation or command event that the calling thread recorded last. Returns `None` if
/// it is older than [`MAX_ACTIVITY_AGE`], or belongs to a task that this thread ran earlier.
///
/// Threads are reused. If the thread now belongs to `server`, then a client operation or another
/// server's command event must come from an earlier task.
fn recent_activity(server: Option<usize>) -> Option<Focus> {
    let activity = LAST_ACTIVITY.get()?;
    let now = elapsed();
    let is_recent = |time: Duration| now <= time + MAX_ACTIVITY_AGE;
    let is_relevant = match activity {
        Focus::Operation(_) | Focus::Server(_) if server.is_some() => false,
        Focus::Operation(id) => with_operations(|operations| {
            operations.is_pending(id) || operations.ended_at(id).is_some_and(is_recent)
        }),
        Focus::Mark(id) => with_cluster_events(|events| {
            let event = events.marks.iter().rfind(|event| event.id == id);
            event.is_some_and(|event| {
                is_recent(event.at) && server.is_none_or(|server| server == event.server)
            })
        }),
        Focus::Server(_) => true,
    };
    is_relevant.then_some(activity)
}
