//! Deprecated aliases for the names that earlier releases exported.

use crate::checked_cluster::CheckedCluster;
use crate::fault::Fault;
use crate::runner::HuntTarget;
use crate::scenario::Scenario;
use crate::scenario_syntax::ParseScenarioError;
use crate::search::{FinishedSearch, Search, SearchProgress};
use crate::trial::{FinishedTrial, Trial};
use crate::trial_run::{TrialRun, current_scenario, poll_backoff};
use crate::workload_gate::WorkloadMode;
use cluster::{Incarnation, NodeDriver, Steps};
use harness::{SimulatedRun, TestFailure, TestPass};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

// This is a re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::workload_gate::WorkloadMode as Demand;

#[doc(hidden)]
pub use cluster::NodeDriver as Host;

#[doc(hidden)]
#[deprecated(note = "renamed to `Incarnation`")]
pub type Life = Incarnation;

#[doc(hidden)]
#[deprecated(note = "renamed to `CheckedCluster`")]
pub type Cluster = CheckedCluster;

#[doc(hidden)]
#[deprecated(note = "renamed to `HuntTarget`")]
pub type Prey = HuntTarget;

#[doc(hidden)]
#[deprecated(note = "renamed to `ParseScenarioError`")]
pub type NotAScenario = ParseScenarioError;

#[doc(hidden)]
#[deprecated(note = "renamed to `SearchResult`")]
pub type Found = SearchResult;

#[doc(hidden)]
#[deprecated(note = "renamed to `SearchProgress`")]
pub type Progress = SearchProgress;

#[doc(hidden)]
#[deprecated(note = "renamed to `TrialOutcome`")]
pub type Outcome = TrialOutcome;

#[doc(hidden)]
#[deprecated(note = "renamed to `TrialRun`")]
pub type Run = TrialRun;

#[doc(hidden)]
#[deprecated(note = "renamed to `poll_backoff`")]
pub fn nap(since: Instant) {
    poll_backoff(since);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `current_scenario`")]
pub fn scenario() -> Scenario {
    current_scenario()
}

impl CheckedCluster {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `next_workload_mode`")]
    pub fn demand(&self) -> WorkloadMode {
        self.next_workload_mode()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `record_leader`")]
    pub fn note_leader(&self, i: usize, term: u64) {
        self.record_leader(i, term);
    }
}

impl Fault {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `description`")]
    pub fn meaning(self) -> &'static str {
        self.description()
    }
}

impl Scenario {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `generate`")]
    pub fn draw(seed: u64, snapshots: bool) -> Scenario {
        Scenario::generate(seed, snapshots)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `has_fault`")]
    pub fn has(&self, fault: Fault) -> bool {
        self.has_fault(fault)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `shrink_candidates`")]
    pub fn smaller(&self) -> Vec<Scenario> {
        self.shrink_candidates()
    }
}

impl Search {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `run`")]
    pub fn search(
        &self,
        run: &(dyn Fn(&Trial) -> TrialOutcome + Sync),
        progress: &(dyn Fn(SearchProgress) + Sync),
    ) -> SearchResult {
        self.run(run, progress)
    }
}

impl Trial {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `to_simulated_run`")]
    pub fn simulated(&self, lab: &str) -> SimulatedRun {
        self.to_simulated_run(lab)
    }
}

impl TrialOutcome {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `from_test_result`")]
    pub fn of(
        result: Result<TestPass, TestFailure>,
        output: &[u8],
    ) -> (TrialOutcome, Option<String>) {
        TrialOutcome::from_test_result(result, output)
    }
}

impl TrialRun {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `start`")]
    pub fn begin(host: impl NodeDriver, scenario: Scenario, title: &str) -> TrialRun {
        TrialRun::start(host, scenario, title)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `start_playback`")]
    pub fn played(host: impl NodeDriver, title: &str) -> TrialRun {
        TrialRun::start_playback(host, title)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `tick_playback`")]
    pub fn is_played(&self) -> bool {
        self.tick_playback()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `inject_faults`")]
    pub fn disturb(&self) {
        self.inject_faults();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `assert_eventually`")]
    pub fn soon(&self, holds: impl FnMut() -> bool, why: impl FnOnce() -> String) {
        self.assert_eventually(holds, why);
    }

    #[doc(hidden)]
    #[deprecated(note = "use `assert_eventually`, which gives every late check more time")]
    pub fn assert_after_catching_up(
        &self,
        condition: impl FnMut() -> bool,
        _is_catching_up: impl Fn() -> bool,
        describe_failure: impl FnOnce() -> String,
    ) {
        self.assert_eventually(condition, describe_failure);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `finish`")]
    pub fn end(self) {
        self.finish();
    }
}

// These hold a failure as text. The lab itself passes a `harness::Failure`.
// Only their export is hidden, because rustdoc lists no auto traits for a hidden type, and the
// comparison with the newest release needs those.

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[allow(missing_docs, reason = "hidden in lib.rs")]
pub struct TrialOutcome {
    pub failure: Option<String>,
    pub judge: Option<String>,
    pub warning: Option<String>,
    pub acts: Steps,
}

#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "hidden in lib.rs")]
pub struct Failure {
    pub first: Trial,
    pub smallest: Trial,
    pub message: String,
}

#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "hidden in lib.rs")]
pub struct SearchResult {
    pub runs: u64,
    pub took: Duration,
    pub warning: Option<String>,
    pub failure: Option<Failure>,
}

impl TrialOutcome {
    #[doc(hidden)]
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

impl Search {
    #[doc(hidden)]
    pub fn run(
        &self,
        run_trial: &(dyn Fn(&Trial) -> TrialOutcome + Sync),
        on_progress: &(dyn Fn(SearchProgress) + Sync),
    ) -> SearchResult {
        let run_trial = |trial: &Trial| to_finished_trial(run_trial(trial));
        let search =
            self.run_with_scripting(&run_trial, on_progress, &|_| Vec::new(), &Instant::now);
        to_search_result(search)
    }

    #[doc(hidden)]
    pub fn run_for_grading(
        &self,
        run_trial: &(dyn Fn(&Trial) -> TrialOutcome + Sync),
    ) -> SearchResult {
        to_search_result(self.find_for_grading(&|trial| to_finished_trial(run_trial(trial))))
    }
}

fn to_finished_trial(outcome: TrialOutcome) -> FinishedTrial {
    let to_failure = |message: String| {
        let headline = message.lines().next().unwrap_or_default();
        let panic = headline
            .strip_prefix("thread \"")
            .and_then(|rest| rest.split_once("\": "));
        let mut failure = harness::Failure::from_message(panic.map_or(headline, |(_, text)| text));
        // The caller gets its message back unchanged.
        failure.headline = message;
        failure
    };
    FinishedTrial {
        failure: outcome.failure.map(to_failure),
        warning: outcome.warning,
        actions: outcome.acts,
        later_warnings: Vec::new(),
    }
}

fn to_search_result(search: FinishedSearch) -> SearchResult {
    SearchResult {
        runs: search.runs,
        took: search.took,
        warning: search.warning,
        failure: search.finding.map(|finding| Failure {
            first: finding.first,
            smallest: finding.smallest,
            message: finding.failure.to_string(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_as_text_is_shrunk_across_threads_and_returned_unchanged() {
        let search = Search {
            first_seed: 1,
            time: Duration::from_secs(60),
            shrinking: Duration::from_secs(60),
            workers: 1,
            snapshots: false,
            scenario: Some("500 ms: crash, loss".parse().unwrap()),
        };
        let run_trial = |trial: &Trial| {
            let message = match trial.scenario.faults.len() {
                2 => "thread \"ticker\": no entry 7",
                1 => "thread \"applier\": no entry 8\n  at x\n",
                _ => "thread \"ticker\": another bug",
            };
            TrialOutcome {
                failure: Some(message.to_string()),
                ..TrialOutcome::default()
            }
        };
        let failure = search.run(&run_trial, &|_| ()).failure.unwrap();
        assert_eq!(failure.message, "thread \"applier\": no entry 8\n  at x\n");
    }
}
