//! The input and the outcome of a trial, as seen by the process that starts it.

use crate::scenario::Scenario;
use cluster::Steps;
use harness::{Failure, FailureKind, FinishedTest, SimulatedRun, TestFailure};
use serde::{Deserialize, Serialize};

/// One simulated run of the hunt. The seed and the scenario determine it completely.
#[derive(Clone, Debug, PartialEq)]
pub struct Trial {
    /// The simulator's seed.
    pub seed: u64,
    /// The cluster, the load and the faults.
    pub scenario: Scenario,
}

impl Trial {
    /// Returns the harness's settings for running this trial. `lab_argument` is the `make` argument
    /// for replay commands, such as "LAB=3B".
    pub fn to_simulated_run(&self, lab_argument: &str) -> SimulatedRun {
        SimulatedRun {
            seed: self.seed,
            strategy: self.scenario.strategy,
            scenario: Some(self.scenario.to_string()),
            hunted: Some(lab_argument.to_string()),
            judged: true,
            ..SimulatedRun::default()
        }
    }
}

impl Scenario {
    /// Returns the `make` command that runs this scenario with many seeds. `lab_argument` selects
    /// the lab, as in "LAB=3B".
    pub fn hunt_command(&self, lab_argument: &str) -> String {
        format!("make hunt {lab_argument} SCENARIO='{self}'")
    }
}

/// The result of one trial. The default is a pass.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FinishedTrial {
    /// The failure, or `None` if the trial passed.
    pub failure: Option<Failure>,
    /// A problem that the student should fix, but that did not fail the trial.
    pub warning: Option<String>,
    /// The warnings after the first one.
    pub(crate) later_warnings: Vec<String>,
    /// The actions that were applied to the cluster. They are recorded only for a failed trial.
    pub(crate) actions: Steps,
}

impl FinishedTrial {
    /// Converts the harness's result for a trial whose process printed `output`.
    pub fn from_test(test: FinishedTest, output: &[u8]) -> FinishedTrial {
        match test.result {
            Ok(pass) => {
                let mut warnings = pass.remarks.into_iter();
                FinishedTrial {
                    warning: warnings.next(),
                    later_warnings: warnings.collect(),
                    ..FinishedTrial::default()
                }
            }
            Err(TestFailure::Failed {
                failure, actions, ..
            }) => FinishedTrial {
                actions,
                ..FinishedTrial::from_failure(*failure)
            },
            Err(error) => {
                let mut failure = Failure::new(FailureKind::Unreported, &error.to_string());
                // Only the output can tell what happened.
                failure.events = String::from_utf8_lossy(output).into_owned();
                FinishedTrial::from_failure(failure)
            }
        }
    }

    /// Returns all of the trial's warnings, in order.
    pub(crate) fn warnings_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.warning.iter_mut().chain(&mut self.later_warnings)
    }

    /// Creates the result of a trial that failed.
    pub fn from_failure(failure: Failure) -> FinishedTrial {
        FinishedTrial {
            failure: Some(failure),
            ..FinishedTrial::default()
        }
    }

    /// Creates the result of a trial that passed with a warning.
    pub fn from_warning(warning: String) -> FinishedTrial {
        FinishedTrial {
            warning: Some(warning),
            ..FinishedTrial::default()
        }
    }
}
