//! Tracks which of the user's steps missed. Such a step found nothing to act on, or found a server
//! in another role than when the run was saved. The run then did not test what its steps describe,
//! so passing it proves nothing about them.

use crate::actions::{Action, Step, Steps};
use crate::clock::elapsed;
use crate::recording::lock;
use std::sync::Mutex;
use std::time::Duration;

static WATCHED_STEPS: Mutex<Vec<WatchedStep>> = Mutex::new(Vec::new());

struct WatchedStep {
    step: Step,
    /// When the step was performed, which is later than its time if it waited for an `elect` step.
    began: Option<Duration>,
    /// Why the step has missed so far.
    miss: Option<&'static str>,
}

impl WatchedStep {
    fn names_message(&self) -> bool {
        self.step.target.is_some()
    }

    /// Whether the step has an effect only if a thread performs it.
    fn needs_turn(&self) -> bool {
        !self.names_message() && self.step.act != Action::Wait
    }
}

/// A step that missed.
pub struct MissedStep {
    /// The step, in the step syntax.
    pub step: String,
    /// A clause such as "the server was down".
    pub reason: &'static str,
}

fn with_watched_steps<T>(f: impl FnOnce(&mut Vec<WatchedStep>) -> T) -> T {
    sim::unsimulated(|| f(&mut lock(&WATCHED_STEPS)))
}

/// Starts tracking the steps of this run. If the test starts a second cluster, the steps keep what
/// they did in the first.
pub fn watch_steps(step_lists: &[&Steps]) {
    with_watched_steps(|watched| {
        if !watched.is_empty() {
            return;
        }
        for step in step_lists.iter().flat_map(|steps| steps.as_slice()) {
            watched.push(WatchedStep {
                step: step.clone(),
                began: None,
                miss: step.target.as_ref().map(|_| "no such message arrived"),
            });
        }
    });
}

/// Records that the step with this action is about to be performed.
pub fn step_began(action: &Action) {
    with_watched_steps(|watched| {
        let is_due = |watched: &&mut WatchedStep| {
            watched.step.act == *action && watched.step.at <= elapsed() && watched.began.is_none()
        };
        let mut scheduled = watched
            .iter_mut()
            .filter(|watched| !watched.names_message());
        if let Some(current) = scheduled.find(is_due) {
            current.began = Some(elapsed());
        }
    });
}

/// Compares the role of each server that a step hit with its role in the saved run. A step that hit
/// servers and has no saved leaders gets those of this run. Any other step that names its leaders
/// must find exactly those. `leaders_at` returns the leaders at a given time.
///
/// Call this once the run has ended, outside the simulation.
pub fn check_step_roles(leaders_at: &dyn Fn(Duration) -> Vec<usize>) {
    with_watched_steps(|watched| {
        for watched in watched {
            let began = match watched.began {
                Some(began) => began,
                None if watched.needs_turn() => continue,
                None => watched.step.at,
            };
            let hit_servers = match watched.step.act {
                // These steps miss by themselves if they find the wrong role or message.
                Action::Elect(_) | Action::Start(..) => Vec::new(),
                _ if watched.names_message() => Vec::new(),
                _ => watched.step.act.referenced_servers(),
            };
            let Some(saved) = &watched.step.leaders else {
                watched.step.leaders = (!hit_servers.is_empty()).then(|| leaders_at(began));
                continue;
            };
            let leaders = leaders_at(began);
            let has_other_role = |server| saved.contains(server) != leaders.contains(server);
            if hit_servers.iter().any(has_other_role) {
                watched.miss = Some("a server's role has changed since the run was saved");
            } else if hit_servers.is_empty() && saved.iter().chain(&leaders).any(has_other_role) {
                watched.miss = Some("the leaders were not those that it names");
            }
        }
    });
}

/// Returns the steps of this run with their leaders, as [`check_step_roles`] left them. Returns
/// `None` if the run has no steps, or ended before its cluster was set up.
pub fn saved_steps() -> Option<Steps> {
    let steps: Vec<Step> =
        with_watched_steps(|watched| watched.iter().map(|watched| watched.step.clone()).collect());
    (!steps.is_empty()).then(|| Steps::from_unsorted(steps))
}

/// Records that the step that is being performed has had no effect, at least so far.
pub fn step_missed(action: &Action, reason: &'static str) {
    with_watched_steps(|watched| {
        let is_current = |watched: &&mut WatchedStep| {
            watched.step.act == *action && watched.step.at <= elapsed() && watched.miss.is_none()
        };
        let mut scheduled = watched
            .iter_mut()
            .filter(|watched| !watched.names_message());
        if let Some(current) = scheduled.rfind(is_current) {
            current.miss = Some(reason);
        }
    });
}

/// Records that a step that was waiting for the next message or for a crash point has taken effect.
pub fn waiting_step_took_effect(action: &Action) {
    with_watched_steps(|watched| {
        let mut waiting = watched.iter_mut().filter(|watched| {
            !watched.names_message() && watched.step.act == *action && watched.miss.is_some()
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

/// Records that `step` has found the message that it names.
pub fn named_step_took_effect(step: &Step) {
    with_watched_steps(|watched| {
        let is_fired = |watched: &&mut WatchedStep| watched.step == *step && watched.miss.is_some();
        if let Some(fired) = watched.iter_mut().find(is_fired) {
            fired.miss = None;
        }
    });
}

/// Returns the steps that missed in a run that ended at `end`. Call this outside the
/// simulation.
pub fn missed_steps(end: Duration) -> Vec<MissedStep> {
    let to_missed = |watched: &WatchedStep| {
        let is_too_late =
            watched.needs_turn() && (watched.step.at > end || watched.began.is_none());
        Some(MissedStep {
            reason: watched
                .miss
                .or(is_too_late.then_some("the run took no more steps"))?,
            step: watched.step.to_string(),
        })
    };
    with_watched_steps(|watched| watched.iter().filter_map(to_missed).collect())
}
