//! Steps, which are timed actions, and the list of steps that scripts a run.

use super::action::{Action, to_seconds};
use labrpc::Fate;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::Range;
use std::time::Duration;

/// Recorded times and durations are rounded down to a multiple of this.
const TIME_RESOLUTION_MICROS: u64 = 100;

/// An action and the time at which it is performed. Displays in the step syntax, as in
/// "1.5 crash 1".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The time since the start of the run.
    pub at: Duration,
    /// The action to perform.
    pub act: Action,
}

/// The steps of a run, sorted by time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Steps(pub(super) Vec<Step>);

/// The error for a step that has invalid syntax or does not fit the run. Displays as one line that
/// quotes the step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InvalidStep {
    pub(super) step: String,
    pub(super) reason: String,
}

impl Steps {
    /// The empty list of steps.
    pub const NONE: Steps = Steps(Vec::new());

    /// Returns the steps, sorted by time.
    pub fn as_slice(&self) -> &[Step] {
        &self.0
    }

    /// Appends an action and returns its index. The time is rounded down, so that a replay never
    /// performs the action later than the original run did.
    pub(crate) fn push(&mut self, now: Duration, action: Action) -> usize {
        self.0.push(Step {
            at: round_down(now),
            act: action,
        });
        self.0.len() - 1
    }

    /// Sets the duration of the pause, stall or hold at `index`. Ignores any other action.
    pub(crate) fn set_duration(&mut self, index: usize, duration: Duration) {
        if let Some(step) = self.0.get_mut(index)
            && let Action::Pause(_, recorded)
            | Action::Stall(_, recorded)
            | Action::Decide(_, _, Fate::Late(recorded) | Fate::GivenUp(recorded)) =
                &mut step.act
        {
            *recorded = round_down(duration);
        }
    }

    /// Keeps only the steps whose times lie in `period`.
    pub fn within(mut self, period: Range<Duration>) -> Steps {
        self.0.retain(|step| period.contains(&step.at));
        self
    }

    /// Returns a copy with only the steps for which `keep` is true.
    pub fn filter(&self, keep: impl Fn(&Step) -> bool) -> Steps {
        Steps(self.0.iter().filter(|step| keep(step)).cloned().collect())
    }

    /// Returns a copy without the steps at these indexes.
    pub fn without(&self, indexes: &Range<usize>) -> Steps {
        let mut remaining = Vec::new();
        for (index, step) in self.0.iter().enumerate() {
            if !indexes.contains(&index) {
                remaining.push(step.clone());
            }
        }
        Steps(remaining)
    }

    /// Checks that the steps refer only to servers that exist in a cluster of this size.
    ///
    /// # Errors
    /// Returns an error for the first step that refers to a server outside `0..server_count`.
    pub fn check_server_numbers(&self, server_count: usize) -> Result<(), InvalidStep> {
        for step in &self.0 {
            let servers = step.act.referenced_servers();
            if servers.iter().any(|server| *server >= server_count) {
                return Err(InvalidStep {
                    step: step.to_string(),
                    reason: format!("the servers are 0 to {}", server_count - 1),
                });
            }
        }
        Ok(())
    }
}

fn round_down(time: Duration) -> Duration {
    let micros = time.as_micros() as u64;
    Duration::from_micros(micros - micros % TIME_RESOLUTION_MICROS)
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", to_seconds(self.at), self.act)
    }
}

impl fmt::Display for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps: Vec<String> = self.0.iter().map(Step::to_string).collect();
        f.write_str(&steps.join("; "))
    }
}

impl From<Steps> for String {
    fn from(steps: Steps) -> String {
        steps.to_string()
    }
}

impl fmt::Display for InvalidStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let InvalidStep { step, reason } = self;
        write!(f, "the step {step:?} is not possible: {reason}")
    }
}

impl std::error::Error for InvalidStep {}
