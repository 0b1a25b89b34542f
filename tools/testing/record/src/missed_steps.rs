//! Tracks which of the user's steps found nothing to act on. A run with such a step did not test
//! what its steps describe, so passing it proves nothing about them.

use crate::actions::{Action, Step, Steps};
use crate::clock::elapsed;
use crate::recording::lock;
use std::sync::Mutex;
use std::time::Duration;

static WATCHED_STEPS: Mutex<Vec<WatchedStep>> = Mutex::new(Vec::new());

struct WatchedStep {
    step: Step,
    text: String,
    names_message: bool,
    /// Why the step has had no effect so far.
    miss: Option<&'static str>,
}

/// A step that found nothing to act on.
#[non_exhaustive]
pub struct MissedStep {
    /// The step, in the step syntax.
    pub step: String,
    /// A clause such as "the server was down".
    pub reason: &'static str,
}

fn with_watched_steps<T>(f: impl FnOnce(&mut Vec<WatchedStep>) -> T) -> T {
    sim::unsimulated(|| f(&mut lock(&WATCHED_STEPS)))
}

/// Starts tracking the steps of this run, in place of any earlier ones.
pub fn watch_steps(step_lists: &[&Steps]) {
    with_watched_steps(|watched| {
        watched.clear();
        for (step, target) in step_lists.iter().flat_map(|steps| steps.with_targets()) {
            watched.push(WatchedStep {
                step: step.clone(),
                text: step.to_string_with(target),
                names_message: target.is_some(),
                miss: target.map(|_| "no such message arrived"),
            });
        }
    });
}

/// Records that the step that is being performed has had no effect, at least so far.
pub fn step_missed(action: &Action, reason: &'static str) {
    with_watched_steps(|watched| {
        let is_current = |watched: &&mut WatchedStep| {
            watched.step.act == *action && watched.step.at <= elapsed() && watched.miss.is_none()
        };
        let mut scheduled = watched.iter_mut().filter(|watched| !watched.names_message);
        if let Some(current) = scheduled.rfind(is_current) {
            current.miss = Some(reason);
        }
    });
}

/// Records that a step that was waiting for the next message or for a crash point has taken effect.
pub fn waiting_step_took_effect(action: &Action) {
    with_watched_steps(|watched| {
        let mut waiting = watched.iter_mut().filter(|watched| {
            !watched.names_message && watched.step.act == *action && watched.miss.is_some()
        });
        // Steps take messages in turn, but a crash point replaces the previous one.
        let fired = match action {
            Action::Decide(..) => waiting.next(),
            _ => waiting.next_back(),
        };
        if let Some(fired) = fired {
            fired.miss = None;
        }
    });
}

/// Records that the step with this text has found the message that it names.
pub fn named_step_took_effect(text: &str) {
    with_watched_steps(|watched| {
        let is_fired = |watched: &&mut WatchedStep| watched.text == text && watched.miss.is_some();
        if let Some(fired) = watched.iter_mut().find(is_fired) {
            fired.miss = None;
        }
    });
}

/// Returns the steps that had no effect in a run that ended at `end`. Call this outside the
/// simulation.
pub fn missed_steps(end: Duration) -> Vec<MissedStep> {
    let to_missed = |watched: &WatchedStep| {
        let is_too_late =
            watched.step.at > end && !watched.names_message && watched.step.act != Action::Wait;
        Some(MissedStep {
            reason: watched
                .miss
                .or(is_too_late.then_some("the run had ended"))?,
            step: watched.text.clone(),
        })
    };
    with_watched_steps(|watched| watched.iter().filter_map(to_missed).collect())
}
