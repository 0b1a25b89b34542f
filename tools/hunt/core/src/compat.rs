//! Deprecated aliases for the names that earlier releases exported.

use crate::checked_cluster::CheckedCluster;
use crate::fault::Fault;
use crate::runner::HuntTarget;
use crate::scenario::Scenario;
use crate::scenario_syntax::ParseScenarioError;
use crate::search::{Search, SearchProgress, SearchResult};
use crate::trial::{Trial, TrialOutcome};
use crate::trial_run::{TrialRun, current_scenario, poll_backoff};
use crate::workload_gate::WorkloadMode;
use cluster::{Incarnation, NodeDriver};
use harness::{SimulatedRun, TestFailure, TestPass};
use std::time::Instant;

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
    #[deprecated(note = "renamed to `finish`")]
    pub fn end(self) {
        self.finish();
    }
}
