//! Records the actions and notes for the event history that is printed below a failure message.

use crate::actions::{Action, Steps};
use crate::clock::elapsed;
use crate::recording::{lock, with_cluster_events};
use std::sync::Mutex;
use std::time::Duration;

static STEPS: Mutex<Steps> = Mutex::new(Steps::NONE);

/// Records an action as a step at the current time, so that the run can be replayed. Returns the
/// index of the step.
pub fn record_action(action: Action) -> usize {
    sim::trace(format_args!("{action}"));
    sim::unsimulated(|| lock(&STEPS).push(elapsed(), action))
}

/// Sets the duration of a recorded pause, stall or hold whose length was unknown when it began.
/// `step_index` is the value that [`record_action`] returned.
pub fn set_action_duration(step_index: usize, duration: Duration) {
    sim::unsimulated(|| lock(&STEPS).set_duration(step_index, duration));
}

/// Returns the actions recorded so far, with their times. In a simulation, call this inside
/// [`sim::unsimulated`].
pub fn recorded_steps() -> Steps {
    lock(&STEPS).clone()
}

/// Adds a line such as "the faults are over" to the event history. Use it for events that are
/// neither server events nor actions.
pub fn add_history_note(text: &'static str) {
    sim::trace(format_args!("{text}"));
    with_cluster_events(|events| events.notes.push((elapsed(), text)));
}

/// Adds a line to the event history that describes a likely cause of a hang, such as `server`
/// sending an RPC while it holds its lock.
pub fn add_hang_suspect(at: Duration, server: usize, description: String) {
    with_cluster_events(|events| events.suspects.push((at, server, description)));
}

/// Adds an earlier event on `server` that proves the upcoming failure. The event history then ends
/// with the last such event, and the checkers add no diagnosis of their own.
pub fn add_failure_evidence(at: Duration, server: usize, description: String) {
    with_cluster_events(|events| events.evidence.push((at, server, description)));
}
