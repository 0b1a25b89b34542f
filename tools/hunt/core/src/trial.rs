//! The input and the outcome of a trial, as seen by the process that starts it.

use crate::scenario::Scenario;
use cluster::Steps;
use harness::{SimulatedRun, TestFailure, TestPass};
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

/// The result of one trial.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct TrialOutcome {
    /// The failure message, or `None` if the trial passed. Its first line names the violated
    /// property.
    pub failure: Option<String>,
    /// The name of the checker that diagnosed the failure, if any did.
    pub judge: Option<String>,
    /// A problem that the student should fix, but that did not fail the trial.
    pub warning: Option<String>,
    /// The actions that were applied to the cluster. They are recorded only for a failed trial.
    pub acts: Steps,
}

impl TrialOutcome {
    /// Converts the harness's result for a trial whose process printed `output`.
    ///
    /// If a failure report was requested, also returns the lines that tell the user where it is.
    pub fn from_test_result(
        result: Result<TestPass, TestFailure>,
        output: &[u8],
    ) -> (TrialOutcome, Option<String>) {
        let mut outcome = TrialOutcome::default();
        let mut report_location = None;
        match result {
            Ok(pass) => outcome.warning = pass.remarks.into_iter().next(),
            Err(TestFailure::Failed {
                message,
                mistake,
                drawing,
                acts,
                ..
            }) => {
                outcome.failure = Some(message);
                outcome.judge = mistake.map(|mistake| mistake.judge);
                outcome.acts = acts;
                report_location = drawing.map(|artifacts| artifacts.to_string());
            }
            Err(other) => {
                outcome.failure = Some(format!("{other}\n{}", String::from_utf8_lossy(output)));
            }
        }
        (outcome, report_location)
    }
}
