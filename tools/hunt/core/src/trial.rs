//! The input and the outcome of a trial, as seen by the process that starts it.

use crate::coverage::Coverage;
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
    /// The problems that the student should fix, but that did not fail the trial.
    pub warnings: Vec<String>,
    /// Whether the harness warned of leaked threads.
    pub(crate) has_leaked: bool,
    /// How often each check ran in the trial, if it passed.
    pub(crate) coverage: Option<Coverage>,
    /// The actions that were applied to the cluster. They are recorded only for a failed trial.
    pub(crate) actions: Steps,
}

impl FinishedTrial {
    /// Converts the harness's result for a trial whose process printed `output`.
    pub fn from_test(test: FinishedTest, output: &[u8]) -> FinishedTrial {
        let outcome = match test.result {
            Ok(pass) => FinishedTrial {
                coverage: Coverage::from_passed_test(&pass),
                warnings: pass.remarks,
                ..FinishedTrial::default()
            },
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
        };
        FinishedTrial {
            has_leaked: test.has_leak_warning,
            ..outcome
        }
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
            warnings: vec![warning],
            ..FinishedTrial::default()
        }
    }
}
