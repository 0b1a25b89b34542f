//! Keeps the last failure of each part in the lab's [`FailureMemory`], and tries it again.

use crate::batch::{BatchResult, TrialBatch};
use crate::search::Search;
use crate::shrink::Finding;
use crate::signature::FailureSignature;
use crate::trial::Trial;
use harness::{Failure, FailureMemory, RememberedFailure, RunKind};
use std::time::Instant;

/// The most trials that look for the last failure before the hunt turns to other scenarios.
const MAX_RETRY_TRIALS: u64 = 1000;

/// A failure stays in the memory unless there was time for this many trials.
pub(crate) const MIN_TRIALS_TO_FORGET: u64 = 100;

/// The last failure of one part. It has an entry in the memory for the trial that failed first,
/// and one for the result of shrinking.
pub(crate) struct LastFailure {
    memory: FailureMemory,
    /// The argument of `make hunt` that selects the part, such as "LAB=2".
    lab_argument: &'static str,
}

impl LastFailure {
    pub(crate) fn open(lab_argument: &'static str) -> LastFailure {
        LastFailure {
            memory: FailureMemory::open(),
            lab_argument,
        }
    }

    /// Returns the trials that failed, with the simplest first.
    pub(crate) fn trials(&self) -> Vec<Trial> {
        self.entries()
            .iter()
            .rev()
            .filter_map(parse_trial)
            .collect()
    }

    /// Returns whether `failure` is of the check that failed last time. Returns `None` if that is
    /// unknown, because earlier releases did not store the check.
    pub(crate) fn is_same_check(&self, failure: &Failure) -> Option<bool> {
        let label = self.entries().pop()?.headline;
        let is_same = FailureSignature::from_label(&label) == FailureSignature::new(failure);
        (!label.is_empty()).then_some(is_same)
    }

    /// Returns whether `finding` repeats this failure, and the failure has been shrunk.
    pub(crate) fn is_already_shrunk(&self, finding: &Finding) -> bool {
        self.trials().len() > 1
            && self.find_entry(&finding.first).is_some()
            && self.is_same_check(&finding.failure) == Some(true)
    }

    pub(crate) fn find_entry(&self, trial: &Trial) -> Option<RememberedFailure> {
        self.entries()
            .into_iter()
            .find(|entry| parse_trial(entry).as_ref() == Some(trial))
    }

    /// Replaces the failure.
    pub(crate) fn remember(&self, trial: &Trial, failure: &Failure) {
        self.forget();
        self.add_entry("first", trial, failure);
    }

    pub(crate) fn remember_shrunk(&self, trial: &Trial, failure: &Failure) {
        self.add_entry("shrunk", trial, failure);
    }

    pub(crate) fn forget(&self) {
        for entry in self.entries() {
            self.memory.forget(&entry);
        }
    }

    fn add_entry(&self, name: &str, trial: &Trial, failure: &Failure) {
        let mut entry = RememberedFailure::new(RunKind::Hunt, name, Some(trial.seed));
        entry.headline = failure.label.clone();
        entry.variables = vec![self.lab_argument.to_string()];
        entry.scenario = Some(trial.scenario.to_string());
        entry.search_command = format!("make hunt {}", self.lab_argument);
        self.memory.remember(&entry);
    }

    fn entries(&self) -> Vec<RememberedFailure> {
        let mut entries = self.memory.failures();
        entries
            .retain(|entry| entry.kind == RunKind::Hunt && entry.variables == [self.lab_argument]);
        entries
    }
}

fn parse_trial(entry: &RememberedFailure) -> Option<Trial> {
    Some(Trial {
        seed: entry.seed?,
        scenario: entry.scenario.as_ref()?.parse().ok()?,
    })
}

/// Returns the argument of `make hunt` that selects the part with the newest failure.
pub(crate) fn last_failed_part() -> Option<String> {
    let mut entries = FailureMemory::open().failures().into_iter();
    entries
        .rfind(|entry| entry.kind == RunKind::Hunt)?
        .variables
        .pop()
}

impl Search {
    /// Runs the `failed` trials again, and then their scenarios with other seeds, because a wrong
    /// fix also changes a run. This takes at most half of the search's time.
    pub(crate) fn retry(
        &self,
        failed: &[Trial],
        run_trial: &(dyn Fn(&Trial) -> Option<Failure> + Sync),
        on_pass: &(dyn Fn(u64) + Sync),
    ) -> BatchResult {
        let make_trial = |number: u64| match failed.get(number as usize) {
            Some(trial) => trial.clone(),
            None => Trial {
                seed: self.first_seed.wrapping_add(number),
                scenario: failed[number as usize % failed.len()].scenario.clone(),
            },
        };
        let deadline = Instant::now() + self.time / 2;
        let batch = TrialBatch {
            workers: self.workers,
            max_trials: MAX_RETRY_TRIALS,
            has_time_left: &|| Instant::now() < deadline,
        };
        batch.run_until_failure(&make_trial, run_trial, on_pass)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn retry_runs_the_failed_trials_and_then_other_seeds_of_each_scenario() {
        let trial = |seed, scenario: &str| Trial {
            seed,
            scenario: scenario.parse().unwrap(),
        };
        let failed = [trial(7, "500 ms: crash"), trial(5, "900 ms: loss, crash")];
        let search = Search {
            first_seed: 100,
            time: Duration::from_secs(3600),
            shrinking: Duration::ZERO,
            workers: 1,
            snapshots: false,
            scenario: None,
        };
        let tried = parking_lot::Mutex::new(Vec::new());
        let run_trial = |trial: &Trial| {
            tried.lock().push((trial.seed, trial.scenario.millis));
            None
        };
        let result = search.retry(&failed, &run_trial, &|_| ());
        assert_eq!(result.passed_count, MAX_RETRY_TRIALS);
        assert_eq!(
            tried.lock()[..4],
            [(7, 500), (5, 900), (102, 500), (103, 900)]
        );
    }
}
